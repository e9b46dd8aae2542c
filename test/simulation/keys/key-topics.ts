import { partitionForKey } from '../../../src/codec/murmur2.ts';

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

export const EVENTS: KeyTopic = {
  name: 'events',
  isTable: false,
  partitionCount: 2,
  configs: { 'key.index': 'events', 'segment.bytes': '16384', 'index.interval.bytes': '512' },
};

/** Its tombstones go sooner than many a replica comes back. */
export const TABLE: KeyTopic = {
  name: 'table',
  isTable: true,
  partitionCount: 1,
  configs: {
    ...{ 'key.index': 'table', 'segment.bytes': '16384', 'min.cleanable.dirty.ratio': '0' },
    ...{ 'min.compaction.lag.ms': `${COMPACTION_LAG_MS}`, 'delete.retention.ms': '0' },
    'max.compaction.lag.ms': `${COMPACTION_LAG_MS}`,
  },
};

export const KEY_TOPICS: readonly KeyTopic[] = [EVENTS, TABLE];

export const partitionOfKey = ({ partitionCount }: KeyTopic, key: string): number =>
  partitionForKey(Buffer.from(key), partitionCount);
