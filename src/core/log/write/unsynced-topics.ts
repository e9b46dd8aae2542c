import type { TopicId } from '../../../base/model/ids.ts';

/** A log that may have acknowledged records that are not fsynced. */
export interface Unsynced {
  readonly topicId: TopicId;
}

interface UnsyncedTopic {
  readonly logs: Set<Unsynced>;
  /** Resolves when the checkpoints on disk name the topic. */
  readonly isNoted: Promise<void>;
}

/**
 * The topics that may lose acknowledged records in a power cut. The checkpoints on disk name a
 * topic before that can happen, because afterwards nothing else may show that there were records.
 */
export class UnsyncedTopics {
  readonly #note: () => Promise<void>;
  readonly #topics = new Map<TopicId, UnsyncedTopic>();

  /** @param note writes the checkpoints, but not before the next turn */
  constructor(note: () => Promise<void>) {
    this.#note = note;
  }

  get ids(): Iterable<TopicId> {
    return this.#topics.keys();
  }

  /** Resolves when the log may acknowledge records that are not fsynced. */
  async add(log: Unsynced): Promise<void> {
    let topic = this.#topics.get(log.topicId);
    if (topic === undefined) {
      topic = { logs: new Set(), isNoted: this.#note() };
      this.#topics.set(log.topicId, topic);
    }
    topic.logs.add(log);
    await topic.isNoted;
  }

  /** Reports that the log is completely fsynced, or deleted. */
  delete(log: Unsynced): void {
    const topic = this.#topics.get(log.topicId);
    topic?.logs.delete(log);
    if (topic?.logs.size === 0) this.#topics.delete(log.topicId);
  }
}
