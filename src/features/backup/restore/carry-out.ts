import { forEachLimited } from '../../../base/env/concurrency.ts';
import { backupMethods } from '../../../base/rpc/api/services.ts';
import { partsOf } from '../../../client/cluster/leader-calls.ts';
import type { Cluster } from '../cluster.ts';
import type { BackupDeps } from '../create.ts';
import { bytesOf } from '../manifest.ts';
import { AT_A_TIME } from '../transfer.ts';
import {
  bytesLeft,
  chunksLeft,
  type FillDeps,
  restorePartition,
  SMALL_BYTES,
  type Target,
} from './fill-partition.ts';
import type { Facts } from './inspect-target.ts';
import type { Decision } from './plan.ts';
import { writeMarkers } from './write-markers.ts';
import { writeState } from './write-state.ts';

const PIECE_BYTES = 4 * 1024 * 1024;

/** Topics stay closed to clients until the last step, and every step before it can be repeated. */
export async function carryOut(deps: BackupDeps, facts: Facts, decision: Decision): Promise<void> {
  // The state comes first, as it is quick, and may need the operator.
  const targets = await writeState(deps, facts, decision);
  await writeRecords(deps, targets);
  // Without topics the request still raises the restore epoch.
  for (const some of targets.length > 0 ? partsOf(targets) : [[]])
    await deps.cluster.callAny(backupMethods.finishRestore, {
      topicIds: some.map(({ topicId }) => topicId),
      origins: [],
    });
}

/** The bytes of batches for one request. */
export const pieceBytesOf = async ({ client }: Cluster): Promise<number> =>
  Math.min(PIECE_BYTES, (await client.admin().capabilities()).maxMessageBytes / 2);

export async function writeRecords(deps: FillDeps, targets: readonly Target[]): Promise<void> {
  const pieceBytes = Math.min(await pieceBytesOf(deps.cluster), deps.transfer.bytesPerSecond);
  const places = targets.flatMap((target) => target.limits.map((_, index) => ({ target, index })));
  for (const target of targets) deps.transfer.totalBytes += bytesLeft(target);
  const isSmall = ({ target, index }: (typeof places)[number]): boolean =>
    bytesOf(chunksLeft(target, index)) < SMALL_BYTES;
  // The second pass finds all partitions whole, unless a topic without fsync has lost records
  // meanwhile.
  for (let pass = 0; pass < 2; pass++)
    for (const [areSmall, some] of Map.groupBy(places, isSmall))
      await forEachLimited(some, areSmall ? 8 * AT_A_TIME : AT_A_TIME, ({ target, index }) =>
        restorePartition(deps, target, index, pieceBytes),
      );
  await forEachLimited(places, AT_A_TIME, async ({ target, index }) => {
    while (!(await writeMarkers(deps, target, index)))
      await restorePartition(deps, target, index, pieceBytes);
  });
}
