import type { ProducerId } from '../../base/model/ids.ts';
import type { ProducerEpoch } from '../../core/transaction/transaction-state.ts';

/** About 10 MB. A producer that is forgotten is known again after its next request. */
export const MAX_PRODUCERS = 100_000;

/** One connection, as it speaks for producers to their coordinator. */
export interface Speaker {
  /** Whether a newer connection has spoken for this epoch of the producer. */
  isOvertaken(producer: ProducerEpoch): boolean;
  /**
   * Call it only when the coordinator has accepted a request, so that no stranger can close a
   * connection.
   */
  spoke(producer: ProducerEpoch): void;
}

/**
 * The newest connection of each producer of the first protocol. Its transactions share an epoch, so
 * the coordinator cannot tell a late EndTxn from that of the next transaction (KAFKA-17754). But a
 * client repeats a request on a new connection, and the late copy comes on the one that it has
 * given up.
 */
export class Speakers {
  readonly #newest = new Map<ProducerId, { readonly epoch: number; readonly number: number }>();
  #connections = 0;

  /** For a connection that is newer than all before. */
  next(): Speaker {
    const number = ++this.#connections;
    const newestOf = ({ producerId, producerEpoch }: ProducerEpoch): number => {
      const known = this.#newest.get(producerId);
      return known?.epoch === producerEpoch ? known.number : 0;
    };
    return {
      isOvertaken: (producer) => newestOf(producer) > number,
      spoke: (producer) => {
        if (newestOf(producer) >= number) return;
        this.#newest.delete(producer.producerId);
        this.#newest.set(producer.producerId, { epoch: producer.producerEpoch, number });
        if (this.#newest.size > MAX_PRODUCERS)
          this.#newest.delete(this.#newest.keys().next().value!);
      },
    };
  }
}

/**
 * Ends the connection of a late request. A client that still uses it connects again, and is then
 * the newest.
 */
export function closesIfLate(
  { speaker, close }: { readonly speaker: Speaker; close(reason: string): void },
  producer: ProducerEpoch,
): boolean {
  const isLate = speaker.isOvertaken(producer);
  if (isLate) close('a newer connection speaks for the transaction');
  return isLate;
}

/** The producer that a request names. Its numbers are only compared, so any will do. */
export const claimOf = (producerId: number, producerEpoch: number): ProducerEpoch => ({
  producerId: producerId as ProducerId,
  producerEpoch,
});
