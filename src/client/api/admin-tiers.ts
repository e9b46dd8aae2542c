import type { TopicPartition } from '../../base/model/ids.ts';
import type { CallOptions } from './calls.ts';

/** A partition whose old records move to the bucket, as its leader sees it. */
export interface TieredPartition extends TopicPartition {
  /** The first offset of the log. */
  readonly logStartOffset: number;
  /** The records before this offset may have left any disk. */
  readonly evictedTo: number;
  /** The bucket has the records before this offset. */
  readonly uploadedTo: number;
  /** The size on the disk of one replica. */
  readonly localBytes: number;
  /** The size in the bucket. Records that are in both places count in both. */
  readonly remoteBytes: number;
  /** The size of the closed segments that wait for their upload. */
  readonly backlogBytes: number;
  /** The time of the oldest uploaded erase marker that the objects do not obey yet; 0 for none. */
  readonly erasureSinceMs: number;
}

/** The result of `describeTiers`. */
export interface TierStatus {
  /** Whether a broker has `remote.storage.url`. */
  readonly hasUrl: boolean;
  /** The values of that setting; none without the right Describe on the cluster. */
  readonly urls: readonly string[];
  /** Without those of which no broker has answered. */
  readonly partitions: readonly TieredPartition[];
  /** How many purged topics still have objects. */
  readonly purgedTopics: number;
  /** What keeps brokers from their work, such as a bucket that another cluster owns. */
  readonly problems: readonly string[];
}

/** An object that is missing or damaged. */
export interface DamagedObject {
  /** Below `remote.storage.url`. */
  readonly name: string;
  /** What is wrong with it. */
  readonly problem: string;
  /** The first offset that needs it. */
  readonly fromOffset: number;
  /** Exclusive. */
  readonly endOffset: number;
}

/** The methods of `Admin` for tiered storage. */
export interface TierMethods {
  /** Asks all brokers what has moved to the bucket, of these topics or of all. */
  describeTiers(
    options?: CallOptions & { readonly topics?: readonly string[] },
  ): Promise<TierStatus>;

  /**
   * Has a broker read and check all objects of a partition; with `quick` only their indexes. `bytes`
   * is the size of the records in whole objects. `timeoutMs` limits each of its many requests.
   * With encryption, `keys` lists those of the broker's key file, and whether the partition needs them.
   */
  verifyTier(
    partition: TopicPartition,
    options?: CallOptions & { readonly quick?: boolean },
  ): Promise<{
    readonly bytes: number;
    readonly damaged: readonly DamagedObject[];
    readonly keys?: readonly { readonly id: string; readonly isNeeded: boolean }[];
  }>;

  /**
   * Makes a recovered or moved cluster the owner of the bucket. It then removes the objects of its
   * partitions that it does not need, so the earlier owner loses records. Without `force` it is
   * refused while that one seems to be running. Returns false if no adoption was needed.
   */
  adoptBucket(options?: CallOptions & { readonly force?: boolean }): Promise<boolean>;
}
