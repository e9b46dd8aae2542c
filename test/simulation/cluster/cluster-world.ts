import { type ClusterNode, hostOf, ServerCluster } from '../../support/server-cluster.ts';
import type { Scene } from '../actors/scene.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import { History } from '../history.ts';
import { type Carelessness, retentionLine } from './careless-nodes.ts';
import { type ClusterPlan, type ClusterShape, VOTERS } from './cluster-plan.ts';
import { flipBit, newPlaces, oldPlaces } from './flip-bit.ts';
import { FolderCopies } from './folder-copies.ts';
import { RiskyTopic } from './risky-topic.ts';
import { StaleNames } from './stale-names.ts';
import { UndeletedTopic } from './undeleted-topic.ts';

/**
 * Clients rest so many times longer than with a single broker, to which all of a seed happens in
 * less time.
 */
const EASE = 60;

export type Print = (line: string) => void;

/** Whole servers under one seed, which live and die, and the scene of those who use them. */
export class ClusterWorld {
  readonly cluster: ServerCluster;
  readonly history: History = new History(true);
  readonly scene: Scene;
  /** The nodes that run, or will start again. */
  ids: readonly number[];
  /** Nodes that run on a disk which the cluster may refuse. */
  readonly refusable = new Set<number>();
  readonly copies: FolderCopies = new FolderCopies(this);
  readonly names: StaleNames = new StaleNames(this);
  readonly risky: RiskyTopic;
  readonly undeleted: UndeletedTopic;
  readonly #shape: ClusterShape;
  /** How often nodes have moved to another port. */
  readonly #moves = new Map<number, number>();
  readonly #replaced = new Set<number>();
  readonly #print: Print | null;
  readonly #powerCutListeners = new Set<() => void>();
  /** Nodes whose disk has failed in this life: they may say so and end. */
  readonly #faulty = new Set<number>();
  /** How many nodes have begun again with an empty disk. */
  replacedDisks = 0;
  /** The storm is over: no disk is slow any more, or it might never catch up with the load. */
  isHealed = false;
  #isOver = false;

  constructor({ seed, shape, faults }: ClusterPlan, print: Print | null) {
    this.risky = new RiskyTopic(
      this,
      shape.rottingId !== null ||
        shape.sites !== undefined ||
        faults.some(({ kind }) => kind === 'lost disk'),
    );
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
    this.undeleted = new UndeletedTopic(
      this,
      faults.some(({ kind }) => kind === 'full disk' || kind === 'disk at its reserve'),
    );
    this.cluster.onLogged = (id, { level, message, fields }) => {
      if (message === 'a node does not answer') this.copies.silent(id, fields['address']);
      if (level !== 'debug')
        this.note(() => `LOG of node ${id}: ${message} ${JSON.stringify(fields)}`);
    };
    this.cluster.onFatal = (node, error) => {
      if (this.ids.includes(node.id)) this.#giveUp(node, error);
    };
  }

  get rottingId(): number | null {
    return this.#shape.rottingId;
  }

  get wipesUnasked(): boolean {
    return this.#shape.wipesUnasked === true;
  }

  get careless(): Carelessness | undefined {
    return this.#shape.careless;
  }

  get nowMs(): number {
    return this.cluster.scheduler.nowMs;
  }

  get settings(): ClusterShape['settings'] {
    return this.#shape.settings;
  }

  /** The node whose disk comes back older. Topics with a minimum of 1 promise nothing then. */
  get olderId(): number | null {
    return this.#shape.olderId ?? null;
  }

  /** The list of voters, as it is now. */
  get voters(): string {
    return VOTERS.map((id) => `${id}@${this.peerAddress(id)}`).join();
  }

  /** The storm is over, and all nodes serve. */
  get isWhole(): boolean {
    return (
      this.isHealed && this.ids.every((id) => this.cluster.nodes.get(id)?.server !== undefined)
    );
  }

  peerAddress(id: number): string {
    return `${hostOf(id)}:${9093 + 100 * (this.#moves.get(id) ?? 0)}`;
  }

  /** A node that is down has another address for its peers from its next start on. */
  move(id: number): void {
    this.#moves.set(id, (this.#moves.get(id) ?? 0) + 1);
  }

  /** Whether a node has another address or disk than at first. */
  hasChanged(id: number): boolean {
    return this.#moves.has(id) || this.#replaced.has(id);
  }

  note(line: () => string): void {
    this.#print?.(`${this.nowMs.toFixed(1).padStart(9)} ${line()}`);
  }

  isAlive(id: number): boolean {
    return this.cluster.nodes.get(id)?.machine.incarnation.isAlive === true;
  }

  start(id: number): void {
    if (!this.ids.includes(id)) return;
    this.note(() => `node ${id} starts`);
    const { machine } = this.cluster.nodes.get(id) ?? this.cluster.add(id);
    const { settings, slowDisk, sites } = this.#shape;
    const { delayMs } = slowDisk;
    if (id === slowDisk.id && delayMs > 0 && !this.isHealed) {
      machine.disk.plan({
        operation: 'sync',
        path: /\.log$|commit-journal/,
        delayMs,
        times: Infinity,
      });
    }
    const place = {
      'controller.quorum.voters': this.voters,
      'peer.listener': this.peerAddress(id),
      'broker.rack': sites?.[id]?.rack ?? `${id}`,
      ...(sites && { 'broker.machine': sites[id]!.machine }),
    };
    this.cluster.start(id, { ...settings, ...retentionLine(this.#shape, id), ...place }).then(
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
      // A broker cannot tell a crash from a power cut. So a replica that was cut off from its page
      // cache may lead where another one has only crashed.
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
    this.#replaced.add(id);
    this.cluster.wipe(id);
  }

  /**
   * Flips a bit on the rotting disk, or one in the newest bytes of each log, whether its node runs
   * or not. False if it has no records.
   */
  rot(random: SimulatedRandom, inNewest: boolean): boolean {
    const { id, machine } = this.cluster.node(this.#shape.rottingId!);
    const disk = machine.disk.state;
    const risky = this.risky.placesToRot(disk);
    const oneOf = <T>(all: T[]): T[] => (all.length === 0 ? [] : [random.pick(all)]);
    const places = inNewest
      ? [...newPlaces(disk), ...risky.slice(-1)]
      : oneOf([...oldPlaces(disk, random), ...oneOf(risky)]);
    for (const place of places) {
      flipBit(disk, place, random);
      this.note(() => `node ${id} has a flipped bit in byte ${place.position} of ${place.path}`);
    }
    return places.length > 0;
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
    if (!this.#faulty.has(id) && !this.refusable.has(id))
      this.complain(`node ${id}: ${textOf(error)}`);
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
