import type { UnfinishedJob } from '../../../src/base/rpc/generated/varve/v1/job.ts';
import type { Acknowledgement } from '../../../src/base/rpc/generated/varve/v1/queue.codec.ts';
import type { QueueSettings } from '../../../src/client/api/admin-queues.ts';
import type { Job } from '../../../src/client/api/queue.ts';
import { VarveError } from '../../../src/client/errors.ts';

export const QUEUE = 'work';
export const TOPIC = 'jobs';
export const DEAD_LETTERS = 'work.dead-letters';

/** What workers do with a job. */
export type Rule =
  | 'succeeds'
  | 'is slow'
  | 'fails once'
  | 'is delayed'
  | 'is postponed'
  | 'always fails'
  | 'fails until it is redriven'
  | 'is rejected'
  | 'kills its worker'
  /** Only a queue without a filter hands it out, and it succeeds. */
  | 'is for others';

/** A record as somebody has seen it. */
export interface SeenRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly key: string | null;
  /** It names the job. */
  readonly value: string;
  /** Each as `KEY=VALUE`. */
  readonly headers: readonly string[];
  readonly timestampMs: number;
}

/** What a producer has sent. */
export interface SentJob extends Pick<SeenRecord, 'key' | 'value' | 'headers' | 'timestampMs'> {
  readonly rule: Rule;
  readonly sentStep: number;
  /** Known once the record is acknowledged. */
  acknowledgedStep?: number;
  place?: Pick<SeenRecord, 'partition' | 'offset'>;
}

/** When a broker did something. */
export interface Moment {
  /** Orders all moments of a seed. */
  readonly step: number;
  /** The true time. */
  readonly atMs: number;
}

/** One job on one stream or share session, as its broker saw it. */
export interface Delivery extends SeenRecord {
  readonly host: string;
  readonly worker: string;
  readonly attempt: number;
  readonly isRedriven: boolean;
  readonly lockId: number;
  /** 0 unless it is a suspect. */
  readonly maxSuspects: number;
  readonly sent: Moment;
  /** Set if the worker has claimed the job: the delivery that gave it the lock. */
  readonly reclaims?: Delivery;
  /** Its broker knew that the queue was paused. */
  readonly isPaused?: boolean;
  /** Its broker had just found no memory for the queue. */
  readonly lacksMemory?: boolean;
  /** It is a suspect, and its stream had no room for another. */
  readonly isCrowded?: boolean;
  outcome?: Omit<Acknowledgement, 'deliveryId'> & { readonly received: Moment };
  /** When the broker said that the outcome is stored. */
  confirmed?: Moment;
  /** When the worker gave it back. */
  released?: Moment;
  /** Its stream broke, or was silent, before there was an outcome. */
  hasLostWorker?: boolean;
}

/** A call that retries or drops jobs, as its broker saw it. */
export interface Steering {
  readonly host: string;
  readonly partition: number;
  /** Without those that the broker has skipped. */
  offsets: readonly number[];
  readonly all: boolean;
  readonly askedStep: number;
  confirmedStep?: number;
}

export interface ListedJob
  extends SeenRecord,
    Pick<UnfinishedJob, 'state' | 'failures' | 'lastError'> {
  readonly isRedriven: boolean;
  readonly host: string;
  readonly askedStep: number;
}

/** What the caller of a request has got. */
export interface Reply {
  readonly value: string;
  readonly result?: string | null;
  readonly error?: string;
}

/** One call of a handler, or one round of a loop. */
export interface Run extends SeenRecord {
  readonly isRedriven: boolean;
  readonly beganStep: number;
  /** The program has done the job. */
  isDone?: true;
  /** When the promise of `accept()` resolved. */
  acceptedStep?: number;
}

export interface DeadLetter extends SeenRecord {
  readonly queue: string;
  readonly attempts: number;
  readonly error: string;
}

export interface QueueRules {
  readonly attempts: number;
  readonly backoff: { readonly firstMs: number; readonly maxMs: number };
  readonly lockMs: number;
  readonly order: 'key' | 'none';
  readonly filter: { readonly headers?: { readonly for: 'us' } };
  readonly rate?: { readonly jobs: number; readonly perMs: number };
  readonly concurrency?: number;
  readonly perKey?: NonNullable<QueueSettings['perKey']>;
  readonly priorities?: { readonly [TOPIC]: number };
}

/** What became of the jobs of one seed. */
export class QueueHistory {
  readonly rules: QueueRules;
  /** By value. */
  readonly jobs = new Map<string, SentJob>();
  /** In the order in which brokers sent them. */
  readonly deliveries: Delivery[] = [];
  readonly runs: Run[] = [];
  /** The runs during which nothing happened but a change of leader. */
  keptRuns: readonly Run[] = [];
  readonly dropJobs: Steering[] = [];
  readonly retryJobs: Steering[] = [];
  readonly listed: ListedJob[] = [];
  readonly replies: Reply[] = [];
  /** From each of these steps on, how far the brokers' times were ahead of the true one. */
  readonly skews: { step: number; leastMs: number; mostMs: number }[] = [];
  /** All that anybody has read, by their offset among the dead letters. */
  readonly letters = new Map<number, DeadLetter>();
  /** The dead letters when the queue had nothing more to do. */
  lastLetters: readonly DeadLetter[] | undefined;
  /** For each job of the redrive topic, the place of its dead letter. */
  redrivenLetters: readonly string[] = [];
  /** How many unfinished jobs brokers have reported as deleted. */
  deleted = 0;
  readonly counts = new Map<string, number>();
  #steps = 0;

  constructor(rules: QueueRules) {
    this.rules = rules;
  }

  /** A program begins a job. */
  begin(job: Job<string, string>): Run {
    const { topic, partition, offset, key, value, headers, timestampMs } = job;
    const record = { topic, partition, offset, key, value: value!, timestampMs };
    return this.beginRecord({ ...record, headers: headersOf(headers) }, hasRedrivenMark(headers));
  }

  beginRecord(record: SeenRecord, isRedriven = false): Run {
    const run = { ...record, isRedriven, beganStep: this.step() };
    this.runs.push(run);
    return run;
  }

  step(): number {
    return ++this.#steps;
  }

  count(name: string, more = 1): void {
    this.counts.set(name, this.countOf(name) + more);
  }

  countOf(name: string): number {
    return this.counts.get(name) ?? 0;
  }
}

export const isInterruption = (error: unknown): boolean =>
  VarveError.is(error) &&
  (error.retriable || ['DELIVERY_TIMEOUT', 'OUTCOME_UNKNOWN'].includes(error.code));

type Bytes = Uint8Array | null | undefined;

export const textOf = (bytes: Bytes): string | null => (bytes ? `${Buffer.from(bytes)}` : null);

export const headersOf = (headers: readonly { key: string; value?: Bytes }[]): string[] =>
  headers
    .filter(({ key }) => key !== REDRIVEN && !key.startsWith('varve-request-'))
    .map(({ key, value }) => `${key}=${textOf(value)}`);

/** The header that `work-tap.ts` gives to redriven jobs. Nothing else tells them from others. */
export const REDRIVEN = 'redriven';

export const hasRedrivenMark = (headers: readonly { key: string }[]): boolean =>
  headers.some(({ key }) => key === REDRIVEN);
