import { type ClusterPlan, drawPlan, type FaultKind, stretched } from '../cluster/cluster-plan.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';

export const MISHAP_KINDS = [
  'empty disk',
  'unmounted volume',
  'late volume',
  'lost node',
  'lost zone',
  'growth',
  'loss within a repair',
] as const;
export type MishapKind = (typeof MISHAP_KINDS)[number];

export interface Mishap {
  readonly atMs: number;
  readonly kind: MishapKind;
  /** Everything else about it is drawn from this. */
  readonly draw: number;
}

export interface RepairPlan extends ClusterPlan {
  readonly mode: 'off' | 'restore' | 'balance';
  readonly delayMs: number;
  readonly mishaps: readonly Mishap[];
  /** They come when the cluster is whole again after the storm. */
  readonly laterMishaps: readonly Mishap[];
  /** Whether a topic has one replica. Its node cannot be replaced, so most seeds have none. */
  readonly hasSingle: boolean;
  /** Whether a deleted topic has a single replica on each node. */
  readonly hasDeleted: boolean;
}

export interface Site {
  readonly rack: string;
  readonly machine: string;
}

/**
 * Damage to a second copy could destroy the last one, and a copied folder would stand in for a node
 * that is lost. A node that moves needs a listed voter that stays.
 */
export const LEFT_OUT: readonly FaultKind[] = [
  'older disk',
  'flipped bit',
  'flipped bit before a blackout',
  'copies apart',
  'copy beside',
  'move',
];

/** The topics are made by then. */
const CALM_MS = 1_500;

export function drawRepairPlan(seed: number): RepairPlan {
  const random = new SimulatedRandom(seed).fork('repair');
  const { shape, faults } = stretched(drawPlan(seed), 1.25);
  const mode = random.pick(['off', 'restore', 'restore', 'balance', 'balance'] as const);
  const delayMs = random.between(3_000, 8_000);
  const nodes = random.between(4, 6);
  const settings = {
    ...shape.settings,
    'cluster.repair': mode,
    'cluster.repair.delay.ms': `${delayMs}`,
    'log.scrub.bytes.per.second': '0',
  };
  // Little is repaired within the storm. So one mishap has a lead, and the storm meets its repair.
  const leadMs = random.between(1_000, delayMs + 3_000);
  const stormMs = shape.stormMs + leadMs;
  const draw = (most: number, fromMs: number, toMs: number): Mishap[] =>
    Array.from({ length: random.between(1, most) }, () => ({
      atMs: random.between(fromMs, toMs),
      kind: random.pick(MISHAP_KINDS),
      draw: random.uint32(),
    }));
  const mishaps = [...draw(1, CALM_MS, CALM_MS + 500), ...draw(2, CALM_MS, stormMs - 1)];
  const sites = drawSites(random, nodes);
  return {
    seed,
    shape: { ...shape, nodes, settings, sites, stormMs, rottingId: null, olderId: null },
    faults: faults
      .filter(({ kind }) => !LEFT_OUT.includes(kind))
      .map((fault) => ({ ...fault, atMs: fault.atMs + leadMs })),
    mode,
    delayMs,
    mishaps,
    laterMishaps: draw(3, 0, delayMs + 2_000),
    hasSingle: random.chance(0.25),
    hasDeleted: random.chance(0.3),
  };
}

function drawSites(random: SimulatedRandom, nodes: number): Record<number, Site> {
  const racks = random.pick([0, 2, 3, 3, 3, 4]);
  const isEven = random.chance(0.6);
  const sharesMachines = random.chance(0.4);
  const siteOf = (id: number): Site => {
    const rack = racks === 0 ? '' : `r${isEven ? id % racks : random.below(racks)}`;
    return { rack, machine: `${rack}m${sharesMachines ? random.below(racks === 0 ? 4 : 2) : id}` };
  };
  return Object.fromEntries(Array.from({ length: nodes }, (_, at) => [at + 1, siteOf(at + 1)]));
}
