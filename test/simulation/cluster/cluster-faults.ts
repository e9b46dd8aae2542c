import { hostOf } from '../../support/server-cluster.ts';
import type { DiskFault } from '../env/disk-faults.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import { setWrongClock } from './careless-nodes.ts';
import type { FaultKind, PlannedFault } from './cluster-plan.ts';
import type { ClusterWorld } from './cluster-world.ts';
import { snapshotLogs } from './older-disk.ts';
import { SickNodes } from './sick-nodes.ts';
import { wipeUnasked } from './unasked-wipe.ts';

/**
 * How long what is broken stays so: too short to be noticed, or long enough for others to take
 * over.
 */
const SPAN_MS = [
  [20, 400],
  [300, 2_500],
  [2_000, 6_000],
] as const;
/** When a fault is tried again that was not possible. */
const AGAIN_MS = 300;
/** When the oldest backup is made. */
const BACKUP_MS = 700;
const COPY_RUNS_MS = [3_000, 9_000] as const;
const LONG_MS = [8_000, 15_000] as const;

interface Context {
  readonly id: number;
  readonly random: SimulatedRandom;
  readonly spanMs: number;
}

/** Longer than the controller watches a node to see whether it has stopped. */
const REPLACING_MS = 3_000;

/** Does what is planned, each fault at its time, and ends it after a while. */
export class ClusterFaults {
  readonly #world: ClusterWorld;
  readonly #sick: SickNodes;
  /** By kind, how many took place. */
  readonly done = new Map<FaultKind, number>();
  /** How many commands to replace a disk may still take effect. */
  replacing = 0;
  #isOver = false;

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.#sick = new SickNodes(world);
  }

  /** How many took place. */
  get count(): number {
    return [...this.done.values()].reduce((sum, count) => sum + count, 0);
  }

  schedule(faults: readonly PlannedFault[]): void {
    this.#after(BACKUP_MS, () => this.#world.copies.backUp());
    for (const fault of faults) this.#after(fault.atMs, () => this.#run(fault));
  }

  /** Everything works again, and who is down starts. */
  heal(): void {
    this.#isOver = true;
    this.#world.isHealed = true;
    const { cluster, ids, copies } = this.#world;
    copies.endAll();
    cluster.wires.mend();
    for (const id of ids) {
      const { machine } = cluster.node(id);
      if (machine.incarnation.isPaused) machine.resume();
      // What hangs on its disk never comes to an end.
      if (this.#world.isFaulty(id)) this.#world.crash(id, 'process');
      machine.disk.clearFaults();
      if (!this.#world.isAlive(id)) this.#world.start(id);
    }
  }

  #run(fault: PlannedFault): void {
    const { kind, draw } = fault;
    const random = new SimulatedRandom(draw);
    const [low, high] = random.pick(SPAN_MS);
    const up = this.#world.ids.filter((id) => this.#world.isAlive(id));
    const id = random.pick(up.length > 0 ? up : this.#world.ids);
    const context = { id, random, spanMs: random.between(low, high) };
    if (!this.#actions[kind](context)) {
      // Nobody is there to whom it can be done.
      this.#after(AGAIN_MS, () => this.#run(fault));
      return;
    }
    this.done.set(kind, (this.done.get(kind) ?? 0) + 1);
    this.#world.note(() => `FAULT ${kind} of node ${id} for ${context.spanMs} ms`);
  }

  /** Each is true if something happened. */
  readonly #actions: Readonly<Record<FaultKind, (context: Context) => boolean>> = {
    'process crash': ({ id, spanMs }) => this.#crash(id, 'process', spanMs),
    'power cut': ({ id, spanMs }) => this.#crash(id, 'power', spanMs),
    'long absence': ({ id, random }) =>
      this.#crash(id, random.pick(['process', 'power']), random.between(...LONG_MS)),
    blackout: ({ random, spanMs }) => {
      const up = this.#world.ids.filter((id) => this.#world.isAlive(id));
      for (const id of up) this.#crash(id, 'power', random.between(1, spanMs));
      return up.length > 0;
    },
    'crash in a sync': ({ id, random, spanMs }) => this.#crashInSync(id, random, spanMs),
    stop: ({ id, spanMs }) => {
      if (this.#world.cluster.node(id).server === undefined) return false;
      this.#world.stop(id, () => {
        if (this.#isOver) this.#world.start(id);
        else this.#startAfter(id, spanMs);
      });
      return true;
    },
    pause: ({ id, spanMs }) => {
      const { machine } = this.#world.cluster.node(id);
      const { incarnation } = machine;
      if (!incarnation.isAlive || incarnation.isPaused) return false;
      machine.pause();
      this.#after(spanMs, () => {
        if (incarnation === machine.incarnation && incarnation.isPaused) machine.resume();
      });
      return true;
    },
    'connections broken': ({ id }) => {
      const { cluster } = this.#world;
      cluster.wires.breakConnections(cluster.node(id).machine.incarnation);
      return true;
    },
    isolated: (context) => this.#cut(context, true, true),
    deaf: (context) => this.#cut(context, false, true),
    mute: (context) => this.#cut(context, true, false),
    'cut link': (context) => {
      const others = this.#world.ids.filter((id) => id !== context.id);
      return this.#cut(context, true, context.random.chance(0.5), [context.random.pick(others)]);
    },
    'slow disk': ({ id, random }) => {
      const delayMs = random.between(20, random.pick([100, 1_000]));
      this.#disk(id).plan({ path: /./, delayMs, times: random.between(2, 30) });
      return true;
    },
    'throttled disk': ({ id, random }) => this.#sick.throttle(id, random),
    'disk at its reserve': ({ id, random }) => this.#sick.fill(id, random),
    'bad sector': ({ random }) => this.#sick.spoilSector(this.#world.rottingId!, random),
    'starved nodes': ({ random }) => this.#sick.starve(random),
    'hanging disk': ({ id, random }) => {
      const operation = random.pick(['sync', 'sync', 'syncStore', 'write'] as const);
      return this.#breakDisk(id, random, { operation, path: /./, isStuck: true });
    },
    'disk error': ({ id, random }) => {
      const operation = random.pick(['sync', 'write', 'syncStore', 'read', 'truncate'] as const);
      return this.#breakDisk(id, random, { operation, path: /./, code: 'EIO' });
    },
    'full disk': ({ id, random }) => {
      if (!this.#breakDisk(id, random, undefined)) return false;
      this.#disk(id).faults.spaceLeft = random.below(random.pick([2, 5_000]));
      return true;
    },
    'wall clock jump': ({ id, random }) => {
      const { clock } = this.#world.cluster.node(id).machine;
      clock.jumpWall(random.between(-3_600_000, 3_600_000));
      return true;
    },
    'wrong clock': ({ random }) => setWrongClock(this.#world, random),
    'lost disk': ({ id, random }) => this.#loseDisk(id, random),
    'older disk': (context) => this.#rollBackDisk(context),
    'flipped bit': ({ random }) => this.#world.rot(random, false),
    'flipped bit before a blackout': (context) =>
      this.#world.rot(context.random, true) && this.#actions.blackout(context),
    'copies apart': ({ random }) => {
      this.#after(random.between(...COPY_RUNS_MS), this.#world.copies.startApart(random));
      return true;
    },
    'copy beside': ({ id, random }) => {
      this.#after(random.between(...COPY_RUNS_MS), this.#world.copies.startBeside(id, random));
      return true;
    },
    'swapped addresses': ({ random, spanMs }) =>
      this.#world.names.swap(random, (id) => this.#crash(id, 'process', spanMs)),
    'reused addresses': ({ random, spanMs }) =>
      this.#world.names.reuse(random, (id) => this.#crash(id, 'process', spanMs)),
    move: ({ id, spanMs }) => {
      // One voter stays, through which a node with an old list finds the others.
      if (id === 3 || !this.#crash(id, 'process', spanMs)) return false;
      this.#world.move(id);
      return true;
    },
  };

  /** The disk returns to its present state after a while, mostly in an outage of all nodes. */
  #rollBackDisk(context: Context): boolean {
    const { random, spanMs } = context;
    const id = this.#world.olderId!;
    const rollBack = snapshotLogs(this.#disk(id).state);
    this.#after(spanMs, () => {
      // It starts first, so that it is often elected.
      this.#crash(id, 'power', 1);
      if (random.chance(0.8)) this.#actions.blackout(context);
      this.#world.note(() => `the logs of node ${id} are ${spanMs} ms older`);
      rollBack();
    });
    return true;
  }

  #loseDisk(id: number, random: SimulatedRandom): boolean {
    if (!this.#world.isAlive(id)) return false;
    // Two empty voters are a lost majority, so the second disk only loses its power.
    if (this.#world.wipesUnasked && this.replacing > 0) return this.#crash(id, 'power', 500);
    this.#world.crash(id, 'power');
    this.replacing++;
    const replacing = this.#world.wipesUnasked
      ? wipeUnasked(this.#world, id)
      : this.#replace(id, random);
    // The controller goes on with a command whose caller has lost its connection.
    void replacing.finally(() =>
      this.#world.cluster.scheduler.after(REPLACING_MS, () => this.replacing--),
    );
    return true;
  }

  /**
   * An operator says that the disk of a node is lost, and starts it with an empty one. While that
   * is refused, because others lack records or nobody answers, it is not lost, and serves again in
   * the end.
   */
  async #replace(id: number, random: SimulatedRandom): Promise<void> {
    const tries = random.between(2, 6);
    const { cluster } = this.#world;
    for (let left = tries; left > 0 && !this.#isOver && !this.#world.isAlive(id); left--) {
      const other = this.#world.ids.find((each) => cluster.nodes.get(each)?.server !== undefined);
      this.#world.copies.endOf(id);
      const isDone = other !== undefined && (await cluster.replaceBroker(other, id));
      if (this.#isOver || this.#world.isAlive(id)) return;
      if (isDone) {
        this.#world.replaceDisk(id);
        // Chance alone hardly ever hits the few steps in which the new disk takes over.
        if (random.chance(0.3)) this.#after(random.below(400), () => this.#loseDisk(id, random));
        break;
      }
      await new Promise<void>((resolve) => void cluster.scheduler.after(500, resolve));
    }
    if (!this.#isOver && !this.#world.isAlive(id)) this.#world.start(id);
  }

  #disk(id: number) {
    return this.#world.cluster.node(id).machine.disk;
  }

  /** The disk fails until the process has ended; if it does not by itself, an operator ends it. */
  #breakDisk(id: number, random: SimulatedRandom, fault: DiskFault | undefined): boolean {
    if (!this.#world.isAlive(id)) return false;
    this.#world.failDisk(id);
    if (fault !== undefined) this.#disk(id).plan(fault);
    const { incarnation } = this.#world.cluster.node(id).machine;
    this.#after(random.between(1_000, 6_000), () => {
      if (incarnation.isAlive) this.#crash(id, 'process', 200);
    });
    return true;
  }

  #crash(id: number, kind: 'process' | 'power', downMs: number): boolean {
    if (!this.#world.isAlive(id)) return false;
    this.#world.crash(id, kind);
    this.#startAfter(id, downMs);
    return true;
  }

  #startAfter(id: number, ms: number): void {
    this.#after(ms, () => {
      if (!this.#world.isAlive(id)) this.#world.start(id);
    });
  }

  /** When the next one is under way. */
  #crashInSync(id: number, random: SimulatedRandom, spanMs: number): boolean {
    if (!this.#world.isAlive(id)) return false;
    const { faults } = this.#disk(id);
    const operation = random.pick(['sync', 'sync', 'syncStore', 'syncDirectory'] as const);
    const aimed: DiskFault = { operation, path: /./, delayMs: random.below(3_000) / 1000 };
    faults.onMet = (met) => {
      if (met !== aimed) return;
      this.#after(random.below(4_000) / 1000, () => this.#crash(id, 'power', spanMs));
    };
    faults.plan(aimed);
    return true;
  }

  /** Cuts what a node sends to others, what they send to it, or both; clients are others, too. */
  #cut(
    { id, random, spanMs }: Context,
    isMute: boolean,
    isDeaf: boolean,
    others: readonly number[] = this.#world.ids.filter((other) => other !== id),
  ): boolean {
    const { wires } = this.#world.cluster;
    const own = hostOf(id);
    const hosts = [...others.map(hostOf), ...(random.chance(0.3) ? ['clients'] : [])];
    for (const host of hosts) {
      if (isMute) wires.cutOneWay(own, host);
      if (isDeaf) wires.cutOneWay(host, own);
    }
    this.#after(spanMs, () => {
      for (const host of hosts) wires.mend(own, host);
    });
    return true;
  }

  /** What is planned, or heals by itself; after the storm all is healed. */
  #after(ms: number, fn: () => void): void {
    this.#world.cluster.scheduler.after(ms, () => {
      if (!this.#isOver) fn();
    });
  }
}
