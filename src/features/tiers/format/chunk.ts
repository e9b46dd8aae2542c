import { crc32c } from '../../../base/codec/crc32c.ts';
import { murmur2 } from '../../../base/codec/murmur2.ts';
import { CorruptError } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import { assert } from '../../../base/model/assert.ts';
import { readCount, readList } from '../../../core/metadata/record-fields.ts';
import type { BatchView } from '../../../core/records/batch-view.ts';
import { isEraseMarker } from '../../../core/records/erase-marker.ts';
import { RecordCursor } from '../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../core/records/record-times.ts';
import {
  type ChunkEntry,
  type Extent,
  maxTimestampOf,
  readExtents,
  writeExtent,
} from './manifest.ts';
import { type NamedPart, namedPart } from './named-part.ts';

/** A block ends with the batch that reaches this size. It is the least that a read loads. */
export const BLOCK_BYTES: number = 64 * 1024;

export interface Block extends Extent {
  readonly position: number;
  /** The checksum of a batch covers neither its offset nor its leader epoch. This one does. */
  readonly crc: number;
}

/** count i32 | of each block: extent, position i32, CRC-32C u32 */
export const indexFormat: NamedPart<readonly Block[]> = namedPart<readonly Block[]>(
  0x56_52_54_49, // "VRTI"
  (out, blocks) => {
    out.int32(blocks.length);
    for (const block of blocks) {
      writeExtent(out, block);
      out.int32(block.position);
      out.uint32(block.crc);
    }
  },
  (reader) => readExtents(reader, () => ({ position: readCount(reader), crc: reader.uint32() })),
);

export const hashOfKey = (key: Uint8Array): number => murmur2(key) | 0;

/** count i32 | the `hashOfKey` of each key i32. By them an erasure finds the chunks to rewrite. */
export const keysFormat: NamedPart<readonly number[]> = namedPart<readonly number[]>(
  0x56_52_54_4b, // "VRTK"
  (out, hashes) => {
    out.int32(hashes.length);
    for (const hash of hashes) out.int32(hash);
  },
  (reader) => readList(reader, 4, () => reader.int32()),
);

/** Throws `CorruptError` unless `bytes` are those of the blocks, which follow each other. */
export function checkBlocks(blocks: readonly Block[], bytes: Uint8Array): void {
  for (const block of blocks) {
    const start = block.position - blocks[0]!.position;
    if (crc32c(bytes.subarray(start, start + block.bytes)) !== block.crc)
      throw new CorruptError(
        `offsets ${block.baseOffset} to ${block.endOffset - 1} fail their checksum`,
      );
  }
}

/**
 * Builds the object for a range of a log:
 *
 *     batches, as in a segment | index of their blocks | hashes of the keys, in an event store
 */
export class ChunkWriter {
  readonly #out: ByteWriter;
  readonly #blocks: { -readonly [K in keyof Block]: Block[K] }[] = [];
  readonly #hashes: Set<number> | undefined;
  #markers = 0;

  constructor(expectedBytes: number, hasEvents: boolean) {
    // With space for the last batch and the index, so that the memory seldom grows.
    this.#out = new ByteWriter(Math.ceil(expectedBytes * 1.2));
    this.#hashes = hasEvents ? new Set() : undefined;
  }

  get bytes(): number {
    return this.#out.length;
  }

  add(batch: BatchView, maxTimestampMs: number): void {
    const { baseOffset, nextOffset: endOffset } = batch;
    let block = this.#blocks.at(-1);
    assert(block === undefined || block.endOffset === baseOffset, 'a chunk has no gap');
    if (block === undefined || block.bytes >= BLOCK_BYTES) {
      block = { baseOffset, endOffset, bytes: 0, maxTimestampMs: -1, position: this.bytes, crc: 0 };
      this.#blocks.push(block);
    }
    this.#out.bytes(batch.bytes);
    block.endOffset = endOffset;
    block.bytes += batch.sizeInBytes;
    if (batch.recordCount === 0) return;
    block.maxTimestampMs = Math.max(block.maxTimestampMs, maxTimestampMs);
    if (this.#hashes !== undefined) this.#addKeys(batch, this.#hashes);
  }

  finish(
    name: string,
    uploadedMs: number,
  ): { readonly entry: ChunkEntry; readonly object: Uint8Array } {
    const { bytes } = this;
    const blocks = this.#blocks;
    for (const block of blocks)
      block.crc = crc32c(this.#out.memory.subarray(block.position, block.position + block.bytes));
    const index = indexFormat.encode(name, blocks);
    const keys = keysFormat.encode(name, [...(this.#hashes ?? [])]);
    this.#out.bytes(index);
    this.#out.bytes(keys);
    const entry = {
      name,
      baseOffset: blocks[0]!.baseOffset,
      endOffset: blocks.at(-1)!.endOffset,
      bytes,
      maxTimestampMs: maxTimestampOf(blocks),
      markers: this.#markers,
      indexBytes: index.length,
      keyBytes: keys.length,
      uploadedMs,
    };
    return { entry, object: this.#out.toBytes() };
  }

  #addKeys(batch: BatchView, hashes: Set<number>): void {
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    while (cursor.advance()) {
      if (!cursor.hasKey) continue;
      hashes.add(hashOfKey(cursor.key!));
      if (isEraseMarker(cursor)) this.#markers++;
    }
  }
}
