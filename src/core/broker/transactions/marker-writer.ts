import type { Clock } from '../../../base/env/ports.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import {
  NO_LEADER_EPOCH,
  type Offset,
  offsetAfter,
  type ProducerId,
  partitionName,
  type TopicId,
  type TopicPartition,
} from '../../../base/model/ids.ts';
import type { Marker } from '../../../base/rpc/generated/varve/internal/v1/transaction_peer.ts';
import type { KnownProducer } from '../../log/derived/producers/producer-table.ts';
import { hasVersions } from '../../log/topic-config.ts';
import { GROUPS_TOPIC, type MetadataImage } from '../../metadata/image.ts';
import { buildTransactionMarker, type TransactionMarker } from '../../records/control-batch.ts';
import type { Partition } from '../../replication/partition.ts';
import type { PartitionClaim, PartitionLookup } from '../../replication/partition-lookup.ts';
import type { ProducerEpoch } from '../../transaction/transaction-state.ts';
import type { GroupCoordinator } from '../groups/group-coordinator.ts';

/**
 * Shorter than the timeout of a call between brokers, so that one slow partition does not fail the
 * others.
 */
const COMMIT_TIMEOUT_MS = 3_000;

export interface MarkerWriterDeps {
  readonly clock: Clock;
  readonly lookup: PartitionLookup;
  readonly groups: Pick<GroupCoordinator, 'shardAt'>;
  image(): MetadataImage;
}

/** A place in the log of a coordinator. */
export interface CoordinatorPosition {
  readonly coordinatorEpoch: number;
  readonly offset: number;
}

/**
 * Compares the decision behind the last marker of a producer with a position; above 0 if the
 * decision is later. The log has only its coordinator epoch. The offset is known if this leader
 * wrote the marker, and no other can be late here.
 */
export const compareLastMarker = (
  producer: KnownProducer | undefined,
  { coordinatorEpoch, offset }: CoordinatorPosition,
): number =>
  (producer?.coordinatorEpoch ?? -1) - coordinatorEpoch ||
  (producer?.ledMarker?.decisionOffset ?? -1) - offset;

type Append = (marker: TransactionMarker) => void;

/**
 * Writes markers into the partitions that this broker leads. Its methods resolve when a marker is
 * safe, and throw `ApiError`.
 */
export class MarkerWriter {
  readonly #deps: MarkerWriterDeps;

  constructor(deps: MarkerWriterDeps) {
    this.#deps = deps;
  }

  /** A marker may come twice, and the first copy may come last, inside the next transaction. */
  async write(marker: Marker): Promise<void> {
    const {
      producerEpoch,
      coordinatorEpoch,
      decisionOffset,
      partition: index,
      leaderEpoch,
    } = marker;
    const producerId = marker.producerId as ProducerId;
    const topic = this.#deps.image().topics.get(marker.topicId as TopicId)?.name;
    if (topic === undefined) throw new ApiError(Errors.UNKNOWN_TOPIC_ID);
    const topicId = Buffer.from(marker.topicId, 'base64url');
    const claim = { topic, partition: index, topicId, leaderEpoch, mayBeDeleted: true };
    await this.#with(claim, ({ log }, append) => {
      const producer = log.producer(producerId);
      const order = compareLastMarker(producer, { coordinatorEpoch, offset: decisionOffset });
      if (order > 0) throw new ApiError(Errors.TRANSACTION_COORDINATOR_FENCED);
      if (order === 0) return producer!.ledMarker!.offset;
      // Neither has a batch of this transaction to end, nor an epoch to fence.
      if (producerEpoch < (producer?.epoch ?? -1) || hasVersions(log.config)) return undefined;
      const offset = log.logEndOffset;
      const type = marker.commit ? 'commit' : 'abort';
      append({
        type,
        producerId,
        producerEpoch,
        coordinatorEpoch,
        timestampMs: this.#deps.clock.wallMs(),
      });
      log.producers.note(producerId, { ledMarker: { offset, decisionOffset } });
      return offset;
    });
  }

  /**
   * Aborts a transaction that no coordinator will end (KIP-664).
   *
   * @param check rejects unless that is so
   */
  async abortHanging(
    place: TopicPartition,
    { producerId, producerEpoch }: ProducerEpoch,
    check: () => Promise<void>,
  ): Promise<void> {
    const claim = { ...place, topicId: new Uint8Array(0), leaderEpoch: NO_LEADER_EPOCH };
    const firstOffsetIn = ({ log }: Partition): number => {
      const open = log.openTransaction(producerId);
      if (open === undefined) {
        const detail = `producer ${producerId} has no open transaction in ${partitionName(place)}`;
        throw new ApiError(Errors.INVALID_TXN_STATE, detail);
      }
      if (open.producerEpoch !== producerEpoch) {
        const detail = `the open transaction of producer ${producerId} in ${partitionName(place)} has epoch ${open.producerEpoch}, not ${producerEpoch}`;
        throw new ApiError(Errors.INVALID_PRODUCER_EPOCH, detail);
      }
      return open.firstOffset;
    };
    const checked = firstOffsetIn(this.#led(claim));
    await check();
    await this.#with(claim, (partition, append) => {
      if (firstOffsetIn(partition) !== checked)
        throw new ApiError(Errors.INVALID_TXN_STATE, 'the transaction has ended meanwhile');
      const { log } = partition;
      const offset = log.logEndOffset;
      const { coordinatorEpoch, ledMarker } = log.producer(producerId)!;
      const timestampMs = this.#deps.clock.wallMs();
      append({ type: 'abort', producerId, producerEpoch, coordinatorEpoch, timestampMs });
      log.producers.note(producerId, { ledMarker });
      return offset;
    });
  }

  #led(claim: PartitionClaim): Partition {
    const found = this.#deps.lookup(claim);
    if ('refusal' in found) throw new ApiError(found.refusal.error, found.refusal.detail);
    return found.partition;
  }

  /** @param decide returns the offset of the marker to wait for, if there is one */
  async #with(
    claim: PartitionClaim,
    decide: (partition: Partition, append: Append) => Offset | undefined,
  ): Promise<void> {
    // The shard of the groups is the only writer of its partition. If it ends during this wait, it
    // refuses the append.
    const shard =
      claim.topic === GROUPS_TOPIC ? await this.#deps.groups.shardAt(claim.partition) : undefined;
    const partition = this.#led(claim);
    const written = decide(partition, (marker) => {
      if (shard !== undefined) return shard.offsets.appendMarker(marker);
      const outcome = partition.append(buildTransactionMarker(marker), 'coordinator');
      if (!outcome.ok) throw new ApiError(outcome.error, outcome.detail);
    });
    if (written === undefined) return;
    const deadlineMs = this.#deps.clock.monotonicMs() + COMMIT_TIMEOUT_MS;
    await new Promise<void>((resolve, reject) => {
      partition.whenSafe('all', {
        offset: offsetAfter(written, 1),
        deadlineMs,
        settle: (error) => (error === null ? resolve() : reject(new ApiError(error))),
      });
    });
  }
}
