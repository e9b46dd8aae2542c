import { demandConfirmation, UNCLEAN_LOSS } from '../../../base/model/confirmation.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { supportedLevelOf, unfinishedUpgrade } from '../../../base/model/features.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import type {
  BeginPartitionAnewRequest,
  BeginPartitionAnewResponse,
  RefillReplicaRequest,
  RefillReplicaResponse,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { QuorumDescription } from '../../controller/api/quorum-api.ts';
import type { ElectedLeader, ElectionRequest } from '../../controller/partitions/elect-leaders.ts';
import type {
  ReassignedPartition,
  ReassignmentRequest,
} from '../../controller/partitions/reassign-partitions.ts';
import type { FeatureUpdate, UpgradedCluster } from '../../controller/settings/feature-levels.ts';
import { activeStandby, type BrokerImage, isActive, sortedBrokers } from '../../metadata/image.ts';
import type { Standby } from '../../metadata/standby.ts';
import { checkFeatureUpdates } from '../configs/update-features.ts';
import { describeLogDirs, type LogDirDescription } from '../replicas/describe-logs.ts';
import { describeReplicas, type ReplicasResponse } from '../replicas/describe-replicas.ts';
import { refillReplica } from '../replicas/refill-replica.ts';
import { checkMoves } from './checked-moves.ts';
import { isConfirmed } from './kept-records.ts';
import { awaitedLosses, heldLosses } from './only-copies.ts';
import { onCluster, onTopic } from './rights.ts';
import { AT_CONTROLLER, type UseCaseTable } from './use-case.ts';

export type BrokerView = Pick<
  BrokerImage,
  'nodeId' | 'host' | 'port' | 'rack' | 'state' | 'listeners' | 'peerAddress' | 'features'
>;

/** What every client may know, as it cannot connect without it. */
export interface ClusterView {
  readonly clusterId: string;
  /** The broker that answers. */
  readonly nodeId: NodeId;
  /** The node of the active controller; -1 while none is known. */
  readonly controllerId: number;
  /** Sorted by node id. Those that are out of service are among them. */
  readonly brokers: readonly BrokerView[];
  /**
   * The brokers that left service within the last seconds, without handing over their partitions.
   */
  readonly departedIds: readonly NodeId[];
  /** The level of each feature. */
  readonly features: Iterable<readonly [string, number]>;
  /** How long a topic that this broker deletes can be undeleted. */
  readonly deletedRetentionMs: number;
  /** Rises with every change of the metadata. */
  readonly position: number;
  readonly standby?: Standby | undefined;
}

export interface ClusterUseCases {
  describeCluster(): ClusterView;
  /** Undefined while this broker may miss changes. */
  metadataPosition(): number | undefined;
  describeLogDirs(): Promise<LogDirDescription[]>;
  describeReplicas(topic: string, partition: number): ReplicasResponse;
  /** @param force confirms an unclean election that names no partition */
  electLeaders(request: ElectionRequest, force?: boolean): Promise<readonly ElectedLeader[]>;
  reassignPartitions(
    request: ReassignmentRequest,
    validateOnly: boolean,
    force?: boolean | 'as by Kafka',
  ): Promise<readonly ReassignedPartition[]>;
  /** Recreates a lost partition. It has the name of its gRPC call, so it needs no translation. */
  beginPartitionAnew(request: BeginPartitionAnewRequest): Promise<BeginPartitionAnewResponse>;
  refillReplica(request: RefillReplicaRequest): Promise<RefillReplicaResponse>;
  unregisterBroker(nodeId: NodeId): Promise<void>;
  replaceBroker(nodeId: NodeId, force?: boolean): Promise<void>;
  upgradeCluster(request: { readonly validateOnly: boolean }): Promise<UpgradedCluster>;
  /** Upgrades the cluster if these levels need it. Returns why they cannot be had. */
  updateFeatures(
    updates: readonly FeatureUpdate[],
    validateOnly: boolean,
  ): Promise<Refusal | undefined>;
  describeQuorum(): Promise<QuorumDescription>;
  addVoter(nodeId: NodeId): Promise<void>;
  removeVoter(nodeId: NodeId, force: boolean): Promise<void>;
  transferLeadership(nodeId: NodeId): Promise<void>;
}

/** After these, the broker may be cut off from the controller. */
const MISSED_HEARTBEATS = 3;

const ALL_UNCLEAN = `this names no topic, so in every partition that has no leader or waits, a replica may lead that is behind. ${UNCLEAN_LOSS}`;

const describe = () => [onCluster('Describe')];
const alter = () => [onCluster('Alter')];
const ofNode = { needs: alter, changes: (nodeId: NodeId) => [{ nodeId }] };

export const clusterUseCases: UseCaseTable<ClusterUseCases> = {
  describeCluster: {
    isSync: true,
    needs: () => [],
    run: ({ replicas: { image }, nodeId, metadata, departures, config }) => ({
      clusterId: image.cluster?.clusterId ?? '',
      nodeId,
      controllerId: metadata.leaderId ?? -1,
      brokers: sortedBrokers(image),
      departedIds: departures.recent,
      features: image.features,
      deletedRetentionMs: config.deletedRetentionMs,
      position: image.position,
      standby: activeStandby(image),
    }),
  },
  metadataPosition: {
    isSync: true,
    needs: () => [],
    run({ replicas: { image }, nodeId, clock, config, controllerHeardMs }) {
      const silentMs = clock.monotonicMs() - controllerHeardMs();
      const isInContact = silentMs < MISSED_HEARTBEATS * config.heartbeatIntervalMs;
      return isInContact && isActive(image.brokers.get(nodeId)) ? image.position : undefined;
    },
  },
  describeLogDirs: { needs: describe, run: ({ logs }) => describeLogDirs(logs) },
  describeReplicas: {
    isSync: true,
    needs: (topic) => [onTopic('Describe', topic)],
    run: ({ lookup }, topic, partition) => describeReplicas(lookup, { topic, partition }),
  },
  electLeaders: {
    rehearse: AT_CONTROLLER,
    needs: alter,
    changes: (request) => [{ ...request }],
    async run(context, request, force) {
      const { uncleanElections, witnessWaits, controller, caller } = context;
      if (request.withoutWitness) return await witnessWaits.end(request.partitions, caller);
      if (!request.isUnclean) return await controller.electLeaders(request, caller);
      if (request.partitions.length === 0 && !isConfirmed(context, force))
        demandConfirmation([ALL_UNCLEAN]);
      return await uncleanElections.elect(request, caller);
    },
  },
  reassignPartitions: {
    needs: alter,
    changes: (request, validateOnly) => (validateOnly ? [] : [{ ...request }]),
    async run(context, request, validateOnly, force) {
      await checkMoves(context, request, force);
      return await context.controller.reassignPartitions(request, validateOnly, context.caller);
    },
  },
  beginPartitionAnew: {
    needs: alter,
    changes: ({ validateOnly, ...request }) => (validateOnly ? [] : [request]),
    run: ({ controller, caller }, request) => controller.beginPartitionAnew(request, caller),
  },
  refillReplica: {
    needs: alter,
    changes: ({ validateOnly, ...request }) => (validateOnly ? [] : [request]),
    run: async ({ replicas }, request) => refillReplica(replicas, request),
  },
  unregisterBroker: {
    rehearse: AT_CONTROLLER,
    ...ofNode,
    run: ({ controller, caller }, nodeId) => controller.unregisterBroker(nodeId, caller),
  },
  replaceBroker: {
    rehearse: AT_CONTROLLER,
    ...ofNode,
    async run(context, nodeId, force) {
      if (!isConfirmed(context, force)) {
        const awaited = await awaitedLosses(context, (_, __, witness) => witness === nodeId);
        demandConfirmation([...heldLosses(context, [nodeId]), ...awaited]);
      }
      await context.controller.replaceBroker(nodeId, context.caller);
    },
  },
  upgradeCluster: {
    needs: alter,
    changes: ({ validateOnly }) => (validateOnly ? [] : [{}]),
    async run({ controller, metadata, caller }, { validateOnly }) {
      const upgraded = await controller.upgradeCluster(validateOnly, undefined, caller);
      if (upgraded.previousVersion !== upgraded.metadataVersion) return upgraded;
      // During a rolling upgrade, the controller may take its own level for the newest.
      const brokers = sortedBrokers(metadata.image).map(supportedLevelOf);
      const unfinished = unfinishedUpgrade(upgraded.metadataVersion, brokers);
      if (unfinished === undefined) return upgraded;
      throw new ApiError(Errors.INVALID_UPDATE_VERSION, unfinished);
    },
  },
  updateFeatures: {
    needs: alter,
    changes: (updates, validateOnly) => (validateOnly ? [] : [{ updates }]),
    async run({ replicas, controller, caller }, updates, validateOnly) {
      const upgrade = checkFeatureUpdates(replicas.image, updates);
      if (typeof upgrade === 'object') return upgrade;
      // The metadata version is the only feature.
      if (upgrade === 'is needed')
        await controller.upgradeCluster(validateOnly, updates[0]!.level, caller);
      return undefined;
    },
  },
  describeQuorum: { needs: describe, run: ({ quorum, caller }) => quorum.describeQuorum(caller) },
  addVoter: {
    rehearse: AT_CONTROLLER,
    ...ofNode,
    run: ({ quorum, caller }, nodeId) => quorum.addVoter(nodeId, caller),
  },
  removeVoter: {
    rehearse: AT_CONTROLLER,
    ...ofNode,
    run: ({ quorum, caller }, nodeId, force) => quorum.removeVoter(nodeId, force, caller),
  },
  transferLeadership: {
    rehearse: AT_CONTROLLER,
    ...ofNode,
    run: ({ quorum, caller }, nodeId) => quorum.transferLeadership(nodeId, caller),
  },
};
