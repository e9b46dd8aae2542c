import type { Acknowledgement } from '../../../src/rpc/api/queue-service.ts';

export const QUEUE = 'work';
export const TOPIC = 'jobs';
export const DEAD_LETTERS = 'work.dead-letters';

/** What workers do with a job. */
export type Rule =
  | 'succeeds'
  | 'is slow'
  | 'fails once'
  | 'is delayed'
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
  /** Known once the record is acknowledged. */
  place?: Pick<SeenRecord, 'partition' | 'offset'>;
}

/** When a broker did something. */
export interface Moment {
  /** Orders all moments of a seed. */
  readonly step: number;
  /** The broker's wall clock. */
  readonly wallMs: number;
  /** How often that clock had jumped. */
  readonly jumps: number;
}

/** One job on one stream, as its broker saw it. */
export interface Delivery extends SeenRecord {
  readonly host: string;
  readonly attempt: number;
  readonly isRedriven: boolean;
  readonly sent: Moment;
  outcome?: Acknowledgement & { readonly received: Moment };
  /** When the broker said that the outcome is stored. */
  confirmed?: Moment;
  /** Its stream broke, or was silent, before there was an outcome. */
  hasLostWorker?: true;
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
}

/** What became of the jobs of one seed. */
export class QueueHistory {
  readonly rules: QueueRules;
  /** By value. */
  readonly jobs = new Map<string, SentJob>();
  /** In the order in which brokers sent them. */
  readonly deliveries: Delivery[] = [];
  readonly runs: Run[] = [];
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

type Bytes = Uint8Array | null | undefined;

export const textOf = (bytes: Bytes): string | null => (bytes ? `${Buffer.from(bytes)}` : null);

export const headersOf = (headers: readonly { key: string; value?: Bytes }[]): string[] =>
  headers.filter(({ key }) => key !== REDRIVEN).map(({ key, value }) => `${key}=${textOf(value)}`);

/** The header that `work-tap.ts` gives to redriven jobs. Nothing else tells them from others. */
export const REDRIVEN = 'redriven';

export const hasRedrivenMark = (headers: readonly { key: string }[]): boolean =>
  headers.some(({ key }) => key === REDRIVEN);
