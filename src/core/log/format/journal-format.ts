import { crc32c } from '../../../base/codec/crc32c.ts';
import { ByteReader, CorruptError, corruptIfBroken } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import { type Offset, offset, type TopicId, topicId } from '../../../base/model/ids.ts';

/** Everything of the journal before this point is durable. */
export interface JournalPoint {
  readonly part: number;
  /** The byte position in that part; 0 if no log needs a frame of the journal. */
  readonly position: number;
  /** The numbers of the parts that must exist, in order. Any of them may have frames by now. */
  readonly parts: readonly number[];
}

/** No point. Parts are numbered from 1. */
export const NO_JOURNAL: JournalPoint = { part: 0, position: 0, parts: [] };

/** The log that an entry belongs to. */
export interface JournalKey {
  readonly topicId: TopicId;
  readonly partition: number;
}

/** Bytes for a segment. */
export interface JournalWrite extends JournalKey {
  readonly kind: 'write';
  readonly segmentBase: Offset;
  /** The position of the bytes in the `.log` file. */
  readonly position: number;
  readonly chunks: readonly Uint8Array[];
  readonly bytes: number;
}

/** Cancels all earlier entries of this log, because the end of the log was truncated. */
export interface JournalVoid extends JournalKey {
  readonly kind: 'void';
}

export type JournalEntry = JournalWrite | JournalVoid;

/**
 * A part of the commit journal, a file `commit-journal.NUMBER`: a header, then one frame for each
 * commit, then an end mark and any number of zeros. The next frame overwrites the mark. Before its
 * first commit, a part has only an end mark with the chain 0.
 *
 *     header: magic u32 | version i16 | number i64 | chain of the part before, or 0, u32 | crc u32
 *     frame:  length i32 | crc u32 | content (length bytes)
 *     content, per entry: kind i8 (1 write, 2 void) | topic id (22 characters) | partition i32
 *       a write continues: segment base i64 | position i32 | bytes i32 | the bytes
 *     end mark: -1 i32 | chain u32
 *
 * Checksums are CRC-32C. That of a frame is seeded with the checksum of the frame before it, and
 * that of the first frame with the checksum of the header. So a frame is valid only after the
 * frames that were written before it. `chain` is the last checksum.
 *
 * Without the mark, frames that have turned to zeros would look like space that was never used.
 * An old journal, of which the checkpoints name no parts, may lack the mark.
 */
const MAGIC = 0x56_52_56_4a; // "VRVJ"
const VERSION = 1;
const WRITE = 1;
const VOID = 2;
const END = -1;
const TOPIC_ID_BYTES = 22;
const CRC_POSITION = 18;
export const JOURNAL_HEADER_BYTES = 22;
const FRAME_HEADER_BYTES = 8;
/** The size of a write entry without its bytes. */
const WRITE_BYTES = 1 + TOPIC_ID_BYTES + 4 + 8 + 4 + 4;

export interface JournalHeader {
  readonly number: number;
  /**
   * The `chain` of the part before, or 0 if there was none. It tells whether that part is complete.
   */
  readonly chainBefore: number;
}

export function encodeJournalHeader({ number, chainBefore }: JournalHeader): Uint8Array {
  const out = new ByteWriter(JOURNAL_HEADER_BYTES);
  out.uint32(MAGIC);
  out.int16(VERSION);
  out.int64(number);
  out.uint32(chainBefore);
  out.uint32(crc32c(out.toBytes()));
  return out.toBytes();
}

/** The checksum in a header. It seeds the first frame. */
export const chainOfHeader = (header: Uint8Array): number =>
  crc32c(header.subarray(0, CRC_POSITION));

/** Throws `CorruptError`. */
export function decodeJournalHeader(bytes: Uint8Array): JournalHeader {
  const reader = new ByteReader(bytes);
  if (reader.uint32() !== MAGIC) throw new CorruptError('the file does not begin with its magic');
  const version = reader.int16();
  if (version !== VERSION) {
    throw new CorruptError(`the file has version ${version}, this program reads ${VERSION}`);
  }
  const header = { number: reader.int64(), chainBefore: reader.uint32() };
  if (reader.uint32() !== chainOfHeader(bytes)) {
    throw new CorruptError('the header fails its checksum');
  }
  return header;
}

/** Adds a frame to `out` and returns its checksum, which is the new chain. */
export function encodeFrame(
  out: ByteWriter,
  entries: readonly JournalEntry[],
  chain: number,
): number {
  const start = out.length;
  out.reserve(FRAME_HEADER_BYTES);
  for (const entry of entries) encodeEntry(out, entry);
  const content = out.toBytes().subarray(start + FRAME_HEADER_BYTES);
  const crc = crc32c(content, chain);
  out.setInt32(start, content.length);
  out.setInt32(start + 4, crc | 0);
  return crc;
}

/** Adds the mark that no frame follows the one with this checksum. */
export function encodeEnd(out: ByteWriter, chain: number): void {
  out.int32(END);
  out.uint32(chain);
}

/** Whether `rest`, all that follows the frame with this checksum, shows that no frame was lost. */
export function isCleanEnd(rest: Uint8Array, chain: number): boolean {
  if (rest.length < FRAME_HEADER_BYTES) return false;
  const mark = new ByteReader(rest);
  if (mark.int32() !== END || mark.uint32() !== chain) return false;
  return rest.subarray(FRAME_HEADER_BYTES).every((byte) => byte === 0);
}

function encodeEntry(out: ByteWriter, entry: JournalEntry): void {
  out.int8(entry.kind === 'write' ? WRITE : VOID);
  out.utf8(entry.topicId);
  out.int32(entry.partition);
  if (entry.kind === 'void') return;
  out.int64(entry.segmentBase);
  out.int32(entry.position);
  out.int32(entry.bytes);
  for (const chunk of entry.chunks) out.bytes(chunk);
}

export interface JournalFrame {
  readonly entries: readonly JournalEntry[];
  /** The position of the next frame. */
  readonly end: number;
  readonly chain: number;
}

/**
 * Decodes the frame at `start` of a part; `undefined` if it is not sound or does not continue the
 * chain. The bytes of its entries are views. Throws `CorruptError` if the checksum is right but the
 * content makes no sense.
 */
export function decodeFrame(
  part: Uint8Array,
  start: number,
  chain: number,
): JournalFrame | undefined {
  if (part.length - start < FRAME_HEADER_BYTES) return undefined;
  const header = new ByteReader(part.subarray(start, start + FRAME_HEADER_BYTES));
  const length = header.int32();
  const crc = header.uint32();
  const from = start + FRAME_HEADER_BYTES;
  if (length <= 0 || length > part.length - from) return undefined;
  const content = part.subarray(from, from + length);
  if (crc32c(content, chain) !== crc) return undefined;
  const reader = new ByteReader(content);
  const entries: JournalEntry[] = [];
  while (reader.remaining > 0) entries.push(corruptIfBroken(() => decodeEntry(reader)));
  return { entries, end: from + length, chain: crc };
}

function decodeEntry(reader: ByteReader): JournalEntry {
  const kind = reader.int8();
  const key = { topicId: topicId(reader.utf8(TOPIC_ID_BYTES)), partition: reader.int32() };
  if (kind === VOID) return { kind: 'void', ...key };
  if (kind !== WRITE) throw new CorruptError(`an entry of kind ${kind}`);
  const segmentBase = offset(reader.int64());
  const position = reader.int32();
  if (position < 0) throw new CorruptError(`an entry at byte ${position} of a segment`);
  const bytes = reader.int32();
  return { kind: 'write', ...key, segmentBase, position, chunks: [reader.view(bytes)], bytes };
}

/** The size of an entry in a frame. */
export const entryBytes = (entry: JournalEntry): number =>
  WRITE_BYTES + (entry.kind === 'write' ? entry.bytes : 0);
