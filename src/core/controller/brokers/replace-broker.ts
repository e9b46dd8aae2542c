import { ApiError, Errors } from '../../../base/model/errors.ts';
import { isHiddenName } from '../../../base/model/hidden-name.ts';
import {
  brokerEpoch,
  type DamagedReplica,
  NO_BROKER_EPOCH,
  type NodeId,
  partitionName,
} from '../../../base/model/ids.ts';
import { nameList } from '../../../base/model/name-list.ts';
import type { WriteResult } from '../../coordinator/coordinator-runtime.ts';
import type { BrokerImage, MetadataImage } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { endHolds } from '../../metadata/repair.ts';
import { giveUpReplicas } from '../partitions/partition-changes.ts';

/**
 * Gives up the data directory of a broker that an operator has declared lost. Its replicas no
 * longer count, and the next data directory that registers with its id replaces it. A repetition
 * changes nothing.
 *
 * @param role the broker's role in the metadata quorum
 * @throws ApiError BROKER_ID_NOT_REGISTERED; INVALID_REQUEST if the broker is in service, or is the
 * only one with all records of a partition
 */
export function replaceBroker(
  image: MetadataImage,
  position: number,
  nodeId: NodeId,
  role: 'voter' | 'observer',
): WriteResult<MetadataRecord, void> {
  const broker = image.brokers.get(nodeId);
  if (broker === undefined) {
    throw new ApiError(Errors.BROKER_ID_NOT_REGISTERED, `there is no broker ${nodeId}`);
  }
  if (broker.lostAs === role || broker.lostAs === 'voter')
    return { records: [], response: undefined };
  if (broker.state !== 'fenced') {
    const detail = `broker ${nodeId} is in service, so its data directory is not lost; stop it first, and wait until its session has ended`;
    throw new ApiError(Errors.INVALID_REQUEST, detail);
  }
  const records = giveUpReplicas(image, nodeId, replicasOf(image, nodeId));
  const lost = lostRecord(broker, position, role);
  return { records: [...records, ...endHolds(image, nodeId), lost], response: undefined };
}

/** Lets the replacement of a lost voter come as an observer. */
export function withoutVote(
  image: MetadataImage,
  position: number,
  nodeId: NodeId,
): MetadataRecord[] {
  const broker = image.brokers.get(nodeId);
  return broker?.lostAs === 'voter' ? [lostRecord(broker, position, 'observer')] : [];
}

function lostRecord(
  broker: BrokerImage,
  position: number,
  lostAs: 'voter' | 'observer',
): MetadataRecord {
  const epoch = brokerEpoch(position);
  return {
    type: 'register-broker',
    ...broker,
    lostAs,
    // If a process still runs on the directory, its epoch is now stale.
    brokerEpoch: epoch,
    incarnationId: '',
    statePosition: epoch,
    servedEpoch: NO_BROKER_EPOCH,
  };
}

/**
 * The replicas of a broker that have every safe record.
 *
 * @throws ApiError if no other broker has all records of one of these partitions
 */
function replicasOf(image: MetadataImage, nodeId: NodeId): DamagedReplica[] {
  const replicas: DamagedReplica[] = [];
  const only: string[] = [];
  for (const { topicId, name, partitions } of image.topics.values()) {
    for (const [partition, { isr, eligible }] of partitions.entries()) {
      const safe = [...isr, ...eligible];
      if (!safe.includes(nodeId)) continue;
      replicas.push({ topicId, partition, isReadable: false });
      if (safe.length === 1) only.push(partitionName({ topic: name, partition }));
    }
  }
  if (only.length === 0) return replicas;
  const purge = only.some(isHiddenName) ? ', and a deleted topic with "varve topic purge"' : '';
  const detail = `only broker ${nodeId} has all records of ${nameList(only)}: start it with its data directory, or give them up first with "varve partition recreate"${purge}`;
  throw new ApiError(Errors.INVALID_REQUEST, detail);
}
