import {
  COPY_CUTOVER,
  COPY_INCOMPLETE,
  COPY_SOURCE,
  type Cutover,
  clampEnds,
  parseCutover,
} from '../model/cutover.ts';
import { DEPLOYS_LEVEL, METADATA_VERSION } from '../model/features.ts';
import type { TopicId } from '../model/ids.ts';
import { liveTopic, type MetadataImage, type TopicImage } from './image.ts';

/** Settings that were written by hand could form a cycle. */
const MAX_GENERATIONS = 16;

/** How an event store follows the one that it was copied from. */
export interface CopyLink {
  readonly sourceId: TopicId;
  /** Undefined if it is deleted. */
  readonly source: TopicImage | undefined;
  /** Undefined while the copy runs. */
  readonly cutover: Cutover | undefined;
}

/** Whether a queue or group reads a topic. A source may have been restored under several names. */
type IsRead = (topic: TopicImage) => boolean;

export const hasDeploysLevel = ({ features }: MetadataImage): boolean =>
  (features.get(METADATA_VERSION) ?? 0) >= DEPLOYS_LEVEL;

/** The link of a store to its source, then that of the source, and so on. */
export function lineageOf(
  image: MetadataImage,
  topic: TopicImage | undefined,
  isRead?: IsRead,
): CopyLink[] {
  const links: CopyLink[] = [];
  for (let link = linkOf(image, topic, isRead); link; link = linkOf(image, link.source, isRead))
    if (links.push(link) === MAX_GENERATIONS) break;
  return links;
}

/** Undefined for other topics, for imports, and for copies that were finished below level 7. */
export function linkOf(
  image: MetadataImage,
  topic: TopicImage | undefined,
  isRead: IsRead = () => true,
): CopyLink | undefined {
  const id = topic?.configs.get(COPY_SOURCE) as TopicId | undefined;
  if (topic === undefined || !id || id === 'import' || !hasDeploysLevel(image)) return undefined;
  const isRunning = topic.configs.get(COPY_INCOMPLETE) === 'true';
  const cutover = isRunning ? undefined : parseCutover(topic.configs.get(COPY_CUTOVER));
  if (!isRunning && cutover?.ends.length !== topic.partitions.length) return undefined;
  const original = image.topics.get(id);
  if (original && !original.deletion) return { sourceId: id, source: original, cutover };
  const originOf = ({ restore }: TopicImage) => restore?.origins.find((one) => one.topicId === id);
  const restored = [...image.topics.values()].filter((each) => !each.deletion && originOf(each));
  const source = restored.find(isRead);
  // One that is not read matters only as the way to an earlier source.
  if (source === undefined)
    return { sourceId: id, source: restored.find((one) => one.configs.has(COPY_SOURCE)), cutover };
  const sourceEnds = clampEnds(cutover?.sourceEnds ?? [], originOf(source)!.ends);
  return { sourceId: id, source, cutover: cutover && { ...cutover, sourceEnds } };
}

/** The copies of which a source was deleted between two images. */
export function orphanedCopies(before: MetadataImage, after: MetadataImage): TopicImage[] {
  const isGone = ({ topicId }: TopicImage): boolean => liveTopic(after, topicId) === undefined;
  return [...after.topics.values()].filter(
    (copy) =>
      !copy.deletion &&
      lineageOf(before, copy, isGone).some(({ source }) => source && isGone(source)),
  );
}
