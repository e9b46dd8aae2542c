import { firstIndex } from '../../base/model/first-index.ts';
import type { TopicImage } from './image.ts';
import type { LetterRange } from './metadata-records.ts';

/** Offsets of one partition. `to` is exclusive. */
export type OffsetRange = Pick<LetterRange, 'from' | 'to'>;

/** Up to where a topic has the records of the topic with this id: it is, or was restored from it. */
export function sharedEndOf(topic: TopicImage, topicId: string, partition: number): number {
  if (topic.topicId === topicId) return Number.POSITIVE_INFINITY;
  return topic.restore?.origins.find((each) => each.topicId === topicId)?.ends[partition] ?? 0;
}

/** Sorts ranges, and joins those that touch. */
export function joinRanges(ranges: readonly LetterRange[]): LetterRange[] {
  const compareLogs = (a: LetterRange, b: LetterRange): number =>
    Number(a.topicId > b.topicId) - Number(a.topicId < b.topicId) ||
    a.partition - b.partition ||
    a.leaderEpoch - b.leaderEpoch;
  const joined: LetterRange[] = [];
  for (const range of ranges.toSorted((a, b) => compareLogs(a, b) || a.from - b.from)) {
    const last = joined.at(-1);
    if (last === undefined || compareLogs(last, range) !== 0 || last.to < range.from)
      joined.push(range);
    else joined[joined.length - 1] = { ...last, to: Math.max(last.to, range.to) };
  }
  return joined;
}

/** Leaves out the ranges that lie before the start of their partition of a topic. */
export function rangesFrom(
  ranges: readonly LetterRange[],
  topic: TopicImage,
  starts: readonly { readonly partition: number; readonly offset: number }[],
): LetterRange[] {
  const startOf = new Map(starts.map(({ partition, offset }) => [partition, offset]));
  return ranges.filter(
    ({ topicId, partition, to }) =>
      sharedEndOf(topic, topicId, partition) === 0 || to > (startOf.get(partition) ?? 0),
  );
}

/**
 * The offsets that ranges cover in one partition of a topic, in order.
 *
 * @param epochs where each leader epoch begins in its log
 */
export function offsetsIn(
  ranges: readonly LetterRange[],
  topic: TopicImage,
  partition: number,
  epochs: readonly { readonly epoch: number; readonly startOffset: number }[],
): OffsetRange[] {
  const spans = new Map(
    epochs.map(({ epoch, startOffset }, at) => [
      epoch,
      { from: startOffset, to: epochs[at + 1]?.startOffset ?? Number.POSITIVE_INFINITY },
    ]),
  );
  const clipped = ranges.flatMap(({ topicId, leaderEpoch, ...range }) => {
    // A restored topic has new leader epochs.
    const span =
      topicId === topic.topicId
        ? spans.get(leaderEpoch)
        : { from: 0, to: sharedEndOf(topic, topicId, partition) };
    if (range.partition !== partition || span === undefined) return [];
    const [from, to] = [Math.max(range.from, span.from), Math.min(range.to, span.to)];
    return from < to ? { topicId: topic.topicId, partition, leaderEpoch: 0, from, to } : [];
  });
  return joinRanges(clipped).map(({ from, to }) => ({ from, to }));
}

/** The first offset from this one on that no range of `offsetsIn` covers. */
export function firstOutside(ranges: readonly OffsetRange[], offset: number): number {
  const range = ranges[firstIndex(ranges.length, (at) => ranges[at]!.to > offset)];
  return range !== undefined && range.from <= offset ? range.to : offset;
}
