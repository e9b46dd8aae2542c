import { MessageMemory } from '../../../base/rpc/message-memory.ts';
import type { ConsumerRecord } from '../../api/records.ts';
import type { AnyRecord } from '../../client-env.ts';
import { type BatchSource, RecordPuller } from '../../consumer/consumer-pullers.ts';
import type { FetchBuffer } from '../../consumer/fetch-buffer.ts';
import { type RecordDecoder, Unreadable } from '../../consumer/record-decoder.ts';
import { withOrigin } from '../../record-origin.ts';
import type { HeldPartition } from '../held-partition.ts';
import type { ItemQueue } from './item-queue.ts';
import type { PartitionItems, RunItem } from './partition-items.ts';
import type { RunSettings } from './run-options.ts';

export interface ItemReaderDeps {
  readonly source: BatchSource;
  readonly buffer: FetchBuffer;
  readonly decoder: RecordDecoder<unknown, unknown>;
  readonly queue: ItemQueue;
}

const NO_BUFFER = new ArrayBuffer(0);

/**
 * Turns fetched records into items. Asynchronous deserializers run side by side, but a partition's
 * items are admitted in order. So keys keep their order, and no record passes an unreadable one.
 */
export class ItemReader {
  readonly #settings: RunSettings;
  readonly #deps: ItemReaderDeps;
  readonly #records: RecordPuller<Uint8Array, Uint8Array>;
  #last: PartitionItems | undefined;

  constructor(settings: RunSettings, deps: ItemReaderDeps) {
    this.#settings = settings;
    this.#deps = deps;
    this.#records = new RecordPuller(deps.source, deps.decoder.forBytes());
  }

  /** Reads one record. False if no partition both wants and has one. */
  read(): boolean {
    if (this.#deps.queue.isFull) return false;
    if (this.#last?.held.isBlocked) this.#records.endVisit();
    let record: ConsumerRecord | undefined;
    try {
      // Only a deserializer makes a puller asynchronous.
      record = this.#records.pull() as ConsumerRecord | undefined;
      if (record === undefined) return false;
    } catch (error) {
      this.#records.dropBatch();
      this.#currentItems().failure = { error };
    }
    const items = this.#currentItems();
    if (record !== undefined) this.#add(items, record);
    this.#deps.queue.update(items);
    return true;
  }

  #currentItems(): PartitionItems {
    const { buffer, queue } = this.#deps;
    const held = buffer.currentReader as HeldPartition;
    if (this.#last?.held !== held) this.#last = queue.of(held);
    // The fetcher moves back by itself if the log has lost records.
    if (this.#last.isRecalled) queue.review();
    return this.#last;
  }

  #add(items: PartitionItems, record: ConsumerRecord): void {
    const { queue, decoder } = this.#deps;
    const item = queue.add(items, record.offset, sizeOf(record), bufferOf(record));
    const bytes = item.isView ? record : copyOf(record);
    item.memory = MessageMemory.of(bytes.value ?? bytes.key)?.hold();
    if (this.#settings.onError !== undefined) item.source = withOwnFields(bytes);
    const decoded = decoder.decodeRecord(bytes, item);
    if (decoded instanceof Promise || decoded instanceof Unreadable || items.decoding.size > 0)
      void this.#admitLater(item, decoded);
    else {
      item.record = decoded;
      queue.admit(item, this.#keyOf(decoded));
    }
  }

  async #admitLater(
    item: RunItem,
    decoded: RunItem['record'] | Promise<RunItem['record']>,
  ): Promise<void> {
    this.#deps.queue.beginDecode(item);
    // It rejects only if the member's signal aborts, which ends `run`.
    item.record = await Promise.resolve(decoded).catch(() => undefined);
    this.#deps.queue.endDecode();
    if (item.isWanted) this.#admitDecoded(item.partition);
    this.#deps.buffer.wake();
  }

  #admitDecoded(items: PartitionItems): void {
    const { queue } = this.#deps;
    for (
      let item = items.decoding.peek();
      item?.record !== undefined;
      item = items.decoding.peek()
    ) {
      const { record } = item;
      if (record instanceof Unreadable) void this.#leaveOut(item, record);
      else queue.admit(items.decoding.shift()!, this.#keyOf(record));
    }
    queue.update(items);
  }

  /** Does what `onUnreadable` says. The partition's later records wait for that. */
  async #leaveOut(item: RunItem, { record, error }: Unreadable): Promise<void> {
    const { queue, decoder, buffer } = this.#deps;
    const { onUnreadable } = decoder;
    const items = item.partition;
    item.record = undefined;
    try {
      if (onUnreadable === 'fail') throw error;
      await (onUnreadable === 'skip' ? undefined : onUnreadable(record, error));
      // Meanwhile the member may have taken the record back.
      if (!item.isWanted) return;
      items.held.leaveOut(item.offset);
      queue.remove(items.decoding.shift()!);
      this.#admitDecoded(items);
    } catch (thrown) {
      if (!item.isWanted) return;
      // These records stay unfinished, and come again in the next loop.
      items.failure = { error: thrown };
      while (items.decoding.size > 0) queue.remove(items.decoding.shift()!);
    }
    buffer.wake();
  }

  #keyOf({ key }: AnyRecord): string | undefined {
    const { order } = this.#settings;
    if (order === 'partition') return '';
    return order === 'none' || key === null ? undefined : textOf(key);
  }
}

/** Equal keys get equal texts. Decoded keys count, as one key may have two encodings. */
function textOf(key: unknown): string {
  if (typeof key !== 'object') return String(key);
  if (key instanceof Uint8Array)
    return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1');
  try {
    return JSON.stringify(key, (_, part) => (typeof part === 'bigint' ? `${part}` : part)) ?? '';
  } catch {
    // Keys that cannot be compared, such as circular ones, all count as one.
    return '';
  }
}

function sizeOf({ key, value, headers }: ConsumerRecord): number {
  let bytes = (key?.length ?? 0) + (value?.length ?? 0);
  for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0);
  return bytes;
}

const bufferOf = ({ key, value, headers }: ConsumerRecord): ArrayBufferLike =>
  (value ?? key ?? headers.find((header) => header.value !== null)?.value)?.buffer ?? NO_BUFFER;

/** `slice` of a `Buffer` gives a view, and `Buffer.from` would keep a whole pool in memory. */
const cloned = (bytes: Uint8Array | null): Uint8Array | null =>
  bytes && Uint8Array.prototype.slice.call(bytes);

const copyOf = (record: ConsumerRecord): ConsumerRecord => ({
  ...record,
  key: cloned(record.key),
  value: cloned(record.value),
  headers: withOrigin(
    record.headers.map(({ key, value }) => ({ key, value: cloned(value) })),
    record.partition,
  ),
});

/** It shares only the bytes. */
const withOwnFields = (record: ConsumerRecord): ConsumerRecord => ({
  ...record,
  headers: withOrigin(
    record.headers.map((header) => ({ ...header })),
    record.partition,
  ),
});

/** The record of an item as it is stored, whatever a handler has done to it. Rejects if it is unreadable now. */
export async function readAgain(
  item: RunItem,
  decoder: ItemReaderDeps['decoder'],
): Promise<AnyRecord> {
  const decoded = await decoder.decodeRecord(withOwnFields(item.source!), item);
  if (decoded instanceof Unreadable) throw decoded.error;
  itemsOfRecords.set(decoded, item);
  return decoded;
}

const itemsOfRecords = new WeakMap<AnyRecord, RunItem>();

/** The item of a record that `readAgain` has returned. */
export const itemOf = (record: AnyRecord): RunItem => itemsOfRecords.get(record)!;
