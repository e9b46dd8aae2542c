import type { GroupTopic, GroupTopics } from '../../group/subscription-topics.ts';
import {
  liveTopics,
  type MetadataImage,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';

/**
 * The topics of the cluster as groups see them. An unchanged topic stays the same object, so that
 * groups need not look at it again.
 */
export class GroupTopicCache {
  #image: MetadataImage | undefined;
  #topics: GroupTopics | undefined;
  #names: readonly string[] = [];
  #racks = '';
  #known = new WeakMap<TopicImage, GroupTopic>();

  /** @param timestamp the time now, in ms since 1970 */
  at(image: MetadataImage, timestamp: number): GroupTopics {
    if (image === this.#image && this.#topics !== undefined) return { ...this.#topics, timestamp };
    if (image.topicIds !== this.#image?.topicIds) {
      this.#names = liveTopics(image)
        .map(({ name }) => name)
        .sort();
    }
    const racks = [...image.brokers.values()].map(({ nodeId, rack }) => `${nodeId} ${rack}`).join();
    if (racks !== this.#racks) this.#known = new WeakMap();
    this.#racks = racks;
    this.#image = image;
    this.#topics = {
      version: image.position,
      timestamp,
      names: this.#names,
      byName: (name) => {
        const topic = topicByName(image, name);
        return topic && this.#topic(image, topic);
      },
    };
    return this.#topics;
  }

  #topic(image: MetadataImage, topic: TopicImage): GroupTopic {
    const known = this.#known.get(topic);
    if (known !== undefined) return known;
    const { topicId, name, partitions } = topic;
    const racks = partitions.map(({ replicas }) =>
      replicas.map((node) => image.brokers.get(node)?.rack ?? '').filter((rack) => rack !== ''),
    );
    const hasRacks = racks.some((each) => each.length > 0);
    const made = { topicId, name, partitionCount: partitions.length, racks: hasRacks ? racks : [] };
    this.#known.set(topic, made);
    return made;
  }
}
