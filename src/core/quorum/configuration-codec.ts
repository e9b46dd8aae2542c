import { crc32c } from '../../base/codec/crc32c.ts';
import { ByteReader, CorruptError, corruptIfBroken } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import { assert } from '../../base/model/assert.ts';
import { leaderEpoch, nodeId } from '../../base/model/ids.ts';
import type { Configuration, Member } from '../raft/configuration.ts';
import type { SnapshotMeta } from '../raft/entry.ts';
import { MAX_DIRECTORY_ID_BYTES } from './text-limits.ts';

const CRC_BYTES = 4;
/** The smallest size of an encoded member. */
const MEMBER_BYTES = 6;
/** The checksum of a snapshot's description covers its key, and so begins with this. */
const META_SEED = crc32c(Uint8Array.of(0x63));

/** `id int32 | length int16 | directory id, UTF-8`. */
export function writeMember(out: ByteWriter, { id, directoryId }: Member): void {
  const directory = new TextEncoder().encode(directoryId);
  assert(directory.length <= MAX_DIRECTORY_ID_BYTES, 'a directory id is short');
  out.int32(id);
  out.int16(directory.length);
  out.bytes(directory);
}

/** The inverse of `writeMember`. Refuses a directory id that is too long. */
export function readMember(reader: ByteReader): Member {
  const id = nodeId(reader.int32());
  const length = reader.int16();
  if (length > MAX_DIRECTORY_ID_BYTES) throw new CorruptError(`a directory id has ${length} bytes`);
  return { id, directoryId: reader.utf8(length) };
}

/** `voters int32 | member each | learners int32 | member each`. */
export function writeConfiguration(out: ByteWriter, { voters, learners }: Configuration): void {
  for (const members of [voters, learners]) {
    out.int32(members.length);
    for (const member of members) writeMember(out, member);
  }
}

export const readConfiguration = (reader: ByteReader): Configuration => ({
  voters: readMembers(reader),
  learners: readMembers(reader),
});

function readMembers(reader: ByteReader): Member[] {
  const count = reader.count(reader.int32(), MEMBER_BYTES);
  return Array.from({ length: count }, () => readMember(reader));
}

/**
 * The description of a snapshot as a value of the store; big-endian:
 *
 *     crc32c uint32 (of the key and all that follows) |
 *     last index int64 | its epoch int32 | index of the configuration int64 | configuration
 */
export function encodeSnapshotMeta(meta: SnapshotMeta): Uint8Array {
  const out = new ByteWriter(256);
  out.int32(0);
  out.int64(meta.last.index);
  out.int32(meta.last.epoch);
  out.int64(meta.configurationIndex);
  writeConfiguration(out, meta.configuration);
  out.setInt32(0, crc32c(out.toBytes().subarray(CRC_BYTES), META_SEED) | 0);
  return out.toBytes();
}

/** @throws CorruptError if `encodeSnapshotMeta` did not make the value */
export function decodeSnapshotMeta(value: Uint8Array): SnapshotMeta {
  const reader = new ByteReader(value);
  if (reader.uint32() !== crc32c(value.subarray(CRC_BYTES), META_SEED)) {
    throw new CorruptError('its checksum is wrong');
  }
  return corruptIfBroken(() => {
    const last = { index: reader.int64(), epoch: leaderEpoch(reader.int32()) };
    const configurationIndex = reader.int64();
    const configuration = readConfiguration(reader);
    if (reader.remaining > 0) throw new CorruptError(`${reader.remaining} bytes follow`);
    return { last, configuration, configurationIndex };
  });
}
