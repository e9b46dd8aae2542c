import { delay } from '../../base/env/abortable.ts';
import type { Timer } from '../../base/env/ports.ts';
import { DamageError } from '../../base/object-store/store.ts';
import type { CreateDeps, Series } from './copies.ts';
import { continueSeries, leaseDeps } from './create.ts';
import { MismatchError } from './errors.ts';
import type { BadFile } from './file-walk.ts';
import { entriesOf, type Manifest } from './manifest.ts';
import { isOutOfSpace, pruneBackups } from './prune.ts';
import { thinning } from './prune-rules.ts';
import { isRefusal, withoutRepeats } from './unattended.ts';

export const RETRY_MS = 5_000;
/**
 * After this many backups the run checks that its files are there, and thins out the older ones.
 */
const UPKEEP_BACKUPS = 60;
/**
 * The upkeep of a long history lists millions of files. The pause after it is this many times as
 * long as it took, and at least `MIN_REST_MS`.
 */
const REST_FACTOR = 10;
const MIN_REST_MS = 30 * 60_000;
/** With a longer interval each backup checks its files, or a loss would go unnoticed for hours. */
const TRUSTING_MS = 60_000;
/**
 * A backup that did not fit copies all again, so the pause is this many times as long as it took.
 */
const NO_SPACE_FACTOR = 4;
const MAX_RETRY_MS = 10 * 60_000;
/** A backup that is this late is reported, and then again at this interval. */
const OVERDUE_MS = 5 * 60_000;

/** Backs up until the cluster's signal aborts. It throws only what no later attempt can mend. */
export async function backUpContinuously(
  given: CreateDeps,
  everyMs: number,
  onBackup: (manifest: Manifest) => Promise<void>,
): Promise<void> {
  const deps = { ...given, warn: withoutRepeats(given) };
  const { env, signal } = deps.cluster;
  const series: Series = { everyMs, trusted: undefined, damaged: new Set(), suspects: new Set() };
  let upkeep: Promise<void> | undefined;
  let restEndMs = 0;
  const onBadFile = ({ name, folder }: Pick<BadFile, 'name' | 'folder'>): void => {
    series.damaged.add(name);
    series.suspects.add(folder);
  };
  const thin = async (nowMs: number, isLong: boolean): Promise<void> => {
    const beganMs = env.clock.monotonicMs();
    const options = { stays: thinning(nowMs), ...(isLong && { onBadFile }) };
    await pruneBackups(leaseDeps(deps), options).catch((error: Error) => {
      if (!signal?.aborted) deps.warn('older backups are not thinned out', error);
    });
    const endMs = env.clock.monotonicMs();
    restEndMs = endMs + Math.max(MIN_REST_MS, REST_FACTOR * (endMs - beganMs));
    upkeep = undefined;
  };
  // An attempt that hangs reports no failure, and one that keeps failing does not say for how long.
  let overdue: Timer | undefined;
  const expectBackup = (waitMs: number, sinceMs = env.clock.wallMs()): void => {
    overdue?.cancel();
    overdue = env.timers.after(waitMs, () => {
      given.warn(
        `no backup has completed since ${new Date(sinceMs).toISOString()}; a disaster would lose all newer records`,
      );
      expectBackup(OVERDUE_MS, sinceMs);
    });
  };
  expectBackup(everyMs + OVERDUE_MS);
  try {
    for (let made = 0; !signal?.aborted;) {
      const beganMs = env.clock.monotonicMs();
      let retryMs = Math.min(everyMs, RETRY_MS);
      const manifest = await continueSeries(deps, series).catch((error: Error): undefined => {
        if (signal?.aborted) return;
        if ((made === 0 && isRefusal(error)) || error instanceof MismatchError) throw error;
        if (isOutOfSpace(error))
          retryMs += Math.min(MAX_RETRY_MS, NO_SPACE_FACTOR * (env.clock.monotonicMs() - beganMs));
        if (error instanceof DamageError)
          onBadFile({ name: error.file, folder: error.file.replace(/[^/]*$/, '') });
        deps.warn('a backup has failed, and the command keeps trying', error);
      });
      series.trusted = everyMs <= TRUSTING_MS ? manifest : undefined;
      if (manifest !== undefined) {
        series.lastId = manifest.id;
        expectBackup(everyMs + OVERDUE_MS);
        await onBackup(manifest);
        const isLong = deps.archive.isLong(entriesOf(manifest.topics));
        made++;
        // Early, for a run that is often restarted. Backups go on meanwhile.
        if (isLong ? env.clock.monotonicMs() >= restEndMs : made % UPKEEP_BACKUPS === 10) {
          series.trusted = undefined;
          upkeep ??= thin(manifest.timeMs, isLong);
        }
      }
      const leftMs = Math.max(0, beganMs + everyMs - env.clock.monotonicMs());
      if (manifest !== undefined && leftMs === 0 && made > 1)
        deps.warn('a backup took longer than --every, so a disaster would lose more than that');
      const pauseMs = manifest === undefined ? retryMs : leftMs;
      await delay(pauseMs, env.timers, signal).catch(() => {});
    }
  } finally {
    overdue?.cancel();
    await upkeep;
  }
}
