import type { FileNode } from '../../../src/base/env/file-tree.ts';
import { partitionName } from '../../../src/base/model/ids.ts';
import { DATA_DIR, hostOf } from '../../support/server-cluster.ts';
import { rotFile } from '../env/bit-rot.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import type { ClusterWorld } from './cluster-world.ts';

/** Longer than the longest session. */
const FENCING_MS = 13_000;

/** Faults of nodes that stay until `heal`. Those of the storm end within seconds. */
export class LastingFaults {
  readonly #world: ClusterWorld;
  readonly #random: SimulatedRandom;
  /** The only partitions whose files get damaged. */
  readonly #partitions: readonly string[];
  #isHealed = false;

  constructor(world: ClusterWorld, random: SimulatedRandom, partitions: readonly string[]) {
    this.#world = world;
    this.#random = random;
    this.#partitions = partitions;
  }

  /**
   * Gives one or two nodes a fault each, and returns their descriptions.
   *
   * @param only the name of a single fault, in place of drawn ones
   */
  async inflict(only?: string): Promise<string[]> {
    const random = this.#random;
    const first = random.pick(this.#world.ids);
    const second = random.pick(this.#others(first));
    const done: string[] = [];
    for (const id of only !== undefined || random.chance(0.5) ? [first] : [first, second]) {
      const table = { ...this.#whileRunning, ...(id === first && this.#withRestart) };
      const [name, apply] = random.pick(
        Object.entries(table).filter(([each]) => each === (only ?? each)),
      );
      done.push(`${name} of node ${id}`);
      this.#world.note(() => `LASTING ${done.at(-1)}`);
      await apply(id);
    }
    return done;
  }

  heal(): void {
    this.#isHealed = true;
    const world = this.#world;
    world.cluster.wires.mend();
    for (const id of world.ids) {
      const machine = this.#machine(id);
      if (machine.incarnation.isPaused) machine.resume();
      if (world.isFaulty(id)) world.crash(id, 'process');
      machine.disk.clearFaults();
      machine.disk.faults.syncDelayMs = 0;
      if (!world.isAlive(id)) world.start(id);
    }
  }

  readonly #whileRunning = {
    crash: (id: number) => this.#world.crash(id, 'power'),
    freeze: (id: number) => this.#machine(id).pause(),
    starvation: (id: number) => this.#starve(id),
    isolation: (id: number) => {
      for (const other of this.#others(id))
        this.#world.cluster.wires.cut(hostOf(id), hostOf(other));
    },
    'broken link': (id: number) =>
      this.#world.cluster.wires.cutOneWay(hostOf(id), hostOf(this.#random.pick(this.#others(id)))),
    'slow disk': (id: number) => {
      this.#machine(id).disk.faults.syncDelayMs = this.#random.pick([1_000, 4_000, 9_000]);
    },
    'full disk': async (id: number) => {
      const reserve = Number(this.#world.settings['log.disk.free.min.bytes'] ?? 1024 ** 3);
      this.#machine(id).disk.faults.spaceLeft = Math.floor(0.8 * reserve);
      // The node takes records until it has looked at its disk.
      await this.#world.cluster.pass(2_000);
    },
    'hung disk': (id: number) => {
      this.#world.failDisk(id);
      this.#machine(id).disk.plan({ path: /./, isStuck: true, times: Infinity });
    },
  };

  /** These need a cluster without other faults. */
  readonly #withRestart = {
    'bad sector': (id: number) =>
      this.#damage(id, (path) => {
        const { faults, state } = this.#machine(id).disk;
        faults.badSectors.set(state.tree.find(path, 'spoil') as FileNode, 0);
      }),
    'truncated segment': (id: number) =>
      this.#damage(id, (path) =>
        rotFile(this.#machine(id).disk.state, path, { type: 'cut', size: 10 }),
      ),
    // The nodes that return are a stale one, and one whose disk might be older.
    'absence after an outage': async (id: number) => {
      const world = this.#world;
      world.crash(this.#random.pick(this.#others(id)), 'process');
      await world.cluster.pass(FENCING_MS);
      for (const each of world.ids) if (world.isAlive(each)) world.crash(each, 'power');
      for (const each of this.#others(id)) world.start(each);
      await world.cluster.pass(FENCING_MS);
    },
  };

  async #damage(id: number, spoil: (segment: string) => void): Promise<void> {
    const { cluster } = this.#world;
    const { logs } = cluster.node(id).server!.broker!.services;
    const held = [...logs.logs()].map(({ topicPartition }) => partitionName(topicPartition));
    await cluster.stop(id);
    for (const name of this.#partitions)
      if (held.includes(name)) spoil(`${DATA_DIR}/${name}/${'0'.repeat(20)}.log`);
    this.#world.start(id);
    await cluster.pass(2_000);
  }

  #starve(id: number): void {
    if (this.#isHealed) return;
    const { scheduler } = this.#world.cluster;
    const machine = this.#machine(id);
    machine.pause();
    scheduler.after(this.#random.between(1_000, 7_000), () => {
      if (machine.incarnation.isPaused) machine.resume();
      scheduler.after(this.#random.below(400), () => this.#starve(id));
    });
  }

  #others(id: number): number[] {
    return this.#world.ids.filter((other) => other !== id);
  }

  #machine(id: number) {
    return this.#world.cluster.node(id).machine;
  }
}
