import type { Clock } from '../../../base/env/ports.ts';
import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { MAX_TOPIC_NAME_LENGTH, type TopicPartition } from '../../../base/model/ids.ts';
import { RecentMap } from '../../../base/model/recent-map.ts';
import type { BatchView } from '../../records/batch-view.ts';
import type { Partition } from '../../replication/partition.ts';

/** A producer that has not repeated its first batch after this time has given it up. */
const RETRY_MS = 30_000;
/** With the longest topic name, it bounds the memory. */
const MAX_BATCHES = 20_000;

/** Identifies a producer's batch without keeping its request in memory. */
export type BatchId = TopicPartition &
  Pick<BatchView, 'producerId' | 'producerEpoch' | 'baseSequence'>;

/** A batch that holds back the later ones of its producer. */
interface First {
  readonly sequence: number;
  untilMs: number;
}

/**
 * A log takes any first sequence from an unknown producer, as it may have forgotten that one. So a
 * later batch could overtake a refused first one, which could then never be stored.
 *
 * A producer that was only forgotten must get no refusal: kafkajs would reuse the sequences of the
 * request's other partitions, and lose records there as duplicates.
 */
export class FirstBatches {
  readonly #clock: Clock;
  readonly #firsts = new RecentMap<string, First>(MAX_BATCHES);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call it before anything can refuse the batch. The partition need not exist yet. */
  arrived({ topic, partition }: TopicPartition, batch: BatchView | undefined): BatchId | undefined {
    if (batch === undefined || topic.length > MAX_TOPIC_NAME_LENGTH) return undefined;
    const { producerId, producerEpoch, baseSequence } = batch;
    const id = { topic, partition, producerId, producerEpoch, baseSequence };
    if (baseSequence === 0) this.#hold(id);
    return id;
  }

  /** A final refusal ends the wait as success does: aiokafka goes on with the next sequence. */
  settled(id: BatchId, error: ProtocolError): void {
    const first = this.#firstBefore(id, id.baseSequence + 1);
    if (first !== undefined && first.sequence < id.baseSequence) return;
    // A log that is short of memory also refuses a forgotten producer, to look for it on the disk.
    if (error === Errors.BROKER_OVERLOADED) this.#hold(id);
    else if (first !== undefined && !error.retriable) first.untilMs = 0;
  }

  wouldOvertake({ log }: Partition, id: BatchId | undefined): boolean {
    if (id === undefined || id.baseSequence <= 0 || log.hasProducer(id.producerId)) return false;
    return this.#firstBefore(id, id.baseSequence) !== undefined;
  }

  #hold(id: BatchId): void {
    const untilMs = this.#clock.monotonicMs() + RETRY_MS;
    this.#firsts.set(keyOf(id), { sequence: id.baseSequence, untilMs });
  }

  #firstBefore(id: BatchId, sequence: number): First | undefined {
    const first = this.#firsts.get(keyOf(id));
    const holds = first && first.sequence < sequence && this.#clock.monotonicMs() < first.untilMs;
    return holds ? first : undefined;
  }
}

const keyOf = ({ producerId, producerEpoch, partition, topic }: BatchId): string =>
  `${producerId}/${producerEpoch}/${partition}/${topic}`;
