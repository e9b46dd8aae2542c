import type { Clock } from '../env/ports.ts';

/**
 * Keeps warnings from flooding the log. The result is true at most once in `intervalMs` for each
 * key. Keys are never forgotten, so they must be constants.
 */
export function onceEvery(intervalMs: number, clock: Clock): (key?: string) => boolean {
  const quietUntilMs = new Map<string, number>();
  return (key = '') => {
    const nowMs = clock.monotonicMs();
    if (nowMs < (quietUntilMs.get(key) ?? nowMs)) return false;
    quietUntilMs.set(key, nowMs + intervalMs);
    return true;
  };
}
