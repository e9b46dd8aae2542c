import { type ByteReader, CorruptError } from '../../base/codec/reader.ts';
import type { ByteWriter } from '../../base/codec/writer.ts';
import { leaderEpoch } from '../../base/model/ids.ts';
import type { RenameTopicRecord } from './metadata-records.ts';
import { readCount, readList, readText, readTopicId, writeText } from './record-fields.ts';

/**
 * `[…]` is a count int32, and that field for each.
 *
 *     topic id | name text | former names [text] | named from [leader epoch int32] |
 *     0 int8, or 1 int8 and deleted name text | deleted at int64 | purge at int64,
 *     or 2 int8 and the same and deleted by text
 */
export function writeRenameTopic(out: ByteWriter, record: RenameTopicRecord): void {
  const { topicId, name, formerNames, namedFrom, deletion } = record;
  out.utf8(topicId);
  writeText(out, name);
  out.int32(formerNames.length);
  for (const former of formerNames) writeText(out, former);
  out.int32(namedFrom.length);
  for (const epoch of namedFrom) out.int32(epoch);
  out.int8(deletion === undefined ? 0 : deletion.deletedBy === undefined ? 1 : 2);
  if (deletion === undefined) return;
  writeText(out, deletion.name);
  out.int64(deletion.deletedAtMs);
  out.int64(deletion.purgeAtMs);
  if (deletion.deletedBy !== undefined) writeText(out, deletion.deletedBy);
}

export function readRenameTopic(reader: ByteReader): RenameTopicRecord {
  const topicId = readTopicId(reader);
  const name = readText(reader);
  const formerNames = readList(reader, 4, () => readText(reader));
  const namedFrom = readList(reader, 4, () => leaderEpoch(readCount(reader)));
  const record = { type: 'rename-topic', topicId, name, formerNames, namedFrom } as const;
  const flag = reader.int8();
  if (flag === 0) return record;
  if (flag !== 1 && flag !== 2) throw new CorruptError(`a renamed topic has the flag ${flag}`);
  return {
    ...record,
    deletion: {
      name: readText(reader),
      deletedAtMs: reader.int64(),
      purgeAtMs: reader.int64(),
      ...(flag === 2 && { deletedBy: readText(reader) }),
    },
  };
}
