import type { AccessConfig } from '../access/access-config.ts';
import type { SettingValue } from '../config/setting-values.ts';
import type { ControllerApi } from '../controller/api/controller-api.ts';
import type { QuorumApi } from '../controller/api/quorum-api.ts';
import type { EventLog } from '../controller/events/event-log.ts';
import type { MetadataReplica } from '../controller/metadata-replica.ts';
import type { Finding } from '../controller/repair/situation.ts';
import { SerialQueue } from '../env/concurrency.ts';
import type { PauseStats } from '../env/pause-watch.ts';
import type {
  Clock,
  Compressor,
  FileSystem,
  PasswordHashing,
  Random,
  Timers,
} from '../env/ports.ts';
import type { LogDirectory } from '../log/log-directory.ts';
import { type ReadGates, readGates } from '../log/read/read-gates.ts';
import type { TopicLogConfig } from '../log/topic-config.ts';
import type { LoginConfig } from '../login/login-config.ts';
import { Logins } from '../login/logins.ts';
import { activeStandby, GROUPS_TOPIC, topicByName } from '../metadata/image.ts';
import { nodeCaller } from '../model/caller.ts';
import type { BrokerEpoch, NodeId } from '../model/ids.ts';
import type { Problem } from '../model/problems.ts';
import type { StateBudget } from '../model/state-budget.ts';
import type { LogEndRequest } from '../replication/log-ends.ts';
import type { PartitionLookup } from '../replication/partition-lookup.ts';
import { ReplicaManager } from '../replication/replica-manager.ts';
import type { RepairService } from '../rpc/generated/varve/internal/v1/repair.ts';
import { RequestMemory } from '../rpc/memory/request-memory.ts';
import type { Channel } from '../rpc/transport.ts';
import type { AuditLog } from '../telemetry/audit-log.ts';
import type { Background } from '../telemetry/background.ts';
import type { Logger } from '../telemetry/logger.ts';
import { type Metrics, readGauge } from '../telemetry/metrics.ts';
import type { TierDeps } from '../tier/tier-deps.ts';
import { Tiers } from '../tier/tiers.ts';
import { AccessControl } from './access/access-control.ts';
import { CommitHold } from './backup/commit-hold.ts';
import { Cuts } from './backup/cuts.ts';
import type { BrokerConfig } from './broker-config.ts';
import { ClusterTime } from './cluster-time.ts';
import { DeadLetters } from './dead-letters/dead-letters.ts';
import { DeadLetterEraser } from './erasures/dead-letter-eraser.ts';
import { Erasures } from './erasures/erasures.ts';
import { RedriveFence } from './erasures/redrive-fence.ts';
import { SnapshotEraser } from './erasures/snapshot-eraser.ts';
import { findKeyJobs } from './erasures/unfinished-jobs.ts';
import { FetchSessionCache } from './fetch/fetch-session-cache.ts';
import type { GroupConfig } from './groups/group-config.ts';
import { GroupCoordinator } from './groups/group-coordinator.ts';
import { GroupMeters } from './groups/group-meters.ts';
import { groupProgress } from './groups/group-progress.ts';
import { KeyWaits } from './keys/key-waits.ts';
import { NO_ERASING } from './keys/keyed-writes.ts';
import { RecordCache } from './keys/record-cache.ts';
import { ClientReads } from './limits/client-reads.ts';
import { BrokerMeters } from './monitoring/broker-meters.ts';
import { PartitionMeters } from './monitoring/partition-meters.ts';
import { RefusalLog } from './monitoring/refusal-log.ts';
import { askLogEnds, clusterEndOffsets, offsetRangesOf } from './offsets/end-offsets.ts';
import { Departures } from './peers/departures.ts';
import { PeerChannels } from './peers/peer-channels.ts';
import { Peers, repairPeerMethods, replicaSnapshotPeerMethods } from './peers/peer-services.ts';
import { CompressionQueue } from './produce/compression-queue.ts';
import { Produce } from './produce/produce.ts';
import { ProducerIds } from './produce/producer-ids.ts';
import { Queues } from './queues/queues.ts';
import { replicaReports } from './replicas/replica-reports.ts';
import { UncleanElections } from './replicas/unclean-elections.ts';
import { WitnessWaits } from './replicas/witness-waits.ts';
import { Schedules } from './schedules/schedules.ts';
import { ShareGroups } from './share/share-groups.ts';
import { ShareSessions } from './share/share-sessions.ts';
import { GrowthEnds } from './topics/growth-ends.ts';
import { TopicListeners } from './topics/topic-listeners.ts';
import { TopicPurges } from './topics/topic-purges.ts';
import { Transactions } from './transactions/transactions.ts';
import { type WritePolicies, writePoliciesOf } from './write-policies.ts';

/** What the server gives to its broker. */
export interface BrokerDeps extends Pick<TierDeps, 'tierConfig' | 'remoteStore'> {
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
interface Life {
  /** Fires when the broker leaves service. */
  readonly ending: AbortSignal;
  brokerEpoch(): BrokerEpoch;
  /** When the controller last answered a heartbeat, on the monotonic clock. */
  controllerHeardMs(): number;
}

/**
 * The long-lived objects of a broker. `Broker` starts and stops them, and the use cases work with
 * them.
 */
export interface BrokerServices extends BrokerDeps, BrokerSettings {
  readonly clusterTime: ClusterTime;
  readonly access: AccessControl;
  readonly logins: Logins;
  readonly replicas: ReplicaManager;
  readonly lookup: PartitionLookup;
  readonly produce: Produce;
  readonly writePolicies: WritePolicies;
  readonly producerIds: ProducerIds;
  readonly groups: GroupCoordinator;
  readonly queues: Queues;
  readonly deadLetters: DeadLetters;
  readonly schedules: Schedules;
  readonly transactions: Transactions;
  readonly erasures: Erasures;
  readonly tiers: Tiers;
  readonly topicListeners: TopicListeners;
  readonly commitHold: CommitHold;
  readonly cuts: Cuts;
  readonly peerChannels: PeerChannels;
  readonly fetchSessions: FetchSessionCache;
  readonly shareGroups: ShareGroups;
  readonly shareSessions: ShareSessions;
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
  readonly keyWaits: KeyWaits;
  readonly recordCache: RecordCache;
  readonly keyReads: ReadGates;
  /** The fetches of Kafka's clients that need the disk. */
  readonly fetchReads: ClientReads;
  /** The pages of jobs and dead letters that this broker puts together. */
  readonly listings: ClientReads;
  readonly refusals: RefusalLog;
}

export function makeServices(
  settings: BrokerSettings,
  given: BrokerDeps,
  life: Life,
): BrokerServices {
  const clusterTime = new ClusterTime(given.clock, given.timers, () => given.metadata.image);
  const deps = { ...given, clusterTime, peerChannels: new PeerChannels(given.connect) };
  const { config, nodeId, topicDefaults } = settings;
  const { clock, controller, metadata, metrics, sessionTimeoutMs, connect } = deps;
  const { replicaLagMaxMs: lagMaxMs, copyBytesPerSecond } = config;
  const servesNearby = config.replicaSelector !== 'leader';
  const logEnds = async (id: NodeId, requests: readonly LogEndRequest[]) =>
    id === nodeId ? replicas.logEnds(requests) : await askLogEnds(connect, id, requests);
  const catchUp = async (signal: AbortSignal): Promise<void> =>
    await metadata.reached(await controller.currentPosition(signal), signal);
  // The first to follow the metadata, so that a revocation holds before anything else of its entry.
  const access = new AccessControl(deps.accessConfig, { ...deps, catchUp });
  const replicas: ReplicaManager = new ReplicaManager(
    { nodeId, topicDefaults, lagMaxMs, copyBytesPerSecond, servesNearby, sessionTimeoutMs },
    {
      ...deps,
      logEnds,
      controller: {
        changeIsr: (changes) =>
          controller.changeIsr({ nodeId, brokerEpoch: life.brokerEpoch(), changes }),
      },
      handOver: (handOvers) => controller.handOver(nodeId, handOvers),
      catchUp,
      replicaSnapshotsOf: (leader) =>
        new Peers(replicaSnapshotPeerMethods, replicas.replicaSnapshots, { ...deps, nodeId }).at(
          leader,
        ),
      controllerHeardMs: life.controllerHeardMs,
      onLeaderEpoch: (topic) => topicListeners.leadershipBegan(topic),
    },
  );
  const image = () => replicas.image;
  const lookup: PartitionLookup = (claim) => replicas.find(claim);
  const byPartition = new PartitionMeters(metrics, config.meteredPartitionsMax, () =>
    deps.logs.liveLogs(),
  );
  const meters = new BrokerMeters(metrics, clock, byPartition);
  const memory = new RequestMemory(config.requestMemoryBytes, deps.timers);
  const groups = new GroupCoordinator(deps.groupConfig, {
    ...deps,
    access,
    meters: new GroupMeters(metrics),
    image,
    endOffsets: (partitions) =>
      clusterEndOffsets(
        { nodeId, image: image(), offsetRanges: (led) => offsetRangesOf(replicas, led) },
        deps.peerChannels,
        partitions,
      ),
    partition: (index) => replicas.partition(GROUPS_TOPIC, index),
  });
  const partitionCount = (topic: string): number => topicByName(image(), topic)!.partitions.length;
  const producerIds = new ProducerIds((count) => controller.allocateProducerIds(count));
  const commitHold = new CommitHold(deps.timers);
  readGauge(
    metrics,
    'varve_backup_last_timestamp_seconds',
    'The moment that the last complete backup of the cluster shows; 0 if there was none.',
    () => (metadata.image.backupMs ?? 0) / 1000,
  );
  readGauge(
    metrics,
    'varve_standby_applied_timestamp_seconds',
    'The moment of the last backup that this standby has applied; 0 before the first, and in other clusters.',
    () => (activeStandby(metadata.image)?.appliedMs ?? 0) / 1000,
  );
  readGauge(
    metrics,
    'varve_standby_max_age_seconds',
    'The age of the last applied backup from which this standby is behind; 0 in other clusters.',
    () => (activeStandby(metadata.image)?.maxAgeMs ?? 0) / 1000,
  );
  const transactions: Transactions = new Transactions({
    ...deps,
    ...settings,
    commitHold,
    replicas,
    lookup,
    groups,
    producerIds,
    catchUp,
  });
  const cuts = new Cuts({ ...deps, nodeId, replicas, commitHold, transactions });
  readGauge(
    metrics,
    'varve_backup_last_hold_seconds',
    'How long the last cut of a backup has held the producers and readers of this broker.',
    () => cuts.lastHoldMs / 1000,
  );
  const { gate } = transactions;
  const redriveFence = new RedriveFence(clock);
  const writePolicies = writePoliciesOf({ replicas, redriveFence, partitionCount });
  const produce = new Produce({
    clock,
    lookup,
    replicas,
    budget: memory,
    meters: byPartition,
    gate,
    compression: new CompressionQueue(deps),
    ownPolicyOf: writePolicies(NO_ERASING, { ...nodeCaller, mayCopy: () => false }),
  });
  const erasures: Erasures = new Erasures({
    ...deps,
    nodeId,
    replicas,
    checkErased: (request) => deadLetterEraser.checkErased(request),
    findKeyJobs: (request) => findKeyJobs({ queues, deadLetters, listings }, request),
  });
  const deadLetterEraser = new DeadLetterEraser({
    ...deps,
    ...settings,
    replicas,
    erasures,
    redriveFence,
  });
  const snapshotEraser = new SnapshotEraser({
    ...deps,
    ...settings,
    replicas,
    erasures,
    memory,
    partitionMeters: byPartition,
  });
  const queues: Queues = new Queues({
    ...deps,
    findGroupProgress: (request) => groupProgress(groups, request),
    nodeId,
    replicas,
    produce,
    erasures,
  });
  const deadLetters = new DeadLetters({ ...deps, nodeId, replicas, lookup, redriveFence, memory });
  const listings = new ClientReads(4 * 1024 ** 2, memory, deps);
  const schedules: Schedules = new Schedules({
    ...deps,
    ...settings,
    commitHold,
    replicas,
    produce,
    producerIds,
    memory,
  });
  const isActive = () => metadata.leaderId === nodeId;
  const tiers = new Tiers({
    ...deps,
    topicDefaults,
    replicas,
    changeTiers: (request) => controller.changeTiers(request),
    catchUp: () => catchUp(life.ending),
    isController: isActive,
    retainedFrom: (partition) => topicListeners.retainedFrom(partition),
  });
  const reports = new Peers(repairPeerMethods, replicaReports({ ...deps, replicas, tiers }), {
    ...deps,
    nodeId,
  });
  deps.logs.remote = tiers.remoteLogs;
  const growthEnds = new GrowthEnds({ ...deps, replicas });
  const topicListeners: TopicListeners = new TopicListeners(
    [
      groups,
      queues,
      deadLetters,
      deadLetterEraser,
      snapshotEraser,
      schedules,
      transactions,
      tiers,
      growthEnds,
    ],
    deps,
  );
  return {
    ...deps,
    ...settings,
    access,
    logins: new Logins(deps.loginConfig, { ...deps, access, image: () => metadata.image }),
    replicas,
    lookup,
    groups,
    memory,
    meters,
    produce,
    writePolicies,
    queues,
    deadLetters,
    schedules,
    transactions,
    tiers,
    erasures,
    topicListeners,
    commitHold,
    cuts,
    fetchSessions: new FetchSessionCache(config, { ...deps, ending: life.ending }),
    shareGroups: new ShareGroups({ ...deps, nodeId, groups, queues, image }),
    shareSessions: new ShareSessions({ ...deps, replicas, queues }),
    partitionMeters: byPartition,
    keyWaits: new KeyWaits({ ...deps, replicas }),
    recordCache: new RecordCache(config.keyCacheBytes),
    keyReads: readGates(() => new ClientReads(2 * 1024 ** 2, memory, deps)),
    fetchReads: new ClientReads(4 * 1024 ** 2, memory, deps),
    listings,
    producerIds,
    uncleanElections: new UncleanElections({ ...deps, image, isActive, logEnds }),
    witnessWaits: new WitnessWaits({ ...deps, ...life, topicDefaults, reports, image, isActive }),
    reports,
    topicPurges: new TopicPurges({
      ...deps,
      topicListeners,
      partitionsMax: config.deletedPartitionsMax,
      image,
      isActive,
    }),
    departures: new Departures(clock),
    judgedChanges: { rights: new SerialQueue(), settings: new SerialQueue() },
    controllerHeardMs: life.controllerHeardMs,
    refusals: new RefusalLog(clock, deps.logger),
  };
}
