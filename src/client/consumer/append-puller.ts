import { beginsAppend } from '../../core/records/append-id.ts';
import type { ConsumedBatch, ConsumerRecord } from '../api/records.ts';
import { type BatchSource, RecordPuller } from './consumer-pullers.ts';
import type { FetchedBatch } from './lane.ts';
import type { PartitionReader } from './partition-reader.ts';
import type { Failure, Puller } from './pull-iterator.ts';
import { type Decoded, type RecordDecoder, Unreadable } from './record-decoder.ts';

/** What was written atomically: a record on its own, or the records of an append. */
export type AtomicWrite<K, V> = ConsumerRecord<K, V> | ConsumedBatch<K, V>;

/** Called with the size of an append while the position is still before it. */
export type BeforeAppend = (recordCount: number) => Promise<void> | undefined;

type Pulled<K, V> = AtomicWrite<K, V> | undefined | Promise<AtomicWrite<K, V> | undefined>;

/** A decoded append that is not handed out yet. */
interface Append<K, V> {
  readonly reader: PartitionReader;
  readonly generation: number;
  readonly items: readonly Decoded<K, V>[];
  readonly nextOffset: number;
}

/**
 * Hands out each append as one item, and other records one by one. The position never stands within
 * an append.
 *
 * An append lies within one batch. It ends at the next id, or where the batch has no more records, as
 * compaction may have removed the one at its last offset. Ids count only in the batches that a leader
 * or a copy has packed several appends into.
 */
export class AppendPuller<K, V> implements Puller<AtomicWrite<K, V>> {
  readonly #source: BatchSource;
  readonly #decoder: RecordDecoder<K, V>;
  readonly #before: BeforeAppend | undefined;
  readonly #records: RecordPuller<K, V>;
  /** The batch that was kept from `#records`. */
  #batch: FetchedBatch | undefined;
  /** Its appends, the next one last. */
  #appends: Append<K, V>[] = [];

  constructor(
    source: BatchSource,
    decoder: RecordDecoder<K, V>,
    hasAppends: (topic: string) => boolean,
    before?: BeforeAppend,
  ) {
    this.#source = source;
    this.#decoder = decoder;
    this.#before = before;
    const take = (): FetchedBatch | undefined => {
      const taken = source.take();
      if (taken === undefined || taken.batch.recordCount === 1 || !hasAppends(taken.reader.topic))
        return taken;
      this.#batch = taken;
      return undefined;
    };
    this.#records = new RecordPuller({ ...source, take, putBack: undefined }, decoder);
  }

  pull(): Pulled<K, V> {
    if (this.#appends.length > 0) return this.#next();
    const record = this.#records.pull();
    if (this.#batch === undefined) return record;
    const fetched = this.#batch;
    const { reader, batch } = fetched;
    const { generation } = reader;
    this.#batch = undefined;
    const begin = (items: Decoded<K, V>[]): Pulled<K, V> => {
      const whole = { reader, generation, items, nextOffset: batch.nextOffset };
      // Only in those do the events have timestamps of their own.
      this.#appends = batch.timestampType === 'append' ? [whole] : splitAtIds(whole);
      return this.#next();
    };
    const decoded = this.#decoder.decodeRest(this.#decoder.cursorOf(fetched), reader);
    return decoded instanceof Promise ? decoded.then(begin) : begin(decoded);
  }

  wait(): Promise<boolean> {
    return this.#appends.length > 0 ? Promise.resolve(true) : this.#records.wait();
  }

  end(failure?: Failure): void {
    this.#records.end(failure);
  }

  #next(): Pulled<K, V> {
    const append = this.#appends.pop()!;
    const { items } = append;
    const ready = this.#before?.(items.length);
    return ready !== undefined || items.some((one) => one instanceof Unreadable)
      ? this.#handOutReadable(append, ready)
      : this.#handOut(append, items as ConsumerRecord<K, V>[]);
  }

  async #handOutReadable(
    append: Append<K, V>,
    ready: Promise<void> | undefined,
  ): Promise<AtomicWrite<K, V> | undefined> {
    await ready;
    const { onUnreadable } = this.#decoder;
    const records: ConsumerRecord<K, V>[] = [];
    for (const one of append.items) {
      if (append.reader.generation !== append.generation) break;
      if (!(one instanceof Unreadable)) records.push(one);
      else if (onUnreadable === 'fail') throw one.error;
      else if (onUnreadable !== 'skip') await onUnreadable(one.record, one.error);
    }
    return this.#handOut(append, records);
  }

  #handOut(
    append: Append<K, V>,
    records: readonly ConsumerRecord<K, V>[],
  ): AtomicWrite<K, V> | undefined {
    const { reader } = append;
    if (reader.generation !== append.generation) return undefined;
    for (const { offset } of records) reader.handOut(offset);
    const nextOffset = Math.min(append.nextOffset, reader.endOffset);
    this.#source.advance(reader, nextOffset);
    const { topic, partition } = reader;
    // One record is whole by itself, so a projection need not copy its state for it.
    return records.length <= 1 ? records[0] : { topic, partition, records, nextOffset };
  }
}

/** Returns the last append first. */
function splitAtIds<K, V>(whole: Append<K, V>): Append<K, V>[] {
  const appends: Append<K, V>[] = [];
  const { reader, generation, items } = whole;
  let { nextOffset } = whole;
  for (let at = items.length - 1, end = items.length; at >= 0; at--) {
    const item = items[at]!;
    const record = item instanceof Unreadable ? item.record : item;
    if (at > 0 && !beginsAppend(record)) continue;
    appends.push({ reader, generation, items: items.slice(at, end), nextOffset });
    nextOffset = record.offset;
    end = at;
  }
  return appends.length > 0 ? appends : [whole];
}
