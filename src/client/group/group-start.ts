import { types } from 'node:util';
import type { TopicPartition } from '../../base/model/ids.ts';
import type { AssignedPartition } from '../../base/rpc/generated/varve/v1/group.ts';
import { outcomesOf } from '../admin/failed-items.ts';
import type { Admin } from '../api/admin.ts';
import type { StartPosition } from '../api/consumer.ts';
import { hasPartition, isUnknownTopic, type TopicMetadata } from '../cluster/cluster-metadata.ts';
import type { ConsumerDeps } from '../consumer/consumer.ts';
import type { LookupPartition } from '../consumer/offset-lookup.ts';
import { VarveError } from '../errors.ts';
import type { GroupSettings } from './group-options.ts';
import { matcherOf } from './topic-pattern.ts';

export interface GroupDeps extends ConsumerDeps {
  readonly admin: Admin;
}

/** Finds out what a member reads, and where it begins. */
export class GroupStart {
  readonly #settings: GroupSettings;
  readonly #topics: readonly string[] | RegExp;
  readonly #deps: GroupDeps;
  readonly #closed = new AbortController();
  #isPrepared = false;
  /**
   * The ends of the partitions when this member found the group without offsets, by topic id and
   * index.
   */
  readonly #ends = new Map<string, number>();

  constructor(settings: GroupSettings, topics: readonly string[] | RegExp, deps: GroupDeps) {
    this.#settings = settings;
    this.#topics = topics;
    this.#deps = deps;
  }

  get isPrepared(): boolean {
    return this.#isPrepared;
  }

  /** Comes before the first join. */
  async prepare(): Promise<void> {
    if (this.#isPrepared) return;
    // A name that no topic has would leave the loop waiting for ever.
    await this.#load(this.#settings.session.topics);
    try {
      if (this.#settings.fetching.from === 'latest') await this.#placeAtEnd();
    } catch (error) {
      if (!VarveError.is(error)) throw error;
      const isGone = types.isRegExp(this.#topics) && isUnknownTopic(error);
      if (!isGone && error.code !== 'INCONSISTENT_TOPIC_ID') throw error;
      // The topics have changed meanwhile.
      return await this.prepare();
    }
    this.#isPrepared = true;
  }

  /**
   * Where to begin in each partition, if the group has no offset for it. Undefined if a topic was
   * created again, and either the assignment or the client's metadata still has the old one.
   */
  async startsOf(partitions: readonly AssignedPartition[]): Promise<number[] | undefined> {
    const { metadata } = this.#deps;
    for (const topic of new Set(partitions.flatMap((one) => (one.repeatsSource ? one.topic : []))))
      this.#deps.logger.warn(
        { group: this.#settings.session.group, topic },
        "this topic is the copy of a store that the group has read, and `from: 'earliest'` repeats its events; without `from` a group continues after them",
      );
    const unknown = partitions.filter(({ topic, topicId, partition }) => {
      const known = metadata.topic(topic);
      return known === undefined || !hasPartition(known, partition, topicId);
    });
    const ids = new Map(unknown.map(({ topic, topicId }) => [topic, topicId]));
    await Promise.all(
      [...ids].map(([topic, topicId]) => metadata.load(topic, { ...this.#limits, topicId })),
    );
    if (partitions.some(({ topic, topicId }) => metadata.topic(topic)?.topicId !== topicId))
      return undefined;
    const known = partitions.map(({ committedOffset, topicId, partition }) =>
      committedOffset < 0 ? this.#ends.get(`${topicId}/${partition}`) : committedOffset,
    );
    const unread = partitions.filter((_, at) => known[at] === undefined);
    const finding = this.find(unread, 'earliest', this.#closed.signal);
    const firsts = (await finding.catch(unless('INCONSISTENT_TOPIC_ID')))?.values();
    return firsts && known.map((offset) => offset ?? firsts.next().value!);
  }

  async find(
    partitions: readonly LookupPartition[],
    at: StartPosition,
    signal?: AbortSignal,
  ): Promise<number[]> {
    if (partitions.length === 0) return [];
    const { fetching, stopsAtLoss } = this.#settings;
    const { readCommitted, requestTimeoutMs: timeoutMs } = fetching;
    const options = {
      readCommitted,
      timeoutMs,
      signal,
      needsAll: stopsAtLoss || fetching.needsAll,
    };
    return await this.#deps.offsets.find(partitions, at, options);
  }

  /**
   * The committed records from each position on. Undefined where offsets tell that, or the leader
   * does not count.
   */
  async countRecords(
    partitions: readonly (TopicPartition & { readonly position: number })[],
  ): Promise<(number | undefined)[]> {
    if (partitions.length === 0 || !this.#settings.fetching.readCommitted) return [];
    const queries = partitions.map(({ topic, partition, position }) => ({
      topic,
      partition,
      at: 'latest' as const,
      countFrom: Math.max(0, position),
    }));
    const ends = await this.#deps.admin.listOffsets(queries, {
      timeoutMs: this.#limits.timeoutMs,
    });
    return ends.map((end) => (end.error === undefined ? end.recordCount : undefined));
  }

  subscribes(topic: string): boolean {
    const topics = this.#topics;
    return types.isRegExp(topics) ? matcherOf(topics)(topic) : topics.includes(topic);
  }

  /** By partition. */
  async committedOffsets(topic: string): Promise<Map<number, number>> {
    const { group } = this.#settings.session;
    const { partitions } = await this.#deps.admin.describeGroup(group, this.#limits);
    const ofTopic = partitions.filter((each) => each.topic === topic);
    return new Map(ofTopic.map(({ partition, offset }) => [partition, offset]));
  }

  /** The end of a partition, also beyond an open transaction. */
  async endOfLog(partition: LookupPartition): Promise<number> {
    const options = { readCommitted: false, timeoutMs: this.#settings.fetching.requestTimeoutMs };
    return (await this.#deps.offsets.find([partition], 'latest', options))[0]!;
  }

  /** Ends the look-ups that are under way. */
  close(): void {
    this.#closed.abort();
  }

  /** Whether an error only says that `close` has ended a look-up. */
  isEndedBy(error: unknown): boolean {
    return this.#closed.signal.aborted && error === this.#closed.signal.reason;
  }

  get #limits(): { readonly timeoutMs: number; readonly signal: AbortSignal } {
    return { timeoutMs: this.#settings.fetching.requestTimeoutMs, signal: this.#closed.signal };
  }

  #load(names: readonly string[]): Promise<TopicMetadata[]> {
    const { metadata } = this.#deps;
    return Promise.all([...new Set(names)].map((name) => metadata.load(name, this.#limits)));
  }

  /**
   * Gives a new group an offset in every partition, before any member reads. From then on a
   * partition without an offset was added later, and begins at its first record.
   */
  async #placeAtEnd(): Promise<void> {
    if (await this.#hasOffsets()) return;
    const topics = await this.#load(await this.#topicNames());
    const places = topics.flatMap(({ name: topic, topicId, partitions }) =>
      partitions.map((_, partition) => ({ topic, topicId, partition })),
    );
    const ends = await this.find(places, 'latest', this.#closed.signal);
    // Another member may have placed the group meanwhile, and these ends would lie beyond records
    // that it has to read.
    if (places.length === 0 || (await this.#hasOffsets())) return;
    for (const [at, { topicId, partition }] of places.entries()) {
      this.#ends.set(`${topicId}/${partition}`, ends[at]!);
    }
    const resets = places.map(({ topic, partition }, at) => ({
      topic,
      partition,
      to: { offset: ends[at]! },
    }));
    // The reset fails if the group has members. This member then stores its own partitions' ends.
    const { group } = this.#settings.session;
    await outcomesOf(this.#deps.admin.resetGroupOffsets(group, resets, this.#limits)).catch(
      unless('NON_EMPTY_GROUP'),
    );
  }

  async #hasOffsets(): Promise<boolean> {
    const described = await this.#deps.admin
      .describeGroup(this.#settings.session.group, this.#limits)
      .catch(unless('GROUP_ID_NOT_FOUND'));
    if (described === undefined) return false;
    return described.hasHiddenOffsets ?? described.partitions.some(({ offset }) => offset >= 0);
  }

  async #topicNames(): Promise<readonly string[]> {
    const topics = this.#topics;
    return types.isRegExp(topics) ? (await this.#allNames()).filter(matcherOf(topics)) : topics;
  }

  async #allNames(): Promise<string[]> {
    const topics = await this.#deps.admin.listTopics(this.#limits);
    // The coordinator leaves out internal topics, too.
    return topics.map(({ name }) => name).filter((name) => !name.startsWith('__'));
  }
}

const unless =
  (code: string) =>
  (error: unknown): undefined => {
    if (!VarveError.is(error) || error.code !== code) throw error;
  };
