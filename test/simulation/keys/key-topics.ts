import { partitionForKey } from '../../../src/base/codec/murmur2.ts';

/** A topic with a key index. */
export interface KeyTopic {
  readonly name: string;
  readonly isTable: boolean;
  readonly partitionCount: number;
  readonly configs: Readonly<Record<string, string>>;
}

const DAY_MS = 86_400_000;
/** So long that no fault of a clock reaches it. `aging.ts` moves the clocks past it. */
export const COMPACTION_LAG_MS: number = 10 * DAY_MS;

const lagOf = (ms: number): KeyTopic['configs'] => ({
  'min.compaction.lag.ms': `${ms}`,
  'max.compaction.lag.ms': `${ms}`,
});

export const EVENTS: KeyTopic = {
  name: 'events',
  isTable: false,
  partitionCount: 2,
  configs: {
    'key.index': 'events',
    'allowed.writes': 'all',
    'segment.bytes': '16384',
    'index.interval.bytes': '512',
  },
};

/**
 * What a seed adds to the settings of its topics: only `aging.ts` may let the cleaner remove a
 * record.
 */
export const SEED_CONFIGS: KeyTopic['configs'] = lagOf(COMPACTION_LAG_MS);

/** Its tombstones go sooner than many a replica comes back. */
export const TABLE: KeyTopic = {
  name: 'table',
  isTable: true,
  partitionCount: 1,
  configs: {
    'key.index': 'table',
    'allowed.writes': 'all',
    'segment.bytes': '16384',
    'min.cleanable.dirty.ratio': '0',
    ...lagOf(COMPACTION_LAG_MS),
    'delete.retention.ms': '0',
  },
};

export const KEY_TOPICS: readonly KeyTopic[] = [EVENTS, TABLE];

/**
 * Only keys of this partition of `EVENTS` are erased. The replicas of the other one keep the same
 * bytes.
 */
export const ERASED_PARTITION = 0;

/** Of the entities of `EVENTS`. No clock reaches its lag, so its replicas keep the same bytes. */
export const SNAPSHOTS: KeyTopic = {
  name: 'events.snapshots',
  isTable: true,
  partitionCount: 1,
  configs: { 'key.index': 'table', 'allowed.writes': 'all', ...lagOf(1_000 * COMPACTION_LAG_MS) },
};

export const partitionOfKey = ({ partitionCount }: KeyTopic, key: string): number =>
  partitionForKey(Buffer.from(key), partitionCount);

/** A key of this partition that no user draws. */
export const spareKeyOf = (topic: KeyTopic, partition: number): string =>
  [...'stuvwxyz'].find((key) => partitionOfKey(topic, key) === partition)!;
