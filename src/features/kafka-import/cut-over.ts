import { isDeepStrictEqual } from 'node:util';
import { delay } from '../../base/env/abortable.ts';
import { partitionName } from '../../base/model/ids.ts';
import { nameList } from '../../base/model/name-list.ts';
import { backupMethods } from '../../base/rpc/api/services.ts';
import { partsOf } from '../../client/cluster/leader-calls.ts';
import type { Copier, ImportDeps } from './copier.ts';
import { type KafkaGroup, readGroups } from './source/groups.ts';
import type { Verifier } from './verifier.ts';
import { Obstacle, writeOffsets } from './write-offsets.ts';

/** Kafka must not change for this long. */
const QUIET_MS = 1_000;
const BETWEEN_LOOKS_MS = 250;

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

/** Writes the offsets once while the clients still run, so that what Varve refuses shows early. */
export async function tryOffsets(deps: CutOverDeps): Promise<void> {
  await deps.copier
    .endure(() => writeOffsets(deps, () => groupsOf(deps, false), true))
    .catch((error: unknown) => {
      if (!(error instanceof Obstacle)) throw error;
      deps.warn(error.message);
    });
}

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
  const before = { ends, groups: await writeOffsets(deps, () => groupsOf(deps, true)) };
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

async function groupsOf(
  { kafka, copier, skippedGroups }: CutOverDeps,
  requireStable: boolean,
): Promise<readonly KafkaGroup[]> {
  const topics = new Set(copier.topics.map(({ name }) => name));
  const { groups } = await readGroups(kafka, { topics, skippedGroups, requireStable });
  return groups;
}

/** @throws Obstacle while Kafka is visibly in use */
async function look(deps: CutOverDeps): Promise<Moment> {
  const { copier, verifier } = deps;
  const groups = await groupsOf(deps, true);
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
