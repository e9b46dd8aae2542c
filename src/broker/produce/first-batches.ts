import type { ProducerId } from '../../model/ids.ts';
import type { BatchView } from '../../records/batch-view.ts';
import type { Partition } from '../../replication/partition.ts';

/** For each partition. Producers leave as soon as they retry. */
const MAX_PRODUCERS = 1_000;

type Start = Pick<BatchView, 'producerEpoch' | 'baseSequence'>;

/**
 * A log takes any first sequence from an unknown producer, as it may have forgotten that one. But
 * the batch may also have overtaken one that was refused or lost, which could then never be stored.
 * Producers retry from their oldest batch on, so one refusal tells the two cases apart.
 */
export class FirstBatches {
  /** By leadership: the earliest batch of each producer that was told to retry. */
  readonly #refused = new WeakMap<object, Map<ProducerId, Start>>();

  /** False if the producer must send the batch again. */
  admit({ leader, log }: Partition, batch: BatchView): boolean {
    const { producerId, producerEpoch, baseSequence } = batch;
    if (leader === null || log.producer(producerId) !== undefined) return true;
    const refused = this.#refused.get(leader) ?? new Map<ProducerId, Start>();
    const noted = refused.get(producerId);
    const earliest = noted?.producerEpoch === producerEpoch ? noted.baseSequence : undefined;
    if (baseSequence <= 0 || baseSequence === earliest) {
      refused.delete(producerId);
      return true;
    }
    if (noted === undefined && refused.size >= MAX_PRODUCERS) {
      // With a refusal, too many producers would displace each other for ever.
      refused.delete(refused.keys().next().value!);
      return true;
    }
    if (earliest === undefined || precedes(baseSequence, earliest))
      this.#refused.set(leader, refused.set(producerId, { producerEpoch, baseSequence }));
    return false;
  }
}

/** Sequences wrap around at 2^31. */
const precedes = (a: number, b: number): boolean => ((b - a) & 0x7fff_ffff) < 2 ** 30;
