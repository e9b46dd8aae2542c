import { SimulatedRandom } from '../env/simulated-random.ts';
import type { ClusterPlan, ClusterShape, PlannedFault } from './cluster-plan.ts';
import type { ClusterWorld } from './cluster-world.ts';

const DAY_MS = 86_400_000;
const RETENTION = 'log.retention.ms';
/** Longer than the built-in retention, and shorter than the one that the careful files name. */
const PASSING_MS = 10 * DAY_MS;
/** Retention skips its first check after a jump of the clock. */
const CHECKS_MS = 5_000;

export interface Carelessness {
  /** The settings of these nodes lack the retention. */
  readonly omittingIds: readonly number[];
  /** The one node whose clock goes wrong by months. */
  readonly wrongClockId: number;
}

/** In half of the seeds some files lack the retention, and one node gets a wrong clock. */
export function withCarelessNodes(plan: ClusterPlan): ClusterPlan {
  const random = new SimulatedRandom(plan.seed).fork('careless nodes');
  if (random.chance(0.5)) return plan;
  const { nodes, stormMs, settings } = plan.shape;
  const carefulId = random.between(1, nodes);
  const others = Array.from({ length: nodes }, (_, at) => at + 1).filter((id) => id !== carefulId);
  const careless: Carelessness = {
    omittingIds: others.filter(() => random.chance(0.7)),
    wrongClockId: random.between(1, nodes),
  };
  const added = Array.from(
    { length: random.between(1, 2) },
    (): PlannedFault => ({
      atMs: random.between(1_000, stormMs),
      kind: 'wrong clock',
      draw: random.uint32(),
    }),
  );
  return {
    seed: plan.seed,
    faults: [...plan.faults, ...added].sort((a, b) => a.atMs - b.atMs),
    shape: {
      ...plan.shape,
      careless,
      // A leader whose clock is behind still takes records.
      settings: { ...settings, 'log.message.timestamp.after.max.ms': '1000d' },
    },
  };
}

/** The line of a node's settings that careless nodes lack. */
export const retentionLine = ({ careless }: ClusterShape, id: number): Record<string, string> =>
  careless === undefined || careless.omittingIds.includes(id) ? {} : { [RETENTION]: '20d' };

/** The clock stays wrong for the rest of the seed, also across restarts. */
export function setWrongClock(world: ClusterWorld, random: SimulatedRandom): boolean {
  const errorMs = random.pick([1, 1, -1]) * random.between(40, 400) * DAY_MS;
  world.cluster.node(world.careless!.wrongClockId).machine.clock.jumpWall(errorMs);
  return true;
}

/** After this, a node that follows the built-in retention has deleted all that it leads. */
export async function letDaysPass(world: ClusterWorld): Promise<void> {
  const { cluster, ids } = world;
  world.note(() => 'DAYS PASS');
  for (const id of ids) cluster.node(id).machine.clock.jumpWall(PASSING_MS);
  await new Promise<void>((resolve) => void cluster.scheduler.after(CHECKS_MS, resolve));
}
