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
import type { Copier, ImportDeps } from './copier.ts';
import { type KafkaGroup, readGroups } from './source/groups.ts';
import { forAll } from './source/read-logs.ts';
import type { Verifier } from './verifier.ts';

/** Kafka must not change for this long. */
const QUIET_MS = 1_000;
const BETWEEN_LOOKS_MS = 250;
const GROUPS_AT_A_TIME = 16;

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
      const moment = await copier.endure(() => prepare(deps));
      await open(deps, moment);
      return moment;
    } catch (error) {
      if (!(error instanceof Obstacle)) throw error;
      deps.onWait(error.message);
    }
  }
}

async function prepare(deps: CutOverDeps): Promise<Moment> {
  const { cluster, copier } = deps;
  const { clock, timers } = cluster.env;
  const { image } = await cluster.snapshot();
  const { restoreEpoch = 0 } = image;
  await copier.copySettings(image);
  const before = await look(deps);
  const quietFromMs = clock.monotonicMs();
  try {
    await forAll(before.groups, GROUPS_AT_A_TIME, (group) => commit(deps, group, restoreEpoch));
  } catch (error) {
    // The epoch fences a run that hung. The next attempt finds out whose topics have opened.
    if (((await cluster.snapshot()).image.restoreEpoch ?? 0) === restoreEpoch) throw error;
    throw new StaleError('another restore or import has ended meanwhile');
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

/** @throws Obstacle while Kafka is visibly in use */
async function look({ kafka, copier, verifier, skippedGroups }: CutOverDeps): Promise<Moment> {
  const all = await readGroups(kafka, new Set(copier.topics.map(({ name }) => name)));
  const groups = all.groups.filter(({ groupId }) => !skippedGroups.includes(groupId));
  const verified = await verifier.round();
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

/** Each topic remembers Kafka's ends, so that a later run can name what was written there since. */
async function open({ cluster, copier }: CutOverDeps, { ends }: Moment): Promise<void> {
  for (const some of partsOf([...copier.topics.entries()]))
    await copier.endure(() =>
      cluster.callAny(backupMethods.finishRestore, {
        topicIds: some.map(([, { topicId }]) => topicId),
        origins: some.map(([at, { copies }]) => ({
          topicId: copies[0]!.place.topicId,
          ends: [...ends[at]!],
        })),
      }),
    );
}
