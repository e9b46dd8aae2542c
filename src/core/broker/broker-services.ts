import type { SettingValue } from '../../base/config/setting-values.ts';
import type { SerialQueue } from '../../base/env/concurrency.ts';
import type { PauseStats } from '../../base/env/pause-watch.ts';
import type {
  Clock,
  Compressor,
  FileSystem,
  PasswordHashing,
  Random,
  Timers,
} from '../../base/env/ports.ts';
import type { Caller } from '../../base/model/caller.ts';
import type { BrokerEpoch, NodeId, TopicPartition } from '../../base/model/ids.ts';
import type { Advice, Problem } from '../../base/model/problems.ts';
import type { StateBudget } from '../../base/model/state-budget.ts';
import type { RepairService } from '../../base/rpc/generated/varve/internal/v1/repair.ts';
import type { AccessChange } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { RequestMemory } from '../../base/rpc/memory/request-memory.ts';
import type { Channel } from '../../base/rpc/transport.ts';
import type { AuditLog } from '../../base/telemetry/audit-log.ts';
import type { Background } from '../../base/telemetry/background.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { Metrics } from '../../base/telemetry/metrics.ts';
import type { AccessConfig } from '../access/access-config.ts';
import type { ControllerApi } from '../controller/api/controller-api.ts';
import type { QuorumApi } from '../controller/api/quorum-api.ts';
import type { EventLog } from '../controller/events/event-log.ts';
import type { MetadataReplica } from '../controller/metadata-replica.ts';
import type { Finding } from '../controller/repair/situation.ts';
import type { LogDirectory } from '../log/log-directory.ts';
import type { TopicLogConfig } from '../log/topic-config.ts';
import type { LoginConfig } from '../login/login-config.ts';
import type { Logins } from '../login/logins.ts';
import type { MetadataImage, TopicImage } from '../metadata/image.ts';
import type { PartitionLookup } from '../replication/partition-lookup.ts';
import type { ReplicaManager } from '../replication/replica-manager.ts';
import type { AccessControl } from './access/access-control.ts';
import type { BrokerConfig } from './broker-config.ts';
import type { ClusterTime } from './cluster-time.ts';
import type { FetchSessionCache } from './fetch/fetch-session-cache.ts';
import type { GroupConfig } from './groups/group-config.ts';
import type { GroupCoordinator } from './groups/group-coordinator.ts';
import type { ClientReads } from './limits/client-reads.ts';
import type { BrokerMeters } from './monitoring/broker-meters.ts';
import type { PartitionMeters } from './monitoring/partition-meters.ts';
import type { RefusalLog } from './monitoring/refusal-log.ts';
import type { Departures } from './peers/departures.ts';
import type { PeerChannels } from './peers/peer-channels.ts';
import type { Peers } from './peers/peer-services.ts';
import type { Produce } from './produce/produce.ts';
import type { ProducerIds } from './produce/producer-ids.ts';
import type { PolicyOf } from './produce/write-policy.ts';
import type { UncleanElections } from './replicas/unclean-elections.ts';
import type { WitnessWaits } from './replicas/witness-waits.ts';
import type { TopicListeners } from './topics/topic-listeners.ts';
import type { TopicPurges } from './topics/topic-purges.ts';
import type { Transactions } from './transactions/transactions.ts';

/** What the server gives to its broker. */
export interface BrokerDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly hashing: PasswordHashing;
  readonly compressor: Compressor;
  readonly files: Pick<FileSystem, 'readFile'>;
  /** The active controller, on whichever node it runs. */
  readonly controller: ControllerApi;
  readonly quorum: QuorumApi;
  /** This node's copy of the metadata. */
  readonly metadata: Pick<MetadataReplica, 'image' | 'onImage' | 'reached' | 'leaderId'>;
  readonly events: EventLog;
  readonly logs: LogDirectory;
  readonly stateBudget: StateBudget;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly background: Background;
  readonly accessConfig: AccessConfig;
  readonly loginConfig: LoginConfig;
  readonly audit: Pick<AuditLog, 'record'>;
  /** Gives a reason if this node's settings would let a client get past the checks. */
  readonly whyNotEnforce?: () => string | undefined;
  readonly groupConfig: GroupConfig;
  /** The controller fences a broker that has sent no heartbeat for this long. */
  readonly sessionTimeoutMs: number;
  readonly pauseStats: PauseStats;
  /** The peers to which this node has no connection, each with the reason. */
  readonly unreachedPeers?: () => ReadonlyMap<NodeId, string>;
  /** What is wrong with this node's settings, in view of the cluster's. */
  readonly settingProblems?: () => Iterable<Problem>;
  /** Empty if the console is off. */
  readonly consoleUrl?: () => string;
  /** What automatic repair does or cannot do. Empty unless this node is the active controller. */
  repairFindings(): Promise<readonly Finding[]>;
  /** All settings of the node, for clients that ask for them. */
  settings(): readonly SettingValue[];
  /**
   * Opens a connection to another node, which the caller closes. Undefined if the node's address is
   * not known.
   */
  connect(nodeId: NodeId): Channel | undefined;
  /**
   * Called once, when another process has registered under this node id. This broker has stopped by
   * then.
   */
  onReplaced(error: Error): void;
}

export interface BrokerSettings {
  readonly config: BrokerConfig;
  readonly nodeId: NodeId;
  readonly topicDefaults: TopicLogConfig;
}

/** What the services need to know of the broker's life cycle. */
export interface Life {
  /** Fires when the broker leaves service. */
  readonly ending: AbortSignal;
  brokerEpoch(): BrokerEpoch;
  /** When the controller last answered a heartbeat, on the monotonic clock. */
  controllerHeardMs(): number;
}

/**
 * The long-lived objects of a broker's core. `Broker` starts and stops them, and the use cases work with
 * them.
 */
export interface BrokerServices extends BrokerDeps, BrokerSettings {
  readonly clusterTime: ClusterTime;
  readonly access: AccessControl;
  readonly logins: Logins;
  readonly replicas: ReplicaManager;
  readonly lookup: PartitionLookup;
  readonly produce: Produce;
  readonly producerIds: ProducerIds;
  readonly groups: GroupCoordinator;
  readonly transactions: Transactions;
  readonly topicListeners: TopicListeners;
  readonly peerChannels: PeerChannels;
  readonly fetchSessions: FetchSessionCache;
  readonly uncleanElections: UncleanElections;
  readonly witnessWaits: WitnessWaits;
  /** What each broker says of its replicas. */
  readonly reports: Peers<RepairService>;
  readonly topicPurges: TopicPurges;
  readonly departures: Departures;
  /** See `UseCase.judgedBy`. */
  readonly judgedChanges: { readonly rights: SerialQueue; readonly settings: SerialQueue };
  /** When the controller last answered a heartbeat. Infinite on a node that sends none. */
  controllerHeardMs(): number;
  readonly memory: RequestMemory;
  readonly meters: BrokerMeters;
  readonly partitionMeters: PartitionMeters;
  /** The fetches of Kafka's clients that need the disk. */
  readonly fetchReads: ClientReads;
  readonly refusals: RefusalLog;
  readonly features: BrokerFeatures;
}

/** What a use case works with, and who asks for it. */
export interface Context extends BrokerServices {
  readonly caller: Caller;
}

/**
 * What the features add to the calls and the life cycle of the core. A context always has the
 * services of the features, too, so it can be passed on as it is.
 */
export interface BrokerFeatures {
  /** The checks for a plain producer, by the kind of the topic. */
  writePolicies(context: Context): PolicyOf;
  /** Why the shard of a partition is out of service here. */
  whyStopped(partition: TopicPartition): Advice<string> | undefined;
  /**
   * Asks the leaders for the offsets at a time, or -1 for the ends. Undefined if one does not tell.
   * Only the peer service of queues has such a call.
   */
  findOffsets(
    image: MetadataImage,
    topic: string,
    timestampMs: number,
  ): Promise<readonly { readonly partition: number; readonly offset: number }[] | undefined>;
  /** Serves one request to add partitions. */
  growthCheck(context: Context): GrowthCheck;
  /** @throws ApiError unless a member may join this group */
  checkJoin(context: Context, groupId: string): Promise<void>;
  /** @throws ApiError if a change of rights loses records, until that is confirmed */
  checkRights(context: Context, change: Partial<AccessChange>, force: boolean | undefined): void;
  /** Resolves when the broker may leave service. */
  drain(): Promise<void>;
  stop(): void;
}

/**
 * What would be lost if keys of a topic moved to other partitions. It rejects if that is not known.
 *
 * @param isCompactionConfirmed the caller accepts that moved keys keep their old values
 */
export type GrowthCheck = (topic: TopicImage, isCompactionConfirmed: boolean) => Promise<string[]>;
