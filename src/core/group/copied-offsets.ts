import type { MetadataImage, TopicImage } from '../metadata/image.ts';
import { linkOf } from '../metadata/store-copies.ts';
import { type GroupState, offsetsOf } from './group-state.ts';
import { readsTopic } from './offset-rules.ts';

/** How a group that has read an event store goes on in a copy of it. */
export type Continuation =
  /** It has finished the source, and begins at these offsets, by partition. */
  | { readonly kind: 'finished'; readonly offsets: readonly number[] }
  /** The copy still runs, or members still work on the source. */
  | { readonly kind: 'waiting' }
  /** Nobody reads the rest of the source, which has no name if it is deleted. */
  | { readonly kind: 'unfinished'; readonly source: string | undefined };

/** Undefined if the topic is no copy, or the group has nothing to do with its source. */
export function continuationOf(
  state: GroupState,
  groupId: string,
  image: MetadataImage,
  topic: TopicImage | undefined,
): Continuation | undefined {
  const offsetsIn = (id: string | undefined) =>
    [...offsetsOf(state, groupId).values()].filter(({ topicId }) => topicId === id);
  const hasMembers = ({ name }: TopicImage): boolean => readsTopic(state, groupId)(name);
  const link = linkOf(image, topic, (one) => offsetsIn(one.topicId).length > 0 || hasMembers(one));
  if (link === undefined) return undefined;
  const { sourceId, source, cutover } = link;
  // The offsets in a restored source come last, and so win over those in the original.
  const own = [sourceId, source?.topicId].flatMap(offsetsIn);
  const isRead = source !== undefined && hasMembers(source);
  if (own.length === 0 && !isRead) return undefined;
  if (cutover === undefined) return { kind: 'waiting' };
  const offsets: number[] = [];
  for (const { partition, offset } of own) offsets[partition.partition] = offset;
  if (cutover.sourceEnds.every((end, at) => (offsets[at] ?? 0) >= end))
    return { kind: 'finished', offsets: cutover.ends };
  if (isRead || state.pending.has(groupId)) return { kind: 'waiting' };
  return { kind: 'unfinished', source: source?.name };
}

export function unfinishedText(groupId: string, copy: string, source: string | undefined): string {
  const advice = source
    ? `let it read ${source} to the end first, as with \`topics: ['${source}', '${copy}']\``
    : 'undelete that store and let the group finish it';
  return `group ${groupId} has not finished ${source ?? 'a deleted store'}, of which ${copy} is a copy, so it would repeat or miss events; ${advice}, or choose its offsets in ${copy} with "varve group reset"`;
}
