import { COPY_SOURCE } from '../../../base/model/cutover.ts';
import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { onceEvery } from '../../../base/telemetry/once-every.ts';
import { type Continuation, continuationOf, unfinishedText } from '../../group/copied-offsets.ts';
import { groupIds, offsetsOf } from '../../group/group-state.ts';
import { subscriptionsOf } from '../../group/offset-rules.ts';
import {
  liveTopic,
  type MetadataImage,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';
import { type CopyLink, linkOf } from '../../metadata/store-copies.ts';
import { storeFirstOffsets } from './first-offsets.ts';
import type { GroupRuntime, GroupShardDeps } from './group-runtime.ts';

const BETWEEN_WARNINGS_MS = 10_000;

/** By partition, where a group without an offset begins; or why it cannot begin yet. */
export type KafkaStarts = readonly number[] | ProtocolError;

/** Lets the groups of one shard go on in the copy of an event store, after the copied events. */
export class CopyOffsets {
  readonly #runtime: GroupRuntime;
  readonly #deps: GroupShardDeps;
  readonly #mayWarn: () => boolean;

  constructor(runtime: GroupRuntime, deps: GroupShardDeps) {
    this.#runtime = runtime;
    this.#deps = deps;
    this.#mayWarn = onceEvery(BETWEEN_WARNINGS_MS, deps.clock);
  }

  /** It counts only for the partitions in which the group has no offset. */
  find(groupId: string, topic: string): Continuation | undefined {
    const image = this.#deps.image();
    return continuationOf(this.#runtime.committed, groupId, image, topicByName(image, topic));
  }

  /** Like `find`, but also stores the offsets, so that they outlive those in the source. */
  begin(groupId: string, topic: string): Continuation | undefined {
    const found = this.find(groupId, topic);
    if (found?.kind === 'finished') this.#store(groupId, topic, found.offsets);
    return found;
  }

  /**
   * Like `begin`, for Kafka's OffsetFetch. Tools send that too, so it needs a member that subscribes
   * to the copy.
   */
  beginForKafka(groupId: string, topic: string): KafkaStarts | undefined {
    const image = this.#deps.image();
    const link = linkOf(image, topicByName(image, topic));
    if (link === undefined) return undefined;
    const readers = subscriptionsOf(this.#runtime.latest, groupId).filter((reads) => reads(topic));
    if (readers.length === 0) return undefined;
    if (readers.every((reads) => link.source && reads(link.source.name)))
      return this.#beginBesideSource(groupId, topic, link);
    const found = this.begin(groupId, topic);
    if (found?.kind === 'waiting') return Errors.UNSTABLE_OFFSET_COMMIT;
    if (found?.kind !== 'unfinished') return found?.offsets;
    // The response has no field for a text.
    this.#deps.logger.warn({ groupId }, unfinishedText(groupId, topic, found.source));
    return Errors.POLICY_VIOLATION;
  }

  /**
   * Stores the offsets in copies whose source was just deleted. Neither clients nor backups see
   * offsets in a deleted store, and only the image from before knows a restored source.
   */
  async followDeletion(
    before: MetadataImage,
    copies: readonly TopicImage[],
    nextTurn: () => Promise<void>,
  ): Promise<void> {
    for (const groupId of groupIds(this.#runtime.committed)) {
      await nextTurn();
      for (const copy of copies) {
        const found = continuationOf(this.#runtime.committed, groupId, before, copy);
        const name = liveTopic(this.#deps.image(), copy.topicId)?.name;
        if (name && found?.kind === 'finished') this.#store(groupId, name, found.offsets);
      }
    }
  }

  /** Makes up for a deletion that is not followed yet. True if the group continues in a copy. */
  catchUp(groupId: string): boolean {
    const image = this.#deps.image();
    const ids = Array.from(
      offsetsOf(this.#runtime.committed, groupId).values(),
      (one) => one.topicId,
    );
    const deleted = new Set<unknown>(ids.filter((id) => id !== null && !liveTopic(image, id)));
    if (deleted.size === 0) return false;
    return [...image.topics.values()]
      .filter(({ configs, deletion }) => !deletion && deleted.has(configs.get(COPY_SOURCE)))
      .map(({ name }) => this.begin(groupId, name)?.kind)
      .includes('finished');
  }

  /** A client with `from: 'latest'` would take a group without visible offsets for a new one. */
  async reveal(groupId: string): Promise<void> {
    if (this.catchUp(groupId)) await this.#runtime.whenLatest();
  }

  /** A Kafka client reads nothing while one offset is missing, so it cannot wait for the source. */
  #beginBesideSource(
    groupId: string,
    topic: string,
    { source, cutover }: CopyLink,
  ): KafkaStarts | undefined {
    const offsets = [...offsetsOf(this.#runtime.committed, groupId).values()];
    if (!offsets.some(({ topicId }) => topicId === source?.topicId)) return undefined;
    if (cutover) this.#store(groupId, topic, cutover.ends);
    else if (this.#mayWarn())
      this.#deps.logger.warn(
        { groupId, topic },
        'this Kafka group subscribes to a store and its unfinished copy, so it may read nothing until the copy is done; finish the copy, or unsubscribe from it',
      );
    return cutover?.ends ?? Errors.UNSTABLE_OFFSET_COMMIT;
  }

  /** If this write is lost, the next coordinator derives the same offsets. */
  #store(groupId: string, topic: string, offsets: readonly number[]): void {
    const firsts = offsets.map((offset, partition) => ({
      partition: { topic, partition },
      offset,
    }));
    storeFirstOffsets(this.#runtime, this.#deps, groupId, firsts);
  }
}
