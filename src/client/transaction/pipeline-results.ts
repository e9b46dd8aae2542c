import type { HeldPartition } from '../group/held-partition.ts';
import type { EncodedRecord } from '../producer/outbox.ts';
import { ProducerBatch } from '../producer/producer-batch.ts';

/** What the handler has sent for the record at an offset. */
export interface Result {
  readonly offset: number;
  readonly records: readonly EncodedRecord[];
  readonly bytes: number;
}

/** The part of a transaction that comes from one partition. */
export interface Share {
  readonly held: HeldPartition;
  /** The group goes on here. */
  readonly offset: number;
  readonly results: readonly Result[];
}

/** What the objects around the bytes of a record take. */
const OVERHEAD_BYTES = 200;

/** The offset of the first record that is not finished. A pipeline commits nothing beyond it. */
export function finishedTo(held: HeldPartition): number {
  const { end, pending } = held.progress();
  return pending[0] ?? end;
}

/** The results that wait for their commit. Pure. */
export class PipelineResults {
  /** A partition that comes back is a new object, so it has none of its old results. */
  readonly #byPartition = new Map<HeldPartition, Map<number, Result>>();
  readonly #bytesByPartition = new WeakMap<HeldPartition, number>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  bytesOf(held: HeldPartition): number {
    return this.#bytesByPartition.get(held) ?? 0;
  }

  /** Replaces the result of an earlier attempt. */
  set(held: HeldPartition, offset: number, records: readonly EncodedRecord[]): void {
    const results = this.#byPartition.get(held) ?? new Map<number, Result>();
    this.#byPartition.set(held, results);
    let bytes = 0;
    for (const { record } of records) bytes += ProducerBatch.boundOf(record) + OVERHEAD_BYTES;
    this.#count(held, bytes - (results.get(offset)?.bytes ?? 0));
    if (records.length === 0) results.delete(offset);
    else results.set(offset, { offset, records, bytes });
  }

  /**
   * What one transaction takes: the results before the end of each partition, in the order of their
   * records. It stops after the result that reaches `maxBytes`.
   */
  take(
    ends: ReadonlyMap<HeldPartition, number>,
    maxBytes: number,
  ): { readonly shares: Share[]; readonly bytes: number; readonly count: number } {
    const shares: Share[] = [];
    let [bytes, count] = [0, 0];
    for (const [held, end] of ends) {
      if (bytes >= maxBytes || held.isLost || end === held.stored?.offset) continue;
      const all = [...(this.#byPartition.get(held)?.values() ?? [])];
      const due = all.filter(({ offset }) => offset < end).sort((a, b) => a.offset - b.offset);
      let taken = 0;
      while (taken < due.length && bytes < maxBytes) bytes += due[taken++]!.bytes;
      count += taken;
      shares.push({ held, offset: due[taken]?.offset ?? end, results: due.slice(0, taken) });
    }
    return { shares, bytes, count };
  }

  remove(held: HeldPartition, committed: readonly Result[]): void {
    const results = this.#byPartition.get(held);
    for (const result of committed) {
      if (results?.get(result.offset) !== result) continue;
      results.delete(result.offset);
      this.#count(held, -result.bytes);
    }
  }

  /** The next owners of lost partitions make those results again. */
  removeLost(): void {
    for (const held of this.#byPartition.keys()) {
      if (!held.isLost) continue;
      this.#count(held, -this.bytesOf(held));
      this.#byPartition.delete(held);
    }
  }

  #count(held: HeldPartition, bytes: number): void {
    this.#bytes += bytes;
    this.#bytesByPartition.set(held, this.bytesOf(held) + bytes);
  }
}
