import { type ClusterNode, hostOf, ServerCluster } from '../../support/server-cluster.ts';
import type { Scene } from '../actors/scene.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import { History } from '../history.ts';
import type { ClusterShape } from './cluster-plan.ts';
import { flipBit } from './flip-bit.ts';

export const VOTERS = [1, 2, 3];
/** Clients rest so many times longer than with a single broker, to which all of a seed happens in less time. */
const EASE = 60;

export type Print = (line: string) => void;

/** Whole servers under one seed, which live and die, and the scene of those who use them. */
export class ClusterWorld {
  readonly cluster: ServerCluster;
  readonly history: History = new History(true);
  readonly scene: Scene;
  readonly ids: readonly number[];
  readonly #shape: ClusterShape;
  readonly #print: Print | null;
  readonly #powerCutListeners = new Set<() => void>();
  /** Nodes whose disk has failed in this life: they may say so and end. */
  readonly #faulty = new Set<number>();
  /** How many nodes have begun again with an empty disk. */
  replacedDisks = 0;
  /** The storm is over: no disk is slow any more, or it might never catch up with the load. */
  isHealed = false;
  #isOver = false;

  constructor(seed: number, shape: ClusterShape, print: Print | null) {
    this.#shape = shape;
    this.#print = print;
    this.cluster = new ServerCluster(seed, VOTERS);
    this.ids = Array.from({ length: shape.nodes }, (_, at) => at + 1);
    const { env } = this.cluster.clients;
    this.scene = {
      history: this.history,
      brokers: this.ids.map((id) => `${hostOf(id)}:9095`),
      ease: EASE,
      env,
      transport: this.cluster.transport,
      random: new SimulatedRandom(seed).fork('scene'),
      isOver: () => this.#isOver,
      onPowerCut: (listener) => {
        this.#powerCutListeners.add(listener);
        return () => this.#powerCutListeners.delete(listener);
      },
      changed: async () => {
        this.history.changes++;
      },
    };
    this.cluster.onLogged = (id, { level, message, fields }) => {
      if (level !== 'debug')
        this.note(() => `LOG of node ${id}: ${message} ${JSON.stringify(fields)}`);
    };
    this.cluster.onFatal = (node, error) => this.#giveUp(node, error);
  }

  get nowMs(): number {
    return this.cluster.scheduler.nowMs;
  }

  note(line: () => string): void {
    this.#print?.(`${this.nowMs.toFixed(1).padStart(9)} ${line()}`);
  }

  isAlive(id: number): boolean {
    return this.cluster.nodes.get(id)?.machine.incarnation.isAlive === true;
  }

  start(id: number): void {
    this.note(() => `node ${id} starts`);
    const { machine } = this.cluster.nodes.get(id) ?? this.cluster.add(id);
    const { settings, slowDisk } = this.#shape;
    const { delayMs } = slowDisk;
    if (id === slowDisk.id && delayMs > 0 && !this.isHealed) {
      machine.disk.plan({
        operation: 'sync',
        path: /\.log$|commit-journal/,
        delayMs,
        times: Infinity,
      });
    }
    this.cluster.start(id, { ...settings, 'broker.rack': `${id}` }).then(
      () => this.note(() => `node ${id} serves`),
      (error: unknown) => this.#giveUp(this.cluster.node(id), error),
    );
  }

  crash(id: number, kind: 'process' | 'power'): void {
    if (kind === 'power') {
      this.history.powerCuts++;
      this.history.era++;
      for (const listener of this.#powerCutListeners) listener();
    } else {
      this.history.processCrashes++;
      // A broker cannot tell a crash from a power cut. So a replica that was cut off from its page cache may lead
      // where another one has only crashed.
      if (this.history.powerCuts > 0) this.history.era++;
    }
    this.note(() => `node ${id} ends by a crash of the ${kind}`);
    this.#faulty.delete(id);
    this.cluster.crash(id, kind);
    this.cluster.node(id).machine.disk.clearFaults();
  }

  /** A node that is down gets an empty disk. */
  replaceDisk(id: number): void {
    this.note(() => `node ${id} has an empty disk`);
    this.replacedDisks++;
    this.cluster.wipe(id);
  }

  /** Flips a bit on the rotting disk, whether its node runs or not. False if it has no records. */
  rot(random: SimulatedRandom): boolean {
    const { id, machine } = this.cluster.node(this.#shape.rottingId!);
    const place = flipBit(machine.disk.state, random);
    if (place !== undefined) this.note(() => `node ${id} has a flipped bit in ${place}`);
    return place !== undefined;
  }

  /** Stops in order; the process may be killed before that is done. */
  stop(id: number, stopped: () => void): void {
    const { server, machine } = this.cluster.node(id);
    if (server === undefined) return;
    const { incarnation } = machine;
    const exit = (): void => {
      if (!incarnation.isAlive || machine.incarnation !== incarnation) return;
      this.note(() => `node ${id} has stopped`);
      this.history.cleanStops++;
      this.#faulty.delete(id);
      this.cluster.crash(id, 'process');
      machine.disk.clearFaults();
      stopped();
    };
    server.close().then(exit, (error: unknown) => {
      this.#giveUp(this.cluster.node(id), error);
    });
  }

  /** From now on until it ends a node may fail. */
  failDisk(id: number): void {
    this.#faulty.add(id);
    this.history.faults++;
  }

  isFaulty(id: number): boolean {
    return this.#faulty.has(id);
  }

  endLoad(): void {
    this.#isOver = true;
  }

  complain(text: string): void {
    this.note(() => `COMPLAINT ${text}`);
    this.history.complaints.push(text);
  }

  /** A node ends because of an error, which only a disk that fails may cause. */
  #giveUp({ id, machine }: ClusterNode, error: unknown): void {
    const { incarnation } = machine;
    if (!this.#faulty.has(id)) this.complain(`node ${id}: ${textOf(error)}`);
    this.note(() => `node ${id} gives up: ${String(error)}`);
    this.cluster.scheduler.after(1, () => {
      if (!incarnation.isAlive || machine.incarnation !== incarnation) return;
      this.crash(id, 'process');
      this.cluster.scheduler.after(500, () => {
        if (!this.isAlive(id)) this.start(id);
      });
    });
  }
}

export const textOf = (error: unknown): string =>
  error instanceof Error
    ? `${error.stack ?? error.message}${error.cause === undefined ? '' : `, because of ${textOf(error.cause)}`}`
    : String(error);
