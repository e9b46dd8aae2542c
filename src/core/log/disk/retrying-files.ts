import { delay } from '../../../base/env/abortable.ts';
import { type Clock, FileError, type FileSystem, type Timers } from '../../../base/env/ports.ts';
import type { LogReporter } from '../log-reporter.ts';
import { ReadRetries } from './bad-sectors.ts';

/** The pause before the next try. */
const RETRY_MS = 50;
/** How often a lasting shortage is reported. */
const REPORT_MS = 10_000;

/**
 * Wraps a file system so that calls wait when the process or the system has too many open files.
 * Such a call has done nothing and damaged nothing, so it is repeated until a file handle is free.
 * The data directory stays in service. A read is also retried after EIO.
 *
 * @param giveBack closes idle files before each new try; returns false to give up
 */
export function retryingFiles(
  ports: { readonly files: FileSystem; readonly clock: Clock; readonly timers: Timers },
  reporter: LogReporter,
  giveBack: () => boolean,
): FileSystem {
  const { files, clock, timers } = ports;
  let reportedMs = Number.NEGATIVE_INFINITY;
  const report = (shortage: FileError): void => {
    const nowMs = clock.monotonicMs();
    if (nowMs - reportedMs < REPORT_MS) return;
    reportedMs = nowMs;
    reporter.warn(
      { err: shortage },
      'waiting for a free file handle: allow this process to open more files, or lower log.open.writers.max',
    );
  };
  const retried = async <T>(work: () => Promise<T>): Promise<T> => {
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (!isShortage(error) || !giveBack()) throw error;
        report(error);
        await delay(RETRY_MS, timers);
      }
    }
  };
  const reads = new ReadRetries(timers);
  return {
    open: async (path, mode) => reads.wrap(await retried(() => files.open(path, mode))),
    readFile: (path) => retried(() => reads.read(() => files.readFile(path))),
    list: (path) => retried(() => files.list(path)),
    stat: (path) => files.stat(path),
    makeDirectory: (path) => files.makeDirectory(path),
    rename: (from, to) => files.rename(from, to),
    removeFile: (path) => files.removeFile(path),
    removeDirectory: (path) => files.removeDirectory(path),
    syncDirectory: (path) => retried(() => files.syncDirectory(path)),
    space: (path) => files.space(path),
  };
}

const isShortage = (error: unknown): error is FileError =>
  error instanceof FileError && (error.code === 'EMFILE' || error.code === 'ENFILE');
