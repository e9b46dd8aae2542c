import { ApiError, Errors } from '../../../base/model/errors.ts';
import { type Offset, offset } from '../../../base/model/ids.ts';
import { errorOf } from '../../../base/model/refusal.ts';
import type { LogRead, LogReadOutcome, ReadPurpose } from './read-types.ts';

export const SCAN_BYTES: number = 256 * 1024;

export interface ScanOptions {
  readonly from: number;
  /** Exclusive. The last read may reach beyond it. */
  readonly to: number;
  /** Awaited after each read. Without it a scan of cached batches would block the event loop. */
  pause(bytes: number): Promise<void>;
}

export interface ScannedBatches extends Pick<LogRead, 'batches' | 'bytes' | 'nextOffset'> {
  /** Where this read began. Its first batch may start earlier. */
  readonly from: Offset;
}

export interface ScannedLog {
  readonly logStartOffset: Offset;
  readonly logEndOffset: Offset;
  read(
    from: Offset,
    maxBytes: number,
    endOffset: Offset,
    purpose: ReadPurpose,
  ): LogReadOutcome | Promise<LogReadOutcome>;
}

/**
 * Reads a range of offsets in order, for background work such as uploads and erasures. The buffer
 * of each read is reused after its iteration, so the caller must copy what it keeps.
 *
 * @throws ApiError if a read fails or makes no progress
 */
export async function* scan(
  readAt: (from: Offset) => LogReadOutcome | Promise<LogReadOutcome>,
  options: ScanOptions,
): AsyncGenerator<ScannedBatches> {
  for (let from = offset(options.from); from < options.to;) {
    const read = await readAt(from);
    if (!read.ok) throw errorOf(read);
    const { batches, bytes, nextOffset } = read;
    try {
      if (nextOffset <= from)
        throw new ApiError(Errors.OFFSET_NOT_AVAILABLE, `offset ${from} cannot be read yet`);
      if (bytes > 0) yield { from, batches, bytes, nextOffset };
    } finally {
      read.release?.();
    }
    from = nextOffset;
    await options.pause(bytes);
  }
}

/** Scans any replica, also beyond its high watermark, and skips what retention deletes meanwhile. */
export const scanLog = (log: ScannedLog, options: ScanOptions): AsyncGenerator<ScannedBatches> =>
  scan(async (from) => {
    const read = await log.read(from, SCAN_BYTES, log.logEndOffset, 'sequential');
    if (read.ok || from >= log.logStartOffset) return read;
    return { ok: true, batches: [], bytes: 0, nextOffset: log.logStartOffset };
  }, options);
