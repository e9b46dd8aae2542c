import { type ByteReader, CorruptError } from '../codec/reader.ts';
import type { ByteWriter } from '../codec/writer.ts';
import type { TopicId } from '../model/ids.ts';
import { readList, readLong, readText, readTopicId, writeText } from './record-fields.ts';

/** A topic whose records a restored topic has, at the same offsets. */
export interface TopicOrigin {
  readonly topicId: TopicId;
  /** By partition. Both topics have the same records before these offsets. */
  readonly ends: readonly number[];
}

/** What a topic remembers of the restore that made it. */
export interface TopicRestore {
  /** Names what was restored, so that an interrupted restore recognises its topics. */
  readonly source: string;
  /** While it runs, the topic refuses all clients and keeps all records. */
  readonly isRunning: boolean;
  /** The topic of the backup, and then those from which that one was restored. */
  readonly origins: readonly TopicOrigin[];
}

export interface TopicRestoreRecord extends TopicRestore {
  readonly type: 'topic-restore';
  readonly topicId: TopicId;
}

/** A backup of the cluster as it was at this time is complete. */
export interface BackupRecord {
  readonly type: 'backup';
  readonly timeMs: number;
}

export function writeTopicRestore(out: ByteWriter, record: TopicRestoreRecord): void {
  out.utf8(record.topicId);
  writeText(out, record.source);
  out.int8(Number(record.isRunning));
  out.int32(record.origins.length);
  for (const { topicId, ends } of record.origins) {
    out.utf8(topicId);
    out.int32(ends.length);
    for (const end of ends) out.int64(end);
  }
}

export function readTopicRestore(reader: ByteReader): TopicRestoreRecord {
  const topicId = readTopicId(reader);
  const source = readText(reader);
  const flag = reader.int8();
  if (flag !== 0 && flag !== 1) throw new CorruptError(`a restore has the flag ${flag}`);
  const origins = readList(reader, 26, () => ({
    topicId: readTopicId(reader),
    ends: readList(reader, 8, () => readLong(reader)),
  }));
  return { type: 'topic-restore', topicId, source, isRunning: flag === 1, origins };
}

/** Rises whenever restored topics open, and so fences the runs that were planned before. */
export interface RestoreEpochRecord {
  readonly type: 'restore-epoch';
  readonly epoch: number;
}
