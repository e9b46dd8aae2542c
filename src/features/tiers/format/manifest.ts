import { type ByteReader, CorruptError } from '../../../base/codec/reader.ts';
import type { ByteWriter } from '../../../base/codec/writer.ts';
import { firstIndex } from '../../../base/model/first-index.ts';
import {
  decodeEpochs,
  type EpochStart,
  encodeEpochs,
} from '../../../core/log/format/leader-epochs.ts';
import {
  readCount,
  readList,
  readLong,
  readText,
  writeText,
} from '../../../core/metadata/record-fields.ts';
import { type NamedPart, namedPart } from './named-part.ts';

/** Batches that follow each other without a gap. */
export interface Extent {
  readonly baseOffset: number;
  /** Exclusive. */
  readonly endOffset: number;
  readonly bytes: number;
  /** -1 if no record has a timestamp. */
  readonly maxTimestampMs: number;
}

/** A chunk, or a page with the sums of its chunks. */
export interface Entry extends Extent {
  readonly name: string;
  /** The erase markers among the events of a store. */
  readonly markers: number;
}

export interface ChunkEntry extends Entry {
  readonly indexBytes: number;
  readonly keyBytes: number;
  readonly uploadedMs: number;
}

/** A root lists pages, and a page lists chunks. So a commit writes little of a long history. */
export interface Root {
  /** The first valid offset, which may lie inside the first chunk. */
  readonly startOffset: number;
  /** The chunks obey the erase markers before this offset. */
  readonly erasedTo: number;
  /** See `TierPointer`. */
  readonly erasureSinceMs: number;
  readonly epochs: readonly EpochStart[];
  readonly pages: readonly Entry[];
}

export const emptyRoot = (startOffset: number): Root => ({
  startOffset,
  erasedTo: startOffset,
  erasureSinceMs: 0,
  epochs: [],
  pages: [],
});

export const endOf = ({ startOffset, pages }: Root): number =>
  pages.at(-1)?.endOffset ?? startOffset;

export const bytesOf = (extents: readonly Extent[]): number =>
  extents.reduce((sum, { bytes }) => sum + bytes, 0);

export const maxTimestampOf = (extents: readonly Extent[]): number =>
  extents.reduce((max, { maxTimestampMs }) => Math.max(max, maxTimestampMs), -1);

/** The index of the first extent that ends after an offset; their number if none does. */
export function indexAt(extents: readonly Extent[], at: number): number {
  return firstIndex(extents.length, (index) => extents[index]!.endOffset > at);
}

/** base offset i64 | end offset i64 | bytes i64 | largest timestamp i64 */
export function writeExtent(out: ByteWriter, extent: Extent): void {
  out.int64(extent.baseOffset);
  out.int64(extent.endOffset);
  out.int64(extent.bytes);
  out.int64(extent.maxTimestampMs);
}

/** count i32 | of each: the extent, and what `readRest` reads. Throws `CorruptError` for a gap. */
export function readExtents<T>(reader: ByteReader, readRest: () => T): (Extent & T)[] {
  const extents = readList(reader, 32, () => ({
    baseOffset: readLong(reader),
    endOffset: readLong(reader),
    bytes: readLong(reader),
    maxTimestampMs: reader.int64(),
    ...readRest(),
  }));
  if (!isGapless(extents)) throw new CorruptError('its offsets have a gap');
  return extents;
}

export const isGapless = (extents: readonly Extent[]): boolean =>
  extents.length > 0 &&
  extents.every(
    ({ baseOffset, endOffset }, at) =>
      baseOffset < endOffset && (at === 0 || baseOffset === extents[at - 1]!.endOffset),
  );

/** extent | name text | markers i64 */
function writeEntry(out: ByteWriter, entry: Entry): void {
  writeExtent(out, entry);
  writeText(out, entry.name);
  out.int64(entry.markers);
}

function readEntry(reader: ByteReader): Omit<Entry, keyof Extent> {
  const name = readText(reader);
  // In a folder the name becomes a path.
  if (!/^[\w-]+\.\w+$/.test(name))
    throw new CorruptError('it names something that is not an object');
  return { name, markers: readLong(reader) };
}

/** start i64 | erased to i64 | erasure since i64 | epochs | count i32 | entries */
export const rootFormat: NamedPart<Root> = namedPart<Root>(
  0x56_52_54_52, // "VRTR"
  (out, root) => {
    out.int64(root.startOffset);
    out.int64(root.erasedTo);
    out.int64(root.erasureSinceMs);
    encodeEpochs(out, root.epochs);
    out.int32(root.pages.length);
    for (const page of root.pages) writeEntry(out, page);
  },
  (reader) => ({
    startOffset: readLong(reader),
    erasedTo: readLong(reader),
    erasureSinceMs: readLong(reader),
    epochs: decodeEpochs(reader),
    pages: readExtents(reader, () => readEntry(reader)),
  }),
);

/** count i32 | of each: entry, index bytes i32, key bytes i32, uploaded at i64 */
export const pageFormat: NamedPart<readonly ChunkEntry[]> = namedPart<readonly ChunkEntry[]>(
  0x56_52_54_50, // "VRTP"
  (out, chunks) => {
    out.int32(chunks.length);
    for (const chunk of chunks) {
      writeEntry(out, chunk);
      out.int32(chunk.indexBytes);
      out.int32(chunk.keyBytes);
      out.int64(chunk.uploadedMs);
    }
  },
  (reader) =>
    readExtents(reader, () => ({
      ...readEntry(reader),
      indexBytes: readCount(reader),
      keyBytes: readCount(reader),
      uploadedMs: readLong(reader),
    })),
);
