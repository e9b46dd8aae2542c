import { forEachLimited } from '../../base/env/concurrency.ts';
import type { PendingSweep } from '../../core/metadata/tiers.ts';
import type { Bucket } from './bucket.ts';
import { isKind, numberIn, topicFolder } from './format/object-names.ts';
import type { Ownership } from './ownership.ts';
import type { PartitionObjects } from './partition-objects.ts';

const REMOVED_AT_A_TIME = 8;
const REMOVED_PER_CHECK = 1_000;

/**
 * Removes the objects up to a committed revision that its root does not name. No later root can
 * name them, so even a deposed leader sweeps safely. It also tells what the root names in vain.
 */
export async function sweepPartition(
  objects: PartitionObjects,
  { revision, root }: PendingSweep,
  ownership: Ownership,
): Promise<{
  readonly removed: number;
  readonly missing: readonly string[];
  readonly archived: readonly string[];
  readonly newest: number;
}> {
  const { bucket, folder } = objects;
  const kept = await objects.uncached.namesUnder(root);
  const listed = await bucket.list(folder);
  const garbage = [...listed.keys()].filter(
    (name) => numberIn(name) <= revision && !kept.has(name),
  );
  // Roots go first, so that a root which is there is whole.
  const { roots = [], rest = [] } = Object.groupBy(garbage, (name) =>
    isKind(name, 'root') ? 'roots' : 'rest',
  );
  for (const names of [roots, rest]) await removeAll(bucket, folder, names, ownership);
  const missing = [...kept].filter((name) => !listed.has(name));
  const archived = [...kept].filter((name) => {
    const { isArchived, isTemporary } = listed.get(name) ?? {};
    return isArchived || isTemporary;
  });
  const newest = listed.keys().reduce((max, name) => Math.max(max, numberIn(name) || 0), 0);
  return { removed: garbage.length, missing, archived, newest };
}

/** Removes all objects of a purged topic. */
export async function sweepTopic(
  bucket: Bucket,
  topicId: string,
  ownership: Ownership,
): Promise<void> {
  const folder = topicFolder(topicId);
  for (let count = REMOVED_PER_CHECK; count === REMOVED_PER_CHECK;) {
    const names = [...(await bucket.list(folder, { limit: REMOVED_PER_CHECK })).keys()];
    await removeAll(bucket, folder, names, ownership);
    count = names.length;
  }
  // A folder that is not mounted looks empty, too.
  await ownership.confirm();
}

async function removeAll(
  bucket: Bucket,
  folder: string,
  names: readonly string[],
  ownership: Ownership,
): Promise<void> {
  for (let at = 0; at < names.length; at += REMOVED_PER_CHECK) {
    await ownership.confirm();
    await forEachLimited(names.slice(at, at + REMOVED_PER_CHECK), REMOVED_AT_A_TIME, (name) =>
      bucket.remove(folder + name),
    );
  }
}
