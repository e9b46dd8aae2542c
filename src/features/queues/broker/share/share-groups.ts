import { delay } from '../../../../base/env/abortable.ts';
import type { Clock, Timers } from '../../../../base/env/ports.ts';
import type { Caller } from '../../../../base/model/caller.ts';
import { ApiError, Errors } from '../../../../base/model/errors.ts';
import { type NodeId, partitionName, type TopicPartition } from '../../../../base/model/ids.ts';
import { type Refusal, refuse } from '../../../../base/model/refusal.ts';
import type { QueueStart } from '../../../../base/rpc/generated/varve/v1/admin.ts';
import type { GroupConfig } from '../../../../core/broker/groups/group-config.ts';
import type { GroupCoordinator } from '../../../../core/broker/groups/group-coordinator.ts';
import type { GroupShard } from '../../../../core/broker/groups/group-shard.ts';
import { type Need, onTopic } from '../../../../core/broker/use-cases/rights.ts';
import type { ControllerApi } from '../../../../core/controller/api/controller-api.ts';
import { shareSetting, startAgeMs } from '../../../../core/controller/settings/share-settings.ts';
import { partitionOfKey } from '../../../../core/coordinator/shard-topic.ts';
import { JOIN_EPOCH } from '../../../../core/group/modern-group.ts';
import {
  type AssignedTopic,
  checkShareHeartbeat,
  LEAVE_EPOCH,
  type ShareHeartbeat,
  type ShareMember,
} from '../../../../core/group/share-members.ts';
import {
  GROUPS_TOPIC,
  listedBrokers,
  type MetadataImage,
  topicByName,
} from '../../../../core/metadata/image.ts';
import {
  deadLettersOf,
  jobTopicsOf,
  type QueueImage,
  redriveTopicOf,
} from '../../../../core/metadata/queues.ts';
import { checkQueueName } from '../../controller/queue-settings.ts';
import type { Queues } from '../queues.ts';
import { describeAtLeaders, findStarts } from './queue-leaders.ts';

/** A member that waits for a topic to join the queue asks again this soon. */
const EAGER_HEARTBEAT_MS = 250;
/** How long a request waits for leaders that load the state of a queue, and how often it asks. */
const LOAD = { maxWaitMs: 2_000, pauseMs: 20 };

export interface ShareGroupsDeps {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly groupConfig: GroupConfig;
  readonly controller: Pick<ControllerApi, 'changeShareGroup' | 'resetQueue' | 'deleteQueue'>;
  readonly groups: Pick<GroupCoordinator, 'shardOf'>;
  readonly queues: Pick<Queues, 'peerAt'>;
  image(): MetadataImage;
}

/** A caller whose request may turn out to need further rights. */
export interface Asker {
  readonly caller: Caller;
  /** @throws ApiError if the caller lacks the right */
  demand(need: Need): void;
  /** @throws ApiError if the caller is over its quota of changes */
  chargeNewQueue(): void;
}

export interface ShareHeartbeatResponse {
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  /** Null if the member knows it. */
  readonly assignment: readonly AssignedTopic[] | null;
}

export interface DescribedShareGroup {
  readonly groupId: string;
  readonly state: 'Stable' | 'Empty';
  readonly epoch: number;
  readonly members: readonly ShareMember[];
}

export interface ShareOffset extends TopicPartition {
  /** The oldest unfinished offset. It and `lag` are -1 if the leader does not tell them. */
  readonly startOffset: number;
  readonly lag: number;
  readonly leaderEpoch: number;
}

/**
 * Queues as Kafka's clients see them. A share group is the queue of its name, and has its members
 * at the broker that would coordinate a consumer group of that name. Its methods reject with
 * `ApiError`.
 */
export class ShareGroups {
  readonly #deps: ShareGroupsDeps;
  /** By group, the change of its topics that is under way. All its members want the same one. */
  readonly #adding = new Map<string, Promise<unknown>>();

  constructor(deps: ShareGroupsDeps) {
    this.#deps = deps;
  }

  async heartbeat(beat: ShareHeartbeat, asker: Asker): Promise<ShareHeartbeatResponse> {
    const { groupId, memberEpoch } = beat;
    checkShareHeartbeat(beat);
    checkQueueName(groupId);
    const { share } = await this.#shardOf(groupId);
    if (memberEpoch === LEAVE_EPOCH) {
      share.leave(beat);
      return { memberEpoch, heartbeatIntervalMs: 0, assignment: null };
    }
    if (memberEpoch !== JOIN_EPOCH && !this.#deps.image().queues.has(groupId)) {
      share.leave(beat, 'its queue was deleted');
      throw notFound(groupId);
    }
    const topics = share.subscriptionOf(beat, this.#nowMs);
    await this.#addTopics(groupId, topics, asker).catch((error: unknown) => {
      if (!(error instanceof ApiError && error.error.retriable)) throw error;
    });
    const shard = await this.#shardOf(groupId);
    const image = this.#deps.image();
    const queue = image.queues.get(groupId);
    if (queue === undefined) throw unavailable(`share group ${groupId} cannot be created now`);
    const existing = topics.flatMap((topic) => topicByName(image, topic) ?? []);
    const assignment = existing
      .filter(({ name }) => jobTopicsOf(queue).includes(name))
      .map(({ topicId, name, partitions }) => ({
        topicId,
        name,
        partitionCount: partitions.length,
      }));
    const sessionTimeoutMs = shareSetting(image, groupId, 'sessionTimeoutMs');
    const terms = { assignment, sessionTimeoutMs, maxSize: this.#deps.groupConfig.maxSize };
    const heartbeatIntervalMs = Math.min(
      shareSetting(image, groupId, 'heartbeatMs'),
      assignment.length < existing.length ? EAGER_HEARTBEAT_MS : Math.ceil(sessionTimeoutMs / 2),
    );
    return { ...shard.heartbeatShare(beat, terms), heartbeatIntervalMs };
  }

  async describe(groupId: string): Promise<DescribedShareGroup> {
    const { share } = await this.#shardOf(groupId);
    this.#queueOf(groupId);
    const group = share.groupOf(groupId, this.#nowMs);
    if (group === undefined) return { groupId, state: 'Empty', epoch: 0, members: [] };
    return { groupId, state: 'Stable', epoch: group.epoch, members: [...group.members.values()] };
  }

  /** Lists the share groups that this broker coordinates. */
  async list(): Promise<DescribedShareGroup[]> {
    const { nodeId, image } = this.#deps;
    const { queues } = image();
    const shards = topicByName(image(), GROUPS_TOPIC)?.partitions;
    if (shards === undefined) {
      // No group has ever had a member, so any one broker can tell.
      const names = listedBrokers(image())[0]?.nodeId === nodeId ? [...queues.keys()] : [];
      return names.map((groupId) => ({ groupId, state: 'Empty', epoch: 0, members: [] }));
    }
    const listed: DescribedShareGroup[] = [];
    for (const name of queues.keys()) {
      if (shards[partitionOfKey(name, shards.length)]!.leader !== nodeId) continue;
      try {
        listed.push(await this.describe(name));
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (error.error === Errors.COORDINATOR_LOAD_IN_PROGRESS) throw error;
      }
    }
    return listed;
  }

  /** As in Kafka, a group that does not exist has none. */
  async offsets(groupId: string): Promise<ShareOffset[]> {
    await this.#shardOf(groupId);
    // Kafka's tools take -1 for a partition that the group has never read.
    return await this.#offsetsWhen(groupId, ({ startOffset }) => startOffset >= 0);
  }

  /** Asks again for a short time until the partitions with a leader are as expected. */
  async #offsetsWhen(
    groupId: string,
    isExpected: (offset: ShareOffset) => boolean,
  ): Promise<ShareOffset[]> {
    const { image, timers } = this.#deps;
    const isLed = ({ topic, partition }: TopicPartition): boolean =>
      typeof topicByName(image(), topic)?.partitions[partition]?.leader === 'number';
    for (const endMs = this.#nowMs + LOAD.maxWaitMs; ; await delay(LOAD.pauseMs, timers)) {
      const offsets = await this.#offsetsNow(groupId);
      if (offsets.filter(isLed).every(isExpected) || this.#nowMs >= endMs) return offsets;
    }
  }

  async #offsetsNow(groupId: string): Promise<ShareOffset[]> {
    const image = this.#deps.image();
    const queue = image.queues.get(groupId);
    if (queue === undefined) return [];
    const { partitions } = await describeAtLeaders(image, queue, this.#deps.queues);
    const told = new Map(partitions.map((each) => [`${each.topic} ${each.partition}`, each]));
    return queue.topics.flatMap((topic) =>
      (topicByName(image, topic)?.partitions ?? []).map(({ leaderEpoch }, partition) => {
        const at = told.get(`${topic} ${partition}`);
        const startOffset = at?.startOffset ?? -1;
        const lag = at && startOffset >= 0 ? at.waiting + at.running + at.retrying + at.dying : -1;
        return { topic, partition, leaderEpoch, startOffset, lag };
      }),
    );
  }

  /** Creates the group and adds the topics if they are new. One outcome for each start. */
  async reset(
    groupId: string,
    starts: readonly QueueStart[],
    asker: Asker,
  ): Promise<(Refusal | undefined)[]> {
    checkQueueName(groupId);
    await this.#checkIdle(groupId);
    const { controller, image } = this.#deps;
    const refusals = starts.map(({ topic, partition, offset }) => {
      if (topicByName(image(), topic)?.partitions[partition] === undefined)
        return refuse('UNKNOWN_TOPIC_OR_PARTITION', `there is no partition ${topic}-${partition}`);
      if (offset >= 0) return undefined;
      return refuse('INVALID_REQUEST', `a share group cannot begin at offset ${offset}`);
    });
    const valid = starts.filter((_, at) => refusals[at] === undefined);
    if (valid.length === 0) return refusals;
    const topics = [...new Set(valid.map(({ topic }) => topic))];
    await this.#addTopics(groupId, topics, asker);
    if (this.#lacking(groupId, topics).length > 0)
      throw unavailable(`a partition of ${this.#lacking(groupId, topics)[0]} has no leader now`);
    await controller.resetQueue(
      { name: groupId, starts: valid, validateOnly: false },
      asker.caller,
    );
    // A leader may hear of the reset later than this broker, and would tell the old offset.
    const wanted = new Map(valid.map((start) => [partitionName(start), start.offset]));
    await this.#offsetsWhen(groupId, (told) =>
      [undefined, told.startOffset].includes(wanted.get(partitionName(told))),
    );
    return refusals;
  }

  /** Takes topics away from the queue. One outcome for each. */
  async removeTopics(
    name: string,
    topics: readonly string[],
    caller: Caller,
  ): Promise<(Refusal | undefined)[]> {
    await this.#checkIdle(name);
    const read = this.#queueOf(name).topics;
    const removedTopics = read.filter((topic) => topics.includes(topic));
    const change = { name, addedTopics: [], removedTopics, starts: [] };
    if (removedTopics.length > 0) await this.#deps.controller.changeShareGroup(change, caller);
    return topics.map((topic) =>
      read.includes(topic)
        ? undefined
        : refuse('UNKNOWN_TOPIC_OR_PARTITION', `share group ${name} has no offsets of this topic`),
    );
  }

  async delete(name: string, caller: Caller): Promise<void> {
    await this.#checkIdle(name);
    this.#queueOf(name);
    await this.#deps.controller.deleteQueue({ name, force: true }, caller);
  }

  get #nowMs(): number {
    return this.#deps.clock.monotonicMs();
  }

  /**
   * `createQueue` does not ask for groups, so a name can be both. Kafka's clients then see the
   * consumer group.
   */
  async #shardOf(groupId: string): Promise<GroupShard> {
    const shard = await this.#deps.groups.shardOf(groupId);
    if (!shard.knows(groupId)) return shard;
    const detail = `group ${groupId} is a consumer group, not a share group; delete it or choose another name`;
    throw new ApiError(Errors.GROUP_ID_NOT_FOUND, detail);
  }

  #queueOf(groupId: string): QueueImage {
    const queue = this.#deps.image().queues.get(groupId);
    if (queue === undefined) throw notFound(groupId);
    return queue;
  }

  /** Workers of our own client are not members, but they keep Kafka's tools away as members do. */
  async #checkIdle(groupId: string): Promise<void> {
    const image = this.#deps.image();
    const queue = image.queues.get(groupId);
    await this.#shardOf(groupId);
    const told = queue && (await describeAtLeaders(image, queue, this.#deps.queues));
    const { share } = await this.#shardOf(groupId);
    if (share.groupOf(groupId, this.#nowMs) !== undefined || told?.hasWorkers) {
      const detail = `share group ${groupId} has members, or its queue has workers; stop them first`;
      throw new ApiError(Errors.NON_EMPTY_GROUP, detail);
    }
    if (told?.isWhole === false)
      throw unavailable(`a leader of queue ${groupId} does not tell whether it has workers`);
  }

  /** Returns the given topics that exist, but that the queue does not read. */
  #lacking(groupId: string, topics: readonly string[]): string[] {
    const image = this.#deps.image();
    const read = [...(image.queues.get(groupId)?.topics ?? []), redriveTopicOf(groupId)];
    return topics.filter((topic) => !read.includes(topic) && topicByName(image, topic));
  }

  /**
   * Creates the queue if it is missing. It leaves out a topic while the group's start in it cannot
   * be found.
   */
  async #addTopics(groupId: string, topics: readonly string[], asker: Asker): Promise<void> {
    const isDone = (): boolean =>
      this.#deps.image().queues.has(groupId) && this.#lacking(groupId, topics).length === 0;
    if (!isDone()) await this.#adding.get(groupId);
    if (isDone()) return;
    const adding = this.#add(groupId, this.#lacking(groupId, topics), asker);
    const ended = Promise.allSettled([adding]).then(() => this.#adding.delete(groupId));
    this.#adding.set(groupId, ended);
    await adding;
  }

  async #add(
    name: string,
    topics: readonly string[],
    { caller, demand, chargeNewQueue }: Asker,
  ): Promise<void> {
    const { clock, controller, queues } = this.#deps;
    const image = this.#deps.image();
    const isNew = !image.queues.has(name);
    // Whoever may work on the queue reads these topics through it.
    for (const topic of topics) demand(onTopic('Read', topic));
    // Their records can end among the dead letters. As in Kafka, a plain consumer needs no right
    // for the default.
    const deadLetters =
      image.queues.get(name)?.deadLetters ??
      (shareSetting(image, name, 'deadLetters') || deadLettersOf(name));
    if (deadLetters !== deadLettersOf(name)) demand(onTopic('Write', deadLetters));
    else if (isNew && topicByName(image, deadLetters) !== undefined)
      for (const operation of ['Write', 'AlterConfigs'] as const)
        demand(onTopic(operation, deadLetters));
    if (isNew) chargeNewQueue();
    const ageMs = startAgeMs(shareSetting(image, name, 'start'))!;
    const timestampMs = ageMs === 0 ? -1 : Math.max(0, Math.floor(clock.wallMs() - ageMs));
    const found = await Promise.all(
      topics.map((topic) =>
        timestampMs === 0 ? [] : findStarts(image, topic, timestampMs, queues),
      ),
    );
    const addedTopics = topics.filter((_, at) => found[at] !== undefined);
    if (addedTopics.length === 0 && !isNew) return;
    const starts = found.flatMap((each) => each ?? []);
    await controller.changeShareGroup({ name, addedTopics, removedTopics: [], starts }, caller);
  }
}

const notFound = (groupId: string): ApiError =>
  new ApiError(Errors.GROUP_ID_NOT_FOUND, `there is no share group ${JSON.stringify(groupId)}`);

const unavailable = (detail: string): ApiError =>
  new ApiError(Errors.COORDINATOR_LOAD_IN_PROGRESS, detail);
