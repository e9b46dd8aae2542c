import { type Backoff, backoffMs } from '../base/env/backoff.ts';
import type { Random } from '../base/env/ports.ts';

export const BETWEEN_ATTEMPTS: Backoff = { firstMs: 50, maxMs: 500, factor: 1.5 };

/** The backoff after failed attempt number `attempt`, counted from 0. */
export const retryMs = (attempt: number, random: Random): number =>
  backoffMs(BETWEEN_ATTEMPTS, attempt, random);
