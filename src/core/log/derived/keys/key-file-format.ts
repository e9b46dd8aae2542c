import { crc32c } from '../../../../base/codec/crc32c.ts';
import { CorruptError } from '../../../../base/codec/reader.ts';
import { ByteWriter } from '../../../../base/codec/writer.ts';
import type { LeaderEpoch, Offset, TopicId } from '../../../../base/model/ids.ts';
import { decodeChecked, encodeChecked } from '../../format/checked-file.ts';
import type { HashSeed } from '../../format/key-hash.ts';
import { BloomFilter } from './bloom-filter.ts';
import { ENTRY_BYTES, Entries } from './entries.ts';

/**
 * A key file holds the sorted entries of a range of offsets, and never changes:
 *
 *     blocks | footer | length of the footer u32
 *
 * A block has 170 entries in the machine's byte order, and a checksum. The footer is a checked file
 * with the range and the counts, the first entry of each block, and a Bloom filter.
 */
export const BLOCK_BYTES = 4096;
export const BLOCK_ENTRIES = 170;
const CRC_POSITION = BLOCK_ENTRIES * ENTRY_BYTES;

/**
 * The magic number differs between byte orders, so a file from a machine with the other one is
 * rebuilt.
 */
const MAGIC = new Uint32Array(new Uint8Array([0x53, 0x59, 0x45, 0x4b]).buffer)[0]!;
const VERSION = 1;
const TOPIC_ID_BYTES = 22;

/** Which records a key file covers. */
export interface KeyFileRange {
  readonly topicId: TopicId;
  readonly seed: HashSeed;
  readonly baseOffset: Offset;
  /** Exclusive. */
  readonly endOffset: Offset;
  /**
   * The leader epoch of the last batch. A log that has this epoch at that offset has the same
   * records before it.
   */
  readonly lastEpoch: LeaderEpoch;
  /** 0 for a memtable's file, and one more after each merge. */
  readonly level: number;
}

export interface KeyFileFooter extends KeyFileRange {
  /**
   * A random number in each block's checksum. So a block of another file, or at another place, is
   * not a valid block.
   */
  readonly salt: number;
  readonly count: number;
  readonly hashCount: number;
  /** The first entry of each block. */
  readonly firsts: Entries;
  readonly filter: BloomFilter;
}

export const blockCountOf = (entries: number): number => Math.ceil(entries / BLOCK_ENTRIES);

const digits = (at: Offset): string => String(at).padStart(20, '0');

export const keyFileName = (range: Pick<KeyFileRange, 'baseOffset' | 'endOffset'>): string =>
  `${digits(range.baseOffset)}-${digits(range.endOffset)}.keys`;

export const isKeyFileName = (name: string): boolean => /^\d{20}-\d{20}\.keys$/.test(name);

/** The range in the name of a key file. */
export const offsetsIn = (name: string): { readonly from: number; readonly to: number } => ({
  from: Number(name.slice(0, 20)),
  to: Number(name.slice(21, 41)),
});

const checksumOf = (block: Uint8Array, salt: number, index: number): number =>
  crc32c(block.subarray(0, CRC_POSITION), (salt + index) >>> 0);

const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export function sealBlock(block: Uint8Array, salt: number, index: number): void {
  viewOf(block).setUint32(CRC_POSITION, checksumOf(block, salt, index));
}

/** @throws CorruptError */
export function checkBlock(block: Uint8Array, salt: number, index: number): void {
  if (
    block.length === BLOCK_BYTES &&
    viewOf(block).getUint32(CRC_POSITION) === checksumOf(block, salt, index)
  )
    return;
  throw new CorruptError(`block ${index} fails its checksum`);
}

export function encodeFooter(footer: KeyFileFooter): Uint8Array[] {
  const { seed, salt, baseOffset, endOffset, lastEpoch, level, count, hashCount } = footer;
  const firsts = footer.firsts.bytes.subarray(0, blockCountOf(count) * ENTRY_BYTES);
  const content = new ByteWriter(128 + firsts.length + footer.filter.bytes.length);
  content.utf8(footer.topicId);
  for (const word of [...seed, salt]) content.uint32(word);
  for (const value of [baseOffset, endOffset, lastEpoch, level, count, hashCount])
    content.int64(value);
  content.bytes(firsts);
  content.bytes(footer.filter.bytes);
  const checked = encodeChecked(MAGIC, VERSION, content.toBytes());
  const length = new ByteWriter(4);
  length.uint32(checked.length);
  return [checked, length.toBytes()];
}

/** @throws CorruptError */
export function decodeFooter(bytes: Uint8Array): KeyFileFooter {
  const reader = decodeChecked(MAGIC, VERSION, bytes);
  const summary = {
    topicId: reader.utf8(TOPIC_ID_BYTES) as TopicId,
    seed: [reader.uint32(), reader.uint32()] as const,
    salt: reader.uint32(),
    baseOffset: reader.int64() as Offset,
    endOffset: reader.int64() as Offset,
    lastEpoch: reader.int64() as LeaderEpoch,
    level: reader.int64(),
    count: reader.int64(),
    hashCount: reader.int64(),
  };
  // Both are copied: the first must be aligned, and a view would keep all bytes in memory.
  const firsts = new Entries(
    new Uint8Array(reader.view(blockCountOf(summary.count) * ENTRY_BYTES)),
  );
  return {
    ...summary,
    firsts,
    filter: new BloomFilter(new Uint8Array(reader.view(reader.remaining))),
  };
}
