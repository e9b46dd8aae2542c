/** How much of a log is kept; -1 means no limit. */
export interface RetentionLimits {
  readonly retentionMs: number;
  readonly retentionBytes: number;
}

/** The oldest segment of a log. */
export interface RetentionCandidate {
  readonly sizeInBytes: number;
  /** The largest timestamp of its records, or the time of the last change if they have none. */
  readonly maxTimestampMs: number;
  /** See `arrivalBefore`. */
  readonly arrivalMs?: number;
}

/** The limit because of which a segment is deleted. */
export type Expiry = 'time' | 'size';

/**
 * Returns whether to delete the oldest segment of a log of `totalBytes`. `time`: all its records
 * are older than the limit. `size`: the rest of the log still reaches the limit. `null`: keep it.
 */
export function expiryOf(
  candidate: RetentionCandidate,
  totalBytes: number,
  limits: RetentionLimits,
  nowMs: number,
): Expiry | null {
  const { retentionMs, retentionBytes } = limits;
  const { maxTimestampMs, arrivalMs = -1 } = candidate;
  if (retentionMs >= 0 && Math.max(maxTimestampMs, arrivalMs) < nowMs - retentionMs) return 'time';
  if (retentionBytes >= 0 && totalBytes - candidate.sizeInBytes >= retentionBytes) return 'size';
  return null;
}

const CLOCK_TOLERANCE_MS = 60_000;

/**
 * Whether the wall clock has jumped ahead since the last check: it gained more than the tolerance
 * on the monotonic clock. Nothing is then deleted by time in that round.
 */
export function hasClockJumped(elapsed: {
  readonly wallMs: number;
  readonly monotonicMs: number;
}): boolean {
  return elapsed.wallMs - elapsed.monotonicMs > CLOCK_TOLERANCE_MS;
}
