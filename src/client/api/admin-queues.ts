import type { TopicPartition } from '../../base/model/ids.ts';
import type { RecordHeader } from '../../core/records/record.ts';
import type { CallOptions, ForceOption, ValidateOption } from './calls.ts';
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
  /** The topics whose records are the jobs. They must exist. */
  readonly topics: readonly string[];
  /**
   * Where the queue begins in the topics that are new to it. Without it, that is the first record.
   * In the copy of an event store that the queue has read, it continues after the copied events,
   * unless this is `earliest`. Without it, a new queue begins at the offsets of the consumer group
   * of its name, which must have no members.
   */
  readonly from?: StartPosition;
  /** With `'key'` a job begins only when the previous one of its key and partition is finished. */
  readonly order?: 'key' | 'none';
  /** The queue passes over all other records. */
  readonly filter?: JobFilter;
  /**
   * True narrows the filter even if the queue had this one before. Otherwise such a
   * call counts as that of an old instance during a deploy.
   */
  readonly force?: boolean;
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
  /** How many jobs may begin, in all workers together. There is no limit by default. */
  readonly rate?: QueueRate | null;
  /** The most jobs that run at a time, in all workers together. There is no limit by default. */
  readonly concurrency?: number | null;
  /** Makes keys take turns, each within these limits. `{}` gives turns without limits. */
  readonly perKey?: KeyLimits | null;
  /** By topic, from 0 (the default) to 100. The jobs of a higher priority go first. */
  readonly priorities?: Readonly<Record<string, number>>;
  /** Whether a new queue begins paused. It neither pauses nor resumes one that exists. */
  readonly paused?: boolean;
}

/** Options of `Admin.createQueue`. */
export interface CreateQueueOptions extends CallOptions, ValidateOption {
  /**
   * Receives each warning instead of the log, and also what the queue keeps although the call
   * differs: a topic or an altered setting. `validateOnly` previews them.
   */
  readonly onWarning?: (warning: string) => void;
}

/** A limit on how many jobs begin. */
export interface QueueRate {
  /** The most jobs. */
  readonly jobs: number;
  /** In this time; 1,000 by default, and a day at most. */
  readonly perMs?: number;
  /** How many may begin at once after an idle time; 1 by default, and 1,000,000 at most. */
  readonly burst?: number;
}

/** The limits of each key in a partition. Records without a key have none. */
export interface KeyLimits {
  /** The most jobs of a key that run at a time. There is no limit by default. */
  readonly concurrency?: number | null;
  /** How many jobs of a key may begin. There is no limit by default. */
  readonly rate?: QueueRate | null;
}

/** The waiting jobs of one key in one partition. */
export interface KeyBacklog {
  /** Name of the topic. */
  readonly topic: string;
  /** Index of the partition. */
  readonly partition: number;
  /** Its first 200 bytes as text, or as `0x` and hex digits if it is not UTF-8; null for no key. */
  readonly key: string | null;
  /** Jobs that wait for their first attempt, among the records that the queue has read. */
  readonly waiting: number;
}

/**
 * The changes that `alterQueue` takes; `QueueSpec` explains the settings. Null gives a setting its
 * default, so it lifts a limit, and lets `createQueue` set it again.
 */
export interface QueueChanges {
  /** The topics that the queue is to read, too. */
  readonly addTopics?: readonly string[];
  /** Where it begins in those; see `QueueSpec.from`. Here any position also applies to a copy. */
  readonly from?: StartPosition;
  /** The topics that it is to read no more. The call fails if they have unfinished jobs. */
  readonly removeTopics?: readonly string[];
  /** True removes those topics in spite of their unfinished jobs. */
  readonly dropJobs?: boolean;
  /** Whether the jobs of a key keep their order. */
  readonly order?: 'key' | 'none' | null;
  /** Replaces the whole filter. */
  readonly filter?: JobFilter | null;
  /** How often a job is tried. */
  readonly attempts?: number | null;
  /** The one that is left out stays as it is. */
  readonly backoff?: { readonly firstMs?: number; readonly maxMs?: number } | null;
  /** The dead letters in the earlier topic stay there. Null keeps the topic. */
  readonly deadLetters?: string | null;
  /** How long a worker may be silent. */
  readonly lockMs?: number | null;
  /** Whether retention stops at the oldest unfinished job. */
  readonly holdRetention?: boolean | null;
  /** Replaces the whole rate. */
  readonly rate?: QueueRate | null;
  /** The most jobs that run at a time. */
  readonly concurrency?: number | null;
  /** Replaces all limits per key. */
  readonly perKey?: KeyLimits | null;
  /** The topics that are left out keep theirs. */
  readonly priorities?: Readonly<Record<string, number | null>> | null;
  /** True pauses the queue, and false resumes it. */
  readonly paused?: boolean;
}

/** A queue with all its settings. */
export interface QueueSettings extends Required<Omit<QueueSpec, 'from' | 'force' | 'perKey'>> {
  /** The name of the queue. */
  readonly name: string;
  /** The wait before a retry doubles from `firstMs` up to `maxMs`. */
  readonly backoff: { readonly firstMs: number; readonly maxMs: number };
  /** Which records are jobs. Without conditions all are. */
  readonly filter: {
    readonly key?: readonly string[];
    readonly headers?: Readonly<Record<string, readonly string[]>>;
  };
  /** How many jobs may begin; null without a limit. */
  readonly rate: (QueueRate & { readonly perMs: number }) | null;
  /** The limits of each key. Absent unless keys take turns. */
  readonly perKey?: Pick<QueueSettings, 'rate' | 'concurrency'>;
  /** True while no job begins. */
  readonly paused: boolean;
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
  /** Where the queue began, or was last reset to. Absent for 0. */
  readonly firstOffset?: number | undefined;
  /** Why the partition makes no progress; empty if it does. */
  readonly obstacle: string;
  /** How many of the waiting jobs are known to wait for an earlier job of their key. */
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
   * Jobs that wait for their first attempt. With a filter this counts all records that the queue
   * has not read yet.
   */
  readonly waiting: number;
  /** How many of the waiting jobs are known to wait for an earlier job of their key. */
  readonly blocked: number;
  /** Jobs that workers hold. */
  readonly running: number;
  /** Jobs that wait for another attempt, or to be copied to the dead letters. */
  readonly retrying: number;
  /** The dead letters that were neither redriven nor discarded. */
  readonly dead: number;
  /** The others that their topic still has, as older ones wait before them. Absent if none. */
  readonly settledLetters?: number;
  /** The timestamp of the oldest unfinished job; null if there is none. */
  readonly oldestMs: number | null;
  /** The topics that exceed their retention for the sake of this queue. */
  readonly heldTopics: readonly string[];
  /**
   * The topics whose retention does not wait for this queue in spite of `holdRetention`, if there
   * are any.
   */
  readonly unheldTopics?: readonly string[];
  /** The settings that `alterQueue` has set and `createQueue` leaves alone, if there are any. */
  readonly altered?: readonly string[];
  /**
   * Up to 10 keys with the most waiting jobs, the largest first. Absent if there are none, if the
   * queue has no `perKey`, or if the caller may not work on it.
   */
  readonly backlogs?: readonly KeyBacklog[];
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
  /** Only the dead letters with these ids from `listDeadLetters`. */
  readonly ids?: readonly string[];
}

/** Which dead letters to discard: those with these ids from `listDeadLetters`, or all. */
export type DeadLetterChoice = { readonly ids: readonly string[] } | { readonly all: true };

/** Options of `Admin.listDeadLetters`. */
export interface DeadLetterListOptions extends CallOptions {
  /** The most dead letters, up to 1,000; 100 by default. A page also ends at about 1 MiB. */
  readonly limit?: number | undefined;
  /** The `cursor` of the page before. */
  readonly cursor?: string | undefined;
}

/** A page of dead letters. */
export interface DeadLetterPage {
  /** Partition by partition, the oldest first. A page before the last may be short. */
  readonly letters: readonly DeadLetter[];
  /**
   * Undefined on the last page. The pages end with the dead letters that there were at the first.
   */
  readonly cursor: string | undefined;
}

/** The copy of a job that has failed for good. */
export interface DeadLetter {
  /** Names this dead letter in a redrive or a discard. A job that dies again gets another. */
  readonly id: string;
  /** The topic to which the job was sent. */
  readonly topic: string;
  /** The job's partition in that topic. */
  readonly partition: number;
  /** The job's offset in that partition. */
  readonly offset: number;
  /** How often it was tried. */
  readonly attempts: number;
  /** The first 400 bytes of its last error. */
  readonly error: string;
  /** The stack trace of that error and its causes, in up to 4 KiB. Absent if it is not known. */
  readonly stack?: string | undefined;
  /** When it became a dead letter, in ms since 1970. */
  readonly diedAtMs: number;
  /** The timestamp of the job; null if an older version of Varve has written the dead letter. */
  readonly timestampMs: number | null;
  /** The key of the job. */
  readonly key: Uint8Array | null;
  /** The value of the job. */
  readonly value: Uint8Array | null;
  /** The headers of the job. */
  readonly headers: readonly RecordHeader[];
}

/** The methods of `Admin` for queues. */
export interface QueueMethods {
  /**
   * Creates a queue, or gives an existing one these settings. Those that are left out keep their
   * values; `null`, `order: 'none'` and `filter: {}` remove one. An existing queue also keeps its
   * other topics, its dead-letter topic, its pause, and what `alterQueue` has set. No filter drops a
   * job that waits, and one that was declared before can only widen the queue.
   */
  createQueue(name: string, spec: QueueSpec, options?: CreateQueueOptions): Promise<QueueSettings>;

  /**
   * Changes only the settings that it names, all or none. They then hold against `createQueue`
   * until they are set to null. `holdRetention: false` needs `force`, and so does another
   * `deadLetters` while there are dead letters.
   */
  alterQueue(
    name: string,
    changes: QueueChanges,
    options?: CallOptions & ValidateOption & ForceOption,
  ): Promise<QueueSettings>;

  /** Makes the brokers hand out no more jobs of a queue. Workers finish those that they have. */
  pauseQueue(name: string, options?: CallOptions): Promise<void>;

  /** Ends the pause of a queue. */
  resumeQueue(name: string, options?: CallOptions): Promise<void>;

  /** The queues with their settings. `describeQueue` also counts jobs. */
  listQueues(options?: CallOptions): Promise<QueueSettings[]>;

  /**
   * The settings of a queue, and the number of its unfinished jobs. Fails with UNKNOWN_QUEUE if
   * there is none.
   */
  describeQueue(name: string, options?: CallOptions): Promise<QueueDescription>;

  /** A page of the dead letters of a queue, without those that were redriven or discarded. */
  listDeadLetters(name: string, options?: DeadLetterListOptions): Promise<DeadLetterPage>;

  /**
   * Moves the dead letters that a queue has now back to that queue alone. They get all attempts
   * again. Each moves once, also if redrives overlap or are repeated. It returns how many this
   * call has moved, which after a failover may be too few.
   */
  redrive(name: string, options?: RedriveOptions): Promise<number>;

  /** Gives dead letters up for good, and returns their number as `redrive` does. */
  discardDeadLetters(
    name: string,
    choice: DeadLetterChoice,
    options?: CallOptions,
  ): Promise<number>;

  /**
   * Makes a queue go on at other offsets, and returns them. Records before them count as finished,
   * and all others as new. Workers lose the jobs that they hold. Dead letters and redriven jobs
   * stay. A reset that gives up unfinished jobs needs `force`, unless it goes to `'latest'`.
   */
  resetQueue(
    name: string,
    reset: QueueReset,
    options?: CallOptions & ValidateOption & ForceOption,
  ): Promise<(TopicPartition & { readonly offset: number })[]>;

  /**
   * Deletes a queue, and forgets which of its jobs are finished. Its topics and its dead letters
   * stay. Unfinished jobs need `force`.
   */
  deleteQueue(name: string, options?: CallOptions & ForceOption): Promise<void>;
}
