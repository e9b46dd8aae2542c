import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { NO_LEADER_EPOCH, type ProducerId, type TopicPartition } from '../../../base/model/ids.ts';
import { type PartitionLookup, readerError } from '../../replication/partition-lookup.ts';

/** An idempotent producer of a partition. A number that is not known is -1. */
export interface ProducerDescription {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  readonly lastSequence: number;
  /** Largest timestamp of its last batch. */
  readonly lastTimestampMs: number;
  /** Epoch of the transaction coordinator that wrote its last marker. */
  readonly coordinatorEpoch: number;
  /** Where its open transaction began. */
  readonly currentTxnStartOffset: number;
}

export interface ProducersResponse {
  readonly error: ProtocolError;
  readonly detail: string;
  /** Empty after an error. */
  readonly producers: readonly ProducerDescription[];
}

/** The leader lists the producers of a partition, as Kafka's DescribeProducers does. */
export function describeProducers(
  lookup: PartitionLookup,
  topicPartition: TopicPartition,
): ProducersResponse {
  const unclaimed = { topicId: new Uint8Array(0), leaderEpoch: NO_LEADER_EPOCH };
  const found = lookup({ ...topicPartition, ...unclaimed });
  if ('refusal' in found) {
    const { error, detail } = found.refusal;
    return { error: readerError(error), detail, producers: [] };
  }
  const { log } = found.partition;
  const producers = Array.from(log.producers, (state) => {
    const last = state.batches.at(-1);
    return {
      producerId: state.id,
      producerEpoch: state.epoch,
      lastSequence: last?.lastSequence ?? -1,
      lastTimestampMs: last?.timestampMs ?? -1,
      coordinatorEpoch: state.coordinatorEpoch,
      currentTxnStartOffset: log.openTransaction(state.id)?.firstOffset ?? -1,
    };
  });
  return { error: Errors.NONE, detail: '', producers };
}
