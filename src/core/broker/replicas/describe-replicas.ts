import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import {
  NO_LEADER_EPOCH,
  type Offset,
  offset,
  type TopicPartition,
} from '../../../base/model/ids.ts';
import type { ReplicaProgress } from '../../replication/in-sync-replicas.ts';
import { type PartitionLookup, readerError } from '../../replication/partition-lookup.ts';

export interface ReplicasResponse {
  readonly error: ProtocolError;
  readonly detail: string;
  readonly logStartOffset: Offset;
  readonly logEndOffset: Offset;
  readonly sizeBytes: number;
  /** Missing unless the topic is tiered. */
  readonly remoteBytes?: number;
  /** The followers. Empty after an error. */
  readonly replicas: readonly ReplicaProgress[];
}

/** The leader reports how far each replica of a partition has come. */
export function describeReplicas(
  lookup: PartitionLookup,
  topicPartition: TopicPartition,
): ReplicasResponse {
  const unclaimed = { topicId: new Uint8Array(0), leaderEpoch: NO_LEADER_EPOCH };
  const found = lookup({ ...topicPartition, ...unclaimed, mayBeClosed: true });
  if ('refusal' in found) {
    const { error, detail } = found.refusal;
    const nothing = {
      logStartOffset: offset(0),
      logEndOffset: offset(0),
      sizeBytes: 0,
      replicas: [],
    };
    return { error: readerError(error), detail, ...nothing };
  }
  const { log, inSync, remoteBytes } = found.partition;
  const { logStartOffset, logEndOffset, sizeInBytes: sizeBytes } = log;
  const replicas = inSync?.progress ?? [];
  return {
    error: Errors.NONE,
    detail: '',
    logStartOffset,
    logEndOffset,
    sizeBytes,
    ...(log.config.isTiered && { remoteBytes }),
    replicas,
  };
}
