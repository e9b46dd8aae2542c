import { type BrokerApi, brokerApi } from '../../api/broker-api.ts';
import { SerialQueue } from '../../base/env/concurrency.ts';
import { nodeCaller } from '../../base/model/caller.ts';
import type { NodeId } from '../../base/model/ids.ts';
import { RequestMemory } from '../../base/rpc/memory/request-memory.ts';
import { readGauge } from '../../base/telemetry/metrics.ts';
import { AccessControl } from '../../core/broker/access/access-control.ts';
import { Broker } from '../../core/broker/broker.ts';
import type { BrokerSettings, Life } from '../../core/broker/broker-services.ts';
import { ClusterTime } from '../../core/broker/cluster-time.ts';
import { FetchSessionCache } from '../../core/broker/fetch/fetch-session-cache.ts';
import { GroupCoordinator } from '../../core/broker/groups/group-coordinator.ts';
import { GroupMeters } from '../../core/broker/groups/group-meters.ts';
import { groupProgress } from '../../core/broker/groups/group-progress.ts';
import { ClientReads } from '../../core/broker/limits/client-reads.ts';
import { BrokerMeters } from '../../core/broker/monitoring/broker-meters.ts';
import { PartitionMeters } from '../../core/broker/monitoring/partition-meters.ts';
import { RefusalLog } from '../../core/broker/monitoring/refusal-log.ts';
import {
  askLogEnds,
  clusterEndOffsets,
  offsetRangesOf,
} from '../../core/broker/offsets/end-offsets.ts';
import { Departures } from '../../core/broker/peers/departures.ts';
import { PeerChannels } from '../../core/broker/peers/peer-channels.ts';
import {
  Peers,
  repairPeerMethods,
  replicaSnapshotPeerMethods,
} from '../../core/broker/peers/peer-services.ts';
import { CompressionQueue } from '../../core/broker/produce/compression-queue.ts';
import { Produce } from '../../core/broker/produce/produce.ts';
import { ProducerIds } from '../../core/broker/produce/producer-ids.ts';
import { replicaReports } from '../../core/broker/replicas/replica-reports.ts';
import { UncleanElections } from '../../core/broker/replicas/unclean-elections.ts';
import { WitnessWaits } from '../../core/broker/replicas/witness-waits.ts';
import { GrowthEnds } from '../../core/broker/topics/growth-ends.ts';
import { TopicListeners } from '../../core/broker/topics/topic-listeners.ts';
import { TopicPurges } from '../../core/broker/topics/topic-purges.ts';
import { CommitHold } from '../../core/broker/transactions/commit-hold.ts';
import { Transactions } from '../../core/broker/transactions/transactions.ts';
import { readGates } from '../../core/log/read/read-gates.ts';
import { Logins } from '../../core/login/logins.ts';
import { activeStandby, GROUPS_TOPIC, topicByName } from '../../core/metadata/image.ts';
import type { LogEndRequest } from '../../core/replication/log-ends.ts';
import type { PartitionLookup } from '../../core/replication/partition-lookup.ts';
import { ReplicaManager } from '../../core/replication/replica-manager.ts';
import { Cuts } from '../../features/backup/broker/cuts.ts';
import { brokerFeatures } from '../../features/broker-features.ts';
import { DeadLetterEraser } from '../../features/event-stores/broker/erasures/dead-letter-eraser.ts';
import { Erasures } from '../../features/event-stores/broker/erasures/erasures.ts';
import { RedriveFence } from '../../features/event-stores/broker/erasures/redrive-fence.ts';
import { SnapshotEraser } from '../../features/event-stores/broker/erasures/snapshot-eraser.ts';
import { findKeyJobs } from '../../features/event-stores/broker/erasures/unfinished-jobs.ts';
import { KeyWaits } from '../../features/event-stores/broker/key-waits.ts';
import { NO_ERASING } from '../../features/event-stores/broker/keyed-writes.ts';
import { RecordCache } from '../../features/event-stores/broker/record-cache.ts';
import { writePoliciesOf } from '../../features/event-stores/broker/write-policies.ts';
import type { FeatureDeps, FeatureServices } from '../../features/feature-services.ts';
import { DeadLetters } from '../../features/queues/broker/dead-letters/dead-letters.ts';
import { Queues } from '../../features/queues/broker/queues.ts';
import { ShareGroups } from '../../features/queues/broker/share/share-groups.ts';
import { ShareSessions } from '../../features/queues/broker/share/share-sessions.ts';
import { Schedules } from '../../features/schedules/broker/schedules.ts';
import { Tiers } from '../../features/tiers/tiers.ts';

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
