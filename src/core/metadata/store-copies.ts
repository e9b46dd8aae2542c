import {
  COPY_CUTOVER,
  COPY_INCOMPLETE,
  COPY_SOURCE,
  type Cutover,
  clampEnds,
  closesStore,
  parseCutover,
} from '../../base/model/cutover.ts';
import type { TopicId } from '../../base/model/ids.ts';
import { liveTopic, type MetadataImage, type TopicImage } from './image.ts';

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

/** Undefined for other topics, for imports, and for copies that were finished below level 7. */
export function cutoverOf(topic: TopicImage | undefined): Cutover | 'copying' | undefined {
  const id = topic?.configs.get(COPY_SOURCE);
  if (topic === undefined || !id || id === 'import') return undefined;
  if (topic.configs.get(COPY_INCOMPLETE) === 'true') return 'copying';
  const cutover = parseCutover(topic.configs.get(COPY_CUTOVER));
  return cutover?.ends.length === topic.partitions.length ? cutover : undefined;
}

/**
 * Readers follow only this one link: a copy is not copied again until they have moved to it. If the
 * source is deleted, this searches all topics for a restored one, so prefer `cutoverOf`.
 */
export function linkOf(
  image: MetadataImage,
  topic: TopicImage | undefined,
  isRead: IsRead = () => true,
): CopyLink | undefined {
  const found = cutoverOf(topic);
  if (found === undefined) return undefined;
  const cutover = found === 'copying' ? undefined : found;
  const sourceId = topic!.configs.get(COPY_SOURCE) as TopicId;
  const original = liveTopic(image, sourceId);
  if (original) return { sourceId, source: original, cutover };
  const originOf = ({ restore }: TopicImage) =>
    restore?.origins.find((one) => one.topicId === sourceId);
  const source = [...image.topics.values()].find(
    (one) => !one.deletion && originOf(one) && isRead(one),
  );
  const sourceEnds = clampEnds(cutover?.sourceEnds ?? [], source && originOf(source)!.ends);
  return { sourceId, source, cutover: cutover && { ...cutover, sourceEnds } };
}

/** The store that a topic was copied from, unless that is gone. */
export function sourceOf(image: MetadataImage, topic: TopicImage): TopicImage | undefined {
  const id = topic.configs.get(COPY_SOURCE) as TopicId | undefined;
  return id ? (linkOf(image, topic)?.source ?? liveTopic(image, id)) : undefined;
}

const finishedCopies = new WeakMap<MetadataImage['topics'], Map<TopicId | undefined, string>>();

/** The name of the finished copy that has taken the place of a closed store. */
export function movedTo(image: MetadataImage, store: TopicImage | undefined): string | undefined {
  if (store === undefined || !closesStore(store.configs.get('allowed.writes'))) return undefined;
  let copies = finishedCopies.get(image.topics);
  if (copies === undefined) {
    copies = new Map();
    for (const topic of image.topics.values()) {
      const { name, configs, deletion } = topic;
      if (!deletion && configs.get(COPY_INCOMPLETE) !== 'true')
        copies.set(sourceOf(image, topic)?.topicId, name);
    }
    finishedCopies.set(image.topics, copies);
  }
  return copies.get(store.topicId);
}

/** The copies whose source, original or restored, was deleted between two images. */
export function orphanedCopies(before: MetadataImage, after: MetadataImage): TopicImage[] {
  const gone = new Set<string | undefined>();
  after.topics.forEachChange(before.topics, (id, topic) => {
    if (topic && !topic.deletion && !liveTopic(after, id))
      for (const { topicId } of [topic, ...(topic.restore?.origins ?? [])]) gone.add(topicId);
  });
  if (gone.size === 0) return [];
  return [...after.topics.values()].filter(
    ({ deletion, configs }) => !deletion && gone.has(configs.get(COPY_SOURCE)),
  );
}
