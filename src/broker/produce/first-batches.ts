import type { Clock } from '../../env/ports.ts';
import type { ProtocolError } from '../../model/errors.ts';
import type { TopicPartition } from '../../model/ids.ts';
import { RecentMap } from '../../model/recent-map.ts';
import type { BatchView } from '../../records/batch-view.ts';
import type { Partition } from '../../replication/partition.ts';

/** A producer that has not repeated its first batch after this time has given it up. */
const RETRY_MS = 30_000;
/** These two bound the memory. No topic has a longer name. */
const MAX_BATCHES = 20_000;
const MAX_NAME_LENGTH = 255;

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
  arrived(place: TopicPartition, batch: BatchView | undefined): void {
    if (batch?.baseSequence === 0 && place.topic.length <= MAX_NAME_LENGTH)
      this.#untilMs.set(keyOf(place, batch), this.#clock.monotonicMs() + RETRY_MS);
  }

  /** The batch is stored, or will never be. */
  ended(place: TopicPartition, batch: BatchView | undefined): void {
    if (batch?.baseSequence === 0) this.#untilMs.set(keyOf(place, batch), 0);
  }

  /** After a final refusal, aiokafka goes on with the next sequence. */
  refused(place: TopicPartition, batch: BatchView | undefined, error: ProtocolError): void {
    if (!error.retriable) this.ended(place, batch);
  }

  wouldOvertake({ topicPartition, log }: Partition, batch: BatchView | undefined): boolean {
    if (batch === undefined || batch.baseSequence <= 0) return false;
    if (log.producer(batch.producerId) !== undefined) return false;
    return this.#clock.monotonicMs() < (this.#untilMs.get(keyOf(topicPartition, batch)) ?? 0);
  }
}

const keyOf = ({ topic, partition }: TopicPartition, batch: BatchView): string =>
  `${batch.producerId}/${batch.producerEpoch}/${partition}/${topic}`;
