import type { AccessConfig } from '../access/access-config.ts';
import type { SettingValue } from '../config/setting-values.ts';
import type { ControllerApi } from '../controller/api/controller-api.ts';
import type { QuorumApi } from '../controller/api/quorum-api.ts';
import type { EventLog } from '../controller/events/event-log.ts';
import type { MetadataReplica } from '../controller/metadata-replica.ts';
import type { Patience } from '../env/patience.ts';
import type { Clock, FileSystem, PasswordHashing, Random, Timers } from '../env/ports.ts';
import { Lanes } from '../env/serial-lane.ts';
import type { LogDirectory } from '../log/log-directory.ts';
import type { TopicLogConfig } from '../log/topic-config.ts';
import type { LoginConfig } from '../login/login-config.ts';
import { Logins } from '../login/logins.ts';
import { GROUPS_TOPIC, topicByName } from '../metadata/image.ts';
import type { BrokerEpoch, NodeId } from '../model/ids.ts';
import type { LogEndQuestion } from '../replication/log-ends.ts';
import type { PartitionLookup } from '../replication/partition-lookup.ts';
import { ReplicaManager } from '../replication/replica-manager.ts';
import type { Channel } from '../rpc/transport.ts';
import type { AuditLog } from '../telemetry/audit-log.ts';
import type { Background } from '../telemetry/background.ts';
import type { Logger } from '../telemetry/logger.ts';
import { type Metrics, readGauge } from '../telemetry/metrics.ts';
import type { TierParts } from '../tier/tier-parts.ts';
import { Tiers } from '../tier/tiers.ts';
import { AccessControl } from './access/access-control.ts';
import { CommitHold } from './backup/commit-hold.ts';
import { Cuts } from './backup/cuts.ts';
import type { BrokerConfig } from './broker-config.ts';
import { BrokerMeters } from './broker-meters.ts';
import { DeadLetters } from './dead-letters/dead-letters.ts';
import { Departures } from './departures.ts';
import { Dependants } from './dependants/dependants.ts';
import { remoteObjects } from './dependants/remote-objects.ts';
import { askLogEnds, clusterEndOffsets, offsetRangesOf } from './end-offsets.ts';
import { DeadLetterEraser } from './erasures/dead-letter-eraser.ts';
import { Erasures } from './erasures/erasures.ts';
import { RedriveFence } from './erasures/redrive-fence.ts';
import { SnapshotEraser } from './erasures/snapshot-eraser.ts';
import type { GroupConfig } from './groups/group-config.ts';
import { GroupCoordinator } from './groups/group-coordinator.ts';
import { GroupMeters } from './groups/group-meters.ts';
import { KeyWaits } from './keys/key-waits.ts';
import { ANNOUNCING_READS } from './keys/read-key.ts';
import { RecordCache } from './keys/record-cache.ts';
import { MemoryBudget } from './memory-budget.ts';
import { PartitionMeters } from './partition-meters.ts';
import { PeerChannels } from './peer-channels.ts';
import { Peers, seedPeerMethods } from './peer-services.ts';
import { Produce } from './produce.ts';
import { ProducerIds } from './producer-ids.ts';
import { Queues } from './queues/queues.ts';
import { RefusalLog } from './refusal-log.ts';
import { Schedules } from './schedules/schedules.ts';
import { ShareGroups } from './share/share-groups.ts';
import { ShareSessions } from './share/share-sessions.ts';
import { TopicPurges } from './topic-purges.ts';
import { Transactions } from './transactions/transactions.ts';
import { UncleanElections } from './unclean-elections.ts';

/** What the server gives to its broker. */
export interface BrokerParts extends Pick<TierParts, 'tierConfig' | 'remoteStore'> {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly hashing: PasswordHashing;
  readonly files: Pick<FileSystem, 'readFile'>;
  /** The active controller, on whichever node it runs. */
  readonly controller: ControllerApi;
  readonly quorum: QuorumApi;
  /** This node's copy of the metadata. */
  readonly metadata: Pick<MetadataReplica, 'image' | 'onImage' | 'reached' | 'leaderId'>;
  readonly events: EventLog;
  readonly logs: LogDirectory;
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
  readonly patience: Patience;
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
export interface BrokerServices extends BrokerParts, BrokerSettings {
  readonly access: AccessControl;
  readonly logins: Logins;
  readonly replicas: ReplicaManager;
  readonly lookup: PartitionLookup;
  readonly produce: Produce;
  readonly producerIds: ProducerIds;
  readonly groups: GroupCoordinator;
  readonly queues: Queues;
  readonly deadLetters: DeadLetters;
  readonly schedules: Schedules;
  readonly transactions: Transactions;
  readonly erasures: Erasures;
  readonly tiers: Tiers;
  readonly dependants: Dependants;
  readonly commitHold: CommitHold;
  readonly cuts: Cuts;
  readonly peerChannels: PeerChannels;
  readonly shareGroups: ShareGroups;
  readonly shareSessions: ShareSessions;
  readonly uncleanElections: UncleanElections;
  readonly topicPurges: TopicPurges;
  readonly departures: Departures;
  readonly memory: MemoryBudget;
  readonly meters: BrokerMeters;
  readonly partitionMeters: PartitionMeters;
  readonly keyWaits: KeyWaits;
  readonly recordCache: RecordCache;
  readonly announcingReads: Lanes;
  readonly refusals: RefusalLog;
}

export function makeServices(
  settings: BrokerSettings,
  given: BrokerParts,
  life: Life,
): BrokerServices {
  const parts = { ...given, peerChannels: new PeerChannels(given.connect) };
  const { config, nodeId, topicDefaults } = settings;
  const { clock, controller, metadata, metrics, sessionTimeoutMs, connect } = parts;
  const { replicaLagMaxMs: lagMaxMs, copyBytesPerSecond } = config;
  const servesNearby = config.replicaSelector !== 'leader';
  const logEnds = async (id: NodeId, questions: readonly LogEndQuestion[]) =>
    id === nodeId ? replicas.logEnds(questions) : await askLogEnds(connect, id, questions);
  const catchUp = async (signal: AbortSignal): Promise<void> =>
    await metadata.reached(await controller.currentPosition(signal), signal);
  // The first to follow the metadata, so that a revocation holds before anything else of its entry.
  const access = new AccessControl(parts.accessConfig, { ...parts, catchUp });
  const replicas: ReplicaManager = new ReplicaManager(
    { nodeId, topicDefaults, lagMaxMs, copyBytesPerSecond, servesNearby, sessionTimeoutMs },
    {
      ...parts,
      logEnds,
      controller: {
        changeIsr: (changes) =>
          controller.changeIsr({ nodeId, brokerEpoch: life.brokerEpoch(), changes }),
      },
      handOver: (handOvers) => controller.handOver(nodeId, handOvers),
      catchUp,
      seedsOf: (leader) =>
        new Peers(seedPeerMethods, replicas.seeds, { ...parts, nodeId }).at(leader),
      controllerHeardMs: life.controllerHeardMs,
      onLeaderEpoch: () => dependants.leadershipBegan(),
    },
  );
  const image = () => replicas.image;
  const lookup: PartitionLookup = (claim) => replicas.find(claim);
  const byPartition = new PartitionMeters(metrics, config.meteredPartitionsMax, () =>
    parts.logs.liveLogs(),
  );
  const meters = new BrokerMeters(metrics, clock, byPartition);
  const memory = new MemoryBudget(config.requestMemoryBytes);
  const groups = new GroupCoordinator(parts.groupConfig, {
    ...parts,
    access,
    meters: new GroupMeters(metrics),
    image,
    endOffsets: (partitions) =>
      clusterEndOffsets(
        { nodeId, image: image(), offsetRanges: (led) => offsetRangesOf(replicas, led) },
        parts.peerChannels,
        partitions,
      ),
    partition: (index) => replicas.partition(GROUPS_TOPIC, index),
  });
  const partitionCount = (topic: string): number => topicByName(image(), topic)!.partitions.length;
  const producerIds = new ProducerIds((count) => controller.allocateProducerIds(count));
  const commitHold = new CommitHold(parts.timers);
  readGauge(
    metrics,
    'varve_backup_last_timestamp_seconds',
    'The moment that the last complete backup of the cluster shows; 0 if there was none.',
    () => (metadata.image.backupMs ?? 0) / 1000,
  );
  const transactions: Transactions = new Transactions({
    ...parts,
    ...settings,
    commitHold,
    replicas,
    lookup,
    groups,
    producerIds,
    catchUp,
  });
  const cuts = new Cuts({ ...parts, nodeId, replicas, commitHold, transactions });
  readGauge(
    metrics,
    'varve_backup_last_hold_seconds',
    'How long the last cut of a backup has held the producers and readers of this broker.',
    () => cuts.lastHoldMs / 1000,
  );
  const { gate } = transactions;
  const redriveFence = new RedriveFence(clock);
  const produce = new Produce({
    clock,
    lookup,
    budget: memory,
    meters: byPartition,
    partitionCount,
    gate,
    checkRedriven: (records) => redriveFence.refusal(replicas.image, records, 'client'),
  });
  const erasures: Erasures = new Erasures({
    ...parts,
    nodeId,
    replicas,
    checkErased: (request) => deadLetterEraser.checkErased(request),
  });
  const deadLetterEraser = new DeadLetterEraser({
    ...parts,
    ...settings,
    replicas,
    erasures,
    redriveFence,
  });
  const snapshotEraser = new SnapshotEraser({
    ...parts,
    ...settings,
    replicas,
    erasures,
    memory,
    partitionMeters: byPartition,
  });
  const queues: Queues = new Queues({ ...parts, nodeId, replicas, produce, erasures });
  const deadLetters = new DeadLetters({ ...parts, nodeId, replicas, lookup, redriveFence });
  const schedules: Schedules = new Schedules({
    ...parts,
    ...settings,
    commitHold,
    replicas,
    produce,
    producerIds,
    memory,
  });
  const isActive = () => metadata.leaderId === nodeId;
  const tiers = new Tiers({
    ...parts,
    replicas,
    changeTiers: (request) => controller.changeTiers(request),
    catchUp: () => catchUp(life.ending),
    isController: isActive,
    retainedFrom: (partition) => dependants.retainedFrom(partition),
  });
  parts.logs.remote = tiers.remoteLogs;
  const dependants: Dependants = new Dependants(
    [
      groups,
      queues,
      deadLetters,
      deadLetterEraser,
      snapshotEraser,
      schedules,
      transactions,
      remoteObjects(tiers),
    ],
    parts,
  );
  return {
    ...parts,
    ...settings,
    access,
    logins: new Logins(parts.loginConfig, { ...parts, access, image: () => metadata.image }),
    replicas,
    lookup,
    groups,
    memory,
    meters,
    produce,
    queues,
    deadLetters,
    schedules,
    transactions,
    tiers,
    erasures,
    dependants,
    commitHold,
    cuts,
    shareGroups: new ShareGroups({ ...parts, nodeId, groups, queues, image }),
    shareSessions: new ShareSessions({ ...parts, replicas, queues }),
    partitionMeters: byPartition,
    keyWaits: new KeyWaits({ ...parts, replicas }),
    recordCache: new RecordCache(),
    announcingReads: new Lanes(ANNOUNCING_READS),
    producerIds,
    uncleanElections: new UncleanElections({ ...parts, image, isActive, logEnds }),
    topicPurges: new TopicPurges({
      ...parts,
      dependants,
      partitionsMax: config.deletedPartitionsMax,
      image,
      isActive,
    }),
    departures: new Departures(clock),
    refusals: new RefusalLog(clock, parts.logger),
  };
}
