import { delay } from '../../env/abortable.ts';
import type { ErrorName } from '../../model/errors.ts';
import { NEWEST_LEVEL, unfinishedUpgrade } from '../../model/features.ts';
import type { TopicPartition } from '../../model/ids.ts';
import { snapshotTableOf } from '../../model/snapshot-table.ts';
import { adminMethods } from '../../rpc/api/services.ts';
import { fromErrorMessage } from '../../rpc/error-message.ts';
import type {
  Broker,
  ClusterEvent,
  ConfigEntry as ConfigEntryMessage,
  DeletedTopicListing,
  DescribeBrokerResponse,
  MetadataVersions,
  OffsetAnswer,
  PartitionReplicas,
  TopicListing,
} from '../../rpc/generated/varve/v1/admin.ts';
import type { Error as ErrorMessage } from '../../rpc/generated/varve/v1/error.ts';
import type { Method } from '../../rpc/method.ts';
import { type Logger, silentLogger } from '../../telemetry/logger.ts';
import { retryMs } from '../backoff.ts';
import type { ClientEnv } from '../client-env.ts';
import type { BrokerChannels } from '../cluster/broker-channels.ts';
import { CoordinatorCalls } from '../cluster/coordinator-calls.ts';
import type { LeaderCalls, Waited } from '../cluster/leader-calls.ts';
import { chosenOf, type TopicChoice } from '../consumer/consumer-options.ts';
import { MarkerWait } from '../consumer/marker-wait.ts';
import { argumentError, errorOfMessage, VarveError, varveErrorOf } from '../errors.ts';
import { onlyKnown, topicName, type UnknownOptions, wholeNumber } from '../options.ts';
import { AccessAdmin } from './access-admin.ts';
import type {
  CallOptions,
  HiddenOption,
  OffsetQuery,
  OffsetSpec,
  Outcome,
  PartitionOffset,
  PurgeOption,
  TopicDescription,
  ValidateOption,
} from './admin-calls.ts';
import { BRIEFLY, orNothing } from './briefly.ts';
import { type ClusterSurvey, surveyCluster } from './cluster-survey.ts';
import {
  GroupAdmin,
  type GroupDescription,
  type GroupList,
  type OffsetReset,
  type ResetOffset,
} from './group-admin.ts';
import type { QueueAdmin, QueueDescription, QueueReset, RedriveOptions } from './queue-admin.ts';
import type { QueueSettings, QueueSpec } from './queue-spec.ts';
import { beginRebalance, cancelMoves, planRebalance } from './rebalance.ts';
import type { RebalancePlan } from './rebalance-plan.ts';
import { replacedHistories } from './replaced-histories.ts';
import {
  type OpenTransactionList,
  type PartitionTransaction,
  TransactionAdmin,
  type TransactionDescription,
  type TransactionList,
} from './transaction-admin.ts';

export type { DeletedTopicListing };

/** A topic to create. Omitted fields take the broker's defaults. */
export interface TopicSpec {
  readonly name: string;
  readonly partitionCount?: number;
  readonly replicationFactor?: number;
  /** Settings by Kafka's names, such as `retention.ms`. */
  readonly configs?: Readonly<Record<string, string | number | boolean>>;
}

const topicNames = {
  name: true,
  partitionCount: true,
  replicationFactor: true,
  configs: true,
} as const;

const keyedNames = {
  partitionCount: true,
  replicationFactor: true,
  configs: true,
  signal: true,
  timeoutMs: true,
} as const;

/**
 * An event store or a table to create. It has one partition unless `partitionCount` says otherwise,
 * and cannot get more later.
 */
export interface KeyedTopicOptions extends Omit<TopicSpec, 'name'>, CallOptions {}

export interface EventStoreOptions extends KeyedTopicOptions {
  /** Also creates the table `NAME.snapshots`, in which entities keep their snapshots. */
  readonly snapshots?: boolean;
}

export interface CreatedTopic {
  readonly name: string;
  readonly topicId: string;
  readonly partitionCount: number;
  readonly replicationFactor: number;
}

/** What a deletion, an undelete or a purge has done to the topics that depend on its topic. */
export interface Dependants {
  /** The table of snapshots that has shared the fate of this event store. */
  readonly snapshots?: string | undefined;
  /** Names what was left as it is. The client's logger gets it, too. */
  readonly warning?: string | undefined;
}

export interface ConfigEntry {
  readonly name: string;
  readonly value: string;
  /** Where the value comes from. `alterBrokerConfigs` has set those of `node` and `cluster`. */
  readonly source: 'topic' | 'node' | 'cluster' | 'broker' | 'default' | 'unknown';
  readonly documentation: string;
  /**
   * The value that counts if this one is unset. Missing for a built-in value, and from older
   * brokers.
   */
  readonly fallback?: string | undefined;
}

export interface TopicConfigs {
  readonly name: string;
  /** Sorted by name. */
  readonly entries: readonly ConfigEntry[];
}

export interface BrokerConfigs {
  readonly nodeId: number;
  /** Sorted by name. */
  readonly entries: readonly ConfigEntry[];
}

export interface ConfigChanges {
  readonly name: string;
  readonly set?: Readonly<Record<string, string | number | boolean>>;
  /** Settings to put back to the broker's default. */
  readonly unset?: readonly string[];
}

export interface ClusterDescription {
  readonly clusterId: string;
  /** -1 if there is none at the moment. */
  readonly controllerId: number;
  /** The brokers in service. */
  readonly brokers: readonly Broker[];
  /** The brokers that are registered but down or still starting. */
  readonly fencedBrokers: readonly Broker[];
}

/** Versions of the metadata of the cluster. From 3 on partitions can have several replicas. */
export interface UpgradedCluster {
  readonly previousVersion: number;
  readonly metadataVersion: number;
}

/** Three ways to say where replicas are to be. */
export interface ReassignmentRequest {
  /** Broker ids, the preferred leader first. An empty list cancels an unfinished move. */
  readonly partitions?: readonly (TopicPartition & { readonly replicaIds: readonly number[] })[];
  /** How many replicas each partition of a topic is to have. */
  readonly topics?: readonly { readonly topic: string; readonly replicationFactor: number }[];
  /**
   * Brokers that are to hold no partition afterwards. They get no new ones while
   * `cordoned.log.dirs` is set.
   */
  readonly drainedIds?: readonly number[];
}

/** The nodes that keep the metadata of the cluster: its leader is the active controller. */
export interface QuorumDescription {
  /**
   * -1 if no leader answers. The other fields are then the local view of the node that answered.
   */
  readonly leaderId: number;
  readonly leaderEpoch: number;
  /** The last entry of the metadata log that is committed. */
  readonly commitIndex: number;
  /** The last entry that the answering node has applied. */
  readonly appliedIndex: number;
  /** Voters first, each in the order of their ids. */
  readonly members: readonly QuorumMember[];
}

export interface QuorumMember {
  readonly nodeId: number;
  readonly directoryId: string;
  /** An observer is sent the log and does not vote. */
  readonly role: 'voter' | 'observer';
  /** The last entry on the member's disk, as far as the leader knows; -1 if unknown. */
  readonly matchIndex: number;
  /** How many entries it lacks; -1 if not known. */
  readonly lag: number;
  /** The leader has heard from it within about the last second. False if unknown. */
  readonly heardOf: boolean;
}

export interface Capabilities {
  readonly serverVersion: string;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly maxMessageBytes: number;
  readonly features: readonly string[];
  /** Older brokers tell neither this nor the next. */
  readonly metadataVersions?: MetadataVersions | undefined;
  /** How long a deleted topic can be undeleted; 0 if not at all. */
  readonly deletedRetentionMs?: number | undefined;
}

/**
 * Inspects and changes the cluster. Methods that take a list return a result per item and throw
 * only if the call itself fails. Methods for a single item throw its error. A call whose response
 * was lost is retried, so it may report "already exists" for a topic that it created.
 */
export class Admin extends AccessAdmin {
  readonly #timeoutMs: number;
  readonly #env: ClientEnv;
  readonly #channels: BrokerChannels;
  readonly #leaders: LeaderCalls;
  readonly #groups: GroupAdmin;
  readonly #transactions: TransactionAdmin;
  readonly #queues: QueueAdmin;
  readonly #logger: Logger;
  readonly #unknown: UnknownOptions | undefined;

  /** @param timeoutMs for calls that give none */
  constructor(
    timeoutMs: number,
    env: ClientEnv,
    channels: BrokerChannels,
    leaders: LeaderCalls,
    queues: QueueAdmin,
    unknown?: UnknownOptions,
    logger: Logger = silentLogger,
  ) {
    super(env, (method, request, options) => this.#call(method, request, options), logger);
    this.#unknown = unknown;
    this.#logger = logger;
    this.#timeoutMs = timeoutMs;
    this.#env = env;
    this.#channels = channels;
    this.#leaders = leaders;
    this.#queues = queues;
    const coordinators = new CoordinatorCalls(timeoutMs, env, channels);
    this.#groups = new GroupAdmin(timeoutMs, coordinators, this);
    this.#transactions = new TransactionAdmin(coordinators, this);
  }

  async createTopics(
    topics: readonly TopicSpec[],
    options: CallOptions & ValidateOption = {},
  ): Promise<Outcome<CreatedTopic>[]> {
    this.#check('createTopics', options, 'validateOnly');
    for (const topic of topics) onlyKnown('a new topic', topic, topicNames);
    const request = {
      topics: topics.map(({ name, partitionCount = 0, replicationFactor = 0, configs = {} }) => ({
        name: topicName(name),
        partitionCount,
        replicationFactor,
        configs: asText(configs),
      })),
      validateOnly: options.validateOnly ?? false,
    };
    const call = (some: typeof request.topics, limits: CallOptions) =>
      this.#call(adminMethods.createTopics, { ...request, topics: some }, limits);
    return (await this.#withinQuota(request.topics, call, options)).map(topicOutcome);
  }

  async createTopic(
    topic: TopicSpec,
    options: CallOptions & ValidateOption = {},
  ): Promise<CreatedTopic> {
    return only(await this.createTopics([topic], options));
  }

  /**
   * Creates a topic for `client.eventStore`, unless it exists. The broker pins the settings that
   * keep its history whole.
   */
  async createEventStore(name: string, options: EventStoreOptions = {}): Promise<CreatedTopic> {
    onlyKnown('`createEventStore`', options, { ...keyedNames, snapshots: true });
    const { snapshots = false, ...ofEvents } = options;
    const { topic, configs, isNew } = await this.#createKeyed(name, 'events', ofEvents);
    await this.#warnAtStart(name, isNew, options);
    if (!snapshots) return topic;
    // A snapshot has the data of its events, so an erasure must reach it as soon.
    const { signal, timeoutMs } = ofEvents;
    const call = { ...(signal && { signal }), ...(timeoutMs && { timeoutMs }) };
    const [present] = isNew ? [] : await this.describeConfigs([name], call);
    // A producer may not read the settings of a topic that exists. Then those of this call count.
    if (present?.error && present.error.code !== 'TOPIC_AUTHORIZATION_FAILED') throw present.error;
    const key = 'max.compaction.lag.ms';
    const lag = present?.entries.find((entry) => entry.name === key)?.value ?? configs[key];
    await this.#createKeyed(snapshotTableOf(name), 'table', {
      ...ofEvents,
      configs: lag === undefined ? {} : { 'max.compaction.lag.ms': lag },
    });
    return topic;
  }

  /** Creates a topic for `client.table`, unless it exists. */
  async createTable(name: string, options: KeyedTopicOptions = {}): Promise<CreatedTopic> {
    onlyKnown('`createTable`', options, keyedNames);
    const { topic, isNew } = await this.#createKeyed(name, 'table', options);
    await this.#warnAtStart(name, isNew, options);
    return topic;
  }

  /** A service that creates its topic at each start cannot tell what it has got. */
  async #warnAtStart(
    name: string,
    isNew: boolean,
    { configs, signal }: KeyedTopicOptions,
  ): Promise<void> {
    const limits = { ...BRIEFLY, ...(signal && { signal }) };
    const deleted = (await orNothing(this.listDeletedTopics(limits))) ?? [];
    for (const text of replacedHistories(deleted.filter((each) => each.name === name)))
      this.#logger.warn({}, text);
    const key = 'deletion.protection';
    if (isNew || `${configs?.[key]}` !== 'true') return;
    const [found] =
      (await orNothing(this.describeConfigs([name], { ...limits, keys: [key] }))) ?? [];
    if (found === undefined || found.error !== undefined) return;
    if (found.entries.some((entry) => entry.name === key && entry.value === 'true')) return;
    const text = `${name} exists without ${key}, and keeps its settings; run "varve topic alter ${name} --config ${key}=true"`;
    this.#logger.warn({}, text);
  }

  /**
   * Every instance of a service may call this at its start, so a topic of the right kind is no
   * error.
   */
  async #createKeyed(
    name: string,
    kind: string,
    options: KeyedTopicOptions,
  ): Promise<{ topic: CreatedTopic; configs: NonNullable<TopicSpec['configs']>; isNew: boolean }> {
    const { partitionCount = 1, replicationFactor = 0, configs = {}, ...call } = options;
    if ((configs['key.index'] ?? kind) !== kind)
      throw argumentError(`this call sets key.index=${kind}; leave it out of \`configs\``);
    const spec = { name, partitionCount, replicationFactor };
    const [outcome] = await this.createTopics(
      [{ ...spec, configs: { ...configs, 'key.index': kind } }],
      call,
    );
    if (outcome!.error?.code !== 'TOPIC_ALREADY_EXISTS')
      return { topic: only([outcome!]), configs, isNew: true };
    const { topicId, partitions, keyIndex: found = 'none' } = await this.describeTopic(name, call);
    const count = partitions.length;
    if (found === kind && count === (options.partitionCount ?? count)) {
      const replicas = partitions[0]!.replicaIds.length;
      const topic = { name, topicId, partitionCount: count, replicationFactor: replicas };
      return { topic, configs, isNew: false };
    }
    const difference =
      found === kind
        ? `${count} partitions, not ${partitionCount}`
        : `key.index=${found}, not ${kind}`;
    throw new VarveError(
      'TOPIC_ALREADY_EXISTS',
      `topic ${name} exists with ${difference}, and that cannot change; choose another name`,
    );
  }

  /**
   * Deletes topics. Their names are free at once. Each can be undeleted until its `purgeAtMs`,
   * which is missing if it is gone for good. An event store takes its table of snapshots along,
   * also when it is undeleted or purged.
   */
  async deleteTopics(
    names: readonly string[],
    options: CallOptions & PurgeOption = {},
  ): Promise<
    Outcome<{ readonly name: string; readonly purgeAtMs?: number | undefined } & Dependants>[]
  > {
    this.#check('deleteTopics', options, 'purge');
    const { purge = false } = options;
    if (typeof purge !== 'boolean') throw argumentError('`purge` must be true or false');
    const call = (some: readonly string[], limits: CallOptions) =>
      this.#call(adminMethods.deleteTopics, { names: some, purge }, limits);
    const topics = await this.#withinQuota(names.map(topicName), call, options);
    return topics.map((topic) => topicOutcome(this.#warned(topic)));
  }

  async deleteTopic(name: string, options: CallOptions & PurgeOption = {}): Promise<void> {
    only(await this.deleteTopics([name], options));
  }

  /** The topics that can be undeleted, in the order of their deletion. */
  async listDeletedTopics(options: CallOptions = {}): Promise<readonly DeletedTopicListing[]> {
    this.#check('listDeletedTopics', options);
    return (await this.#call(adminMethods.listDeletedTopics, {}, options)).topics;
  }

  /**
   * Brings a deleted topic back with its id, records and settings, and the offsets of its groups.
   * Of several deleted topics of this name it takes the last, or that of `topicId`. Retention goes
   * on at once, and deletes the records that have expired meanwhile. `configs` changes settings
   * before that.
   */
  async undeleteTopic(
    name: string,
    options: CallOptions & { readonly topicId?: string; readonly newName?: string } & Pick<
        TopicSpec,
        'configs'
      > = {},
  ): Promise<TopicListing & Dependants> {
    onlyKnown('`undeleteTopic`', options, {
      signal: true,
      timeoutMs: true,
      topicId: true,
      newName: true,
      configs: true,
    });
    const newName = options.newName === undefined ? '' : topicName(options.newName);
    const configs = asText(options.configs ?? {});
    const request = { name: topicName(name), topicId: chosenId(options), newName, configs };
    const { timeoutMs = this.#timeoutMs, signal } = options;
    // The controller answers, so no broker's metadata can be behind.
    const final = 'UNKNOWN_TOPIC_OR_PARTITION';
    const limits = { timeoutMs, signal, final } as const;
    return this.#warned(await this.#channels.callAny(adminMethods.undeleteTopic, request, limits));
  }

  /**
   * Removes the deleted topics of this name for good, or only that of `topicId`. It never touches a
   * topic that is in use.
   *
   * @returns their ids
   */
  async purgeTopic(
    name: string,
    options: CallOptions & { readonly topicId?: string } = {},
  ): Promise<readonly string[]> {
    onlyKnown('`purgeTopic`', options, { signal: true, timeoutMs: true, topicId: true });
    const request = { topics: [{ name: topicName(name), topicId: chosenId(options) }] };
    const { topics } = await this.#call(adminMethods.purgeTopics, request, options);
    return this.#warned(only(topics.map(topicOutcome))).topicIds;
  }

  /** All topics, sorted by name. */
  async listTopics(options: CallOptions = {}): Promise<readonly TopicListing[]> {
    this.#check('listTopics', options);
    return (await this.#call(adminMethods.listTopics, {}, options)).topics;
  }

  /** @param names an empty list for all topics */
  async describeTopics(
    names: readonly string[],
    options: CallOptions & HiddenOption = {},
  ): Promise<Outcome<TopicDescription>[]> {
    this.#check('describeTopics', options, 'withHidden');
    const request = { names: names.map(topicName), withHidden: options.withHidden };
    const answer = await this.#call(adminMethods.describeTopics, request, options);
    return answer.topics.map(topicOutcome);
  }

  async describeTopic(name: string, options: CallOptions = {}): Promise<TopicDescription> {
    return only(await this.describeTopics([name], options));
  }

  async createPartitions(
    topics: readonly { readonly name: string; readonly totalCount: number }[],
    options: CallOptions & ValidateOption = {},
  ): Promise<Outcome<{ readonly name: string }>[]> {
    this.#check('createPartitions', options, 'validateOnly');
    const { validateOnly = false } = options;
    const call = (some: typeof topics, limits: CallOptions) =>
      this.#call(adminMethods.createPartitions, { topics: some, validateOnly }, limits);
    return (await this.#withinQuota(topics, call, options)).map(topicOutcome);
  }

  /** @param options `keys` asks for only these settings. Older brokers tell all. */
  async describeConfigs(
    topics: readonly string[],
    options: CallOptions & { readonly keys?: readonly string[] } = {},
  ): Promise<Outcome<TopicConfigs>[]> {
    this.#check('describeConfigs', options, 'keys');
    const request = { topics: topics.map(topicName), keys: options.keys ?? [] };
    const answer = await this.#call(adminMethods.describeConfigs, request, options);
    return answer.topics.map((topic) =>
      topicOutcome({ ...topic, entries: topic.entries.map(configEntry) }),
    );
  }

  /** The settings of the broker that answers: the first bootstrap broker, if it is reachable. */
  async describeBrokerConfigs(options: CallOptions = {}): Promise<BrokerConfigs> {
    this.#check('describeBrokerConfigs', options);
    const answer = await this.#call(adminMethods.describeBrokerConfigs, {}, options);
    return { nodeId: answer.nodeId, entries: answer.entries.map(configEntry) };
  }

  /**
   * Changes settings of all brokers, or of one, while they run. The cluster keeps the values, and
   * they override those that the brokers are started with.
   */
  async alterBrokerConfigs(
    changes: Omit<ConfigChanges, 'name'> & { readonly nodeId?: number | undefined },
    options: CallOptions & ValidateOption = {},
  ): Promise<void> {
    this.#check('alterBrokerConfigs', options, 'validateOnly');
    onlyKnown('a change of settings', changes, { nodeId: true, set: true, unset: true });
    const { nodeId, set = {}, unset = [] } = changes;
    const request = {
      nodeId: nodeId === undefined ? undefined : checkedNodeId(nodeId),
      set: asText(set),
      unset,
      validateOnly: options.validateOnly ?? false,
    };
    await this.#call(adminMethods.alterBrokerConfigs, request, options);
  }

  /** Changes the settings that are named and leaves the others alone. */
  async alterConfigs(
    topics: readonly ConfigChanges[],
    options: CallOptions & ValidateOption = {},
  ): Promise<Outcome<{ readonly name: string }>[]> {
    this.#check('alterConfigs', options, 'validateOnly');
    for (const changes of topics)
      this.#unknown?.check('a change of settings', changes, { name: true, set: true, unset: true });
    const request = {
      topics: topics.map(({ name, set = {}, unset = [] }) => ({ name, set: asText(set), unset })),
      validateOnly: options.validateOnly ?? false,
    };
    const answer = await this.#call(adminMethods.alterConfigs, request, options);
    return answer.topics.map(topicOutcome);
  }

  /**
   * Looks up offsets. A partition whose leader does not answer in time gets an error of its own.
   * With `confirmed`, `latest` comes only from a leader that has confirmed that it still leads.
   * With `read_committed` it lies before the first transaction that stays open for half a second
   * more.
   */
  async listOffsets(
    partitions: readonly OffsetQuery[],
    options: CallOptions & {
      readonly isolation?: 'read_uncommitted' | 'read_committed';
      readonly confirmed?: boolean;
    } = {},
  ): Promise<Outcome<PartitionOffset>[]> {
    this.#check('listOffsets', options, 'isolation', 'confirmed');
    const asked = partitions.map(({ topic, partition, at, countFrom }) => ({
      topic: topicName(topic),
      partition,
      topicId: '',
      ...offsetSpec(at),
      ...(countFrom !== undefined && {
        countFrom: wholeNumber('`countFrom`', countFrom, { min: 0 }),
      }),
    }));
    const readCommitted = options.isolation === 'read_committed';
    const { timeoutMs = this.#timeoutMs, signal, confirmed } = options;
    const markers = new MarkerWait();
    const answers = await this.#leaders.callSome(
      adminMethods.listOffsets,
      asked,
      (some) => ({ partitions: some, readCommitted, confirmed }),
      (answer: OffsetAnswer, waited) =>
        answer.error === undefined
          ? markers.isOver(answer, waited)
          : !moving.has(answer.error.name),
      { timeoutMs, signal, asksAround: confirmed === true },
    );
    const [first] = answers;
    if (VarveError.is(first) && answers.every((answer) => VarveError.is(answer))) throw first;
    return answers.map((answer, at) => {
      const { topic, partition } = asked[at]!;
      if (!VarveError.is(answer)) {
        const { highWatermark: _, ...found } = answer;
        const offset = 'latest' in asked[at]! ? markers.offsetOf(answer) : answer.offset;
        return outcome({ ...found, offset }, `${topic}-${partition}`);
      }
      const error = new VarveError(answer.code, `${topic}-${partition}: ${answer.message}`, {
        cause: answer,
        retriable: true,
      });
      return {
        topic,
        partition,
        offset: -1,
        timestampMs: -1,
        leaderEpoch: -1,
        tombstonesFrom: 0,
        compactedTo: 0,
        error,
      };
    });
  }

  /**
   * Permanently deletes the records below `beforeOffset`; -1 means all that are readable now.
   * Returns the first remaining offset.
   */
  async deleteRecords(
    partitions: readonly (TopicPartition & { readonly beforeOffset: number })[],
    options: CallOptions = {},
  ): Promise<Outcome<TopicPartition & { readonly logStartOffset: number }>[]> {
    this.#check('deleteRecords', options);
    // Protobuf would encode a missing offset as 0, and nothing would be deleted.
    for (const { beforeOffset } of partitions)
      if (beforeOffset === undefined) wholeNumber('`beforeOffset`', beforeOffset, { min: -1 });
    const answers = await this.#callLeaders(
      adminMethods.deleteRecords,
      partitions,
      (some) => ({ partitions: some }),
      options,
    );
    return answers.map((one) => outcome(one, `${one.topic}-${one.partition}`));
  }

  /**
   * @param options with `confirmed`, `controllerId` is -1 unless a controller answers within 3 s
   */
  describeCluster(
    options: CallOptions & { readonly confirmed?: boolean } = {},
  ): Promise<ClusterDescription> {
    this.#check('describeCluster', options, 'confirmed');
    const { confirmed } = options;
    return this.#call(adminMethods.describeCluster, { confirmed }, options);
  }

  /**
   * Calls every broker, and says whether the metadata are current. It takes up to 5 s if brokers
   * hang.
   */
  surveyCluster(options: CallOptions = {}): Promise<ClusterSurvey> {
    this.#check('surveyCluster', options);
    const describe = (confirmed: boolean) =>
      this.#call(adminMethods.describeCluster, { confirmed }, options);
    return surveyCluster(this.#channels, describe, options.signal);
  }

  /**
   * The disk and the traffic of a broker in service. `withReplicas` adds the size of each replica.
   */
  async describeBroker(
    nodeId: number,
    options: CallOptions & { readonly withReplicas?: boolean } = {},
  ): Promise<DescribeBrokerResponse> {
    this.#check('describeBroker', options, 'withReplicas');
    const { timeoutMs = this.#timeoutMs, signal, withReplicas = false } = options;
    checkedNodeId(nodeId);
    const { brokers } = await this.#call(adminMethods.describeCluster, {}, options);
    this.#channels.learn(brokers);
    if (!brokers.some((each) => each.nodeId === nodeId))
      throw new VarveError('BROKER_ID_NOT_REGISTERED', `no broker ${nodeId} is in service`);
    const limits = { timeoutMs, signal };
    return await this.#channels.callNode(
      nodeId,
      adminMethods.describeBroker,
      { withReplicas },
      limits,
    );
  }

  /** The latest 200 fences, changes of leaders and changes of settings, the oldest first. */
  async listClusterEvents(options: CallOptions = {}): Promise<readonly ClusterEvent[]> {
    this.#check('listClusterEvents', options);
    return (await this.#call(adminMethods.listClusterEvents, {}, options)).events;
  }

  /** Whichever broker is asked, the leader of the quorum answers, if there is one. */
  async describeQuorum(options: CallOptions = {}): Promise<QuorumDescription> {
    this.#check('describeQuorum', options);
    const answer = await this.#call(adminMethods.describeQuorum, {}, options);
    const members = answer.members.map(
      ({ voter, ...member }): QuorumMember => ({ ...member, role: voter ? 'voter' : 'observer' }),
    );
    return { ...answer, members };
  }

  /**
   * Makes a node a voter of the quorum. The node must be a running observer; the call waits a while
   * for it to catch up. Does nothing if it is a voter already.
   */
  async addVoter(nodeId: number, options: CallOptions = {}): Promise<void> {
    this.#check('addVoter', options);
    await this.#call(adminMethods.addVoter, { nodeId: checkedNodeId(nodeId) }, options);
  }

  /**
   * Removes a voter, or a permanently lost observer, from the quorum.
   *
   * @param options `force` removes it even if no majority of the remaining voters is reachable. The
   *   metadata cannot change then until a majority is back
   */
  async removeVoter(
    nodeId: number,
    options: CallOptions & { readonly force?: boolean } = {},
  ): Promise<void> {
    this.#check('removeVoter', options, 'force');
    const request = { nodeId: checkedNodeId(nodeId), force: options.force ?? false };
    await this.#call(adminMethods.removeVoter, request, options);
  }

  /** Makes another voter the leader of the quorum. Does nothing if it leads already. */
  async transferLeadership(nodeId: number, options: CallOptions = {}): Promise<void> {
    this.#check('transferLeadership', options);
    await this.#call(adminMethods.transferLeadership, { nodeId: checkedNodeId(nodeId) }, options);
  }

  /**
   * Gives up the data directory of a permanently lost broker, so that its node can start with an
   * empty one. Refused while the broker is in service, or has records that no other broker has.
   */
  async replaceBroker(nodeId: number, options: CallOptions = {}): Promise<void> {
    this.#check('replaceBroker', options);
    await this.#call(adminMethods.replaceBroker, { nodeId: checkedNodeId(nodeId) }, options);
  }

  /**
   * Irreversibly enables all features of the cluster's Varve version. Refused while an older broker
   * is registered.
   *
   * @param options `validateOnly` only checks
   */
  async upgradeCluster(
    options: CallOptions & { readonly validateOnly?: boolean } = {},
  ): Promise<UpgradedCluster> {
    this.#check('upgradeCluster', options, 'validateOnly');
    const request = { validateOnly: options.validateOnly ?? false };
    const upgraded = await this.#call(adminMethods.upgradeCluster, request, options);
    const { previousVersion, metadataVersion } = upgraded;
    if (previousVersion !== metadataVersion || metadataVersion >= NEWEST_LEVEL) return upgraded;
    // An older broker with an older controller takes their level for the newest.
    const { validateOnly: _, ...call } = options;
    const unfinished = unfinishedUpgrade(metadataVersion, (await this.surveyCluster(call)).brokers);
    if (unfinished === undefined) return upgraded;
    throw new VarveError('INVALID_UPDATE_VERSION', unfinished);
  }

  /**
   * Moves partitions while they are in use. Answers when the moves have begun; `describeTopics`
   * shows in `addingIds` and `removingIds` what is under way.
   */
  async reassignPartitions(
    moves: ReassignmentRequest,
    options: CallOptions & ValidateOption = {},
  ): Promise<Outcome<TopicPartition & { readonly replicaIds: readonly number[] }>[]> {
    this.#check('reassignPartitions', options, 'validateOnly');
    this.#unknown?.check('a reassignment', moves, {
      partitions: true,
      topics: true,
      drainedIds: true,
    });
    const { partitions = [], topics = [], drainedIds = [] } = moves;
    const { validateOnly = false } = options;
    const request = { partitions, topics, drainedIds: drainedIds.map(checkedNodeId), validateOnly };
    const answer = await this.#call(adminMethods.reassignPartitions, request, options);
    return answer.partitions.map((one) => outcome(one, subjectOf(one)));
  }

  /**
   * The log range of each replica (`logStartOffset` to `logEndOffset`), as its leader knows it. An
   * older broker refuses the call with UNSUPPORTED_VERSION.
   */
  async describeReplicas(
    partitions: readonly TopicPartition[],
    options: CallOptions = {},
  ): Promise<Outcome<Omit<PartitionReplicas, 'error'>>[]> {
    this.#check('describeReplicas', options);
    const answers = await this.#callLeaders(
      adminMethods.describeReplicas,
      partitions,
      (some) => ({ partitions: some }),
      options,
    );
    return answers.map((one) => outcome(one, subjectOf(one)));
  }

  /**
   * Gives partitions their preferred leaders.
   *
   * @param partitions if empty, all partitions that need an election
   * @param options `unclean` elects a leader for leaderless partitions. Records that only other
   *   replicas have are lost
   */
  async electLeaders(
    partitions: readonly TopicPartition[] = [],
    options: CallOptions & { readonly unclean?: boolean } = {},
  ): Promise<Outcome<TopicPartition & { readonly leaderId: number }>[]> {
    this.#check('electLeaders', options, 'unclean');
    const request = { partitions, unclean: options.unclean ?? false };
    const answer = await this.#call(adminMethods.electLeaders, request, options);
    return answer.partitions.map((one) => outcome(one, subjectOf(one)));
  }

  /**
   * Plans moves that keep racks apart, and even out the replicas, bytes and preferred leaders of
   * the brokers. Changes nothing. Refused while partitions move, or a broker with replicas is out
   * of service.
   */
  async planRebalance(options: CallOptions = {}): Promise<RebalancePlan> {
    this.#check('planRebalance', options);
    return await planRebalance(this, this.#env, options);
  }

  /**
   * Begins the moves of a plan, as `reassignPartitions` does. Refused if those partitions have
   * other replicas by now.
   */
  async rebalance(
    plan: Pick<RebalancePlan, 'moves'>,
    options: CallOptions = {},
  ): Promise<Outcome<TopicPartition>[]> {
    this.#check('rebalance', options);
    return await beginRebalance(this, plan, options);
  }

  /** Takes back all unfinished moves, whoever has begun them. */
  async cancelMoves(options: CallOptions = {}): Promise<Outcome<TopicPartition>[]> {
    this.#check('cancelMoves', options);
    return await cancelMoves(this, options);
  }

  /** Forgets a broker that is stopped for good and holds no partition. */
  async unregisterBroker(nodeId: number, options: CallOptions = {}): Promise<void> {
    this.#check('unregisterBroker', options);
    await this.#call(adminMethods.unregisterBroker, { nodeId: checkedNodeId(nodeId) }, options);
  }

  /**
   * Gives up all records of a partition whose brokers are gone for good: it gets empty replicas on
   * others. Refused while a replica is in service, and for an event store or a table.
   *
   * @returns where the new replicas are, and the brokers that had all records
   */
  recreatePartition(
    { topic, partition }: TopicPartition,
    options: CallOptions & ValidateOption = {},
  ): Promise<{ readonly replicaIds: readonly number[]; readonly lostIds: readonly number[] }> {
    this.#check('recreatePartition', options, 'validateOnly');
    const { validateOnly = false } = options;
    const request = { topic: topicName(topic), partition, validateOnly };
    return this.#call(adminMethods.beginPartitionAnew, request, options);
  }

  /** @deprecated The older name of {@link recreatePartition}. */
  beginPartitionAnew(
    partition: TopicPartition,
    options?: CallOptions & ValidateOption,
  ): ReturnType<Admin['recreatePartition']> {
    return this.recreatePartition(partition, options);
  }

  /** The consumer groups of all brokers that answer. Fails if none does. */
  listGroups(options: CallOptions = {}): Promise<GroupList> {
    this.#check('listGroups', options);
    return this.#groups.list(options);
  }

  /** A consumer group with its members, assignments and offsets. */
  describeGroup(groupId: string, options: CallOptions = {}): Promise<GroupDescription> {
    this.#check('describeGroup', options);
    return this.#groups.describe(groupId, options);
  }

  /**
   * Sets the offsets of a consumer group without members. Creates the group if it does not exist.
   *
   * @param options with `validateOnly` nothing is changed
   */
  resetGroupOffsets(
    groupId: string,
    resets: readonly OffsetReset[],
    options: CallOptions & ValidateOption = {},
  ): Promise<Outcome<ResetOffset>[]> {
    this.#check('resetGroupOffsets', options, 'validateOnly');
    for (const reset of resets) {
      this.#unknown?.check('a reset of offsets', reset, {
        topic: true,
        partition: true,
        to: true,
        metadata: true,
      });
    }
    return this.#groups.resetOffsets(groupId, resets, options);
  }

  /** Deletes a group's committed offsets, in topics that no member reads. */
  deleteGroupOffsets(
    groupId: string,
    partitions: readonly TopicChoice[],
    options: CallOptions = {},
  ): Promise<Outcome<TopicPartition>[]> {
    this.#check('deleteGroupOffsets', options);
    for (const choice of partitions) chosenOf(choice, this.#unknown);
    return this.#groups.deleteOffsets(groupId, partitions, options);
  }

  /** Deletes a consumer group without members, with all that it has committed. */
  deleteGroup(groupId: string, options: CallOptions = {}): Promise<void> {
    this.#check('deleteGroup', options);
    return this.#groups.delete(groupId, options);
  }

  /**
   * The transactional ids of all brokers that answer. Fails if none does.
   *
   * @param options `onlyOpen` lists only those whose transaction is open or ending
   */
  listTransactions(
    options: CallOptions & { readonly onlyOpen?: boolean } = {},
  ): Promise<TransactionList> {
    this.#check('listTransactions', options, 'onlyOpen');
    return this.#transactions.list(options.onlyOpen ?? false, options);
  }

  /** A transactional id, with the partitions of its open transaction. */
  describeTransaction(
    transactionalId: string,
    options: CallOptions = {},
  ): Promise<TransactionDescription> {
    this.#check('describeTransaction', options);
    return this.#transactions.describe(transactionalId, options);
  }

  /**
   * Aborts the open transaction of an id, as its time-out would. False if it has none. Its producer
   * may begin another.
   */
  abortTransaction(transactionalId: string, options: CallOptions = {}): Promise<boolean> {
    this.#check('abortTransaction', options);
    return this.#transactions.abort(transactionalId, options);
  }

  /** The transactions that hold readers back, from all leaders that answer. Fails if none does. */
  listOpenTransactions(options: CallOptions = {}): Promise<OpenTransactionList> {
    this.#check('listOpenTransactions', options);
    return this.#transactions.listOpen(options);
  }

  /**
   * Aborts a transaction in one partition, past its coordinator. Use it only for one that no
   * coordinator knows any more: if a coordinator commits it elsewhere, it is torn.
   */
  abortHangingTransaction(
    transaction: PartitionTransaction,
    options: CallOptions = {},
  ): Promise<void> {
    this.#check('abortHangingTransaction', options);
    return this.#transactions.abortHanging(transaction, options);
  }

  /**
   * Creates a queue, or gives an existing one these settings. Those that are left out get their
   * defaults, except `deadLetters`.
   */
  createQueue(
    name: string,
    spec: QueueSpec,
    options: CallOptions & ValidateOption = {},
  ): Promise<QueueSettings> {
    return this.#queues.create(name, spec, options);
  }

  listQueues(options: CallOptions = {}): Promise<QueueSettings[]> {
    return this.#queues.list(options);
  }

  /** The settings of a queue, and the number of its unfinished jobs. */
  describeQueue(name: string, options: CallOptions = {}): Promise<QueueDescription> {
    return this.#queues.describe(name, options);
  }

  /**
   * Moves the dead letters that a queue has now back to that queue alone, at least once, and
   * returns their number. They get all attempts again.
   */
  redrive(name: string, options: RedriveOptions = {}): Promise<number> {
    return this.#queues.redrive(name, options);
  }

  /**
   * Makes a queue go on at other offsets, and returns them. Records before them count as finished,
   * and all others as new. Workers lose the jobs that they hold. Dead letters and redriven jobs
   * stay.
   */
  resetQueue(
    name: string,
    reset: QueueReset,
    options: CallOptions & ValidateOption = {},
  ): Promise<(TopicPartition & { readonly offset: number })[]> {
    return this.#queues.reset(name, reset, options);
  }

  /**
   * Deletes a queue, and forgets which of its jobs are finished. Its topics and its dead letters
   * stay.
   */
  deleteQueue(name: string, options: CallOptions = {}): Promise<void> {
    return this.#queues.delete(name, options);
  }

  /** The version and the limits of the broker that answers. */
  capabilities(options: CallOptions = {}): Promise<Capabilities> {
    this.#check('capabilities', options);
    return this.#call(adminMethods.getCapabilities, {}, options);
  }

  #warned<Answer extends Dependants>(answer: Answer): Answer {
    if (answer.warning !== undefined) this.#logger.warn({}, answer.warning);
    return answer;
  }

  #check(call: string, options: CallOptions, ...more: string[]): void {
    const names = {
      signal: true,
      timeoutMs: true,
      ...Object.fromEntries(more.map((name) => [name, true])),
    };
    this.#unknown?.check(`\`${call}\``, options, names);
  }

  /** The first responses name the leaders. A briefly leaderless partition is retried. */
  #callLeaders<
    Item extends TopicPartition,
    Request,
    Answer extends { readonly error?: ErrorMessage | undefined },
  >(
    method: Method<Request, { readonly partitions: readonly Answer[] }>,
    items: readonly Item[],
    requestOf: (items: readonly Item[]) => Request,
    { timeoutMs = this.#timeoutMs, signal }: CallOptions,
  ): Promise<Answer[]> {
    const isFinal = ({ error }: Answer, { isLate }: Waited): boolean =>
      isLate || error === undefined || !moving.has(error.name);
    return this.#leaders.call(method, items, requestOf, isFinal, { timeoutMs, signal });
  }

  /**
   * Repeats the items that a broker has put off, for a quota or for stale metadata, while there is
   * time.
   */
  async #withinQuota<Item, Answer extends { readonly error?: ErrorMessage | undefined }>(
    items: readonly Item[],
    call: (items: Item[], limits: CallOptions) => Promise<{ readonly topics: readonly Answer[] }>,
    options: CallOptions,
  ): Promise<Answer[]> {
    const { clock, timers, random } = this.#env;
    const deadlineMs = clock.monotonicMs() + (options.timeoutMs ?? this.#timeoutMs);
    const answers = [...(await call([...items], options)).topics];
    for (let attempt = 0; ; attempt++) {
      const left = [...answers.keys()].filter((at) => putOff.has(answers[at]!.error?.name ?? ''));
      if (left.length === 0) return answers;
      const waitMs = retryMs(attempt, random);
      const timeoutMs = deadlineMs - clock.monotonicMs() - waitMs;
      if (timeoutMs < LAST_ATTEMPT_MS) return answers;
      await delay(waitMs, timers, options.signal);
      const { topics } = await call(
        left.map((at) => items[at]!),
        { ...options, timeoutMs },
      );
      for (const [i, at] of left.entries()) answers[at] = topics[i]!;
    }
  }

  #call<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    { timeoutMs = this.#timeoutMs, signal }: CallOptions,
  ): Promise<Response> {
    // When a broker hangs, another one can answer a read. A change is not repeated: it may be under
    // way.
    const isRead = /\/(Describe|Explain|Get|List)[A-Za-z]*$/.test(method.path);
    const limits = isRead ? { attemptTimeoutMs: READ_ATTEMPT_MS } : {};
    return this.#channels.callAny(method, request, { timeoutMs, signal, ...limits });
  }
}

/** Time limit per broker for a read that any broker can answer. */
const READ_ATTEMPT_MS = 5_000;
/** With less time than this, a repeated change might end with an unknown outcome. */
const LAST_ATTEMPT_MS = 1_000;
const putOff: ReadonlySet<string> = new Set<ErrorName>([
  'THROTTLING_QUOTA_EXCEEDED',
  'STALE_METADATA',
]);

/** Errors that mean that the partition's leader has changed or is about to. */
const moving: ReadonlySet<string> = new Set<ErrorName>([
  'NOT_LEADER_OR_FOLLOWER',
  'LEADER_NOT_AVAILABLE',
  'OFFSET_NOT_AVAILABLE',
  'STALE_METADATA',
]);

function outcome<T extends { readonly error?: ErrorMessage | undefined }>(
  item: T,
  subject: string,
): Outcome<Omit<T, 'error'>> {
  const { error } = item;
  return { ...item, error: error === undefined ? undefined : errorOfMessage(error, subject) };
}

/** An error names its topic once: most of the broker's messages have it already. */
function topicOutcome<
  T extends { readonly name: string; readonly error?: ErrorMessage | undefined },
>(topic: T): Outcome<Omit<T, 'error'>> {
  const named = [`topic "${topic.name}"`, `topic name "${topic.name}"`];
  if (topic.error === undefined || !named.some((name) => topic.error!.message.includes(name)))
    return outcome(topic, `topic ${topic.name}`);
  const { error, message } = fromErrorMessage(topic.error);
  return { ...topic, error: varveErrorOf(error, message) };
}

/** An empty id would choose every topic of a name, so it is refused. */
function chosenId({ topicId }: { readonly topicId?: string }): string {
  if (topicId === undefined) return '';
  if (typeof topicId === 'string' && topicId !== '') return topicId;
  throw argumentError('`topicId` must be an id that `listDeletedTopics` gives');
}

function only<T>(outcomes: readonly Outcome<T>[]): Omit<T, 'error'> {
  const { error, ...result } = outcomes[0]!;
  if (error !== undefined) throw error;
  return result;
}

/** Names the subject of an error: a partition, a whole topic, or a broker. */
function subjectOf({ topic, partition }: TopicPartition): string {
  if (topic === '') return 'the cluster';
  return partition < 0 ? `topic ${topic}` : `${topic}-${partition}`;
}

const asText = (
  configs: Readonly<Record<string, string | number | boolean>>,
): Record<string, string> =>
  Object.fromEntries(Object.entries(configs).map(([name, value]) => [name, String(value)]));

const sources: { readonly [name in ConfigEntryMessage['source']]: ConfigEntry['source'] } = {
  CONFIG_SOURCE_TOPIC: 'topic',
  CONFIG_SOURCE_NODE: 'node',
  CONFIG_SOURCE_CLUSTER: 'cluster',
  CONFIG_SOURCE_BROKER: 'broker',
  CONFIG_SOURCE_DEFAULT: 'default',
  CONFIG_SOURCE_UNSPECIFIED: 'unknown',
};

const configEntry = (entry: ConfigEntryMessage): ConfigEntry => ({
  ...entry,
  source: sources[entry.source],
});

function checkedNodeId(nodeId: number): number {
  if (Number.isSafeInteger(nodeId) && nodeId >= 0) return nodeId;
  throw argumentError(`\`nodeId\` is a whole number from 0, not ${nodeId}`);
}

function offsetSpec(
  at: OffsetSpec,
): { earliest: true } | { latest: true } | { timestampMs: number } {
  if (at === 'earliest') return { earliest: true };
  if (at === 'latest') return { latest: true };
  if (Number.isSafeInteger(at?.timestampMs)) return { timestampMs: at.timestampMs };
  throw argumentError(`\`at\` is 'earliest', 'latest' or {timestampMs}, not ${JSON.stringify(at)}`);
}
