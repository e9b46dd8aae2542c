import type { ConsumedBatch, ConsumerRecord } from '../api/records.ts';
import { type BatchSource, RecordPuller } from './consumer-pullers.ts';
import type { FetchedBatch } from './fetch-buffer.ts';
import type { Failure, Puller } from './pull-iterator.ts';
import { type Decoded, type RecordDecoder, Unreadable } from './record-decoder.ts';

/** What was written atomically: a record on its own, or the records of an append. */
export type AtomicWrite<K, V> = ConsumerRecord<K, V> | ConsumedBatch<K, V>;

/** Called with the size of an append while the position is still before it. */
export type BeforeAppend = (recordCount: number) => Promise<void> | undefined;

type Pulled<K, V> = AtomicWrite<K, V> | undefined | Promise<AtomicWrite<K, V> | undefined>;

/**
 * Hands out each append as one item, and other records one by one. The position never stands within
 * an append.
 *
 * An append is one batch. It ends where the batch has no more records, as compaction may have
 * removed the one at its last offset.
 */
export class AppendPuller<K, V> implements Puller<AtomicWrite<K, V>> {
  readonly #source: BatchSource;
  readonly #decoder: RecordDecoder<K, V>;
  readonly #before: BeforeAppend | undefined;
  readonly #records: RecordPuller<K, V>;
  /** The batch that was kept from `#records`. */
  #append: FetchedBatch | undefined;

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
      this.#append = taken;
      return undefined;
    };
    this.#records = new RecordPuller({ ...source, take }, decoder);
  }

  pull(): Pulled<K, V> {
    const record = this.#records.pull();
    const append = this.#append;
    if (append === undefined) return record;
    this.#append = undefined;
    const { generation } = append.reader;
    const ready = this.#before?.(append.batch.recordCount);
    if (ready === undefined) return this.#decode(append, generation);
    return ready.then(() => this.#decode(append, generation));
  }

  wait(): Promise<boolean> {
    return this.#records.wait();
  }

  end(failure?: Failure): void {
    this.#records.end(failure);
  }

  #decode(append: FetchedBatch, generation: number): Pulled<K, V> {
    const { reader, batch } = append;
    if (reader.generation !== generation) return undefined;
    const decoded = this.#decoder.decodeRest(this.#decoder.cursorOf(batch, reader), reader);
    return decoded instanceof Promise || decoded.some((one) => one instanceof Unreadable)
      ? this.#handOutReadable(append, generation, decoded)
      : this.#handOut(append, decoded as ConsumerRecord<K, V>[]);
  }

  async #handOutReadable(
    append: FetchedBatch,
    generation: number,
    decoding: Decoded<K, V>[] | Promise<Decoded<K, V>[]>,
  ): Promise<AtomicWrite<K, V> | undefined> {
    const { onUnreadable } = this.#decoder;
    const records: ConsumerRecord<K, V>[] = [];
    for (const one of await decoding) {
      if (append.reader.generation !== generation) break;
      if (!(one instanceof Unreadable)) records.push(one);
      else if (onUnreadable === 'fail') throw one.error;
      else if (onUnreadable !== 'skip') await onUnreadable(one.record, one.error);
    }
    return append.reader.generation === generation ? this.#handOut(append, records) : undefined;
  }

  #handOut(
    { reader, batch }: FetchedBatch,
    records: readonly ConsumerRecord<K, V>[],
  ): ConsumedBatch<K, V> | undefined {
    for (const { offset } of records) reader.handOut(offset);
    const nextOffset = Math.min(batch.nextOffset, reader.endOffset);
    this.#source.advance(reader, nextOffset);
    const { topic, partition } = reader;
    return records.length === 0 ? undefined : { topic, partition, records, nextOffset };
  }
}
