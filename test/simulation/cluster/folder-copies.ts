import { hostOf } from '../../support/server-cluster.ts';
import type { DiskState } from '../env/disk-state.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { VOTERS } from './cluster-plan.ts';
import type { ClusterWorld } from './cluster-world.ts';

/** The machines of the n-th set of copies have the numbers from `FIRST + n * APART` on. */
const FIRST = 10;
const APART = 5;

/**
 * Backups of the nodes' folders, which somebody starts on other machines while the cluster runs.
 */
export class FolderCopies {
  readonly #world: ClusterWorld;
  readonly #backups: ReadonlyMap<number, DiskState>[] = [];
  readonly #running = new Set<number>();
  /** The address that a copy must reach, or nothing could tell it from its original. */
  readonly #needs = new Map<number, string>();
  #sets = 0;
  /** How many copies have refused to start, and how many have served as a cluster of their own. */
  readonly outcomes = { refused: 0, served: 0 };

  constructor(world: ClusterWorld) {
    this.#world = world;
  }

  backUp(): void {
    const { cluster, ids } = this.#world;
    const disks = ids.flatMap((id) => {
      const node = cluster.nodes.get(id);
      return node === undefined ? [] : [[id, node.machine.disk.state.clone()] as const];
    });
    this.#backups.push(new Map(disks));
  }

  /**
   * Starts some folders of a backup with a list of voters that names only copies. Returns what ends
   * them.
   */
  startApart(random: SimulatedRandom): () => void {
    const { cluster, ids } = this.#world;
    const { backup, base } = this.#next(random);
    const voters = VOTERS.map((id) => `${id}@${hostOf(base + id)}:9093`).join();
    const copied = [...backup.keys()].filter(() => random.chance(0.75));
    const isBlind = random.chance(0.6);
    let isOver = false;
    for (const id of copied) {
      const delayMs = random.pick([0, 0, random.below(3_000)]);
      cluster.scheduler.after(delayMs, () => {
        if (isOver || this.#world.isHealed) return;
        this.#start(base + id, id, backup.get(id)!, { 'controller.quorum.voters': voters });
        if (!isBlind) return;
        // It does not reach the originals when it asks, but does afterwards.
        const host = hostOf(base + id);
        for (const live of ids) cluster.wires.cut(host, hostOf(live));
        cluster.scheduler.after(1_000, () => {
          for (const live of ids) cluster.wires.mend(host, hostOf(live));
        });
      });
    }
    return () => {
      isOver = true;
      for (const id of copied) this.#end(base + id);
    };
  }

  /**
   * Starts one folder with the settings of its original, perhaps but for its own address. Returns
   * what ends it.
   */
  startBeside(id: number, random: SimulatedRandom): () => void {
    const { backup, base } = this.#next(random);
    const disk = backup.get(id);
    const machine = base + id;
    const original = this.#world.peerAddress(id);
    const hasOwnAddress = random.chance(0.5);
    // The folder of a disk that was replaced since, or that knows an older address, has no original
    // to find.
    if (disk === undefined || (hasOwnAddress && this.#world.hasChanged(id))) return () => {};
    if (hasOwnAddress) this.#needs.set(machine, original);
    this.#start(machine, id, disk, {
      'controller.quorum.voters': this.#world.voters,
      'peer.advertised.listener': hasOwnAddress ? `${hostOf(machine)}:9093` : original,
    });
    return () => this.#end(machine);
  }

  /** A copy has found that an address does not answer. */
  silent(machine: number, address: unknown): void {
    if (this.#needs.get(machine) === address) this.#end(machine);
  }

  /** A copy that runs would bring back the disk that an operator is about to give up. */
  endOf(id: number): void {
    for (const machine of this.#running) if ((machine - id) % APART === 0) this.#end(machine);
  }

  endAll(): void {
    for (const machine of this.#running) this.#end(machine);
  }

  #next(random: SimulatedRandom) {
    this.backUp();
    return { backup: random.pick(this.#backups), base: FIRST + APART * this.#sets++ };
  }

  #start(machine: number, id: number, disk: DiskState, settings: Record<string, string>): void {
    const { cluster } = this.#world;
    this.#world.note(() => `a copy of node ${id} starts on machine ${machine}`);
    cluster.add(machine, disk.clone());
    this.#running.add(machine);
    cluster.start(machine, { ...this.#world.settings, 'node.id': `${id}`, ...settings }).then(
      () => this.outcomes.served++,
      (error: unknown) => {
        if (String(error).includes('seems to be a copy')) this.outcomes.refused++;
        this.#end(machine);
      },
    );
  }

  #end(machine: number): void {
    if (this.#running.delete(machine)) this.#world.cluster.crash(machine);
  }
}
