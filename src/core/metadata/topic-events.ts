import type { MetadataImage, TopicImage } from './image.ts';

/** What the metadata can say of a topic's life. A topic that is created again has a new id. */
export type TopicEventKind =
  'created' | 'deleted' | 'undeleted' | 'purged' | 'restored' | 'partitionsAdded';

export interface TopicEvent {
  readonly kind: TopicEventKind;
  /** As it is now, or as it was before its purge. */
  readonly topic: TopicImage;
}

/** What has happened to topics between two images. The cost depends only on what has changed. */
export function topicEvents(before: MetadataImage, after: MetadataImage): TopicEvent[] {
  const events: TopicEvent[] = [];
  after.topics.forEachChange(before.topics, (_, old, topic) => {
    if (topic === undefined) events.push({ kind: 'purged', topic: old! });
    else for (const kind of kindsOf(old, topic)) events.push({ kind, topic });
  });
  return events;
}

/** A node that catches up from a snapshot meets several events of one topic at once. */
function* kindsOf(old: TopicImage | undefined, topic: TopicImage): Generator<TopicEventKind> {
  if (old === undefined) yield 'created';
  else if (topic.partitions.length > old.partitions.length) yield 'partitionsAdded';
  if (topic.restore?.isRunning === false && old?.restore?.isRunning !== false) yield 'restored';
  if (topic.deletion !== undefined && old?.deletion === undefined) yield 'deleted';
  if (topic.deletion === undefined && old !== undefined && old.name !== topic.name)
    yield 'undeleted';
}
