import { FileError } from '../../base/env/ports.ts';
import { RefusedError, StoreError } from '../../base/object-store/store.ts';
import { VarveError } from '../../client/errors.ts';
import type { BackupDeps } from './copies.ts';

// How commands that run for months treat failures: continuous backups, and a standby's follower.

/** A warning that keeps coming is repeated so often. */
const REPEAT_MS = 10 * 60_000;

export const isRefusal = (error: Error): boolean =>
  error instanceof RefusedError ||
  (error instanceof FileError && ['EACCES', 'EPERM', 'EROFS', 'ENOTDIR'].includes(error.code)) ||
  (VarveError.is(error) && !error.retriable);

/** Each attempt gives its files other names, so the error of a file counts only by its code. */
function kindOf(error: Error): string {
  for (let link: unknown = error; link instanceof Error; link = link.cause) {
    if (link instanceof FileError) return link.code;
    if (link instanceof StoreError && link.answer !== undefined) return link.answer;
  }
  return error.message;
}

/** The function puts the message of `error` after the text. */
export function withoutRepeats({
  cluster,
  warn,
}: BackupDeps): (text: string, error?: Error) => void {
  const toldMs = new Map<string, number>();
  return (text, error) => {
    const nowMs = cluster.env.clock.monotonicMs();
    for (const [each, ms] of toldMs) if (nowMs - ms >= REPEAT_MS) toldMs.delete(each);
    const kind = error ? `${text}: ${kindOf(error)}` : text;
    if (toldMs.has(kind)) return;
    toldMs.set(kind, nowMs);
    warn(error ? `${text}: ${error.message}` : text);
  };
}
