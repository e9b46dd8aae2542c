import type { RecordCursor } from '../../core/records/record-cursor.ts';
import type { ConsumedBatch, ConsumerRecord } from '../api/records.ts';
import type { FetchedBatch } from './lane.ts';
import type { PartitionReader } from './partition-reader.ts';
import type { Failure, Puller } from './pull-iterator.ts';
import { type Decoded, type RecordDecoder, Unreadable } from './record-decoder.ts';

/** The records that one visit to a partition takes, in a loop over single records. */
export const VISIT_RECORDS = 8;

/** The source from which a loop over a consumer reads. */
export interface BatchSource {
  /** The next batch, `undefined` if none is here. May throw. */
  take(): FetchedBatch | undefined;
  /** As in `FetchBuffer`. Without it, each batch is read to its end. */
  readonly putBack?: ((fetched: FetchedBatch) => boolean) | undefined;
  /** As in `Puller`. */
  wait(): Promise<boolean>;
  /**
   * Records below `offset` were handed out. Before the reader's end a puller may tell only the
   * reader.
   */
  advance(reader: PartitionReader, offset: number): void;
  /** As in `Puller`. */
  end(failure?: Failure): void;
}

/** A batch that is being read. */
interface Current extends FetchedBatch {
  cursor: RecordCursor;
}

const isStale = ({ reader, generation }: Current): boolean => reader.generation !== generation;

type Pulled<T> = T | undefined | Promise<T | undefined>;

/** What the pullers of records and of batches share. */
abstract class DecodingPuller<K, V, T> implements Puller<T> {
  protected readonly source: BatchSource;
  protected readonly decoder: RecordDecoder<K, V>;
  protected current: Current | undefined;
  #isEnded = false;

  constructor(source: BatchSource, decoder: RecordDecoder<K, V>) {
    this.source = source;
    this.decoder = decoder;
  }

  abstract pull(): Pulled<T>;

  /** The rest of a batch may be at hand. */
  wait(): Promise<boolean> {
    return this.current === undefined ? this.source.wait() : Promise.resolve(!this.#isEnded);
  }

  end(failure?: Failure): void {
    this.#isEnded = true;
    this.current = undefined;
    this.source.end(failure);
  }

  protected takeBatch(): Current | undefined {
    const taken = this.source.take();
    if (taken === undefined) return undefined;
    taken.cursor ??= this.decoder.cursorOf(taken);
    this.current = taken as Current;
    return this.current;
  }

  /** Does what `onUnreadable` says. The position passes the record only after that. */
  protected leaveOut(
    { record, error }: Unreadable,
    current: Current,
  ): Promise<undefined> | undefined {
    const { onUnreadable } = this.decoder;
    current.reader.meetUnreadable(record.offset);
    if (onUnreadable === 'fail') throw error;
    const pass = (): undefined => {
      if (!isStale(current)) this.source.advance(current.reader, record.offset + 1);
    };
    return onUnreadable === 'skip'
      ? pass()
      : Promise.resolve(onUnreadable(record, error)).then(pass);
  }
}

/** Decodes fetched batches, and hands a consumer's loop one record at a time. */
export class RecordPuller<K, V> extends DecodingPuller<K, V, ConsumerRecord<K, V>> {
  /** The records that are left of this visit. */
  #visitLeft = 0;

  /**
   * Hot path: what only the end of a batch needs stays out, so that V8 inlines the rest.
   *
   * @param maxBytes a larger record stays for the next call
   */
  pull(maxBytes?: number): Pulled<ConsumerRecord<K, V>> {
    if (--this.#visitLeft <= 0) this.endVisit();
    const current = this.#moveOn(this.current) ? this.current : this.#nextBatch();
    if (current === undefined) return undefined;
    if (maxBytes !== undefined && current.cursor.recordBytes > maxBytes)
      return void current.cursor.stepBack();
    const decoded = this.decoder.decode(current.cursor, current.reader);
    if (decoded instanceof Promise) return this.#whenDecoded(decoded, current);
    return this.#handOut(decoded, current);
  }

  /** Goes on to the next partition. */
  endVisit(): void {
    const { current } = this;
    this.#visitLeft = VISIT_RECORDS;
    if (current === undefined || isStale(current) || current.cursor.isAtEnd) return;
    if (this.source.putBack?.(current)) this.current = undefined;
  }

  /** After an error, goes on with other partitions. The position stays where it is. */
  dropBatch(): void {
    this.current = undefined;
  }

  /** Moves the cursor to the next wanted record, if the batch has one. */
  #moveOn(current: Current | undefined): boolean {
    if (current === undefined || isStale(current)) return false;
    return this.decoder.advance(current.cursor, current.reader);
  }

  /** The next batch that has a wanted record, with its cursor there. */
  #nextBatch(): Current | undefined {
    this.#visitLeft = VISIT_RECORDS;
    do {
      const ended = this.current;
      this.current = undefined;
      if (ended !== undefined && !isStale(ended))
        this.source.advance(ended.reader, ended.batch.nextOffset);
    } while (this.takeBatch() !== undefined && !this.#moveOn(this.current));
    return this.current;
  }

  #handOut(decoded: Decoded<K, V>, current: Current): Pulled<ConsumerRecord<K, V>> {
    if (decoded instanceof Unreadable) return this.leaveOut(decoded, current);
    const { reader } = current;
    const { offset } = decoded;
    reader.handOut(offset);
    // The source has work to do only at the reader's end.
    if (offset + 1 < reader.endOffset) reader.advance(offset + 1);
    else this.source.advance(reader, offset + 1);
    return decoded;
  }

  async #whenDecoded(
    decoding: Promise<Decoded<K, V>>,
    current: Current,
  ): Promise<ConsumerRecord<K, V> | undefined> {
    const decoded = await decoding;
    return isStale(current) ? undefined : await this.#handOut(decoded, current);
  }
}

/** An unreadable record splits its batch. */
export class BatchPuller<K, V> extends DecodingPuller<K, V, ConsumedBatch<K, V>> {
  /** The wanted records of the current batch, and how many of them are consumed. */
  #decoded: readonly Decoded<K, V>[] = [];
  #done = 0;

  pull(): Pulled<ConsumedBatch<K, V>> {
    if (this.current !== undefined) return this.#handOut(this.current);
    const current = this.takeBatch();
    if (current === undefined) return undefined;
    const decoded = this.decoder.decodeRest(current.cursor, current.reader);
    if (decoded instanceof Promise) return decoded.then((all) => this.#begin(all, current));
    return this.#begin(decoded, current);
  }

  #begin(decoded: readonly Decoded<K, V>[], current: Current): Pulled<ConsumedBatch<K, V>> {
    this.#decoded = decoded;
    this.#done = 0;
    return this.#handOut(current);
  }

  /** Hands out the records up to the next unreadable one, or deals with that one. */
  #handOut(current: Current): Pulled<ConsumedBatch<K, V>> {
    if (isStale(current)) {
      this.current = undefined;
      return undefined;
    }
    const { reader, batch } = current;
    const decoded = this.#decoded;
    const from = this.#done;
    let to = from;
    for (; to < decoded.length && !(decoded[to] instanceof Unreadable); to++) {
      reader.handOut((decoded[to] as ConsumerRecord<K, V>).offset);
    }
    const unreadable = decoded[to] as Unreadable | undefined;
    if (unreadable !== undefined && to === from) {
      this.#done++;
      return this.leaveOut(unreadable, current);
    }
    this.#done = to;
    if (unreadable === undefined) this.current = undefined;
    const nextOffset = unreadable?.record.offset ?? Math.min(batch.nextOffset, reader.endOffset);
    this.source.advance(reader, nextOffset);
    const records = decoded.slice(from, to) as ConsumerRecord<K, V>[];
    const { topic, partition } = reader;
    return records.length === 0 ? undefined : { topic, partition, records, nextOffset };
  }
}
