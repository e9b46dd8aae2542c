import { IS_NODE } from '../../base/env/runtime.ts';
import { MessageMemory } from '../../base/rpc/message-memory.ts';
import { isEraseMarker } from '../../core/records/erase-marker.ts';
import { type CursorCopies, RecordCursor } from '../../core/records/record-cursor.ts';
import type { OnUnreadable } from '../api/consumer.ts';
import type { ConsumerRecord } from '../api/records.ts';
import type { Serialization } from '../api/serialization.ts';
import { VarveError } from '../errors.ts';
import { handled } from '../is-promise.ts';
import { flag, oneOf } from '../options.ts';
import { withOrigin } from '../record-origin.ts';
import {
  type Decoder,
  keepsNoBytes,
  retriableDecoderOf,
  serializationError,
} from '../serializer.ts';
import { YoungBallast } from '../young-ballast.ts';
import type { DecodeRetries } from './decode-retries.ts';
import { corruption, type FetchedBatch } from './lane.ts';
import type { PartitionReader } from './partition-reader.ts';

/** The copy of a smaller record would take a large part of its time. */
const COPIED_RECORD_BYTES = 512;

/** A record whose key or value cannot be decoded. */
export class Unreadable {
  readonly record: ConsumerRecord;
  readonly error: VarveError;

  constructor(record: ConsumerRecord, cause: unknown) {
    const { topic, partition, offset } = record;
    const { code, message } = serializationError(
      cause,
      `the record at offset ${offset} of ${topic}-${partition} cannot be read (option \`onUnreadable\` can leave it out)`,
    );
    // The application may keep these bytes.
    MessageMemory.of(record.value ?? record.key)?.hold();
    this.record = record;
    this.error = new VarveError(code, message, { cause, record: { topic, partition, offset } });
  }
}

export type Decoded<K, V> = ConsumerRecord<K, V> | Unreadable;

/** Whoever waits for a record. Its decoding ends once it is no longer wanted. */
interface Recipient {
  readonly isWanted: boolean;
}

/** Turns the records of batches into what the application reads. */
export class RecordDecoder<K, V> {
  readonly onUnreadable: OnUnreadable;
  /**
   * In these topics, a record without a value is passed over unless it is an erase marker. Only a
   * plain producer can write one. An entity ignores it, and a projection would see an erasure.
   */
  stores: ReadonlySet<string> | undefined;
  /**
   * What the application may keep, so that the batch can be freed. Unlike a prefetched response, a
   * copy that is made so late mostly dies young. Undefined leaves all to the collector.
   */
  #copies: CursorCopies | undefined;
  /** Set if values are left to the collector, as copies or as views. */
  #ballast: YoungBallast | undefined;
  readonly #wantsBytes: boolean;
  readonly #decodeKey: Decoder;
  readonly #decodeValue: Decoder;
  readonly #maxDecompressedBytes: number;
  readonly #retries: DecodeRetries | undefined;
  readonly #signal: AbortSignal | undefined;

  constructor(
    options: {
      readonly key?: Serialization;
      readonly value?: Serialization;
      readonly lendValues?: boolean;
      readonly onUnreadable?: OnUnreadable;
      readonly signal?: AbortSignal;
    },
    maxDecompressedBytes: number,
    retries?: DecodeRetries,
  ) {
    const { onUnreadable = 'fail' } = options;
    const [key, value] = [options.key ?? 'bytes', options.value ?? 'bytes'];
    if (typeof onUnreadable !== 'function') {
      oneOf('onUnreadable, unless it is a function,', onUnreadable, ['fail', 'skip']);
    }
    this.onUnreadable = onUnreadable;
    this.#decodeKey = retriableDecoderOf(key, 'key');
    this.#decodeValue = retriableDecoderOf(value, 'value');
    const keepsValues = !flag('lendValues', options.lendValues ?? false) && !keepsNoBytes(value);
    this.#copies = keepsValues ? 'all' : keepsNoBytes(key) ? 'headers' : 'keys and headers';
    if (keepsValues && IS_NODE) this.#ballast = YoungBallast.shared();
    this.#wantsBytes = key === 'bytes' && value === 'bytes';
    this.#maxDecompressedBytes = maxDecompressedBytes;
    this.#retries = retries;
    this.#signal = options.signal;
  }

  /** Gives bytes as views of their response, which it leaves to the collector. */
  static ofViews(maxDecompressedBytes: number): RecordDecoder<Uint8Array, Uint8Array> {
    const decoder = new RecordDecoder<Uint8Array, Uint8Array>({}, maxDecompressedBytes);
    decoder.#copies = decoder.#ballast = undefined;
    return decoder;
  }

  /** Walks a batch; throws `VarveError`. */
  cursorOf(fetched: FetchedBatch): RecordCursor {
    const { batch, reader } = fetched;
    const { sizeInBytes, recordCount, source } = batch;
    const isLarge = sizeInBytes >= COPIED_RECORD_BYTES * recordCount;
    // The objects of small records cause young collections by themselves.
    if (isLarge) this.#ballast?.noteGarbage(sizeInBytes);
    const isKept = this.#copies === undefined || (this.#copies === 'all' && !isLarge);
    fetched.isBorrowed = !isKept && MessageMemory.of(source) !== undefined;
    try {
      return new RecordCursor(batch, {
        maxDecompressedBytes: this.#maxDecompressedBytes,
        givesBuffers: true,
        copies: fetched.isBorrowed ? this.#copies : undefined,
      });
    } catch (error) {
      throw corruption(error, reader);
    }
  }

  /**
   * Moves on to the next record that is wanted: not before the reader's position, nor at or beyond
   * its end, nor outside its times. False if the batch has no more.
   */
  advance(cursor: RecordCursor, reader: PartitionReader): boolean {
    try {
      while (cursor.advance()) {
        const { offset } = cursor;
        if (offset < reader.position || !reader.wants(offset)) continue;
        const { times } = reader;
        if (times && (cursor.timestamp < times.fromMs || cursor.timestamp >= times.untilMs))
          continue;
        const isBlank =
          !cursor.hasValue && this.stores?.has(reader.topic) && !isEraseMarker(cursor);
        if (!isBlank) return offset < reader.endOffset;
      }
      return false;
    } catch (error) {
      throw corruption(error, reader);
    }
  }

  /** The record that the cursor is at; a promise if a decoder is asynchronous. */
  decode(cursor: RecordCursor, reader: PartitionReader): Decoded<K, V> | Promise<Decoded<K, V>> {
    const record = asBytes(cursor, reader);
    const result = this.#deserialize(record);
    if (!(result instanceof Promise)) return result;
    return handled(this.#whenDecoded(record, result, untilMoved(reader), { isSerial: false }));
  }

  /** A decoder that leaves the deserializers to `decodeRecord`. Until then, hold a record's memory. */
  forBytes(): RecordDecoder<Uint8Array, Uint8Array> {
    const decoder = RecordDecoder.ofViews(this.#maxDecompressedBytes);
    // Records that wait in `run` would each keep a slab of Node's pool if their values were copied.
    if (this.#copies !== 'all') decoder.#copies = this.#copies;
    decoder.#ballast = this.#ballast;
    return decoder;
  }

  /** For records that are decoded side by side, but become unreadable one at a time. */
  decodeRecord(record: ConsumerRecord, to: Recipient): Decoded<K, V> | Promise<Decoded<K, V>> {
    const result = this.#deserialize(record);
    if (!(result instanceof Promise)) return result;
    return handled(this.#whenDecoded(record, result, to, { isSerial: true }));
  }

  /** The wanted records from the cursor on; a promise if a decoder is asynchronous. */
  decodeRest(
    cursor: RecordCursor,
    reader: PartitionReader,
  ): Decoded<K, V>[] | Promise<Decoded<K, V>[]> {
    const decoded: (Decoded<K, V> | Promise<Decoded<K, V>>)[] = [];
    let isLater = false;
    while (this.advance(cursor, reader)) {
      const record = this.decode(cursor, reader);
      isLater ||= record instanceof Promise;
      decoded.push(record);
    }
    return isLater ? Promise.all(decoded) : (decoded as Decoded<K, V>[]);
  }

  /** Decodes the record in place, or else promises its key and value. Hot path. */
  #deserialize(record: ConsumerRecord): Decoded<K, V> | Promise<unknown[]> {
    if (this.#wantsBytes) return record as ConsumerRecord<K, V>;
    let key: unknown = null;
    let value: unknown = null;
    try {
      if (record.key !== null) key = this.#decodeKey(record.key);
      if (record.value !== null) value = this.#decodeValue(record.value);
    } catch (error) {
      // The key's validation may still be running, and is never awaited now.
      if (key instanceof Promise) key.catch(() => {});
      return new Unreadable(record, error);
    }
    if (key instanceof Promise || value instanceof Promise) return Promise.all([key, value]);
    const decoded: { key: unknown; value: unknown } = record;
    decoded.key = key;
    decoded.value = value;
    return decoded as ConsumerRecord<K, V>;
  }

  /** Rejects only if the signal aborts. */
  async #whenDecoded(
    bytes: ConsumerRecord,
    first: Promise<unknown[]>,
    recipient: Recipient,
    { isSerial }: { readonly isSerial: boolean },
  ): Promise<Decoded<K, V>> {
    const isWanted = (): boolean => recipient.isWanted && !this.#signal?.aborted;
    const again = async (): Promise<unknown[]> => [
      bytes.key && (await this.#decodeKey(bytes.key)),
      bytes.value && (await this.#decodeValue(bytes.value)),
    ];
    const attempts = { place: bytes, decode: again, isWanted, isSerial };
    try {
      const [key, value] = await (this.#retries?.after(first, attempts) ?? first);
      return { ...bytes, key: key as K | null, value: value as V | null };
    } catch (error) {
      // Retries that were cut short must not make the reader skip the record.
      if (recipient.isWanted) this.#signal?.throwIfAborted();
      return new Unreadable(bytes, error);
    }
  }
}

/** A seek, a pause, a rebalance and the end of the loop each begin a new generation. */
function untilMoved(reader: PartitionReader): Recipient {
  const { generation } = reader;
  return {
    get isWanted() {
      return reader.generation === generation;
    },
  };
}

function asBytes(cursor: RecordCursor, { topic, partition }: PartitionReader): ConsumerRecord {
  const { offset, timestamp: timestampMs, key, value } = cursor;
  const headers = withOrigin(cursor.headers, partition);
  return { topic, partition, offset, timestampMs, key, value, headers };
}
