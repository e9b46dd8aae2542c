import type { Clock } from '../../../base/env/ports.ts';
import type { Caller } from '../../../base/model/caller.ts';
import { Errors } from '../../../base/model/errors.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import type { Counter, Family, Histogram, Metrics } from '../../../base/telemetry/metrics.ts';
import { countRecords } from '../../records/batch-view.ts';
import type { ProduceItem, ProduceResult } from '../produce/produce.ts';
import type { PartitionMeters } from './partition-meters.ts';

/** Lets the test kit see how consumers read. */
export interface ReadObserver {
  foundEnd(caller: Caller, place: TopicPartition, offset: number): void;
  /** Only for Kafka's Fetch. */
  fetching(caller: Caller, place: TopicPartition, offset: number, readsAborted: boolean): void;
}

/** The metrics that a broker records as it serves requests. */
export class BrokerMeters {
  observer: ReadObserver | undefined;
  readonly #clock: Clock;
  readonly #partitions: PartitionMeters;
  readonly #produceSeconds: Histogram;
  readonly #producedBytes: Counter;
  readonly #produceErrors: Family<Counter>;
  readonly #fetchedBytes: Counter;
  readonly #keyAppends: Family<Counter>;
  readonly #byOutcome: { [outcome: string]: Counter } = {};

  constructor(metrics: Metrics, clock: Clock, partitions: PartitionMeters) {
    this.#partitions = partitions;
    this.#clock = clock;
    this.#produceSeconds = metrics
      .histogram(
        'varve_broker_produce_seconds',
        'From taking a produce request to its answer, fsync included.',
      )
      .labels();
    this.#producedBytes = metrics
      .counter('varve_broker_produced_bytes_total', 'Bytes of batches that were to be appended.')
      .labels();
    this.#produceErrors = metrics.counter(
      'varve_broker_produce_errors_total',
      'Batches that were not appended, or not known to be safe, by error.',
      ['error'],
    );
    this.#keyAppends = metrics.counter(
      'varve_broker_key_appends_total',
      'Appends to keys, by outcome: stored, duplicate or conflict.',
      ['outcome'],
    );
    this.#fetchedBytes = metrics
      .counter('varve_broker_fetched_bytes_total', 'Bytes of batches that were sent to readers.')
      .labels();
  }

  keyAppended({
    conflicts,
    duplicate,
  }: {
    readonly conflicts: readonly unknown[];
    readonly duplicate: boolean;
  }): void {
    const outcome = conflicts.length > 0 ? 'conflict' : duplicate ? 'duplicate' : 'stored';
    // Hot path: `labels` makes a text of its values.
    this.#byOutcome[outcome] ??= this.#keyAppends.labels(outcome);
    this.#byOutcome[outcome].add(1);
  }

  /** Counts a produce request, and returns the start time for `produceEnded`. */
  produceBegun(items: readonly ProduceItem[]): number {
    let bytes = 0;
    for (const { records } of items) bytes += records.length;
    this.#producedBytes.add(bytes);
    return this.#clock.monotonicMs();
  }

  produceEnded(beganMs: number, results: readonly ProduceResult[]): void {
    this.#produceSeconds.observe((this.#clock.monotonicMs() - beganMs) / 1000);
    for (const { error } of results) {
      if (error !== Errors.NONE) this.#produceErrors.labels(error.name).add(1);
    }
  }

  fetched(partition: TopicPartition, batches: readonly Uint8Array[]): void {
    if (batches.length === 0) return;
    const { fetchedRecords, fetchedBytes } = this.#partitions.of(partition);
    for (const bytes of batches) {
      this.#fetchedBytes.add(bytes.length);
      fetchedBytes.add(bytes.length);
      fetchedRecords.add(countRecords(bytes));
    }
  }
}
