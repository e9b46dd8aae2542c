import { crc32c } from '../../../base/codec/crc32c.ts';
import { ByteReader, CorruptError, corruptIfBroken } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import { type LeaderEpoch, leaderEpoch } from '../../../base/model/ids.ts';
import { readRecords, writeRecords } from '../quorum-entry.ts';

/** The state after every entry up to `lastIndex`, as records. */
export interface QuorumSnapshot {
  readonly lastIndex: number;
  /** Epoch of the entry at `lastIndex`. */
  readonly epoch: LeaderEpoch;
  readonly records: readonly Uint8Array[];
}

/** A snapshot that was read from its chunks. */
export interface DecodedSnapshot extends QuorumSnapshot {
  readonly chunkCount: number;
}

/** A chunk ends when it has this many bytes of records. */
const CHUNK_BYTES = 256 * 1024;
const CRC_BYTES = 4;
/** Everything before the first record. */
const HEADER_BYTES = 24;

/** One value of the store that holds a part of a snapshot. */
interface Chunk {
  readonly lastIndex: number;
  readonly epoch: LeaderEpoch;
  /** How many chunks the snapshot has. */
  readonly count: number;
  readonly records: readonly Uint8Array[];
}

/**
 * Encodes a snapshot as values of the store, at least one, whose keys are their numbers from 0;
 * big-endian:
 *
 *     crc32c uint32 (of the number as int32 and all that follows) |
 *     last index int64 | epoch int32 | count of chunks int32 | records as in an entry
 */
export function* snapshotChunks(snapshot: QuorumSnapshot): Generator<Uint8Array> {
  const { lastIndex, epoch } = snapshot;
  const parts = splitRecords(snapshot.records);
  for (const [number, records] of parts.entries()) {
    const out = new ByteWriter(records.reduce((sum, { length }) => sum + 4 + length, HEADER_BYTES));
    out.int32(0);
    out.int64(lastIndex);
    out.int32(epoch);
    out.int32(parts.length);
    writeRecords(out, records);
    out.setInt32(0, checksum(number, out.toBytes()) | 0);
    yield out.toBytes();
  }
}

export const encodeSnapshot = (snapshot: QuorumSnapshot): Uint8Array[] => [
  ...snapshotChunks(snapshot),
];

/**
 * Joins chunks to a snapshot; `undefined` if there are none. Chunks of an older snapshot behind the
 * last one are ignored, as a power cut may have brought them back.
 *
 * @throws CorruptError if a chunk is missing, damaged, or of another snapshot
 */
export function decodeSnapshot(
  values: ReadonlyMap<number, Uint8Array>,
): DecodedSnapshot | undefined {
  if (values.size === 0) return undefined;
  const first = decodeChunk(0, values.get(0));
  const { lastIndex, epoch, count } = first;
  const records = [...first.records];
  for (let number = 1; number < count; number++) {
    const chunk = decodeChunk(number, values.get(number));
    if (chunk.lastIndex !== lastIndex || chunk.epoch !== epoch || chunk.count !== count) {
      throw new CorruptError(`chunk ${number} of the snapshot belongs to another one`);
    }
    for (const record of chunk.records) records.push(record);
  }
  return { lastIndex, epoch, records, chunkCount: count };
}

/**
 * The last index of the snapshot that a chunk belongs to. Does not check the chunk, so it is only
 * for chunks that this process has written.
 */
export const lastIndexOfChunk = (value: Uint8Array): number =>
  new ByteReader(value.subarray(CRC_BYTES)).int64();

function decodeChunk(number: number, value: Uint8Array | undefined): Chunk {
  if (value === undefined) throw new CorruptError(`chunk ${number} of the snapshot is missing`);
  const reader = new ByteReader(value);
  if (reader.uint32() !== checksum(number, value)) {
    throw new CorruptError(`chunk ${number} of the snapshot fails its checksum`);
  }
  return {
    lastIndex: reader.int64(),
    epoch: corruptIfBroken(() => leaderEpoch(reader.int32())),
    count: reader.int32(),
    records: readRecords(reader),
  };
}

function splitRecords(records: readonly Uint8Array[]): Uint8Array[][] {
  let part: Uint8Array[] = [];
  let bytes = 0;
  const parts = [part];
  for (const record of records) {
    if (bytes >= CHUNK_BYTES) {
      part = [];
      bytes = 0;
      parts.push(part);
    }
    part.push(record);
    bytes += record.length;
  }
  return parts;
}

function checksum(number: number, value: Uint8Array): number {
  const key = new ByteWriter(4);
  key.int32(number);
  return crc32c(value.subarray(CRC_BYTES), crc32c(key.toBytes()));
}
