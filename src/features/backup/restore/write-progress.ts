import { forEachLimited } from '../../../base/env/concurrency.ts';
import { partitionName } from '../../../base/model/ids.ts';
import { backupMethods, groupMethods } from '../../../base/rpc/api/services.ts';
import type {
  CommittedOffset,
  DeleteOffsetsRequest,
  ResetOffsetsRequest,
} from '../../../base/rpc/generated/varve/v1/group.ts';
import type { Method } from '../../../base/rpc/method.ts';
import { CoordinatorCalls, groupCoordinator } from '../../../client/cluster/coordinator-calls.ts';
import { partsOf } from '../../../client/cluster/leader-calls.ts';
import { errorOfMessage, VarveError } from '../../../client/errors.ts';
import type { Chunk } from '../../queues/rules/job-chunks.ts';
import type { Cluster } from '../cluster.ts';
import { BackupError } from '../errors.ts';
import { AT_A_TIME } from '../transfer.ts';
import type { Target } from './fill-partition.ts';
import type { GroupPlan } from './plan-groups.ts';
import type { QueueStep } from './plan-queues.ts';

const COMMIT_MS = 60_000;
/** The jobs of one request. */
const JOB_BYTES = 256 * 1024;

/** Members are not restored: they join again. */
export async function writeOffsets(
  cluster: Cluster,
  groups: readonly GroupPlan[],
  targets: ReadonlyMap<string, Target>,
  restoreEpoch: number,
): Promise<void> {
  await forEachLimited(groups, 4 * AT_A_TIME, async (plan) => {
    const group = { groupId: plan.group, restoreEpoch };
    for (const partitions of partsOf(plan.staleOffsets))
      await removeOffsets(cluster, { ...group, partitions });
    const all = plan.offsets.map((each) => ({
      ...each,
      topicId: targets.get(each.topic)!.topicId,
    }));
    for (const offsets of partsOf(all)) await commit(cluster, { ...group, offsets });
  });
}

export async function removeOffsets(
  cluster: Cluster,
  request: DeleteOffsetsRequest,
): Promise<void> {
  try {
    await callCoordinator(cluster, groupMethods.deleteOffsets, request, (all) => all.partitions);
  } catch (error) {
    // A group ends with its last offset, so a repeated request may not find it.
    if (!VarveError.is(error) || error.code !== 'GROUP_ID_NOT_FOUND') throw error;
  }
}

async function commit(cluster: Cluster, request: ResetOffsetsRequest): Promise<void> {
  try {
    await callCoordinator(cluster, groupMethods.resetOffsets, request, (all) => all.offsets);
  } catch (error) {
    if (!VarveError.is(error) || error.code !== 'NON_EMPTY_GROUP') throw error;
    throw new BackupError(
      `group ${request.groupId} has members, so it cannot get its offsets; stop them and run the command again, or add --records-only to give up all offsets, queue progress and scheduled records. Until then the restored topic keeps its name and refuses all clients`,
    );
  }
}

export async function callCoordinator<Request extends { readonly groupId: string }, Response>(
  { env, channels, signal }: Cluster,
  method: Method<Request, Response>,
  request: Request,
  outcomesOf: (response: Response) => readonly CommittedOffset[],
): Promise<Response> {
  const { groupId } = request;
  const check = (response: Response): void => {
    const failed = outcomesOf(response).find(({ error }) => error !== undefined);
    if (failed) throw errorOfMessage(failed.error!, `group ${groupId}, ${partitionName(failed)}`);
  };
  const calls = new CoordinatorCalls(COMMIT_MS, env, channels);
  return await calls.ask(groupCoordinator(groupId), method, request, { signal, check });
}

export async function writeJobs(
  cluster: Cluster,
  queues: readonly QueueStep[],
  targets: ReadonlyMap<string, Target>,
): Promise<void> {
  const places = queues.flatMap(({ queue, topic, partitions }) => {
    const { topicId } = targets.get(topic)!;
    return partitions.map((jobs, partition) => ({ queue, topicId, partition, ...jobs }));
  });
  await forEachLimited(places, 4 * AT_A_TIME, async (place) => {
    for (const some of inRequests(place.chunks))
      await cluster.retry(() =>
        cluster.callAny(backupMethods.restoreJobs, { ...place, chunks: some }),
      );
  });
}

/** At least one. */
function* inRequests(chunks: readonly Chunk[]): Iterable<Chunk[]> {
  let some: Chunk[] = [];
  let bytes = 0;
  for (const chunk of chunks) {
    some.push(chunk);
    // The decoder of a request charges this much for each entry.
    bytes += chunk.jobs.length + 256;
    if (bytes < JOB_BYTES) continue;
    yield some;
    [some, bytes] = [[], 0];
  }
  yield some;
}
