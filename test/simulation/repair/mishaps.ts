import type { NodeId } from '../../../src/base/model/ids.ts';
import { VOTERS } from '../cluster/cluster-plan.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import type { Mishap, MishapKind } from './repair-plan.ts';
import { zoneOf } from './spread.ts';
import type { Stage } from './stage.ts';
import { Volumes } from './volumes.ts';

/** When a mishap is tried again that was not possible. */
const AGAIN_MS = 500;
/** Shorter than most steps of a repair. */
const AIM_MS = 3;

/** The faults that do not end with the storm, and growth. */
export class Mishaps {
  readonly volumes: Volumes;
  /** Nodes that stay away. Their disks are kept, as health may say that nothing else helps. */
  readonly lost = new Set<number>();
  readonly #stage: Stage;
  /** Their old volume returns once the cluster has taken the empty disk. */
  readonly #lateIds = new Set<number>();
  #endMs = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
    this.volumes = new Volumes(stage);
  }

  /** Nothing more happens after `spanMs`. */
  schedule(mishaps: readonly Mishap[], spanMs: number): void {
    this.#endMs = this.#stage.world.nowMs + spanMs;
    for (const mishap of mishaps) this.#after(mishap.atMs, () => this.#run(mishap));
  }

  /** Mounts the late volumes over the disks that have replaced them. False if there are none. */
  returnVolumes(): boolean {
    const ids = [...this.#lateIds].filter((id) => this.#isSound(id) && this.#maySpare([id]));
    this.#lateIds.clear();
    for (const id of ids) this.volumes.remount(id);
    return ids.length > 0;
  }

  /** Starts a new node on a machine of its own. */
  grow(rack: string): void {
    const { sites, world } = this.#stage;
    const id = Object.keys(sites).length + 1;
    sites[id] = { rack, machine: `${rack}new${id}` };
    world.ids = [...world.ids, id];
    world.start(id);
  }

  bringBack(id: number): void {
    const { world } = this.#stage;
    if (!this.lost.delete(id)) return;
    world.ids = [...world.ids, id].sort((a, b) => a - b);
    world.start(id);
  }

  #run(mishap: Mishap): void {
    const random = new SimulatedRandom(mishap.draw + Math.floor(this.#stage.world.nowMs));
    if (this.#actions[mishap.kind](random.pick(this.#stage.world.ids), random))
      this.#stage.count(`mishap: ${mishap.kind}`);
    else this.#after(AGAIN_MS, () => this.#run(mishap));
  }

  /** Each is true if something happened. */
  readonly #actions: Record<MishapKind, (id: number, random: SimulatedRandom) => boolean> = {
    'empty disk': (id) => this.#unmount(id),
    'unmounted volume': (id, random) => {
      if (!this.#unmount(id)) return false;
      const spanMs = random.below(random.pick([500, 4_000, 10_000]));
      this.#after(spanMs, () => this.lost.has(id) || this.volumes.remount(id));
      return true;
    },
    'late volume': (id) => {
      if (!this.#unmount(id)) return false;
      this.#lateIds.add(id);
      return true;
    },
    'lost node': (id, random) => this.#lose([id], random),
    'lost zone': (id, random) => {
      const { sites, world } = this.#stage;
      const isNear = (other: number): boolean => zoneOf(sites[other]!) === zoneOf(sites[id]!);
      return this.#lose(world.ids.filter(isNear), random);
    },
    growth: (id, random) => {
      const { rack } = this.#stage.sites[id]!;
      for (let left = random.between(1, 2); left > 0; left--)
        this.grow(rack !== '' && random.chance(0.3) ? 'extra' : rack);
      return true;
    },
    'loss within a repair': (id, random) => {
      const cause = random.pick(['empty disk', 'lost node', 'growth'] as const);
      if (!this.#actions[cause](id, random)) return false;
      this.#aim(random);
      return true;
    },
  };

  /** Chance hardly ever hits a node while it takes over a disk, a vote or a replica. */
  #aim(random: SimulatedRandom): void {
    const { image, world } = this.#stage;
    const [id] = [
      ...[...image.brokers.values()].flatMap(({ nodeId, lostAs }) => (lostAs ? nodeId : [])),
      ...(image.repair?.owedVote ? [image.repair.owedVote.heirId] : []),
      ...[...image.topics.values()].flatMap(({ partitions }) =>
        partitions.flatMap(({ adding }) => adding),
      ),
    ].filter((each) => world.ids.includes(each));
    if (id === undefined) this.#after(AIM_MS, () => this.#aim(random));
    else
      this.#after(
        random.below(random.pick([1, 1_000])),
        () => world.ids.includes(id) && this.#lose([id], random),
      );
  }

  #unmount(id: number): boolean {
    if (!this.#isSound(id) || !this.#maySpare([id])) return false;
    this.volumes.unmount(id);
    return true;
  }

  #lose(ids: readonly number[], random: SimulatedRandom): boolean {
    const { world, plan, image } = this.#stage;
    const isNew = (id: number): boolean => !image.brokers.has(id as NodeId);
    // The cluster cannot miss a node that it has never known.
    if (ids.some(isNew) || !this.#maySpare(ids) || world.ids.length - ids.length < 2) return false;
    for (const id of ids) {
      if (world.isAlive(id)) world.crash(id, 'power');
      this.lost.add(id);
    }
    world.ids = world.ids.filter((id) => !ids.includes(id));
    // Some return at about the time when they are given up.
    if (random.chance(0.25))
      this.#after(plan.delayMs + random.below(3_000), () => {
        for (const id of ids) this.bringBack(id);
      });
    return true;
  }

  /** One listed voter keeps its disk. The others find the cluster through it, and form no new one. */
  #maySpare(ids: readonly number[]): boolean {
    return VOTERS.some((id) => this.#isSound(id) && !ids.includes(id));
  }

  #isSound(id: number): boolean {
    return !this.lost.has(id) && !this.volumes.isOpen(id);
  }

  #after(ms: number, fn: () => void): void {
    const { world } = this.#stage;
    if (world.nowMs + ms < this.#endMs) world.cluster.scheduler.after(ms, fn);
  }
}
