import { isDeepStrictEqual } from 'node:util';
import { StaleError } from '../backup/cluster.ts';
import { BackupError } from '../backup/errors.ts';
import { callCoordinator } from '../backup/restore/write-progress.ts';
import { partsOf } from '../client/cluster/leader-calls.ts';
import { VarveError } from '../client/errors.ts';
import { delay } from '../env/abortable.ts';
import { partitionName } from '../model/ids.ts';
import { nameList } from '../model/name-list.ts';
import { backupMethods, groupMethods } from '../rpc/api/services.ts';
import { type Copier, closedTopic, type ImportDeps } from './copier.ts';
import { type KafkaGroup, readGroups } from './source/groups.ts';
import { forAll } from './source/read-logs.ts';
import type { Verifier } from './verifier.ts';

/** Kafka must not change for this long. */
const QUIET_MS = 1_000;
const BETWEEN_LOOKS_MS = 250;
const GROUPS_AT_A_TIME = 16;
const OVERTAKEN = 'another restore or import is ending at the same time';

export interface CutOverDeps extends ImportDeps {
  readonly copier: Copier;
  readonly verifier: Verifier;
  readonly skippedGroups: readonly string[];
  /** Is told what holds the cut-over up. */
  onWait(obstacle: string): void;
}

/** Kafka at one moment, with a verified copy of all its records. */
export interface Moment {
  readonly ends: readonly (readonly number[])[];
  readonly groups: readonly KafkaGroup[];
}

/** Something that the operator or time must change. */
class Obstacle extends Error {}

/** Waits until Kafka is quiet, gives the groups their offsets, and opens the topics. */
export async function cutOver(deps: CutOverDeps): Promise<Moment> {
  const { cluster, copier } = deps;
  for (; ; await delay(BETWEEN_LOOKS_MS, cluster.env.timers, cluster.signal)) {
    try {
      return await copier.endure(async () => await open(deps, await prepare(deps)));
    } catch (error) {
      if (!(error instanceof Obstacle)) throw error;
      deps.onWait(error.message);
    }
  }
}

async function prepare(deps: CutOverDeps): Promise<Moment> {
  const { cluster, copier } = deps;
  const { clock, timers } = cluster.env;
  await copier.copySettings((await cluster.snapshot()).image);
  const { ends } = await look(deps);
  const quietFromMs = clock.monotonicMs();
  const restoreEpoch = await fenceOtherRuns(deps);
  const before = { ends, groups: await groupsOf(deps) };
  try {
    await forAll(before.groups, GROUPS_AT_A_TIME, (group) => commit(deps, group, restoreEpoch));
  } catch (error) {
    if ((await epochOf(deps)) === restoreEpoch) throw error;
    throw new StaleError(OVERTAKEN);
  }
  await copier.refresh();
  await delay(Math.max(0, quietFromMs + QUIET_MS - clock.monotonicMs()), timers, cluster.signal);
  const after = await look(deps);
  const written = copier.topics.filter(
    (_, at) => !isDeepStrictEqual(before.ends[at], after.ends[at]),
  );
  if (written.length > 0) throw writtenTo(written.map(({ name }) => name));
  const moved = after.groups.filter((group, at) => !isDeepStrictEqual(group, before.groups[at]));
  if (!isDeepStrictEqual(before.groups, after.groups))
    throw new Obstacle(
      `groups still commit offsets in Kafka: ${nameList(moved.map(({ groupId }) => groupId))}`,
    );
  return after;
}

/** Raises the restore epoch, so that a run that has read offsets before can no longer write them. */
async function fenceOtherRuns(deps: CutOverDeps): Promise<number> {
  const raised = (await epochOf(deps)) + 1;
  await deps.cluster.callAny(backupMethods.finishRestore, { topicIds: [], origins: [] });
  if ((await epochOf(deps)) === raised) return raised;
  throw new StaleError(OVERTAKEN);
}

/** @throws BackupError if another run has opened the topics */
async function epochOf({ cluster, copier }: CutOverDeps): Promise<number> {
  const { image } = await cluster.snapshot();
  for (const topic of copier.topics) closedTopic(image, topic);
  return image.restoreEpoch ?? 0;
}

async function groupsOf({ kafka, copier, skippedGroups }: CutOverDeps): Promise<KafkaGroup[]> {
  const { groups } = await readGroups(kafka, new Set(copier.topics.map(({ name }) => name)));
  return groups.filter(({ groupId }) => !skippedGroups.includes(groupId));
}

/** @throws Obstacle while Kafka is visibly in use */
async function look(deps: CutOverDeps): Promise<Moment> {
  const { copier, verifier } = deps;
  const groups = await groupsOf(deps);
  const verified = await verifier.verify();
  const busy = groups.filter(({ isBusy }) => isBusy).map(({ groupId }) => groupId);
  if (busy.length > 0)
    throw new Obstacle(
      `groups have members in Kafka: ${nameList(busy)}; one that was killed stays until its session ends`,
    );
  const behind = copier.copies.filter((copy) => verified.get(copy) !== copy.span.end);
  const open = behind
    .filter(({ span }) => span.stable < span.end)
    .map(({ place }) => partitionName(place));
  if (open.length > 0)
    throw new Obstacle(
      `a transaction is open in Kafka in ${nameList(open)}; if it hangs, abort it with kafka-transactions.sh`,
    );
  if (behind.length > 0) throw writtenTo(behind.map(({ place }) => place.topic));
  return { ends: copier.topics.map(({ copies }) => copies.map(({ span }) => span.end)), groups };
}

const writtenTo = (topics: readonly string[]): Obstacle =>
  new Obstacle(`producers still write to Kafka: ${nameList([...new Set(topics)])}`);

async function commit(
  { cluster, copier }: CutOverDeps,
  { groupId, offsets: all }: KafkaGroup,
  restoreEpoch: number,
): Promise<void> {
  const topics = new Map(copier.topics.map((topic) => [topic.name, topic]));
  const withIds = all.map((each) => {
    const { topicId, copies } = topics.get(each.topic)!;
    const end = copies[each.partition]?.end ?? 0;
    if (each.offset <= end) return { ...each, topicId };
    throw new BackupError(
      `group ${groupId} has offset ${each.offset} in ${partitionName(each)}, which ends at ${end}, so it would skip records; reset it in Kafka, or add --skip-group ${groupId}`,
    );
  });
  for (const offsets of partsOf(withIds))
    await callCoordinator(
      cluster,
      groupMethods.resetOffsets,
      { groupId, offsets, restoreEpoch },
      (response) => response.offsets,
    ).catch((error) => {
      if (!VarveError.is(error) || error.code !== 'NON_EMPTY_GROUP') throw error;
      throw new Obstacle(
        `members of group ${groupId} already subscribe to these topics in Varve, and would miss their offsets; stop them`,
      );
    });
}

/**
 * Each topic remembers Kafka's ends, so that a later run can name what was written there since. The
 * moment does not outlast an outage of Varve, as the clients may go back to Kafka meanwhile.
 */
async function open({ cluster, copier }: CutOverDeps, moment: Moment): Promise<Moment> {
  for (const [part, some] of partsOf([...copier.topics.entries()]).entries()) {
    const request = {
      topicIds: some.map(([, { topicId }]) => topicId),
      origins: some.map(([at, { copies }]) => ({
        topicId: copies[0]!.place.topicId,
        ends: [...moment.ends[at]!],
      })),
    };
    const send = () => cluster.callAny(backupMethods.finishRestore, request);
    // Once some topics are open, there is no way back.
    await (part > 0 ? copier.endure(send) : send()).catch(async (error: unknown) => {
      const { image } = await copier.endure(() => cluster.snapshot());
      if (image.topics.get(request.topicIds[0]!)?.restore?.isRunning !== false) throw error;
    });
  }
  return moment;
}
