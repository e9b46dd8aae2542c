import { getEventListeners } from 'node:events';
import { nodeCaller } from '../../../src/base/model/caller.ts';
import { nodeId, partitionName } from '../../../src/base/model/ids.ts';
import { adminMethods } from '../../../src/base/rpc/api/services.ts';
import { RpcError } from '../../../src/base/rpc/transport.ts';
import { deletedTopics, isActive } from '../../../src/core/metadata/image.ts';
import { hostOf, type ServerCluster } from '../../support/server-cluster.ts';
import { type Violation, violationsOf } from '../checkers/all.ts';
import { ClusterFaults } from './cluster-faults.ts';
import { type ClusterLoad, recordsLoad } from './cluster-load.ts';
import { type ClusterPlan, SCRUB_MS, VOTERS } from './cluster-plan.ts';
import { ClusterWorld, type Print, textOf } from './cluster-world.ts';
import { compareReplicas } from './compare-replicas.ts';
import { HealthChecks } from './health-checks.ts';
import { dependingOn, FREE_BYTES } from './sick-nodes.ts';
import { hasTinyBudget } from './tiny-budgets.ts';

export interface ClusterResult {
  readonly seed: number;
  readonly violations: readonly Violation[];
  /** Whatever occurred, by name. */
  readonly counts: ReadonlyMap<string, number>;
  readonly acknowledged: number;
  readonly operations: number;
  readonly faults: number;
  readonly virtualMs: number;
  /** The same for every run of a seed. */
  readonly traceHash: string;
}

/** A seed in which less happens is void. */
export const LEAST = { acknowledged: 150, operations: 500, faults: 20 };

/** When all is healed, within so long all serve, and all replicas are in sync. */
const HEALING_MS = 30_000;
/** And within so long everybody who waits is answered. */
const FINISHING_MS = 180_000;
/** With a tiny budget, a partition runs one job at a time, and waits out each of its retries. */
const finishingMs = (world: ClusterWorld): number => (hasTinyBudget(world) ? 4 : 1) * FINISHING_MS;
/** Then everybody has heard of everything. */
const CALM_MS = 1_000;
/** One of this many seeds ends with lasting faults, which take a minute of virtual time. */
const LASTING_EVERY = 5;
const STEP_MS = 250;
/** How long a node stays cut off after it was fenced. */
const DEPOSED_MS = 2_000;

/** A cluster under a plan: faults first, then none, and all has to be whole again. */
export async function runPlan(
  plan: ClusterPlan,
  print: Print | null = null,
  loadOf: (world: ClusterWorld) => ClusterLoad = recordsLoad,
): Promise<ClusterResult> {
  const world = new ClusterWorld(plan, print);
  world.names.prepare(plan);
  const faults = new ClusterFaults(world);
  const load = loadOf(world);
  const health = new HealthChecks(world);
  const { history, cluster } = world;
  const failures: Violation[] = [];
  const onRejection = (error: unknown): void => {
    failures.push({ checker: 'unhandled rejection', problem: textOf(error) });
  };
  process.on('unhandledRejection', onRejection);
  try {
    await play(plan, world, faults, load, load.checksHealth ? health : undefined);
  } catch (error) {
    failures.push({ checker: 'progress', problem: textOf(error) });
  } finally {
    process.off('unhandledRejection', onRejection);
    forgetDeadProcesses();
  }
  for (const problem of world.names.findings())
    failures.unshift({ checker: 'nothing reaches another cluster', problem });
  for (const error of cluster.errors)
    failures.push({ checker: 'no error', problem: textOf(error) });
  const { acknowledged, operations } = load;
  const counts = countLines(cluster);
  for (const [kind, count] of faults.done) counts.set(`fault ${kind}`, count);
  for (const [name, count] of [...load.counts(), ...health.counts]) counts.set(name, count);
  counts.set('copies refused', world.copies.outcomes.refused);
  counts.set('copies that served apart', world.copies.outcomes.served);
  counts.set('disks replaced', world.replacedDisks);
  return {
    seed: plan.seed,
    violations: [...load.violations(), ...health.violations, ...failures, ...violationsOf(history)],
    counts,
    acknowledged,
    operations,
    faults: faults.count,
    virtualMs: world.nowMs,
    traceHash: `${cluster.scheduler.traceHash.toString(16)}-${acknowledged}-${history.reads.length}`,
  };
}

/**
 * All nodes share this signal, which never aborts. The listeners of crashed ones would keep each
 * seed in memory.
 */
function forgetDeadProcesses(): void {
  const { signal } = nodeCaller;
  for (const listener of getEventListeners(signal, 'abort'))
    signal.removeEventListener('abort', listener as () => void);
}

/** How often nodes have said what. */
function countLines({ nodes }: ServerCluster): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { log } of nodes.values()) {
    for (const { message } of log) counts.set(message, (counts.get(message) ?? 0) + 1);
  }
  return counts;
}

/** Why a seed says nothing, or `null`. */
export function voidReason({ acknowledged, operations, faults }: ClusterResult): string | null {
  if (acknowledged < LEAST.acknowledged) return `${acknowledged} records were acknowledged`;
  if (operations < LEAST.operations) return `there were ${operations} operations`;
  return faults < LEAST.faults ? `there were ${faults} faults` : null;
}

async function play(
  plan: ClusterPlan,
  world: ClusterWorld,
  faults: ClusterFaults,
  load: ClusterLoad,
  health: HealthChecks | undefined,
): Promise<void> {
  const { cluster } = world;
  for (const id of world.ids) world.start(id);
  await within(world, HEALING_MS, 'not all nodes serve', () => isServing(world));
  let isFinished = false;
  const running = load.run().finally(() => {
    isFinished = true;
  });
  running.catch(() => {});
  faults.schedule(plan.faults);
  await cluster.pass(plan.shape.stormMs);
  // A move that has drawn the voter which stays never takes place, nor a bad sector without records.
  const least = Math.min(
    LEAST.faults,
    plan.faults.filter(({ kind }) => kind !== 'move' && kind !== 'bad sector').length,
  );
  while (faults.count < least) await cluster.pass(STEP_MS);
  faults.heal();
  world.note(() => 'ALL IS HEALED');
  await (load.recover?.() ?? recover(plan, world, faults));
  await within(
    world,
    finishingMs(world),
    () => ['too little is done', ...load.lacking].join(', '),
    () =>
      // Only an error ends a load so early.
      isFinished ||
      (load.acknowledged >= LEAST.acknowledged &&
        load.operations >= LEAST.operations &&
        load.lacking.length === 0),
  );
  world.endLoad();
  await within(
    world,
    finishingMs(world),
    () => `not everybody was answered: ${load.busy.join(', ')}`,
    () => isFinished,
  );
  await running;
  // Only the scrubber finds damage in records that nobody reads.
  await cluster.pass(CALM_MS + (plan.shape.rottingId === null ? 0 : SCRUB_MS));
  let isRead = false;
  const reading = load.readAll().finally(() => {
    isRead = true;
  });
  reading.catch(() => {});
  await within(
    world,
    finishingMs(world),
    () => `not everything can be read: ${load.busy.join(', ')}`,
    () => isRead,
  );
  await reading;
  await untilInSync(world);
  await (load.checkRest?.() ?? checkVoters(world));
  await health?.expectNoProblem();
  const lost = rottedAlone(plan, world);
  for (const id of world.ids) await cluster.stop(id);
  world.history.findings.push(
    ...(await compareReplicas(cluster, world.ids, load.compacted, lost)),
    ...load.inspect(),
  );
  if (plan.seed % LASTING_EVERY === 0) await health?.expectBlocksNamed();
}

async function recover(
  plan: ClusterPlan,
  world: ClusterWorld,
  faults: ClusterFaults,
): Promise<void> {
  await within(world, HEALING_MS, 'not all nodes serve', () => isServing(world));
  await untilInSync(world);
  // Such a command would take the node that is cut off for the stopped one that it names.
  await within(world, HEALING_MS, 'a disk is being replaced', () => faults.replacing === 0);
  // While a vote passes on, the quorum cannot spare a node.
  await within(world, HEALING_MS, 'a vote is owed', () =>
    world.ids.every((id) => world.cluster.node(id).server?.image.repair?.owedVote === undefined),
  );
  const alone = await isolateOne(plan, world);
  // That node still takes its replicas for in sync.
  await untilInSync(world, alone === 1 ? 2 : 1);
  await degradeOne(plan, world);
}

/**
 * In the storm too little works for a deposed leader to fall behind while clients still reach it.
 */
async function isolateOne({ seed }: ClusterPlan, world: ClusterWorld): Promise<number> {
  const { cluster, ids } = world;
  const alone = ids[seed % ids.length]!;
  world.note(() => `node ${alone} is cut off from the other nodes`);
  for (const id of ids) if (id !== alone) cluster.wires.cut(hostOf(alone), hostOf(id));
  const witness = cluster.node(alone === 1 ? 2 : 1);
  await within(
    world,
    HEALING_MS,
    `node ${alone} is not fenced`,
    () => !isActive(witness.server?.image.brokers.get(nodeId(alone))),
  );
  await cluster.pass(DEPOSED_MS);
  cluster.wires.mend();
  return alone;
}

/** In the storm a node seldom lives long enough for the others to work around its disk. */
async function degradeOne({ faults }: ClusterPlan, world: ClusterWorld): Promise<void> {
  const fault = faults.find(
    ({ kind }) => kind === 'throttled disk' || kind === 'disk at its reserve',
  );
  if (fault === undefined) return;
  const id = world.ids[fault.draw % world.ids.length]!;
  const disk = world.cluster.node(id).machine.disk.faults;
  const setSick = (isSick: boolean): void => {
    if (fault.kind === 'throttled disk') disk.syncDelayMs = isSick ? 400 : 0;
    else disk.spaceLeft = isSick ? FREE_BYTES : Infinity;
  };
  world.note(() => `node ${id} alone has a ${fault.kind}`);
  setSick(true);
  await within(
    world,
    HEALING_MS,
    () => `${dependingOn(world, id)} still wait for the ${fault.kind} of node ${id}`,
    () => dependingOn(world, id).length === 0,
  );
  setSick(false);
  await untilInSync(world, id === 1 ? 2 : 1);
}

/**
 * A partition that is made while two of its brokers are down has one copy. If that rots, it rightly
 * waits for an operator. Only those of deleted topics can be left by now, as all others are in
 * sync.
 */
function rottedAlone({ shape }: ClusterPlan, { cluster, ids }: ClusterWorld): Set<string> {
  const names = deletedTopics(cluster.node(ids[0]!).server!.image).flatMap(({ name, partitions }) =>
    partitions.flatMap(({ leader, isr, eligible }, partition) =>
      leader === null && `${[...isr, ...eligible]}` === `${shape.rottingId}`
        ? partitionName({ topic: name, partition })
        : [],
    ),
  );
  return new Set(names);
}

/** No vote is lost. That of a node which was away while days passed may have gone to another. */
async function checkVoters({ cluster }: ClusterWorld): Promise<void> {
  const { members } = await cluster.call(1, adminMethods.describeQuorum, {});
  const voters = members.filter(({ voter }) => voter).map(({ nodeId }) => nodeId);
  if (voters.length !== VOTERS.length) throw new Error(`the voters are ${voters}`);
}

const isServing = ({ cluster, ids }: ClusterWorld): boolean =>
  ids.every((id) => cluster.nodes.get(id)?.server !== undefined);

async function within(
  { cluster }: ClusterWorld,
  maxMs: number,
  complaint: string | (() => string),
  condition: () => boolean,
): Promise<void> {
  const endMs = cluster.scheduler.nowMs + maxMs;
  while (!condition()) {
    if (cluster.scheduler.nowMs > endMs) {
      const what = typeof complaint === 'string' ? complaint : complaint();
      throw new Error(`${what} after ${maxMs} ms without a fault`);
    }
    await cluster.pass(STEP_MS);
  }
}

/** All replicas of all partitions are in sync, and somebody leads. */
async function untilInSync(world: ClusterWorld, asked = world.ids[0]!): Promise<void> {
  const { cluster } = world;
  const endMs = cluster.scheduler.nowMs + HEALING_MS;
  for (;;) {
    const behind = await notInSync(world, asked);
    if (behind.length === 0) return;
    if (cluster.scheduler.nowMs > endMs) {
      throw new Error(`not in sync after ${HEALING_MS} ms without a fault: ${behind.join(', ')}`);
    }
    await cluster.pass(STEP_MS);
  }
}

async function notInSync({ cluster }: ClusterWorld, asked: number): Promise<string[]> {
  try {
    const { topics } = await cluster.call(asked, adminMethods.describeTopics, { names: [] });
    return topics.flatMap(({ name, partitions }) =>
      partitions
        .filter(
          ({ replicaIds, isrIds, leaderId }) =>
            leaderId === -1 || isrIds.length < replicaIds.length,
        )
        .map(
          ({ isrIds, leaderId, partition }) =>
            `${name}-${partition} has leader ${leaderId}, in sync ${isrIds}`,
        ),
    );
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    return [error.message];
  }
}
