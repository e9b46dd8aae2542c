import { utcText } from '../../../base/model/quantities.ts';
import { VarveError } from '../../../client/errors.ts';
import { activeStandby, type MetadataImage } from '../../../core/metadata/image.ts';
import type { Standby } from '../../../core/metadata/standby.ts';
import { timeOf } from '../archive.ts';
import type { Snapshot } from '../cluster.ts';
import { BackupError, MismatchError } from '../errors.ts';
import type { Manifest } from '../manifest.ts';

// Pure: which backup a standby may take, and when it is behind.

const LEAST_MAX_AGE_MS = 5 * 60_000;

/** A promotion is for good, and any other restore would take over the standby's topics. */
export function refuseStandby(image: MetadataImage): void {
  if (activeStandby(image) !== undefined)
    throw new VarveError(
      'POLICY_VIOLATION',
      'this cluster is a standby; "varve backup restore SOURCE" keeps it one with --follow, and opens it for good with --promote. Any other restore must wait for that, or go to another cluster',
    );
}

export function checkOriginal({ originalId, backup }: Standby, { id, clusterId }: Manifest): void {
  if (clusterId === originalId) return;
  const advice = backup === '' ? '' : `, promote with --backup ${backup}`;
  throw new MismatchError(
    `backup ${id} is of cluster ${clusterId}, and this standby follows ${originalId}; give the destination of that cluster${advice}, or use a new cluster`,
  );
}

/** Users and ACLs arrive only with the promotion, which anybody could begin in an open cluster. */
export function checkEnforced({ accessMode }: Snapshot, manifest: Manifest): void {
  if (manifest.accessMode === 'enforce' && accessMode !== 'enforce')
    throw new MismatchError(
      `the original enforces rights, and this cluster has access.mode=${accessMode}, so anybody could get its records; set access.mode=enforce here, and log in as an admin`,
    );
}

/**
 * A repeated promotion keeps its backup. `--backup` can replace that only until the standby has
 * moved to it, which is the way out if it is damaged.
 */
export function backupToPromote(
  { backup, promotion }: Standby,
  newest: string,
  asked: string | undefined,
): string {
  const id = asked ?? (promotion || newest);
  if (id < backup)
    throw new BackupError(
      `this standby has records of backup ${backup}, so it cannot go back to ${id}; promote that backup or a newer one, or restore into a new cluster`,
    );
  if (promotion !== '' && promotion === backup && id !== promotion)
    throw new BackupError(
      `a promotion has begun with backup ${promotion}, and cannot take another; to lose nothing, restore ${id} into a new cluster. Without --backup the command completes the promotion, which then lacks everything after ${promotion}`,
    );
  return id;
}

export const fromStandbyAdvice = ({ backup }: Standby): string =>
  `"varve backup restore --from-standby" promotes what the standby itself has, as of ${utcText(timeOf(backup))}`;

/** The lease of an interrupted promotion expires, and a prune leaves only newer backups then. */
export function checkNotPruned(
  standby: Standby,
  ids: readonly string[],
  asked: string | undefined,
): void {
  const { backup, promotion } = standby;
  const newest = ids.at(-1)!;
  if (promotion === '' || ids.includes(promotion) || newest < promotion) return;
  const canSwitch = promotion !== backup;
  if (canSwitch && asked !== undefined) return;
  const advice = canSwitch
    ? `promote the newest with --backup ${newest}`
    : `restore the newest backup, ${newest}, into a new cluster; or ${fromStandbyAdvice(standby)}`;
  throw new BackupError(
    `an interrupted promotion began with backup ${promotion}, and cannot complete because this source no longer has it (a prune may remove it after a day); if the source is right, ${advice}`,
  );
}

/** The original may have gone on since a promotion was interrupted, as after an abandoned switch. */
export function newerBackupWarnings({ backup, promotion }: Standby, newest: string): string[] {
  if (newest <= promotion) return [];
  const advice = promotion === backup ? 'restore it into a new cluster' : `add --backup ${newest}`;
  return [
    `this promotion has begun with backup ${promotion}, so it leaves out the newer backup ${newest}; to get that, ${advice}`,
  ];
}

/** Three intervals. The median ignores an outage, and a backup that was made by hand. */
export function maxAgeOf(ids: readonly string[]): number {
  const times = ids.slice(-4).map(timeOf);
  const gaps = times.slice(1).map((timeMs, at) => timeMs - times[at]!);
  const intervalMs = gaps.sort((a, b) => a - b)[(gaps.length - 1) >> 1] ?? 0;
  return Math.max(LEAST_MAX_AGE_MS, 3 * intervalMs);
}

/** An empty value drops a setting of the follower, as a new topic may refuse every value of it. */
export const configsToPromote = (
  { configs }: Standby,
  given: Standby['configs'] | undefined,
): Standby['configs'] =>
  Object.fromEntries(
    Object.entries({ ...configs, ...given }).filter(
      ([key, value]) => value !== '' || !Object.hasOwn(configs, key) || given?.[key] === undefined,
    ),
  );
