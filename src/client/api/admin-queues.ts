import type { TopicPartition } from '../../model/ids.ts';
import type { CallOptions, ValidateOption } from './calls.ts';
import type { StartPosition, TopicChoice } from './consumer.ts';

/** Which records are jobs. All its conditions must hold, and one item of a list is enough. */
export interface JobFilter {
  /** Patterns for the whole key. `*` stands for any text, and `\*` for a star. */
  readonly key?: string | readonly string[];
  /** The exact values of headers. */
  readonly headers?: Readonly<Record<string, string | readonly string[]>>;
}

/** The settings that `createQueue` takes. */
export interface QueueSpec {
  /** Their records are the jobs. The topics must exist. */
  readonly topics: readonly string[];
  /** Where the queue begins in the topics that are new to it; `'earliest'` by default. */
  readonly from?: StartPosition;
  /** With `'key'` a job begins only when the previous one of its key and partition is finished. */
  readonly order?: 'key' | 'none';
  /** The queue passes over all other records. */
  readonly filter?: JobFilter;
  /** How often a job is tried before it becomes a dead letter; 5 by default. */
  readonly attempts?: number;
  /**
   * The wait before a retry doubles from `firstMs` (1 s) up to `maxMs` (10 minutes). Each is
   * shortened at random by up to a half.
   */
  readonly backoff?: { readonly firstMs?: number; readonly maxMs?: number };
  /**
   * The topic for dead letters, which is created if it is missing; `NAME.dead-letters` by default.
   */
  readonly deadLetters?: string;
  /** How long a worker may be silent before its jobs go to others; 30,000 by default. */
  readonly lockMs?: number;
  /** False lets retention delete jobs that are not finished. */
  readonly holdRetention?: boolean;
}

/** A queue with all its settings. */
export interface QueueSettings extends Required<Omit<QueueSpec, 'from'>> {
  /** The name of the queue. */
  readonly name: string;
  /** The wait before a retry doubles from `firstMs` up to `maxMs`. */
  readonly backoff: { readonly firstMs: number; readonly maxMs: number };
  /** Which records are jobs. Without conditions all are. */
  readonly filter: {
    readonly key?: readonly string[];
    readonly headers?: Readonly<Record<string, readonly string[]>>;
  };
}

/** The unfinished jobs of one partition. */
export interface QueuePartition {
  /** Name of the topic. */
  readonly topic: string;
  /** Index of the partition. */
  readonly partition: number;
  /**
   * Jobs that wait for their first attempt. It counts the offsets that the queue has not read yet,
   * so it is too high with a filter, or in a compacted topic.
   */
  readonly waiting: number;
  /** Jobs that workers hold. */
  readonly running: number;
  /** Jobs that wait for another attempt. */
  readonly retrying: number;
  /** Jobs that are still to be copied to the dead letters. */
  readonly dying: number;
  /** The oldest unfinished offset, at which retention stops. */
  readonly startOffset: number;
  /** Why the partition makes no progress; empty if it does. */
  readonly obstacle: string;
  /** Those of the waiting jobs that are known to wait for an earlier job of their key. */
  readonly blocked: number;
  /** The timestamp of the oldest unfinished job. Absent if there is none, or it cannot be read. */
  readonly oldestMs?: number | undefined;
  /**
   * True if the unfinished jobs alone exceed the topic's `retention.ms` or `retention.bytes`, and
   * are kept for the queue.
   */
  readonly holdsRetention: boolean;
}

/** The unfinished jobs of a queue. */
export interface QueueDescription extends QueueSettings {
  /**
   * They wait for their first attempt. With a filter this counts all records that the queue has not
   * read yet.
   */
  readonly waiting: number;
  /** Those of them that are known to wait for an earlier job of their key. */
  readonly blocked: number;
  /** Workers hold them. */
  readonly running: number;
  /** They wait for another attempt, or to be copied to the dead letters. */
  readonly retrying: number;
  /** The dead letters that were not redriven. */
  readonly dead: number;
  /** The timestamp of the oldest unfinished job; null if there is none. */
  readonly oldestMs: number | null;
  /** The topics that exceed their retention for the sake of this queue. */
  readonly heldTopics: readonly string[];
  /**
   * The topics whose retention does not wait for this queue in spite of `holdRetention`, if there
   * are any.
   */
  readonly unheldTopics?: readonly string[];
  /** Why partitions make no progress. The counts may lack the jobs of such a partition. */
  readonly obstacles: readonly string[];
  /**
   * Its topics that the caller may not describe. The counts lack their jobs or dead letters, but no
   * job waits for that.
   */
  readonly deniedTopics: readonly { readonly topic: string; readonly message: string }[];
  /** With the partition through which dead letters are redriven. */
  readonly partitions: readonly QueuePartition[];
}

/** Where a queue is to go on. */
export interface QueueReset {
  /** The position of the next record to process. */
  readonly to: StartPosition;
  /** All its topics by default. */
  readonly topics?: readonly TopicChoice[];
}

/** Options of `Admin.redrive`. */
export interface RedriveOptions extends CallOptions {
  /** The most dead letters, oldest first; all by default. */
  readonly limit?: number;
}

/** The methods of `Admin` for queues. */
export interface QueueMethods {
  /**
   * Creates a queue, or gives an existing one these settings. Those that are left out get their
   * defaults, except `deadLetters`.
   */
  createQueue(
    name: string,
    spec: QueueSpec,
    options?: CallOptions & ValidateOption,
  ): Promise<QueueSettings>;

  /** The queues with their settings. `describeQueue` also counts jobs. */
  listQueues(options?: CallOptions): Promise<QueueSettings[]>;

  /**
   * The settings of a queue, and the number of its unfinished jobs. Fails with UNKNOWN_QUEUE if
   * there is none.
   */
  describeQueue(name: string, options?: CallOptions): Promise<QueueDescription>;

  /**
   * Moves the dead letters that a queue has now back to that queue alone, at least once, and
   * returns their number. They get all attempts again.
   */
  redrive(name: string, options?: RedriveOptions): Promise<number>;

  /**
   * Makes a queue go on at other offsets, and returns them. Records before them count as finished,
   * and all others as new. Workers lose the jobs that they hold. Dead letters and redriven jobs
   * stay.
   */
  resetQueue(
    name: string,
    reset: QueueReset,
    options?: CallOptions & ValidateOption,
  ): Promise<(TopicPartition & { readonly offset: number })[]>;

  /**
   * Deletes a queue, and forgets which of its jobs are finished. Its topics and its dead letters
   * stay.
   */
  deleteQueue(name: string, options?: CallOptions): Promise<void>;
}
