import { firstIndex } from '../../../../base/model/first-index.ts';
import type { Offset, ProducerId } from '../../../../base/model/ids.ts';

/** The heap of an abort, and also of the list of a producer's aborts. */
const ENTRY_BYTES = 100;

/** The batches of a producer from `firstOffset` to the marker are aborted. */
export interface Abort {
  readonly producerId: ProducerId;
  readonly firstOffset: Offset;
  readonly markerOffset: Offset;
}

/**
 * The aborted transactions of a log, in the order of their markers. A list only grows. `without`
 * makes a new one, so a reader can keep the list that fits the bytes that it is reading.
 */
export class AbortList {
  readonly #all: Abort[] = [];
  readonly #byProducer = new Map<ProducerId, Abort[]>();

  constructor(aborts: Iterable<Abort> = []) {
    for (const abort of aborts) this.add(abort);
  }

  get size(): number {
    return this.#all.length;
  }

  get heapBytes(): number {
    return (this.size + this.#byProducer.size) * ENTRY_BYTES;
  }

  add(abort: Abort): void {
    this.#all.push(abort);
    const own = this.#byProducer.get(abort.producerId);
    if (own === undefined) this.#byProducer.set(abort.producerId, [abort]);
    else own.push(abort);
  }

  /** How many aborts have their marker at `from` or later. */
  countFrom(from: number): number {
    return this.size - indexOf(this.#all, from);
  }

  /** The aborts whose markers are from `from` to `end`, which is exclusive. */
  between(from: number, end: number = Number.POSITIVE_INFINITY): Abort[] {
    return this.#all.slice(indexOf(this.#all, from), indexOf(this.#all, end));
  }

  /**
   * The abort to which a transactional batch of this producer at this offset belongs, be it its
   * marker.
   */
  find(producerId: ProducerId, offset: Offset): Abort | undefined {
    const own = this.#byProducer.get(producerId);
    const next = own?.[indexOf(own, offset)];
    return next !== undefined && next.firstOffset <= offset ? next : undefined;
  }

  /** A list without the aborts whose markers are before `end`, except those in `kept`. */
  without(end: number, kept?: ReadonlySet<number>): AbortList {
    if (this.countFrom(end) === this.size) return this;
    return new AbortList(
      this.#all.filter(({ markerOffset }) => markerOffset >= end || kept?.has(markerOffset)),
    );
  }
}

/** The index of the first marker at `from` or later. */
const indexOf = (aborts: readonly Abort[], from: number): number =>
  firstIndex(aborts.length, (at) => aborts[at]!.markerOffset >= from);
