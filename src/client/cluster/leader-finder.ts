import type { Random } from '../../base/env/ports.ts';
import { retryMs } from '../backoff.ts';
import { VarveError } from '../errors.ts';
import { UnknownWait } from '../retry.ts';
import {
  type ClusterMetadata,
  isUnknownTopic,
  type PartitionLeader,
  partitionKey,
  type TopicMetadata,
} from './cluster-metadata.ts';

/** The leader of a partition, or why it is not known. */
export type LeaderSearch =
  | PartitionLeader
  | {
      readonly error: VarveError | undefined;
      /** Waiting longer is of no use. */
      readonly isFinal: boolean;
      /** When to call `find` again at the latest. */
      readonly againAtMs: number;
    };

interface Search {
  readonly partition: number;
  readonly sinceMs: number;
  readonly unknown: UnknownWait;
  attempts: number;
  askAtMs: number;
  /** A later `find` starts over. */
  endMs: number;
}

/** A search that was not used for this long starts over. */
const STALE_MS = 5000;

/**
 * Looks up leaders, and refreshes the metadata with backoff while one is missing. An unknown topic
 * or partition gets a few seconds: the client may know of it before the broker does.
 */
export class LeaderFinder {
  readonly #env: { readonly random: Random };
  readonly #metadata: ClusterMetadata;
  /** Keyed by `partitionKey` if the topic lacks the partition, and otherwise by topic. */
  readonly #searches = new Map<string, Search>();

  constructor(env: { readonly random: Random }, metadata: ClusterMetadata) {
    this.#env = env;
    this.#metadata = metadata;
  }

  // Hot path: two look-ups when the leader is known.
  find(topic: string, partition: number, nowMs: number): LeaderSearch {
    const known = this.#metadata.topic(topic);
    const leader = known?.partitions[partition];
    if (leader !== undefined && leader.leaderId >= 0) {
      if (this.#searches.size > 0) this.#found(topic, partition);
      return leader;
    }
    const isLacking = known !== undefined && leader === undefined;
    const key = isLacking ? partitionKey(topic, partition) : topic;
    const search = this.#searchFor(key, partition, nowMs);
    const error =
      this.#metadata.errorOf(topic) ??
      (isLacking && known.askedMs >= search.sinceMs ? noPartition(known, partition) : undefined);
    const isFinal =
      search.unknown.isOver(isUnknownTopic(error), nowMs) || error?.retriable === false;
    // The other partitions of this pass get the same answer.
    if (isFinal) search.endMs = nowMs;
    else if (nowMs >= search.askAtMs) this.#ask(topic, search, nowMs);
    return { error, isFinal, againAtMs: search.askAtMs };
  }

  #found(topic: string, partition: number): void {
    this.#searches.delete(partitionKey(topic, partition));
    if (this.#searches.get(topic)?.partition === partition) this.#searches.delete(topic);
  }

  #searchFor(key: string, partition: number, nowMs: number): Search {
    const known = this.#searches.get(key);
    if (known !== undefined && nowMs <= known.endMs) return known;
    const search = {
      partition,
      sinceMs: nowMs,
      unknown: new UnknownWait(),
      attempts: 0,
      askAtMs: nowMs,
      endMs: nowMs,
    };
    this.#searches.set(key, search);
    return search;
  }

  #ask(topic: string, search: Search, nowMs: number): void {
    search.askAtMs = nowMs + retryMs(search.attempts, this.#env.random);
    search.endMs = search.askAtMs + STALE_MS;
    search.attempts++;
    void this.#metadata.refresh(topic);
  }
}

function noPartition({ name, partitions }: TopicMetadata, partition: number): VarveError {
  const count = partitions.length;
  return new VarveError(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `${name}-${partition} does not exist: topic ${name} has partitions 0 to ${count - 1}, ${count} in all; it may have been made anew with fewer`,
    { retriable: true },
  );
}
