import type { PartitionId, TopicId } from '../../base/model/ids.ts';
import { PersistentMap } from '../../base/model/persistent-map.ts';

/**
 * What the bucket has of a partition. The list of its objects, the manifest, lies in the bucket, so
 * the metadata do not grow with the history.
 */
export interface TierPointer {
  /** Each commit raises it. The name of an object has the revision for which it was written. */
  readonly revision: number;
  /** The root of the manifest; empty if the bucket has no records. */
  readonly root: string;
  /** All records before it are deleted. It never falls. */
  readonly startOffset: number;
  /** Exclusive. */
  readonly endOffset: number;
  /** The leader epoch of the last record; -1 without records. */
  readonly lastEpoch: number;
  readonly bytes: number;
  /** The largest timestamp of the records; -1 if none has one. */
  readonly maxTimestampMs: number;
  /** The time of the oldest erase marker that the objects do not obey yet; 0 if there is none. */
  readonly erasureSinceMs: number;
  /** No replica has evicted a record from this offset on. */
  readonly evictedTo: number;
  /** No evicted record has a larger timestamp. */
  readonly evictedTimestampMs: number;
  /** Missing if the bucket has nothing left to remove. */
  readonly sweep?: PendingSweep | undefined;
}

/** The next sweep removes the objects up to this revision that this root does not name. */
export interface PendingSweep {
  readonly revision: number;
  readonly root: string;
  /** The generation of the claim when the delete delay began. */
  readonly generation: number;
}

/** The claim of a cluster on its bucket. The bucket has an object with its generation and token. */
export interface BucketClaim {
  /** Each renewal raises it. */
  readonly generation: number;
  /** Random, so a copy of the cluster draws another one. */
  readonly token: string;
  /** The token of the generation before; empty for a first claim and after an adoption. */
  readonly previousToken: string;
  /** The generation of the first claim, or of the last adoption. */
  readonly firstGeneration: number;
  readonly clusterId: string;
  /** The peer addresses of the nodes, or the data directory of a node that is alone. */
  readonly places: readonly string[];
}

export interface TierImage {
  readonly claim?: BucketClaim;
  /** By topic and partition. A partition gets its pointer before its first object. */
  readonly pointers: PersistentMap<TopicId, PersistentMap<number, TierPointer>>;
  /** Purged topics that still have objects, each with the generation of the claim at its purge. */
  readonly purged: PersistentMap<TopicId, number>;
}

export type TierRecord =
  | { readonly type: 'bucket-claim'; readonly claim: BucketClaim }
  | ({ readonly type: 'tier-pointer'; readonly pointer: TierPointer } & PartitionId)
  /** Generation 0 says that the objects are gone. */
  | { readonly type: 'tier-purge'; readonly topicId: TopicId; readonly generation: number };

export const noTiers: TierImage = { pointers: new PersistentMap(), purged: new PersistentMap() };

export const pointerOf = (
  { tiers }: { readonly tiers: TierImage },
  topicId: TopicId,
  partition: number,
): TierPointer | undefined => tiers.pointers.get(topicId)?.get(partition);

export const isTiered = ({ configs }: { readonly configs: ReadonlyMap<string, string> }): boolean =>
  configs.get('remote.storage.enable') === 'true';

/** Whether the bucket has records of a topic. It may still have some after tiers are turned off. */
export const hasRemoteRecords = (
  { tiers }: { readonly tiers: TierImage },
  topicId: TopicId,
): boolean => [...(tiers.pointers.get(topicId)?.values() ?? [])].some(({ root }) => root !== '');

export function replayTier(tiers: TierImage, record: TierRecord): TierImage {
  if (record.type === 'bucket-claim') return { ...tiers, claim: record.claim };
  const { pointers, purged } = tiers;
  const { topicId } = record;
  if (record.type === 'tier-purge') {
    const { generation } = record;
    return {
      ...tiers,
      purged: generation === 0 ? purged.delete(topicId) : purged.set(topicId, generation),
    };
  }
  const ofTopic = pointers.get(topicId) ?? new PersistentMap<number, TierPointer>();
  return {
    ...tiers,
    pointers: pointers.set(topicId, ofTopic.set(record.partition, record.pointer)),
  };
}

/** The metadata remember a purged topic until its objects are gone. */
export function afterPurge(tiers: TierImage, topicId: TopicId): TierImage {
  const { claim, pointers, purged } = tiers;
  if (claim === undefined || !pointers.has(topicId)) return tiers;
  return {
    claim,
    pointers: pointers.delete(topicId),
    purged: purged.set(topicId, claim.generation),
  };
}

export function* tierRecords({ claim, pointers, purged }: TierImage): Generator<TierRecord> {
  if (claim !== undefined) yield { type: 'bucket-claim', claim };
  for (const [topicId, generation] of purged) yield { type: 'tier-purge', topicId, generation };
  for (const [topicId, ofTopic] of pointers)
    for (const [partition, pointer] of ofTopic)
      yield { type: 'tier-pointer', topicId, partition, pointer };
}
