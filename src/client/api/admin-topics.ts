import type { CallOptions, ForceOption, Outcome, ValidateOption } from './calls.ts';

/** Options of `createTopic` and `createTopics`. */
export interface CreateTopicOptions extends CallOptions, ForceOption, ValidateOption {
  /**
   * True: a topic that exists is not an error. It gets a declared `retention.ms`,
   * `retention.bytes`, `deduplication.window.ms`, `deletion.protection` or `principal.header` that
   * keeps more. It keeps everything else, and the result lists the `differences`. The call fails if a
   * default goes on keeping less than it declares. False by default.
   */
  readonly ifNotExists?: boolean;
}

/** A topic as it was created, or found. */
export interface CreatedTopic {
  /** The name of the topic. */
  readonly name: string;
  /** A later topic of the same name has another id. */
  readonly topicId: string;
  /** How many partitions it has. */
  readonly partitionCount: number;
  /** How many brokers keep each partition. */
  readonly replicationFactor: number;
  /**
   * What a topic that existed has kept against the call; missing if nothing. Its settings are
   * compared only if the caller may describe them.
   */
  readonly differences?: readonly TopicDifference[];
}

/** Something in which a topic differs from its declaration. */
export interface TopicDifference {
  /** `partitionCount`, `replicationFactor`, or the key of a setting. */
  readonly setting: string;
  /** The value in the call, as text. */
  readonly declared: string;
  /** The topic's value; undefined if there is no such setting. */
  readonly actual: string | undefined;
}

/** A topic to create. Omitted fields take the broker's defaults. */
export interface TopicSpec {
  /** Up to 249 ASCII letters, digits, dots, underscores and hyphens. */
  readonly name: string;
  /**
   * Limits how many members of a group share the work; the broker's `num.partitions` by default.
   */
  readonly partitionCount?: number;
  /** How many brokers keep each partition; the broker's `default.replication.factor` by default. */
  readonly replicationFactor?: number;
  /** Settings by Kafka's names, such as `retention.ms`. */
  readonly configs?: Readonly<Record<string, string | number | boolean>>;
}

/**
 * An event store or a table to create. It has one partition unless `partitionCount` says otherwise,
 * and cannot get more later.
 */
export interface KeyedTopicOptions extends Omit<TopicSpec, 'name'>, CallOptions, ForceOption {}

/** Options of `Admin.createEventStore`. */
export interface EventStoreOptions extends KeyedTopicOptions {
  /** Also creates the table `NAME.snapshots`, in which entities keep their snapshots. */
  readonly snapshots?: boolean;
}

/** A partition and its replicas. */
export interface PartitionDescription {
  /** Index of the partition, from 0. */
  readonly partition: number;
  /** Node that leads it; -1 if there is none at the moment. */
  readonly leaderId: number;
  /** How often the partition has changed its leader. */
  readonly leaderEpoch: number;
  /** Nodes that hold a copy, the preferred leader first. */
  readonly replicaIds: readonly number[];
  /** Nodes in service whose copy is in sync. */
  readonly isrIds: readonly number[];
  /** The replicas that a reassignment is adding. They copy all records first. */
  readonly addingIds: readonly number[];
  /** The replicas that leave when the new ones are in sync. */
  readonly removingIds: readonly number[];
  /** Nodes that hold a copy and are out of service. */
  readonly offlineIds: readonly number[];
  /** How many copies must be in sync for records to be taken with acks=all. */
  readonly minInSync: number;
  /** Present if an explicit assignment keeps automatic balancing from moving it. */
  readonly isPinned?: boolean | undefined;
  /** Present if the controller has begun its unfinished move by itself. */
  readonly isMovingAutomatically?: boolean | undefined;
  /**
   * Present while a replica that is out of sync may have acknowledged records which the leader lacks.
   * Neither repair nor a rebalance moves it then.
   */
  readonly isHeld?: boolean | undefined;
}

/** A topic with its partitions. */
export interface TopicDescription {
  /** The name of the topic. */
  readonly name: string;
  /** A later topic of the same name has another id. */
  readonly topicId: string;
  /** True if the cluster keeps its own state in it, such as the offsets of groups. */
  readonly internal: boolean;
  /** The setting `key.index`, if the topic has set it. */
  readonly keyIndex?: string | undefined;
  /** Of an event store or table: whether it has `deletion.protection`. */
  readonly isProtected?: boolean | undefined;
  /** Of a closed event store: its finished copy, which has taken its place. */
  readonly movedTo?: string | undefined;
  /** Of a copy of an event store: the store that it was copied from, if that exists. */
  readonly copyOf?: string | undefined;
  /**
   * Set if the topic was restored from a backup, or imported from Kafka. It has the records of each origin before those
   * `ends`, by partition.
   */
  readonly restore?:
    | {
        readonly isRunning: boolean;
        readonly origins: readonly { readonly topicId: string; readonly ends: readonly number[] }[];
      }
    | undefined;
  /** Each with its leader and replicas. */
  readonly partitions: readonly PartitionDescription[];
}

/** An option of `deleteTopic` and `deleteTopics`. */
export interface PurgeOption {
  /** True to remove the records at once, so that the topic cannot be undeleted. */
  readonly purge?: boolean;
}

/** What a deletion, an undelete or a purge has done to the topics that depend on its topic. */
export interface Dependants {
  /** The table of snapshots that has shared the fate of this event store. */
  readonly snapshots?: string | undefined;
  /** Names what was left as it is. The client's logger gets it, too. */
  readonly warning?: string | undefined;
}

/** A topic that can be undeleted. */
export interface DeletedTopicListing {
  /** The name under which it was deleted. Other topics may have it, too. */
  readonly name: string;
  /** The topic's id, which it keeps. */
  readonly topicId: string;
  /** Number of its partitions. */
  readonly partitionCount: number;
  /** When it was deleted, in ms since 1970. */
  readonly deletedAtMs: number;
  /** When it is purged at the latest, in ms since 1970. */
  readonly purgeAtMs: number;
  /** How long it keeps records once it is back; -1 if their age deletes none. */
  readonly retentionMs: number;
  /** The topic's `key.index`. */
  readonly keyIndex?: string | undefined;
  /** True if a topic in use has its name now. */
  readonly isNameTaken?: boolean | undefined;
  /** The table of snapshots that a purge of this event store takes along. */
  readonly snapshots?: string | undefined;
  /** Names the topics that a purge leaves, and that may have copies of its records. */
  readonly purgeWarning?: string | undefined;
  /** True if the topic that has its name now was restored from a backup of it. */
  readonly isRestored?: boolean | undefined;
}

/** A topic in a list. */
export interface TopicListing {
  /** Name of the topic. */
  readonly name: string;
  /** Id of the topic, 22 characters of base64url. */
  readonly topicId: string;
  /** How many partitions it has. */
  readonly partitionCount: number;
}

/** An option of `describeTopics`. */
export interface HiddenOption {
  /**
   * True to list all that takes space on brokers. That adds the deleted topics, as `NAME~ID`. With
   * Describe on the cluster it also adds the topics that the caller may not describe.
   */
  readonly withHidden?: boolean;
}

/** The methods of `Admin` for topics. */
export interface TopicMethods {
  /** Creates topics. Each gets a result or an error of its own, as in `createTopic`. */
  createTopics(
    topics: readonly TopicSpec[],
    options?: CreateTopicOptions,
  ): Promise<Outcome<CreatedTopic>[]>;

  /**
   * Creates a topic. Fails with TOPIC_ALREADY_EXISTS unless `ifNotExists` is set, and with
   * INVALID_TOPIC_EXCEPTION for a name that is not allowed.
   */
  createTopic(topic: TopicSpec, options?: CreateTopicOptions): Promise<CreatedTopic>;

  /**
   * Creates a topic for `client.eventStore`, unless it exists. The broker pins the settings that
   * keep its history whole. It fails like `createTable`.
   */
  createEventStore(name: string, options?: EventStoreOptions): Promise<CreatedTopic>;

  /**
   * Creates a topic for `client.table`, unless it exists. Fails with TOPIC_ALREADY_EXISTS if it is
   * of another kind, or has another `partitionCount` than the given one. While a deleted store or
   * table of this name can be undeleted, it needs `force`. One that exists is treated as with
   * `ifNotExists`. The call fails if it cannot set that.
   */
  createTable(name: string, options?: KeyedTopicOptions): Promise<CreatedTopic>;

  /**
   * Deletes topics. Their names are free at once. Each can be undeleted until its `purgeAtMs`,
   * which is missing if it is gone for good. An event store takes its table of snapshots along,
   * also when it is undeleted or purged. An internal topic needs `force`, and so does
   * one with records if the cluster keeps no deleted topic.
   */
  deleteTopics(
    names: readonly string[],
    options?: CallOptions & PurgeOption & ForceOption,
  ): Promise<
    Outcome<{ readonly name: string; readonly purgeAtMs?: number | undefined } & Dependants>[]
  >;

  /** Deletes one topic as `deleteTopics` does, and rejects with its error. */
  deleteTopic(name: string, options?: CallOptions & PurgeOption & ForceOption): Promise<void>;

  /** The topics that can be undeleted, in the order of their deletion. */
  listDeletedTopics(options?: CallOptions): Promise<readonly DeletedTopicListing[]>;

  /**
   * Brings a deleted topic back with its id, records and settings, and the offsets of its groups.
   * Of several deleted topics of this name it takes the last, or that of `topicId`. Its records stay
   * for a full `retention.ms`. `configs` changes settings, and needs `force` if it keeps fewer
   * records. `newName` gives it another name, and needs `force` if more users may read that.
   */
  undeleteTopic(
    name: string,
    options?: CallOptions &
      ForceOption & { readonly topicId?: string; readonly newName?: string } & Pick<
        TopicSpec,
        'configs'
      >,
  ): Promise<TopicListing & Dependants>;

  /**
   * Removes the deleted topics of this name for good, or only that of `topicId`. It never touches a
   * topic that is in use.
   *
   * @returns their ids
   */
  purgeTopic(
    name: string,
    options?: CallOptions & { readonly topicId?: string },
  ): Promise<readonly string[]>;

  /** All topics, sorted by name. */
  listTopics(options?: CallOptions): Promise<readonly TopicListing[]>;

  /**
   * Topics with their partitions, leaders and replicas.
   *
   * @param names an empty list for all topics
   */
  describeTopics(
    names: readonly string[],
    options?: CallOptions & HiddenOption,
  ): Promise<Outcome<TopicDescription>[]>;

  /**
   * A topic's partitions, leaders and replicas. Fails with UNKNOWN_TOPIC_OR_PARTITION if it is
   * missing.
   */
  describeTopic(name: string, options?: CallOptions): Promise<TopicDescription>;

  /**
   * Raises the number of partitions to `totalCount`. Records stay where they are, so later records
   * of a key may go to another partition. A count that is not higher gets INVALID_PARTITIONS.
   * A compacted topic with records needs `force`, and so does one in which a queue with key order
   * has unfinished jobs. `warning` names the groups that lag, and so may get a key's records out of
   * order. It is also logged, except with `validateOnly`.
   */
  createPartitions(
    topics: readonly { readonly name: string; readonly totalCount: number }[],
    options?: CallOptions & ForceOption & ValidateOption,
  ): Promise<Outcome<{ readonly name: string; readonly warning?: string }>[]>;
}
