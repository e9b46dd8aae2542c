import type { FileNode } from '../../../src/base/env/file-tree.ts';
import { liveTopics } from '../../../src/core/metadata/image.ts';
import { minInSyncOf } from '../../../src/core/metadata/topic-safety.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import type { ClusterPlan, PlannedFault } from './cluster-plan.ts';
import type { ClusterWorld } from './cluster-world.ts';
import { oldPlaces } from './flip-bit.ts';

/** Faults under which a node lives on. Those of disks outlast its restarts. */
export const SICK_KINDS = [
  'throttled disk',
  'disk at its reserve',
  'bad sector',
  'starved nodes',
] as const;
export type SickKind = (typeof SICK_KINDS)[number];

const SICK_MS = [5_000, 14_000] as const;
/** Within the default reserve, and below what followers may use of it. */
export const FREE_BYTES: number = 800 * 1024 ** 2;
const REAPPLY_MS = 100;

/** Adds up to two faults of each of these kinds. Only the rotting disk gets bad sectors. */
export function withSickNodes(
  plan: ClusterPlan,
  kinds: readonly SickKind[] = SICK_KINDS,
): ClusterPlan {
  const { rottingId, stormMs } = plan.shape;
  const random = new SimulatedRandom(plan.seed).fork('sick nodes');
  const sectors = rottingId === null ? 0 : 2;
  const added = kinds.flatMap((kind) =>
    Array.from(
      { length: kind === 'bad sector' ? sectors : random.pick([0, 0, 1, 2]) },
      (): PlannedFault => ({
        atMs: random.between(1_000, 0.75 * stormMs),
        kind,
        draw: random.uint32(),
      }),
    ),
  );
  return { ...plan, faults: [...plan.faults, ...added].sort((a, b) => a.atMs - b.atMs) };
}

/** Carries out the faults of `SICK_KINDS`. All but bad sectors end by themselves, or at the healing. */
export class SickNodes {
  readonly #world: ClusterWorld;

  constructor(world: ClusterWorld) {
    this.#world = world;
  }

  throttle(id: number, random: SimulatedRandom): boolean {
    const delayMs = random.between(250, 1_000);
    return this.#keep(random, (isSick) => {
      this.#disk(id).faults.syncDelayMs = isSick ? delayMs : 0;
    });
  }

  fill(id: number, random: SimulatedRandom): boolean {
    return this.#keep(random, (isSick) => {
      const { faults } = this.#disk(id);
      faults.spaceLeft = isSick ? Math.min(faults.spaceLeft, FREE_BYTES) : Infinity;
    });
  }

  /** False if the disk has no records yet. */
  spoilSector(id: number, random: SimulatedRandom): boolean {
    const { state, faults } = this.#disk(id);
    const places = oldPlaces(state, random);
    if (places.length === 0) return false;
    const { path, position } = random.pick(places);
    faults.badSectors.set(state.tree.find(path, 'spoil') as FileNode, position);
    this.#world.note(() => `node ${id} cannot read byte ${position} of ${path}`);
    return true;
  }

  /** Pauses one node after the other, as on a machine with too few cores. */
  starve(random: SimulatedRandom, pausesLeft: number = random.between(3, 6)): boolean {
    const { cluster, ids, isHealed } = this.#world;
    if (pausesLeft === 0 || isHealed) return true;
    const { machine } = cluster.node(ids[pausesLeft % ids.length]!);
    const { incarnation } = machine;
    if (incarnation.isAlive) machine.pause();
    cluster.scheduler.after(random.between(600, 2_500), () => {
      if (incarnation === machine.incarnation && incarnation.isPaused) machine.resume();
      cluster.scheduler.after(random.below(400), () => this.starve(random, pausesLeft - 1));
    });
    return true;
  }

  /** Applies a condition again and again for a while, as a crash clears the faults of a disk. */
  #keep(random: SimulatedRandom, apply: (isSick: boolean) => void): boolean {
    const world = this.#world;
    const endMs = world.nowMs + random.between(...SICK_MS);
    const step = (): void => {
      const isSick = world.nowMs < endMs && !world.isHealed;
      apply(isSick);
      if (isSick) world.cluster.scheduler.after(REAPPLY_MS, step);
    };
    step();
    return true;
  }

  #disk(id: number) {
    return this.#world.cluster.node(id).machine.disk;
  }
}

/** The partitions that a node leads or is in sync for, although the others could do without it. */
export function dependingOn({ cluster }: ClusterWorld, id: number): string[] {
  const { image } = cluster.node(id === 1 ? 2 : 1).server!;
  return liveTopics(image).flatMap((topic) =>
    topic.partitions.flatMap((partition, index) => {
      const { isr, leader } = partition;
      const others = isr.filter((node) => node !== id).length;
      const needed = leader === id ? 1 : minInSyncOf(image, topic, partition);
      return others < isr.length && others >= needed ? `${topic.name}-${index}` : [];
    }),
  );
}
