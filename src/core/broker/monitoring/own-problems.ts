import { partitionName } from '../../../base/model/ids.ts';
import { nameList } from '../../../base/model/name-list.ts';
import {
  type Advice,
  nodesText,
  type Problem,
  type ProblemKind,
  partitionArguments,
  problem,
  start,
} from '../../../base/model/problems.ts';
import { spanText } from '../../../base/model/quantities.ts';
import type { WaitingPartition } from '../../../base/rpc/generated/varve/v1/admin.ts';
import { handshakeFailureIn } from '../../../base/rpc/tls/tls-refusal.ts';
import { canGoOnWithoutWitness } from '../../controller/partitions/give-up-witnesses.ts';
import { topicState } from '../../metadata/image.ts';
import type { Partition } from '../../replication/partition.ts';
import type { BrokerServices } from '../broker-services.ts';
import { type Coordinators, whyShardStopped } from './stopped-shards.ts';

const SLOW_DISK_MS = 1_000;
const IF_NOT_BACK = 'check the network between the nodes; if nothing helps';

type Services = Coordinators &
  Pick<
    BrokerServices,
    'nodeId' | 'clusterTime' | 'logs' | 'replicas' | 'pauseStats' | 'unreachedPeers'
  >;

type Step = Advice['nextStep'];

/**
 * What is wrong with one replica. Replicas with the same cause make one problem, so a step that names
 * the partition gets the arguments of its command last.
 */
interface Finding extends Advice<Step | ((place: string) => Step)> {
  readonly kind: ProblemKind;
  /** The nodes that need attention, if not this one. */
  readonly nodeIds?: readonly number[];
}

/**
 * The problems that only this broker knows, as the metadata do not show them. Every user may read
 * the texts, so they name no path.
 */
export function ownProblems(services: Services, isVisible: (topic: string) => boolean): Problem[] {
  const found: (Finding & { readonly name: string })[] = [];
  for (const replica of services.replicas.partitions()) {
    const finding = examine(services, replica);
    if (finding !== undefined && isVisible(nameForRights(services, replica)))
      found.push({ ...finding, name: partitionName(replica.topicPartition) });
  }
  const ofReplicas = Array.from(Map.groupBy(found, ({ cause }) => cause).values(), (alike) => {
    const { kind, cause, nextStep, nodeIds = [services.nodeId] } = alike[0]!;
    const partitions = alike.map(({ name }) => name);
    return problem(kind, {
      cause: `${nameList(partitions)}: ${cause}`,
      nextStep:
        typeof nextStep === 'function' ? nextStep(partitionArguments(partitions)) : nextStep,
      nodeIds,
      partitions,
    });
  });
  return [...ofDisk(services), ...ofProcess(services), ...ofPeers(services), ...ofReplicas];
}

/** @param showsNames the names of the folders tell those of topics, also of purged ones */
export async function strayProblems(
  { nodeId, logs }: Services,
  showsNames: boolean,
): Promise<Problem[]> {
  const folders = await logs.strayFolders();
  if (folders.length === 0) return [];
  return [
    problem('files-set-aside', {
      cause: `node ${nodeId} has set files aside that may have the only copy of some records${showsNames ? `: ${nameList(folders)}` : ''}`,
      nextStep:
        'read what you need with "varve log dump --records", then delete the folders that end with -stray from its data directory; erasures do not reach them',
      nodeIds: [nodeId],
    }),
  ];
}

/** The partitions for which this broker is elected, and waits for other replicas. */
export function ownWaits(
  services: Services,
  isVisible: (topic: string) => boolean,
): WaitingPartition[] {
  return [...services.replicas.partitions()].flatMap((replica) => {
    const awaitedIds = services.replicas.awaitedBy(replica);
    return awaitedIds.length > 0 && isVisible(nameForRights(services, replica))
      ? { ...replica.topicPartition, awaitedIds }
      : [];
  });
}

const nameForRights = ({ replicas }: Services, { topicId, topicPartition }: Partition): string =>
  replicas.image.topics.get(topicId)?.deletion?.name ?? topicPartition.topic;

function* ofPeers({ nodeId, unreachedPeers }: Services): Iterable<Problem> {
  const byHandshake = Map.groupBy(unreachedPeers?.() ?? [], ([, why]) => handshakeFailureIn(why));
  for (const [reason, peers] of byHandshake) {
    const peerIds = peers.map(([id]) => id).sort((a, b) => a - b);
    if (reason !== undefined)
      yield problem('handshake-failed', {
        cause: `the TLS handshake of node ${nodeId} with ${nodesText(peerIds)} fails (${reason})`,
        nextStep:
          'give each node a current certificate, and a peer.tls.ca.file with the authorities of all, then send SIGHUP',
        nodeIds: [nodeId, ...peerIds],
      });
    else
      for (const id of peerIds)
        yield problem('peer-unreached', {
          cause: `node ${nodeId} has no connection to node ${id}, which it needs when another node stops`,
          nextStep: `if this lasts, check the network between them and the log of node ${nodeId}; stop no other node`,
          nodeIds: [nodeId, id],
        });
  }
}

function* ofProcess({ nodeId, clusterTime, pauseStats }: Services): Iterable<Problem> {
  const errorMs = clusterTime.errorMs();
  if (errorMs !== undefined)
    yield problem('clock-wrong', {
      cause: `the clock of node ${nodeId} is ${spanText(Math.abs(errorMs))} ${errorMs > 0 ? 'ahead of' : 'behind'} most other nodes`,
      nextStep: 'synchronize the clocks of the machines, for example with NTP',
      nodeIds: [nodeId],
    });
  if (pauseStats.isStarved)
    yield problem('broker-starved', {
      cause: `node ${nodeId} has paused again and again in the last minute, which delays clients and failovers`,
      nextStep:
        'give it more CPU: check its CPU quota, other processes on its machine, and swapping',
      nodeIds: [nodeId],
    });
}

function* ofDisk({ nodeId, logs, replicas }: Services): Iterable<Problem> {
  const flag = replicas.image.degradedBrokers.get(nodeId);
  if (flag !== undefined) {
    const [state, repair] =
      flag === 'slow-disk'
        ? [
            `slow, and now takes ${Math.round(logs.probe.latencyMs)} ms for a small write`,
            'check the device, its I/O limits and its other users',
          ]
        : ['full', 'free twice its reserve (log.disk.free.min.bytes)'];
    yield problem('broker-degraded', {
      cause: `node ${nodeId} is degraded: its disk was found ${state}`,
      nextStep: `${repair}; the node then returns after broker.degraded.recovery.ms, or at a restart`,
      nodeIds: [nodeId],
    });
  }
  // The controller flags one slow broker at most, and none while it cannot commit.
  if (flag !== 'slow-disk' && logs.probe.latencyMs >= SLOW_DISK_MS)
    yield problem('disk-slow', {
      cause: `the disk of node ${nodeId} takes ${Math.round(logs.probe.latencyMs)} ms for a small write`,
      nextStep: 'check the device, its I/O limits and its other users',
      nodeIds: [nodeId],
    });
  if (logs.isFull)
    yield problem('disk-full', {
      cause: `the disk of node ${nodeId} is full, so the node takes no records`,
      nextStep: 'enlarge the disk, shorten retention, delete a topic, or move partitions away',
      nodeIds: [nodeId],
    });
  else if (logs.probe.isFailing)
    yield problem('disk-failing', {
      cause: `the disk of node ${nodeId} refuses writes, so the node will stop at its next record`,
      nextStep: 'check the device, the mount and the kernel log; stop no other node',
      nodeIds: [nodeId],
    });
  if (logs.isStalled)
    yield problem('disk-stalled', {
      cause: `a write to the disk of node ${nodeId} hangs`,
      nextStep: 'check the device and the kernel log',
      nodeIds: [nodeId],
    });
}

function examine(services: Services, replica: Partition): Finding | undefined {
  const { nodeId, replicas } = services;
  const { log, topicId, topicPartition } = replica;
  const topic = replicas.image.topics.get(topicId);
  if (topic === undefined) return undefined;
  if (replica.isDeleted) return examineDeleted(services, replica);
  const { leader, replicas: replicaIds } = topic.partitions[topicPartition.partition]!;
  if (replica.follower.conflict !== undefined && !log.isStray)
    return {
      kind: 'replica-stopped',
      cause: `node ${nodeId} has records that the leader lacks and that may have been acknowledged, and has stopped its replica to keep them`,
      nextStep: (place) =>
        `run "varve partition refill ${place} ${nodeId}" (or with only --node ${nodeId}, for all of that node), which sets those files aside and copies the leader's log`,
    };
  if (log.corruption !== null) {
    const cause = `node ${nodeId} has stopped its damaged replica`;
    const giveUp = (place: string): string =>
      replicas.image.brokers.size > replicaIds.length
        ? `give up the records with "varve partition recreate ${place}"`
        : 'delete the topic, and restore it from a backup or create it again';
    return leader === nodeId || leader === null
      ? {
          kind: 'partition-stopped',
          cause: `${cause}, and no other leads`,
          nextStep: (place) =>
            `the log of the node says where; start the nodes of other replicas, if there are any; otherwise save what "varve log dump" reads, and then ${giveUp(place)}`,
        }
      : {
          kind: 'replica-stopped',
          cause,
          nextStep: 'it is copied again from the leader; check the disk',
        };
  }
  return (
    (leader === nodeId ? examineLeader(services, replica) : undefined) ??
    (log.isDamaged
      ? {
          kind: 'replica-damaged',
          cause: `node ${nodeId} cannot read some records`,
          nextStep:
            'its log says which; it copies them again once another replica can take over; check the disk',
        }
      : undefined)
  );
}

/** No client needs a deleted topic, but it would not serve if it were undeleted. */
function examineDeleted({ nodeId, replicas }: Services, replica: Partition): Finding | undefined {
  const nodeIds = replicas.awaitedBy(replica);
  if (nodeIds.length === 0) return undefined;
  return {
    kind: 'deleted-topic-waiting',
    cause: `the topic is deleted, and node ${nodeId} waits to compare its log with ${nodesText(nodeIds)}`,
    nextStep: start(
      nodeIds,
      `${IF_NOT_BACK}, run "varve topic purge NAME", or "varve topic undelete NAME" and check again`,
    ),
    nodeIds,
  };
}

/** The flag of the election that ends a wait, and what it costs. */
function wayOn(
  { nodeId, replicas: { image } }: Services,
  { topicId, topicPartition }: Partition,
): string {
  const state = image.topics.get(topicId)!.partitions[topicPartition.partition]!;
  const forAll = '(or without topic and partition, for all that wait)';
  return canGoOnWithoutWitness(image, state)
    ? `--without-witness" ${forAll}: nothing is lost unless the disk of node ${nodeId} has lost flushed writes`
    : `--unclean" ${forAll}, which gives up the records that the new leader lacks`;
}

function examineLeader(services: Services, replica: Partition): Finding | undefined {
  const { nodeId, replicas } = services;
  const { isLed, topicId, topicPartition } = replica;
  const isClosed = topicState(replicas.image.topics.get(topicId)) === 'restoring';
  const reason =
    (isClosed ? undefined : replicas.whyUnusable(topicPartition.topic)) ??
    whyShardStopped(services, topicPartition);
  if (reason !== undefined) return { kind: 'partition-stopped', ...reason };
  if (isLed) return undefined;
  const nodeIds = replicas.awaitedBy(replica);
  if (nodeIds.length > 0)
    return {
      kind: 'partition-waiting',
      cause: `node ${nodeId} has returned from a crash, and waits to compare its log with ${nodesText(nodeIds)}`,
      nextStep: (place) =>
        start(
          nodeIds,
          `${IF_NOT_BACK}, run "varve partition elect ${place} ${wayOn(services, replica)}`,
        ),
      nodeIds,
    };
  return {
    kind: 'partition-waiting',
    cause: `node ${nodeId} is elected, and first compares its log with other replicas or the bucket`,
    nextStep: 'if this lasts, check that it reaches them',
  };
}
