import { partitionName } from '../../base/model/ids.ts';
import { nameList } from '../../base/model/name-list.ts';
import { backupMethods, groupMethods } from '../../base/rpc/api/services.ts';
import { partsOf } from '../../client/cluster/leader-calls.ts';
import { VarveError } from '../../client/errors.ts';
import { StaleError } from '../backup/cluster.ts';
import { BackupError } from '../backup/errors.ts';
import { callCoordinator, removeOffsets } from '../backup/restore/write-progress.ts';
import { type Copier, closedTopic, type ImportDeps } from './copier.ts';
import type { GroupOffset, KafkaGroup } from './source/groups.ts';
import { forAll } from './source/read-logs.ts';

const GROUPS_AT_A_TIME = 16;
const OVERTAKEN = 'another restore or import is ending at the same time';

type Deps = ImportDeps & { readonly copier: Copier };

/** One attempt to write all offsets. */
interface Attempt extends Pick<Deps, 'cluster'> {
  readonly topics: ReadonlyMap<string, Copier['topics'][number]>;
  readonly restoreEpoch: number;
  readonly isTrial: boolean;
}

/** Something that the operator or time must change. */
export class Obstacle extends Error {}

/** Members of the group have already looked for their offsets. */
class InUse extends Error {}

/**
 * Makes the offsets of Varve's groups in the closed topics equal to those that `read` gives.
 * Whatever else an earlier attempt has written there is removed.
 *
 * @param isTrial also writes offsets that are equal already, which keeps them from expiring
 */
export async function writeOffsets(
  deps: Deps,
  read: () => Promise<readonly KafkaGroup[]>,
  isTrial = false,
): Promise<readonly KafkaGroup[]> {
  const restoreEpoch = await fenceOtherRuns(deps);
  const groups = await read();
  // Only ends that are read after the offsets tell whether one is beyond its partition.
  await deps.copier.catchUp();
  const wanted = new Map(groups.map((group) => [group.groupId, group]));
  const topics = new Map(deps.copier.topics.map((topic) => [topic.name, topic]));
  const attempt = { cluster: deps.cluster, topics, restoreEpoch, isTrial };
  const usedIds: string[] = [];
  try {
    const { groups: known, errors } = await deps.cluster.client
      .admin()
      .listGroups(deps.cluster.limits);
    if (errors[0]) throw new StaleError(errors[0].message);
    const knownIds = new Set(known.map(({ groupId }) => groupId));
    const groupIds = [...new Set([...knownIds, ...wanted.keys()])];
    await forAll(groupIds, GROUPS_AT_A_TIME, async (groupId) => {
      const had = knownIds.has(groupId) ? await offsetsIn(attempt, groupId) : [];
      // One group in use must not hide another that Varve refuses.
      await writeGroup(attempt, groupId, had, wanted.get(groupId)?.offsets ?? []).catch((error) => {
        if (!(error instanceof InUse)) throw error;
        usedIds.push(groupId);
      });
    });
    if (usedIds.length > 0)
      throw new Obstacle(
        `members already subscribe to these topics in Varve, and would miss their offsets; stop those of ${nameList(usedIds.sort())}`,
      );
  } catch (error) {
    if ((await epochOf(deps)) === restoreEpoch) throw error;
    throw new StaleError(OVERTAKEN);
  }
  return groups;
}

/** Raises the restore epoch, so that a run that has read offsets before can no longer write them. */
async function fenceOtherRuns(deps: Deps): Promise<number> {
  const raised = (await epochOf(deps)) + 1;
  await deps.cluster.callAny(backupMethods.finishRestore, { topicIds: [], origins: [] });
  if ((await epochOf(deps)) === raised) return raised;
  throw new StaleError(OVERTAKEN);
}

/** @throws BackupError if another run has opened the topics */
async function epochOf({ cluster, copier }: Deps): Promise<number> {
  const { image } = await cluster.snapshot();
  for (const topic of copier.topics) closedTopic(image, topic);
  return image.restoreEpoch ?? 0;
}

/** What a group of Varve has in the closed topics. */
async function offsetsIn({ cluster, topics }: Attempt, groupId: string): Promise<GroupOffset[]> {
  try {
    const request = { groupId };
    const { offsets } = await callCoordinator(
      cluster,
      groupMethods.describeGroup,
      request,
      () => [],
    );
    return offsets.filter(({ topic }) => topics.has(topic));
  } catch (error) {
    // The import cannot have written to a group that it may not see.
    if (hasCode(error, 'GROUP_ID_NOT_FOUND', 'GROUP_AUTHORIZATION_FAILED')) return [];
    throw error;
  }
}

/** Most groups have not moved since the trial, and a write for each would lengthen the downtime. */
async function writeGroup(
  attempt: Attempt,
  groupId: string,
  had: readonly GroupOffset[],
  wanted: readonly GroupOffset[],
): Promise<void> {
  const { cluster, restoreEpoch, isTrial } = attempt;
  const kept = new Set(wanted.map(partitionName));
  for (const partitions of partsOf(had.filter((each) => !kept.has(partitionName(each)))))
    await removeOffsets(cluster, { groupId, partitions, restoreEpoch }).catch((error) => {
      throw hasCode(error, 'GROUP_SUBSCRIBED_TO_TOPIC', 'NON_EMPTY_GROUP') ? new InUse() : error;
    });
  const textOf = (each: GroupOffset): string =>
    `${partitionName(each)} ${each.offset} ${each.metadata}`;
  const stored = new Set(had.map(textOf));
  if (isTrial || wanted.some((each) => !stored.has(textOf(each))))
    await commit(attempt, groupId, wanted);
}

async function commit(
  { cluster, topics, restoreEpoch }: Attempt,
  groupId: string,
  all: readonly GroupOffset[],
): Promise<void> {
  const orSkip = `or add --skip-group ${groupId}`;
  const withIds = all.map((each) => {
    const { topicId, copies } = topics.get(each.topic)!;
    const end = copies[each.partition]?.span.end ?? 0;
    if (each.offset <= end) return { ...each, topicId };
    throw new BackupError(
      `group ${groupId} has offset ${each.offset} in ${partitionName(each)}, which ends at ${end}, so it would skip records; reset it in Kafka, ${orSkip}`,
    );
  });
  for (const offsets of partsOf(withIds))
    await callCoordinator(
      cluster,
      groupMethods.resetOffsets,
      { groupId, offsets, restoreEpoch },
      (response) => response.offsets,
    ).catch((error) => {
      if (!VarveError.is(error) || error.retriable) throw error;
      if (error.code === 'NON_EMPTY_GROUP') throw new InUse();
      const remedy =
        error.code === 'OFFSET_METADATA_TOO_LARGE' ? '; raise offset.metadata.max.bytes' : '';
      throw new BackupError(
        `Varve refuses the offsets of group ${groupId}: ${error.message}${remedy}, ${orSkip}`,
      );
    });
}

const hasCode = (error: unknown, ...codes: string[]): boolean =>
  VarveError.is(error) && codes.includes(error.code);
