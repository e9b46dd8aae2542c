import type { Clock } from '../../env/ports.ts';
import type { ProtocolError } from '../../model/errors.ts';
import { MAX_TOPIC_NAME_LENGTH, type TopicPartition } from '../../model/ids.ts';
import { RecentMap } from '../../model/recent-map.ts';
import type { BatchView } from '../../records/batch-view.ts';
import type { Partition } from '../../replication/partition.ts';

/** A producer that has not repeated its first batch after this time has given it up. */
const RETRY_MS = 30_000;
/** With the longest topic name, it bounds the memory. */
const MAX_BATCHES = 20_000;

/** Identifies a producer's batch without keeping its request in memory. */
export type BatchId = TopicPartition &
  Pick<BatchView, 'producerId' | 'producerEpoch' | 'baseSequence'>;

/**
 * A log takes any first sequence from an unknown producer, as it may have forgotten that one. So a
 * later batch could overtake a refused first one, which could then never be stored.
 *
 * A producer that was only forgotten must get no refusal: kafkajs would reuse the sequences of the
 * request's other partitions, and lose records there as duplicates.
 */
export class FirstBatches {
  readonly #clock: Clock;
  /** Until when each batch with sequence 0 holds back later ones. */
  readonly #untilMs = new RecentMap<string, number>(MAX_BATCHES);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call it before anything can refuse the batch. The partition need not exist yet. */
  arrived({ topic, partition }: TopicPartition, batch: BatchView | undefined): BatchId | undefined {
    if (batch === undefined || topic.length > MAX_TOPIC_NAME_LENGTH) return undefined;
    const { producerId, producerEpoch, baseSequence } = batch;
    const id = { topic, partition, producerId, producerEpoch, baseSequence };
    if (baseSequence === 0) this.#untilMs.set(keyOf(id), this.#clock.monotonicMs() + RETRY_MS);
    return id;
  }

  /** A final refusal ends the wait as success does: aiokafka goes on with the next sequence. */
  settled(id: BatchId, error: ProtocolError): void {
    if (id.baseSequence === 0 && !error.retriable) this.#untilMs.set(keyOf(id), 0);
  }

  wouldOvertake({ log }: Partition, id: BatchId | undefined): boolean {
    if (id === undefined || id.baseSequence <= 0) return false;
    if (log.hasProducer(id.producerId)) return false;
    return this.#clock.monotonicMs() < (this.#untilMs.get(keyOf(id)) ?? 0);
  }
}

const keyOf = ({ producerId, producerEpoch, partition, topic }: BatchId): string =>
  `${producerId}/${producerEpoch}/${partition}/${topic}`;
