import type { FeatureRange } from '../../base/model/features.ts';
import type {
  BrokerEpoch,
  LeaderEpoch,
  NodeId,
  ProducerId,
  TopicId,
} from '../../base/model/ids.ts';
import type { QueueFilter } from '../../base/model/queue-filter.ts';
import type { TopicKind } from '../../base/model/topic-kinds.ts';
import type { AccessRecord } from './access.ts';
import type {
  BackupDestinationRecord,
  BackupRecord,
  RestoreEpochRecord,
  TopicRestoreRecord,
} from './backups.ts';
import type { TopicGrowthRecord } from './growths.ts';
import type { PartitionMarksRecord, RepairStateRecord } from './repair-state.ts';
import type { SnapshotTableRecord } from './snapshot-tables.ts';
import type { StandbyRecord } from './standby.ts';
import type { TierRecord } from './tiers.ts';

/** The newest metadata format that this program reads and writes. */
export const METADATA_FORMAT = 1;

/** The first record of every cluster. */
export interface ClusterRecord {
  readonly type: 'cluster';
  readonly format: number;
  readonly clusterId: string;
  /** The data directory of the controller that formed the cluster. */
  readonly directoryId: string;
}

/**
 * What a broker may do.
 *
 * - `unfenced`: it is in service.
 * - `shutting-down`: it leads no partitions, but clients still see it.
 * - `fenced`: it has not come into service yet, has stopped, or is silent. It leads nothing, gets
 * no new replicas, and clients do not see it.
 */
export type BrokerState = 'fenced' | 'unfenced' | 'shutting-down';

/** The address of a broker's Kafka listener. */
export interface BrokerListener {
  /**
   * A client that connects to one listener is sent to the listener of the same name on other
   * brokers (KIP-103).
   */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** `PLAINTEXT` or `SSL`. */
  readonly securityProtocol: string;
}

/** Registers a started broker, which replaces its previous incarnation. */
export interface RegisterBrokerRecord {
  readonly type: 'register-broker';
  readonly nodeId: NodeId;
  /** The log position at which this record was first written. */
  readonly brokerEpoch: BrokerEpoch;
  /** A new random id for every start of the process. */
  readonly incarnationId: string;
  readonly directoryId: string;
  /** The address of the broker's gRPC API. */
  readonly host: string;
  readonly port: number;
  /** Empty if the broker has none. */
  readonly rack: string;
  /** Missing if the broker has named none, or has registered below metadata.version 8. */
  readonly machine?: string | undefined;
  readonly listeners: readonly BrokerListener[];
  /** `HOST:PORT` for other nodes; empty if there is none. */
  readonly peerAddress: string;
  /** The feature levels that the broker supports. */
  readonly features: readonly FeatureRange[];
  readonly state: BrokerState;
  /** The log position at which the state was written. */
  readonly statePosition: number;
  /**
   * The last broker epoch in which any incarnation was unfenced; -1 if there is none. The broker's
   * disk has this epoch. A disk with a lower one is an older copy.
   */
  readonly servedEpoch: BrokerEpoch;
  /**
   * Set if the data directory is lost for good. The next one that registers with this id replaces
   * it. If the broker was a voter, the new one also becomes a voter of the metadata quorum.
   */
  readonly lostAs?: 'voter' | 'observer';
}

export interface BrokerChangeRecord {
  readonly type: 'broker-change';
  readonly nodeId: NodeId;
  /** The incarnation that the change is for. */
  readonly brokerEpoch: BrokerEpoch;
  readonly state: BrokerState;
}

export type DegradedCause = 'slow-disk' | 'full-disk';

/** Flags an incarnation of a broker as degraded: it stays in service, but others do its work. */
export interface BrokerDegradedRecord {
  readonly type: 'broker-degraded';
  readonly nodeId: NodeId;
  readonly brokerEpoch: BrokerEpoch;
  /** Null ends the flag. */
  readonly cause: DegradedCause | null;
}

/** Removes a broker that is gone for good. */
export interface UnregisterBrokerRecord {
  readonly type: 'unregister-broker';
  readonly nodeId: NodeId;
  readonly brokerEpoch: BrokerEpoch;
}

/** From this record on, the cluster uses this level of a feature. */
export interface FeatureLevelRecord {
  readonly type: 'feature-level';
  readonly name: string;
  readonly level: number;
}

export interface TopicRecord {
  readonly type: 'topic';
  readonly topicId: TopicId;
  readonly name: string;
}

/** Adds a partition. The partitions of a topic are added in order of their index. */
export interface PartitionRecord {
  readonly type: 'partition';
  readonly topicId: TopicId;
  readonly index: number;
  /** The preferred leader first. */
  readonly replicas: readonly NodeId[];
  readonly isr: readonly NodeId[];
  /** Not in sync but with every safe record. They may lead if no in-sync replica can. */
  readonly eligible: readonly NodeId[];
  /** New replicas of a move that is not finished. */
  readonly adding: readonly NodeId[];
  /** Replicas that are removed when the new ones are in sync. */
  readonly removing: readonly NodeId[];
  /** One of the in-sync replicas; null if none can lead. */
  readonly leader: NodeId | null;
  readonly leaderEpoch: LeaderEpoch;
  /** Every change of the partition raises it. */
  readonly partitionEpoch: number;
  /**
   * The leader epoch that began with the upgrade to transactions; missing if the partition is
   * younger. Before it, leaders stored transactional batches that no coordinator knew.
   */
  readonly transactionsFrom?: LeaderEpoch | undefined;
  /** The leader epoch of the last election that gave up records; missing if none is recorded. */
  readonly uncleanEpoch?: LeaderEpoch | undefined;
  /**
   * When it was created, in ms since 1970. Missing if that was below metadata.version 9, or if its
   * records come from another cluster.
   */
  readonly createdMs?: number | undefined;
}

/** The replicas of a partition, and its move if there is one. */
export type ReplicaAssignment = Pick<PartitionRecord, 'replicas' | 'adding' | 'removing'>;

/** The new state of a partition. */
export interface PartitionChangeRecord {
  readonly type: 'partition-change';
  readonly topicId: TopicId;
  readonly index: number;
  readonly isr: readonly NodeId[];
  readonly eligible: readonly NodeId[];
  readonly leader: NodeId | null;
  readonly leaderEpoch: LeaderEpoch;
  readonly partitionEpoch: number;
  /** Missing if the replicas stay the same. */
  readonly assignment?: ReplicaAssignment;
  /** The change gives up the records that the new leader lacks. */
  readonly isUnclean?: true;
}

export interface TopicConfigRecord {
  readonly type: 'topic-config';
  readonly topicId: TopicId;
  readonly key: string;
  /** Null resets the setting to the default. */
  readonly value: string | null;
}

/** Sets a default for all topics, or `access.mode`. It replaces the nodes' own settings. */
export interface TopicDefaultRecord {
  readonly type: 'topic-default';
  readonly key: string;
  readonly value: string;
}

/** Changes a setting of one consumer group. */
export interface GroupConfigRecord {
  readonly type: 'group-config';
  readonly groupId: string;
  readonly key: string;
  /** Null removes the setting. */
  readonly value: string | null;
}

/**
 * Creates a queue, or changes its settings. `CreateQueueRequest` of `admin.proto` explains them.
 */
export interface QueueRecord {
  readonly type: 'queue';
  readonly name: string;
  /**
   * The log position at which the queue was created. An image that is past it and lacks the queue
   * has deleted it.
   */
  readonly queueId: number;
  readonly topics: readonly string[];
  readonly attempts: number;
  readonly firstBackoffMs: number;
  readonly maxBackoffMs: number;
  readonly lockMs: number;
  readonly deadLetters: string;
  readonly holdRetention: boolean;
  readonly ordersKeys: boolean;
  /**
   * True once `createQueue` has named its topics. Until then Kafka's share consumers add theirs.
   */
  readonly hasFixedTopics: boolean;
  readonly filter: QueueFilter;
  /** A partition that has none begins at its first record. */
  readonly starts: readonly QueueStart[];
  /** Missing if all its lists are empty. */
  readonly holds?: QueueHolds;
  /** Missing if all have their defaults. Read them with `controlsOf`. */
  readonly controls?: QueueControls;
  /** The settings that `alterQueue` has set, and `createQueue` leaves alone. Missing if none. */
  readonly altered?: readonly string[];
  /** Missing until its first redrive or discard. */
  readonly settled?: SettledDeadLetters;
  /** Hashes of its last filters, in the order of their first declaration. Missing if it had one. */
  readonly filterHistory?: readonly number[];
  /**
   * The copies of event stores that it has read. It passes over the copied events there, now or when
   * it gets such a topic. Missing if none.
   */
  readonly copies?: readonly string[];
  /** The filters that still make jobs beside `filter`. Missing if none. */
  readonly formerFilters?: readonly FormerFilter[];
}

/** A filter that takes records which the current one leaves out. */
export interface FormerFilter {
  readonly filter: QueueFilter;
  /**
   * It takes only erase markers, and the records before these offsets, which were there when it was
   * replaced. They go by name, as a restore keeps the offsets of a topic, but not its id. Missing
   * while an old version of a service declares it.
   */
  readonly ends?: readonly {
    readonly topic: string;
    readonly partition: number;
    readonly offset: number;
  }[];
}

/** The dead letters that were redriven or discarded, and that their log could not delete yet. */
export interface SettledDeadLetters {
  readonly ranges: readonly LetterRange[];
  /** The ranges have all dead letters whose jobs lie before this place in the redrive topic. */
  readonly checkpoint: {
    readonly topicId: string;
    readonly leaderEpoch: number;
    readonly offset: number;
  };
}

/** Dead letters of one leader epoch. After an unclean election, others may have their offsets. */
export interface LetterRange {
  readonly topicId: string;
  readonly partition: number;
  readonly leaderEpoch: number;
  readonly from: number;
  /** Exclusive. */
  readonly to: number;
}

/** What holds back the jobs of a whole queue, and which of them go first. */
export interface QueueControls {
  readonly isPaused: boolean;
  /** The most jobs that begin in `ratePerMs`; 0 for no limit. */
  readonly rateJobs: number;
  readonly ratePerMs: number;
  /** The most jobs that run at a time; 0 for no limit. */
  readonly concurrency: number;
  /** From 0 to 100, and higher goes first. A topic that is not named has 0. */
  readonly priorities: ReadonlyArray<{ readonly topic: string; readonly priority: number }>;
  /** How many jobs the rate lets start at once after an idle time. Missing if 1. */
  readonly burst?: number;
  /** Set if keys take turns. */
  readonly perKey?: KeyLimits;
  /** Set if `perKey` was lifted from a queue without order. The records that it blocked have none. */
  readonly hadPerKey?: true;
}

/** The limits of each key in a partition, named as in `QueueControls`. */
export interface KeyLimits {
  readonly rateJobs: number;
  readonly ratePerMs: number;
  readonly burst: number;
  readonly concurrency: number;
}

/** What rights have done to a queue's hold on the retention of its topics. */
export interface QueueHolds {
  /** The topics for which an admin has asked for the hold. No revocation ends it. */
  readonly byAdmin: readonly string[];
  /** The topics that have lost the last principal who may work on their jobs. */
  readonly ended: readonly string[];
  /** Deleted users whose ACLs have stayed. Any other unknown principal may have a certificate. */
  readonly deletedReaders: readonly string[];
}

/** Only in snapshots. See `TopicImage.nameAtUpgrade`. */
export interface NameAtUpgradeRecord {
  readonly type: 'name-at-upgrade';
  readonly topicId: TopicId;
  readonly name: string;
}

/** Sets the kind of a topic, and drops its own settings that equal the defaults of that kind. */
export interface TopicKindRecord {
  readonly type: 'topic-kind';
  readonly topicId: TopicId;
  readonly kind: TopicKind;
}

/** Where a queue has begun in a partition, or was reset to. */
export interface QueueStart {
  readonly topicId: TopicId;
  readonly partition: number;
  readonly offset: number;
  /** Rises with each reset. It tells a leader that the stored state is outdated. */
  readonly epoch: number;
}

export interface RemoveQueueRecord {
  readonly type: 'remove-queue';
  readonly name: string;
}

/** Changes a dynamic setting. It overrides the value that a broker was started with. */
export interface BrokerConfigRecord {
  readonly type: 'broker-config';
  /** Null for all brokers. */
  readonly nodeId: NodeId | null;
  readonly key: string;
  /** Null removes the override. */
  readonly value: string | null;
}

/** When a topic was deleted, and under which name. The times are in ms since 1970. */
export interface TopicDeletion {
  readonly name: string;
  readonly deletedAtMs: number;
  /** Until then it can be undeleted. */
  readonly purgeAtMs: number;
  /** The principal against which it counts. Missing below metadata.version 6. */
  readonly deletedBy?: string | undefined;
}

/**
 * Deletes a topic so that it can be undeleted, or undeletes it. It begins a new leader epoch in
 * each partition.
 */
export interface RenameTopicRecord {
  readonly type: 'rename-topic';
  readonly topicId: TopicId;
  /** A `hiddenName` for a deleted topic. */
  readonly name: string;
  /** The other names under which clients have known the topic. */
  readonly formerNames: readonly string[];
  /**
   * By partition, the first leader epoch under the name that clients know. 0 where it is missing.
   */
  readonly namedFrom: readonly LeaderEpoch[];
  /** Missing unless the topic is deleted. */
  readonly deletion?: TopicDeletion;
}

/**
 * Removes a topic for good. Its id stays known, so that its folders are not taken for unknown ones.
 */
export interface RemoveTopicRecord {
  readonly type: 'remove-topic';
  readonly topicId: TopicId;
}

/** All producer ids below this one are given out. */
export interface ProducerIdsRecord {
  readonly type: 'producer-ids';
  readonly nextProducerId: ProducerId;
}

/** Ends a snapshot, with the checksum of the log that it replaces. It changes nothing. */
export interface LogChecksumRecord {
  readonly type: 'log-checksum';
  readonly checksum: number;
}

/** One change of the metadata of the cluster. */
export type MetadataRecord =
  | LogChecksumRecord
  | ClusterRecord
  | RegisterBrokerRecord
  | BrokerChangeRecord
  | BrokerDegradedRecord
  | UnregisterBrokerRecord
  | FeatureLevelRecord
  | TopicRecord
  | PartitionRecord
  | PartitionChangeRecord
  | PartitionMarksRecord
  | RepairStateRecord
  | TopicConfigRecord
  | TopicDefaultRecord
  | BrokerConfigRecord
  | GroupConfigRecord
  | QueueRecord
  | RemoveQueueRecord
  | AccessRecord
  | SnapshotTableRecord
  | RenameTopicRecord
  | TopicRestoreRecord
  | TopicGrowthRecord
  | NameAtUpgradeRecord
  | TopicKindRecord
  | StandbyRecord
  | RestoreEpochRecord
  | BackupRecord
  | BackupDestinationRecord
  | TierRecord
  | RemoveTopicRecord
  | ProducerIdsRecord;
