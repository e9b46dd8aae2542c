import { Errors } from '../../../base/model/errors.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type { Refused } from '../../../base/model/refusal.ts';

/**
 * What a read is for. It matters only for evicted records, where it decides how much is loaded from
 * the bucket, and how long the reader waits.
 *
 * - `local`: the reader must not wait for the bucket. It loads nothing, and gets `EVICTED`.
 * - `point`: one batch. It loads one block, and fails after a second.
 * - `nearby`: some neighbouring records, such as a queue's next jobs. It is like `point`, but a long
 *   run of consecutive reads loads like `sequential`.
 * - `sequential`: a replay. It loads large ranges, reads ahead, and waits for the bucket.
 */
export type ReadPurpose = 'local' | RemotePurpose;
export type RemotePurpose = 'point' | 'nearby' | 'sequential';

/** The outcome of a `local` read of records that only the bucket has. */
export const EVICTED: Refused = {
  ok: false,
  error: Errors.OFFSET_MOVED_TO_TIERED_STORAGE,
  detail: Errors.OFFSET_MOVED_TO_TIERED_STORAGE.message,
};

export interface RemoteRefusal extends Refused {
  /** Nothing is known to be damaged, so a reader does best to wait. */
  readonly isOutage?: boolean;
}

/** Whole batches in order. They may be sent but not changed. */
export interface LogRead {
  readonly ok: true;
  readonly batches: readonly Uint8Array[];
  readonly bytes: number;
  /** Where the next read begins. It may lie beyond the offset of this read even if `bytes` is 0. */
  readonly nextOffset: Offset;
  /**
   * Call it once when `batches` are no longer needed: other reads may then overwrite their memory.
   * A caller that keeps the batches never calls it. Missing if there is no memory to reuse.
   */
  readonly release?: () => void;
}

export type LogReadOutcome = LogRead | RemoteRefusal;
