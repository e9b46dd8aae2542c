import type { TopicImage } from '../../metadata/image.ts';
import type { TopicEventKind } from '../../metadata/topic-events.ts';
import type { Partition } from '../../replication/partition.ts';

/** Says why a feature needs no call at an event, and where it meets the event instead. */
type NoCall = string;

/**
 * The response of a feature to each event in a topic's life. A broker that is down misses the
 * calls, so a call may only hasten work that also follows from durable state.
 */
export interface Responses
  extends Readonly<Record<TopicEventKind, ((topic: TopicImage) => void) | NoCall>> {
  /** Says why the feature still needs the records of a topic. Its purge waits while it does. */
  readonly beforePurge: ((topic: TopicImage) => Promise<string | undefined>) | NoCall;
  /** The offset from which retention must keep a partition that this broker leads. */
  readonly retention: ((partition: Partition) => number) | NoCall;
  // These happen in a log or in a request, and a feature meets them there.
  readonly erasure: NoCall;
  readonly compaction: NoCall;
  readonly revocation: NoCall;
  readonly fullDisk: NoCall;
}

/** A feature of the broker that keeps state about topics. */
export interface Dependant {
  readonly responses: Responses;
  /** Carries out the metadata, and the leaderships that have begun or ended. */
  follow(): void;
  stop(): void;
}
