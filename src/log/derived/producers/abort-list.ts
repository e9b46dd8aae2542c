import type { Offset, ProducerId } from '../../../model/ids.ts';

/** The batches of a producer from `firstOffset` to the marker are aborted. */
export interface Abort {
  readonly producerId: ProducerId;
  readonly firstOffset: Offset;
  readonly markerOffset: Offset;
}

/**
 * The aborted transactions of a log, in the order of their markers. A list only grows. `without` makes a new one,
 * so a reader can keep the list that fits the bytes that it is reading.
 */
export class AbortList {
  // Arrays of numbers take a third of the memory of objects.
  readonly #producerIds: ProducerId[] = [];
  readonly #firstOffsets: Offset[] = [];
  readonly #markerOffsets: Offset[] = [];
  /** The lowest first offset of this and all later aborts. A search ends by it. */
  readonly #lowest: Offset[] = [];

  constructor(aborts: Iterable<Abort> = []) {
    for (const abort of aborts) this.add(abort);
  }

  get size(): number {
    return this.#markerOffsets.length;
  }

  add({ producerId, firstOffset, markerOffset }: Abort): void {
    const lowest = this.#lowest;
    for (let at = lowest.length - 1; at >= 0 && lowest[at]! > firstOffset; at--)
      lowest[at] = firstOffset;
    this.#producerIds.push(producerId);
    this.#firstOffsets.push(firstOffset);
    this.#markerOffsets.push(markerOffset);
    lowest.push(firstOffset);
  }

  /** How many aborts have their marker at `from` or later. */
  countFrom(from: number): number {
    return this.size - this.#indexOf(from);
  }

  /** The aborts that have offsets from `from` to `end`, which is exclusive. */
  *between(from: number, end: number = Number.POSITIVE_INFINITY): Generator<Abort> {
    for (let at = this.#indexOf(from); at < this.size && this.#lowest[at]! < end; at++) {
      const firstOffset = this.#firstOffsets[at]!;
      if (firstOffset >= end) continue;
      const markerOffset = this.#markerOffsets[at]!;
      yield { producerId: this.#producerIds[at]!, firstOffset, markerOffset };
    }
  }

  /** The abort to which a transactional batch of this producer at this offset belongs, be it its marker. */
  find(producerId: ProducerId, offset: Offset): Abort | undefined {
    for (const abort of this.between(offset, offset + 1))
      if (abort.producerId === producerId) return abort;
    return undefined;
  }

  /** A list without the aborts whose markers are before `end`, except those in `kept`. */
  without(end: number, kept?: ReadonlySet<number>): AbortList {
    if (this.#indexOf(end) === 0) return this;
    const stays = ({ markerOffset }: Abort): boolean =>
      markerOffset >= end || kept?.has(markerOffset) === true;
    return new AbortList([...this.between(0)].filter(stays));
  }

  /** The index of the first marker at `from` or later. */
  #indexOf(from: number): number {
    let [low, high] = [0, this.size];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#markerOffsets[middle]! < from) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
