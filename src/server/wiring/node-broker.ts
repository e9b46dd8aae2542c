import { AccessControl } from '../../broker/access/access-control.ts';
import { Cuts } from '../../broker/backup/cuts.ts';
import { Broker } from '../../broker/broker.ts';
import { type BrokerApi, brokerApi } from '../../broker/broker-api.ts';
import type { BrokerSettings, Life } from '../../broker/broker-services.ts';
import { ClusterTime } from '../../broker/cluster-time.ts';
import { DeadLetters } from '../../broker/dead-letters/dead-letters.ts';
import { DeadLetterEraser } from '../../broker/erasures/dead-letter-eraser.ts';
import { Erasures } from '../../broker/erasures/erasures.ts';
import { RedriveFence } from '../../broker/erasures/redrive-fence.ts';
import { SnapshotEraser } from '../../broker/erasures/snapshot-eraser.ts';
import { findKeyJobs } from '../../broker/erasures/unfinished-jobs.ts';
import type { FeatureDeps, FeatureServices } from '../../broker/feature-services.ts';
import { FetchSessionCache } from '../../broker/fetch/fetch-session-cache.ts';
import { GroupCoordinator } from '../../broker/groups/group-coordinator.ts';
import { GroupMeters } from '../../broker/groups/group-meters.ts';
import { groupProgress } from '../../broker/groups/group-progress.ts';
import { KeyWaits } from '../../broker/keys/key-waits.ts';
import { NO_ERASING } from '../../broker/keys/keyed-writes.ts';
import { RecordCache } from '../../broker/keys/record-cache.ts';
import { writePoliciesOf } from '../../broker/keys/write-policies.ts';
import { ClientReads } from '../../broker/limits/client-reads.ts';
import { BrokerMeters } from '../../broker/monitoring/broker-meters.ts';
import { PartitionMeters } from '../../broker/monitoring/partition-meters.ts';
import { RefusalLog } from '../../broker/monitoring/refusal-log.ts';
import { askLogEnds, clusterEndOffsets, offsetRangesOf } from '../../broker/offsets/end-offsets.ts';
import { Departures } from '../../broker/peers/departures.ts';
import { PeerChannels } from '../../broker/peers/peer-channels.ts';
import {
  Peers,
  repairPeerMethods,
  replicaSnapshotPeerMethods,
} from '../../broker/peers/peer-services.ts';
import { CompressionQueue } from '../../broker/produce/compression-queue.ts';
import { Produce } from '../../broker/produce/produce.ts';
import { ProducerIds } from '../../broker/produce/producer-ids.ts';
import { Queues } from '../../broker/queues/queues.ts';
import { replicaReports } from '../../broker/replicas/replica-reports.ts';
import { UncleanElections } from '../../broker/replicas/unclean-elections.ts';
import { WitnessWaits } from '../../broker/replicas/witness-waits.ts';
import { Schedules } from '../../broker/schedules/schedules.ts';
import { ShareGroups } from '../../broker/share/share-groups.ts';
import { ShareSessions } from '../../broker/share/share-sessions.ts';
import { GrowthEnds } from '../../broker/topics/growth-ends.ts';
import { TopicListeners } from '../../broker/topics/topic-listeners.ts';
import { TopicPurges } from '../../broker/topics/topic-purges.ts';
import { CommitHold } from '../../broker/transactions/commit-hold.ts';
import { Transactions } from '../../broker/transactions/transactions.ts';
import { SerialQueue } from '../../env/concurrency.ts';
import { readGates } from '../../log/read/read-gates.ts';
import { Logins } from '../../login/logins.ts';
import { activeStandby, GROUPS_TOPIC, topicByName } from '../../metadata/image.ts';
import { nodeCaller } from '../../model/caller.ts';
import type { NodeId } from '../../model/ids.ts';
import type { LogEndRequest } from '../../replication/log-ends.ts';
import type { PartitionLookup } from '../../replication/partition-lookup.ts';
import { ReplicaManager } from '../../replication/replica-manager.ts';
import { RequestMemory } from '../../rpc/memory/request-memory.ts';
import { readGauge } from '../../telemetry/metrics.ts';
import { Tiers } from '../../tier/tiers.ts';
import { brokerFeatures } from './broker-features.ts';

/** A broker with all features. What clients ask of it goes through `api`. */
export class NodeBroker extends Broker<FeatureServices> {
  readonly api: BrokerApi = brokerApi(this.services);

  constructor(settings: BrokerSettings, deps: FeatureDeps) {
    super((life) => makeServices(settings, deps, life));
  }
}

function makeServices(settings: BrokerSettings, given: FeatureDeps, life: Life): FeatureServices {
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
    features: brokerFeatures({ queues, schedules, cuts }),
  };
}
