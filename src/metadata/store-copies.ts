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
import type { MetadataImage, TopicImage } from './image.ts';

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

export const hasDeploysLevel = ({ features }: MetadataImage): boolean =>
  (features.get(METADATA_VERSION) ?? 0) >= DEPLOYS_LEVEL;

/** The link of a store to its source, then that of the source, and so on. */
export function lineageOf(image: MetadataImage, topic: TopicImage | undefined): CopyLink[] {
  const links: CopyLink[] = [];
  for (let link = linkOf(image, topic); link; link = linkOf(image, link.source))
    if (links.push(link) === MAX_GENERATIONS) break;
  return links;
}

/** Undefined for other topics, for imports, and for copies that were finished below level 7. */
export function linkOf(image: MetadataImage, topic: TopicImage | undefined): CopyLink | undefined {
  const id = topic?.configs.get(COPY_SOURCE) as TopicId | undefined;
  if (topic === undefined || !id || id === 'import' || !hasDeploysLevel(image)) return undefined;
  const isRunning = topic.configs.get(COPY_INCOMPLETE) === 'true';
  const cutover = isRunning ? undefined : parseCutover(topic.configs.get(COPY_CUTOVER));
  if (!isRunning && cutover?.ends.length !== topic.partitions.length) return undefined;
  const original = image.topics.get(id);
  if (original && !original.deletion) return { sourceId: id, source: original, cutover };
  for (const source of image.topics.values()) {
    const origin = source.restore?.origins.find(({ topicId }) => topicId === id);
    if (origin === undefined || source.deletion) continue;
    return {
      sourceId: id,
      source,
      cutover: cutover && { ...cutover, sourceEnds: clampEnds(cutover.sourceEnds, origin.ends) },
    };
  }
  return { sourceId: id, source: undefined, cutover };
}
