import { VarveError } from '../client/errors.ts';
import { FileError } from '../env/ports.ts';
import { RefusedError } from '../object-store/store.ts';
import type { BackupDeps } from './copies.ts';

// How commands that run for months treat failures: continuous backups, and a standby's follower.

/** A warning that keeps coming is repeated so often. */
const REPEAT_MS = 10 * 60_000;

export const isRefusal = (error: Error): boolean =>
  error instanceof RefusedError ||
  (error instanceof FileError && ['EACCES', 'EPERM', 'EROFS', 'ENOTDIR'].includes(error.code)) ||
  (VarveError.is(error) && !error.retriable);

export function withoutRepeats({ cluster, warn }: BackupDeps): (text: string) => void {
  const toldMs = new Map<string, number>();
  return (text) => {
    const nowMs = cluster.env.clock.monotonicMs();
    for (const [each, ms] of toldMs) if (nowMs - ms >= REPEAT_MS) toldMs.delete(each);
    // Each attempt gives its files other names.
    const kind = text.replace(/((leases|packs)\/\S+|\S+\.page\S*)(?=.*: )/, '');
    if (toldMs.has(kind)) return;
    toldMs.set(kind, nowMs);
    warn(text);
  };
}
