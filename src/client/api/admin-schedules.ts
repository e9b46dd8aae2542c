import type { CallOptions } from './calls.ts';
import type { RepeatRule } from './producer.ts';

/** A record that waits for its time. */
export interface ScheduleListing {
  /** Names it within its topic, for `producer.cancel`. */
  readonly id: string;
  /** When it is due next, in ms since 1970. */
  readonly dueMs: number;
  /** Null if it arrives only once. */
  readonly repeat: RepeatRule | null;
  /** The partition to which it goes. */
  readonly partition: number;
  /** The first 256 bytes of its key. */
  readonly key: Uint8Array | null;
  /** The size of the whole key. */
  readonly keyBytes: number;
  /** The first 256 bytes of its value. */
  readonly value: Uint8Array | null;
  /** The size of the whole value. */
  readonly valueBytes: number;
}

/** One page of `listSchedules`. */
export interface SchedulePage {
  /** Schedules that repeat come first. Within this page, each kind is in the order of `dueMs`. */
  readonly schedules: readonly ScheduleListing[];
  /** Asks for the next page, which may be empty. Undefined on the last one. */
  readonly cursor: string | undefined;
}

/** Which page `listSchedules` gives. */
export interface ListSchedulesOptions extends CallOptions {
  /** The most records of the page: 100 by default, and up to 1,000. */
  readonly limit?: number | undefined;
  /** `cursor` of the page before. */
  readonly cursor?: string | undefined;
  /** Lists only the record with this id. */
  readonly id?: string | undefined;
}

/** The methods of `Admin` for scheduled records. A producer schedules and cancels them. */
export interface ScheduleMethods {
  /**
   * Gives a page of the records that wait for a topic. With a large backlog, a page may be short or
   * empty although more follow: go on until there is no `cursor`.
   */
  listSchedules(topic: string, options?: ListSchedulesOptions): Promise<SchedulePage>;
}
