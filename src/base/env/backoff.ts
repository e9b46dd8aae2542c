import type { Random } from './ports.ts';

/** How the pauses between attempts grow. */
export interface Backoff {
  /** The pause before the second attempt. */
  readonly firstMs: number;
  /** The longest pause. */
  readonly maxMs: number;
  /** The growth from one pause to the next; 2 by default. */
  readonly factor?: number;
}

/** Pauses stop growing after this many attempts, as the factor would overflow. */
const MAX_EXPONENT = 20;

/**
 * The pause after attempt `attempt`, counted from 0. Pauses grow, and each is shortened at random
 * by up to a half, so that clients that failed together do not retry together.
 */
export function backoffMs(backoff: Backoff, attempt: number, random: Random): number {
  const { firstMs, maxMs, factor = 2 } = backoff;
  const full = Math.min(firstMs * factor ** Math.min(attempt, MAX_EXPONENT), maxMs);
  return full * (1 - random.uint32() / 2 ** 33);
}
