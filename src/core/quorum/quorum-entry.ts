import { crc32c } from '../../base/codec/crc32c.ts';
import { ByteReader, CorruptError, corruptIfBroken } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import { type LeaderEpoch, leaderEpoch } from '../../base/model/ids.ts';
import { NewerFormatError } from '../metadata/metadata-record-codec.ts';
import type { Entry, Position } from '../raft/entry.ts';
import { readConfiguration, writeConfiguration } from './configuration-codec.ts';

/** An entry of the log as it is stored. */
export interface LinkedEntry {
  readonly entry: Entry;
  /**
   * Epoch of the entry before it. Two logs that share an entry agree on everything before it (log
   * matching, paper 5.3), so a predecessor of another epoch proves that the log has lost something.
   */
  readonly previousEpoch: LeaderEpoch;
}

const EMPTY = 3;
const COMMAND = 4;
const CONFIGURATION = 5;
const CRC_BYTES = 4;
/** The size of everything before the payload, and of the previous epoch. */
const HEADER_BYTES = 13;

/**
 * An entry as a value of the store, whose key is its index; big-endian:
 *
 *     crc32c uint32 (of the index as int64 and all that follows) | epoch int32 | kind int8 | payload
 *
 *     payload of kind 3, empty: previous epoch int32
 *     payload of kind 4, command: previous epoch int32 | its bytes
 *     payload of kind 5, configuration: previous epoch int32 | configuration (configuration-codec.ts)
 */
export function encodeEntry({ entry, previousEpoch }: LinkedEntry): Uint8Array {
  const out = new ByteWriter(HEADER_BYTES + (entry.kind === 'command' ? entry.bytes.length : 0));
  out.int32(0);
  out.int32(entry.epoch);
  out.int8(kinds[entry.kind]);
  out.int32(previousEpoch);
  if (entry.kind === 'command') out.bytes(entry.bytes);
  else if (entry.kind === 'configuration') writeConfiguration(out, entry.configuration);
  out.setInt32(0, checksum(entry.index, out.toBytes()) | 0);
  return out.toBytes();
}

const kinds = { empty: EMPTY, command: COMMAND, configuration: CONFIGURATION };

/** @throws CorruptError if the value is not that of an entry with this index */
export const decodeEntry = (index: number, value: Uint8Array): LinkedEntry =>
  corruptIfBroken(() => readEntry(index, value));

function readEntry(index: number, value: Uint8Array): LinkedEntry {
  const reader = new ByteReader(value);
  if (reader.uint32() !== checksum(index, value)) throw new CorruptError('its checksum is wrong');
  const epoch = leaderEpoch(reader.int32());
  const kind = reader.int8();
  if (kind < EMPTY || kind > CONFIGURATION) {
    throw new NewerFormatError(`an entry of the metadata log of kind ${kind}`);
  }
  const previousEpoch = leaderEpoch(reader.int32());
  const entry = readPayload(kind, { index, epoch }, reader);
  if (reader.remaining > 0) throw new CorruptError(`${reader.remaining} bytes follow it`);
  return { entry, previousEpoch };
}

function readPayload(kind: number, position: Position, reader: ByteReader): Entry {
  switch (kind) {
    case COMMAND:
      return { ...position, kind: 'command', bytes: reader.view(reader.remaining) };
    case CONFIGURATION:
      return { ...position, kind: 'configuration', configuration: readConfiguration(reader) };
    default:
      return { ...position, kind: 'empty' };
  }
}

/** The bytes of a command. The records were appended together, so all of them count, or none. */
export function encodeRecords(records: readonly Uint8Array[]): Uint8Array {
  const bytes = records.reduce((sum, record) => sum + record.length + 4, 4);
  const out = new ByteWriter(bytes);
  writeRecords(out, records);
  return out.toBytes();
}

/** The inverse of `encodeRecords`. The records are views. */
export const decodeRecords = (bytes: Uint8Array): Uint8Array[] =>
  readRecords(new ByteReader(bytes));

/** Records with their count and lengths, as entries and snapshots hold them. */
export function writeRecords(out: ByteWriter, records: readonly Uint8Array[]): void {
  out.int32(records.length);
  for (const record of records) {
    out.int32(record.length);
    out.bytes(record);
  }
}

/** The inverse of `writeRecords`. The records are views. */
export function readRecords(reader: ByteReader): Uint8Array[] {
  const count = reader.count(reader.int32(), 4);
  const records: Uint8Array[] = [];
  for (let i = 0; i < count; i++) records.push(reader.view(reader.int32()));
  if (reader.remaining > 0) throw new CorruptError(`${reader.remaining} bytes follow its records`);
  return records;
}

/** Reused for each checksum. */
const key = new ByteWriter(8);

/** Covers the index, so that an entry in the place of another is found. */
function checksum(index: number, value: Uint8Array): number {
  key.clear();
  key.int64(index);
  return crc32c(value.subarray(CRC_BYTES), crc32c(key.toBytes()));
}
