import { offset } from '../../../base/model/ids.ts';
import { DamageError } from '../../../base/object-store/store.ts';
import { LeaderEpochs } from '../../../core/log/format/leader-epochs.ts';
import type { TierPointer } from '../../../core/metadata/tiers.ts';
import { type EpochLog, reaches } from '../../../core/replication/divergence.ts';
import { endOf, type Root } from '../format/manifest.ts';
import { isKind, numberIn } from '../format/object-names.ts';
import type { PartitionObjects } from '../partition-objects.ts';

/** Whether a log has the same records as a root before an offset. */
export const agreesWith = (
  log: EpochLog,
  { epochs }: Pick<Root, 'epochs'>,
  endOffset: number,
): boolean =>
  reaches(log, { endOffset, lastEpoch: new LeaderEpochs(epochs).epochAt(offset(endOffset - 1)) });

/**
 * Finds the newest whole root that has the records of a log before `evictedTo`. It stands in for a
 * root that is lost, or that is too old as the metadata were set back.
 */
export async function findOtherRoot(
  objects: PartitionObjects,
  { sweep }: TierPointer,
  log: EpochLog,
  evictedTo: number,
): Promise<{ readonly root: Root; readonly revision: number } | undefined> {
  const listed = await objects.bucket.list(objects.folder);
  // A sweep may be removing the objects of older roots.
  const isSafe = (name: string): boolean =>
    name === sweep?.root || numberIn(name) > (sweep?.revision ?? 0);
  const names = [...listed.keys()].filter((name) => isKind(name, 'root') && isSafe(name));
  for (const name of names.sort().reverse()) {
    try {
      const root = await objects.root(name);
      if (endOf(root) < evictedTo || root.startOffset >= evictedTo) continue;
      if (!agreesWith(log, root, (await objects.chunkAt(root, evictedTo - 1)).endOffset)) continue;
      const isWhole = (await objects.namesUnder(name)).values().every((each) => listed.has(each));
      if (isWhole) return { root, revision: numberIn(names[0]!) };
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
    }
  }
  return undefined;
}
