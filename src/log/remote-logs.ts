import { Errors } from '../model/errors.ts';
import type { Offset, TopicId, TopicPartition } from '../model/ids.ts';
import type { Refused } from '../model/refusal.ts';
import { StorageError } from './disk/disk-health.ts';
import type { BatchRange } from './format/batch-slice.ts';
import type { TimedOffset } from './format/time-lookup.ts';

export interface LogName {
  readonly topicId: TopicId;
  readonly topicPartition: TopicPartition;
}

/** The bucket cannot give some records now. Clients may see the message. */
export class RemoteReadError extends StorageError {}

export interface RemoteRefusal extends Refused {
  /** Nothing is known to be damaged, so a reader does best to wait. */
  readonly isOutage?: boolean;
}

export type RemoteRead =
  | RemoteRefusal
  | {
      readonly ok: true;
      readonly batches: readonly Uint8Array[];
      readonly bytes: number;
      readonly nextOffset: Offset;
    };

export interface OffsetRange {
  readonly from: Offset;
  /** Exclusive. */
  readonly to: Offset;
}

/** Serves the records that logs have evicted from the disk. */
export interface RemoteLogs {
  /** As `Log.read`. What a read has loaded is then at hand for a while, without a promise. */
  read(log: LogName, range: BatchRange): RemoteRead | Promise<RemoteRead>;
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
