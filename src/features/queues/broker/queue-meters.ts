import type { QueuePartition } from '../../../base/rpc/generated/varve/v1/admin.ts';
import type {
  Counter,
  Family,
  Gauge,
  Histogram,
  Metrics,
} from '../../../base/telemetry/metrics.ts';

const OUTCOMES = [
  'accepted',
  'failed',
  'dead',
  'deleted',
  'erased',
  'dropped',
  'missed',
  'expired',
] as const;
const STATES = ['waiting', 'running', 'retrying', 'dying'] as const;

interface Families {
  readonly outcomes: Family<Counter>;
  readonly accept: Family<Histogram>;
  readonly unfinished: Family<Gauge>;
  readonly age: Family<Gauge>;
  readonly heldUp: Family<Gauge>;
  readonly holding: Family<Gauge>;
  readonly paused: Family<Gauge>;
}

/** Declares the metrics of queues, and returns the maker of one queue's share. */
export function declareQueueMeters(metrics: Metrics): (queue: string) => QueueMeters {
  const families: Families = {
    outcomes: metrics.counter(
      'varve_queue_jobs_total',
      'What became of jobs: accepted, failed (an attempt), dead, dropped, missed (a tick that a newer one has replaced), expired (a request past its deadline), erased, or deleted by retention or compaction before they were finished.',
      ['queue', 'outcome'],
    ),
    accept: metrics.histogram(
      'varve_queue_accept_seconds',
      'From the timestamp of a record until a worker has accepted its job.',
      ['queue'],
    ),
    unfinished: metrics.gauge(
      'varve_queue_unfinished_jobs',
      'Jobs of the partitions that this broker leads: waiting, running, retrying or dying.',
      ['queue', 'state'],
    ),
    age: metrics.gauge(
      'varve_queue_oldest_job_age_seconds',
      'Age of the oldest unfinished job by its timestamp; 0 if there is none.',
      ['queue'],
    ),
    heldUp: metrics.gauge(
      'varve_queue_held_up_partitions',
      'Partitions with an obstacle, which `varve queue describe` names.',
      ['queue'],
    ),
    holding: metrics.gauge(
      'varve_queue_retention_holding_partitions',
      'Partitions that exceed retention.ms or retention.bytes for the sake of unfinished jobs.',
      ['queue'],
    ),
    paused: metrics.gauge('varve_queue_paused', '1 while the queue is paused, or else 0.', [
      'queue',
    ]),
  };
  return (queue) => new QueueMeters(queue, families);
}

/** The metrics of one queue on one broker. */
export class QueueMeters {
  readonly outcomes: { readonly [outcome in (typeof OUTCOMES)[number]]: Counter };
  readonly #queue: string;
  readonly #families: Families;
  readonly #accept: Histogram;

  constructor(queue: string, families: Families) {
    this.#queue = queue;
    this.#families = families;
    this.#accept = families.accept.labels(queue);
    this.outcomes = Object.fromEntries(
      OUTCOMES.map((outcome) => [outcome, families.outcomes.labels(queue, outcome)]),
    ) as QueueMeters['outcomes'];
  }

  accepted(afterMs: number | undefined): void {
    this.outcomes.accepted.add(1);
    if (afterMs !== undefined) this.#accept.observe(Math.max(0, afterMs) / 1000);
  }

  show(partitions: readonly QueuePartition[], nowMs: number, isPaused: boolean): void {
    const { unfinished, age, heldUp, holding, paused } = this.#families;
    paused.labels(this.#queue).set(Number(isPaused));
    const sum = (of: (partition: QueuePartition) => number | boolean): number =>
      partitions.reduce((total, partition) => total + Number(of(partition)), 0);
    for (const state of STATES) unfinished.labels(this.#queue, state).set(sum((of) => of[state]));
    const sinceMs = partitions.reduce((ms, { oldestMs = ms }) => Math.min(ms, oldestMs), nowMs);
    age.labels(this.#queue).set((nowMs - sinceMs) / 1000);
    heldUp.labels(this.#queue).set(sum(({ obstacle }) => obstacle !== ''));
    holding.labels(this.#queue).set(sum(({ holdsRetention }) => holdsRetention));
  }

  remove(): void {
    const { outcomes, unfinished, ...others } = this.#families;
    for (const outcome of OUTCOMES) outcomes.remove(this.#queue, outcome);
    for (const state of STATES) unfinished.remove(this.#queue, state);
    for (const family of Object.values(others)) family.remove(this.#queue);
  }
}
