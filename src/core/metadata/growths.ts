import type { LeaderEpoch, TopicId } from '../../base/model/ids.ts';

/**
 * The moment at which a topic got more partitions, and keys moved. Readers finish the records before
 * it first, so that each key keeps its order. The lists have an entry for each former partition.
 */
export interface Growth {
  /** The leader epoch that began then. Its leaders refuse keys that were routed the old way. */
  readonly epochs: readonly LeaderEpoch[];
  /** Where the records of earlier epochs end; -1 until a leader has reported that. */
  readonly ends: readonly number[];
}

/** Notes a growth, which begins a new leader epoch in each partition, or updates its ends. */
export interface TopicGrowthRecord extends Growth {
  readonly type: 'topic-growth';
  readonly topicId: TopicId;
}

const MAX_GROWTHS = 64;

/** The oldest first. The number of former partitions identifies a growth. */
export const withGrowth = (known: readonly Growth[], { epochs, ends }: Growth): Growth[] =>
  [...known.filter((each) => each.ends.length !== ends.length), { epochs, ends }]
    .sort((a, b) => a.ends.length - b.ends.length)
    .slice(-MAX_GROWTHS);

/** Leaves out the epochs, which mean nothing to a client or in another cluster. */
export const endsOf = (growths: readonly Growth[] = []): Pick<Growth, 'ends'>[] =>
  growths.map(({ ends }) => ({ ends }));
