import { Compression } from '../../../base/codec/compression.ts';
import { SerialQueue } from '../../../base/env/concurrency.ts';
import { NO_LEADER_EPOCH, offset } from '../../../base/model/ids.ts';
import { backupMethods } from '../../../base/rpc/api/services.ts';
import { BatchBuilder } from '../../../core/records/batch-builder.ts';
import { BatchView } from '../../../core/records/batch-view.ts';
import { RecordCursor } from '../../../core/records/record-cursor.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import { type Cluster, StaleError } from '../cluster.ts';
import { appendPaced, type ClosedTopic, callLeader, spanOf } from '../restore/fill-partition.ts';

const PART_BYTES = 256 * 1024;
/** The key of a record: which part it is of how many, and the name of its file. */
const KEY = /^(\d+)\/(\d+) (.*)$/s;

/** The offsets of a file's parts, which follow each other. */
interface Place {
  readonly from: number;
  readonly to: number;
  readonly bytes: number;
}

/**
 * Files that never change, in one partition of a closed topic. Another command may write there, too,
 * so a file counts as stored only when it has been read back.
 */
export class FileLog {
  readonly #cluster: Cluster;
  readonly #topic: ClosedTopic;
  readonly #partition: number;
  readonly #pieceBytes: number;
  readonly #queue = new SerialQueue();
  /** By name, in the order of their offsets. */
  readonly #places = new Map<string, Place>();
  /** The log has been read up to here. */
  #readTo = 0;
  /** Where the next append goes. */
  #end = 0;
  #pending: Uint8Array[] = [];
  #pendingBytes = 0;

  constructor(cluster: Cluster, topic: ClosedTopic, partition: number, pieceBytes: number) {
    this.#cluster = cluster;
    this.#topic = topic;
    this.#partition = partition;
    this.#pieceBytes = pieceBytes;
  }

  has(name: string): boolean {
    return this.#places.has(name);
  }

  get names(): Iterable<string> {
    return this.#places.keys();
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    const place = this.#places.get(name);
    if (place === undefined) return undefined;
    const parts: Uint8Array[] = [];
    for await (const { value } of this.#records(place.from, place.to)) parts.push(value!);
    return new Uint8Array(Buffer.concat(parts));
  }

  /** The file is there after the next `catchUp`. */
  put(name: string, bytes: Uint8Array): Promise<void> {
    const partBytes = Math.min(PART_BYTES, this.#pieceBytes / 2);
    const count = Math.max(1, Math.ceil(bytes.length / partBytes));
    return this.#queue.run(async () => {
      for (let at = 0; at < count; at++) {
        const builder = new BatchBuilder({ compression: Compression.none });
        builder.append({
          key: Buffer.from(`${at}/${count} ${name}`),
          value: bytes.subarray(at * partBytes, (at + 1) * partBytes),
          timestampMs: this.#cluster.env.clock.wallMs(),
        });
        const batch = builder.build().slice();
        if (this.#pendingBytes + batch.length > this.#pieceBytes) await this.#flush();
        this.#pending.push(batch);
        this.#pendingBytes += batch.length;
      }
    });
  }

  /** Makes what was put durable, and learns of all that the log has gained or lost. */
  catchUp(): Promise<void> {
    return this.#queue.run(async () => {
      await this.#flush();
      this.#end = await this.#append(new Uint8Array(0));
      const { startOffset, endOffset } = await spanOf(this.#cluster, this.#topic, this.#partition);
      // The partition was created again.
      if (endOffset < this.#readTo) {
        this.#readTo = 0;
        this.#places.clear();
      }
      for (const [name, { from }] of this.#places)
        if (from < startOffset) this.#places.delete(name);
      let [name, next, from, bytes] = ['', 0, 0, 0];
      for await (const record of this.#records(Math.max(startOffset, this.#readTo), endOffset)) {
        const [, at, count, own = ''] = KEY.exec(Buffer.from(record.key!).toString()) ?? [];
        if (at === '0') [name, next, from, bytes] = [own, 0, record.offset, 0];
        // The rest of a file whose writer was interrupted.
        if (own !== name || Number(at) !== next++) name = '';
        bytes += record.value!.length;
        if (name === '' || next < Number(count)) continue;
        this.#places.delete(name);
        this.#places.set(name, { from, to: record.offset + 1, bytes });
        this.#readTo = record.offset + 1;
      }
    });
  }

  /**
   * Deletes the start of the log, after it has written the files there again that are still needed.
   *
   * @param isThorough deletes every other file, and not only where that frees more than it writes
   */
  async trim(isNeeded: (name: string) => boolean, isThorough: boolean): Promise<void> {
    let [cut, best, gain] = [0, 0, 0];
    for (const [name, { to, bytes }] of this.#places) {
      gain += isNeeded(name) ? -bytes : bytes;
      if (isThorough ? !isNeeded(name) : gain > best) [cut, best] = [to, gain];
    }
    if (cut === 0) return;
    const moved = [...this.#places].filter(([name, { from }]) => from < cut && isNeeded(name));
    for (const [name] of moved) await this.put(name, (await this.get(name))!);
    await this.catchUp();
    if (moved.some(([name]) => (this.#places.get(name)?.from ?? 0) < cut)) throw this.#overtaken();
    await this.#append(new Uint8Array(0), cut);
    await this.catchUp();
  }

  async #flush(): Promise<void> {
    const batches = this.#pending;
    [this.#pending, this.#pendingBytes] = [[], 0];
    if (batches.length === 0) return;
    for (const batch of batches)
      new BatchView(batch, 0).assignOffset(offset(this.#end++), NO_LEADER_EPOCH);
    if ((await this.#append(Buffer.concat(batches))) !== this.#end) throw this.#overtaken();
  }

  #append(batches: Uint8Array, startOffset = 0): Promise<number> {
    const request = { batches, unchecked: false, startOffset };
    return appendPaced({ cluster: this.#cluster }, this.#topic, this.#partition, request);
  }

  async *#records(from: number, endOffset: number): AsyncIterable<RecordCursor> {
    for (let fromOffset = from; fromOffset < endOffset;) {
      const request = { fromOffset, endOffset, maxBytes: this.#pieceBytes };
      const { batches } = await callLeader(
        this.#cluster,
        this.#topic,
        this.#partition,
        backupMethods.readBatches,
        request,
      );
      for (const batch of splitBatches(batches)) {
        const cursor = new RecordCursor(batch, { maxDecompressedBytes: PART_BYTES });
        if (cursor.advance()) yield cursor;
        fromOffset = batch.nextOffset;
      }
    }
  }

  #overtaken(): Error {
    return new StaleError(
      `another command has written to ${this.#topic.name}, or its leader has changed`,
    );
  }
}
