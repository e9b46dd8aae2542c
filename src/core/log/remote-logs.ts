import { Errors } from '../../base/model/errors.ts';
import type { Offset, TopicId, TopicPartition } from '../../base/model/ids.ts';
import { StorageError } from './disk/disk-health.ts';
import type { BatchRange } from './format/batch-slice.ts';
import type { TimedOffset } from './format/time-lookup.ts';
import type { LogReadOutcome, RemotePurpose } from './read/read-types.ts';

export interface LogName {
  readonly topicId: TopicId;
  readonly topicPartition: TopicPartition;
}

/** The bucket cannot give some records now. Clients may see the message. */
export class RemoteReadError extends StorageError {}

export interface OffsetRange {
  readonly from: Offset;
  /** Exclusive. */
  readonly to: Offset;
}

/** Serves the records that logs have evicted from the disk. */
export interface RemoteLogs {
  /** As `Log.read`. What a read has loaded is cached for a while, and comes without a promise. */
  read(
    log: LogName,
    range: BatchRange,
    purpose: RemotePurpose,
  ): LogReadOutcome | Promise<LogReadOutcome>;
  /** As `Log.offsetForTime`. Throws `RemoteReadError`. */
  offsetForTime(
    log: LogName,
    time: number | 'largest',
    range: OffsetRange,
  ): Promise<TimedOffset | undefined>;
  /** Has retention check the evicted records, in the background. */
  checkRetention(log: LogName, nowMs: number | null): void;
}

const NO_BUCKET = 'these records are in the bucket, and this broker has no remote.storage.url';

export const noRemoteLogs: RemoteLogs = {
  read: () => ({ ok: false, error: Errors.KAFKA_STORAGE_ERROR, detail: NO_BUCKET }),
  offsetForTime: () => Promise.reject(new RemoteReadError(NO_BUCKET)),
  checkRetention() {},
};
