import type { Client } from '../../../src/client/api/client.ts';
import { UNTIL_READABLE_END } from '../../../src/client/consumer/consumer-options.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { emptyImage, type MetadataImage } from '../../../src/core/metadata/image.ts';
import { connected, type Scene, sleep } from '../actors/scene.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { drawCompression } from '../cluster/draw-compression.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { describeEntry, type Entry, Model } from './model.ts';
import { type Event, pairsOf } from './pairs.ts';

export type User = 'shop' | 'bank' | 'operator';

export const STRINGS = { key: 'string', value: 'string' } as const;
/** Longer than all faults of a seed, so that the outcome of each write is known. */
export const WRITE_MS = 100_000;
/** How long the cluster may take for a duty when the storm is over. */
const MAX_WAIT_MS = 40_000;
/** A call that took longer may have been sent twice. */
const PROMPT_MS = 900;

export const passwordOf = (user: User): string => `password of ${user}`;

export const violationsFor = (checker: string, entries: Iterable<Entry>): Violation[] =>
  [...entries].map((entry) => ({ checker, problem: describeEntry(entry) }));

/** Lets an error pass that a fault explains, or that has one of these codes. */
export const passing =
  (...codes: string[]) =>
  (error: unknown): undefined => {
    if (!VarveError.is(error) || !(error.retriable || codes.includes(error.code))) throw error;
  };

/** Ends a seed at a violation, after which the model no longer fits. */
export class Violated extends Error {}

/** What the teams and the operator share: the model, and the ways to call and to wait. */
export class Company {
  readonly world: ClusterWorld;
  readonly random: SimulatedRandom;
  /** Draws how long handlers take. */
  readonly handlers: SimulatedRandom;
  /** Draws what the programs do that know only one address. */
  readonly callers: SimulatedRandom;
  readonly model: Model;
  readonly violations: Violation[] = [];
  readonly counts = new Map<string, number>();
  readonly storePartitions: number;
  /** Draws the settings of tiered storage for a new topic. */
  tierConfigs: () => object = () => ({});
  readonly compressionConfigs: () => object;
  isDiskFull = false;
  readonly #hasCallers: boolean;
  #newest = emptyImage;

  /** @param hasCallers some programs use `RecordService`, or the client with `loadBalanced` */
  constructor(world: ClusterWorld, hasCallers = false) {
    this.#hasCallers = hasCallers;
    this.callers = world.scene.random.fork('callers');
    this.world = world;
    world.cluster.admin = { username: 'operator', password: passwordOf('operator') };
    this.handlers = world.scene.random.fork('handlers');
    this.random = world.scene.random.fork('company');
    this.compressionConfigs = drawCompression(world.scene.random);
    this.storePartitions = this.random.pick([1, 1, 2]);
    this.model = new Model(() => world.scene.env.clock.wallMs());
  }

  /** The newest metadata that any node has had. */
  get image(): MetadataImage {
    for (const { server } of this.world.cluster.nodes.values())
      if (server && server.image.position > this.#newest.position) this.#newest = server.image;
    return this.#newest;
  }

  /** Whether the next program knows only one address. */
  drawsCaller(probability = 0.5): boolean {
    return this.#hasCallers && this.callers.chance(probability);
  }

  note(line: string): void {
    this.world.note(() => line);
  }

  reach(event: Event, entries: readonly Entry[]): void {
    for (const pair of pairsOf(this.model, event, entries)) this.count(pair);
  }

  count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  report(violations: readonly Violation[]): void {
    for (const { checker, problem } of violations) {
      this.note(`VIOLATION ${checker}: ${problem}`);
      this.violations.push({
        checker: this.isDiskFull ? `${checker} on a full disk` : checker,
        problem,
      });
    }
  }

  pause(ms: number): Promise<void> {
    return sleep(this.world.scene, ms / this.world.scene.ease);
  }

  /** Works with a new client, which knows no older topic of any name. */
  async as<T>(user: User, work: (client: Client) => Promise<T>): Promise<T> {
    const auth = { username: user, password: passwordOf(user) };
    const loadBalanced = this.drawsCaller(0.2);
    const scene = loadBalanced ? this.#behindBalancer() : this.world.scene;
    const client = await connected(scene, { auth, loadBalanced, requestTimeoutMs: 5_000 });
    try {
      return await work(client);
    } finally {
      await client.close().catch(passing());
    }
  }

  /** Waits until `look` finds nothing. What it still finds long after the storm ends the seed. */
  async eventually(look: () => Violation[] | Promise<Violation[]>): Promise<void> {
    const { world } = this;
    let sinceMs = world.nowMs;
    for (let waitMs = 20; ; waitMs = Math.min(2 * waitMs, 500)) {
      // A look that began in the storm may have taken any time.
      const wasHealed = world.isHealed;
      let found: Violation[];
      try {
        found = await look();
      } catch (error) {
        passing()(error);
        found = [{ checker: 'calls are answered', problem: String(error) }];
      }
      if (found.length === 0) return;
      if (!wasHealed) sinceMs = world.nowMs;
      if (world.nowMs - sinceMs > MAX_WAIT_MS) this.report(found);
      if (this.violations.length > 0) throw new Violated();
      await this.pause(waitMs);
    }
  }

  until(checker: string, isSo: () => boolean): Promise<void> {
    return this.eventually(() => (isSo() ? [] : [{ checker, problem: 'this did not happen' }]));
  }

  /** Repeats a call until it succeeds, or fails with one of the codes that a repeat causes. */
  async insist(call: () => Promise<unknown>, ...doneCodes: string[]): Promise<void> {
    await this.eventually(async () => {
      try {
        await call();
      } catch (error) {
        if (!VarveError.is(error)) throw error;
        if (doneCodes.includes(error.code)) return [];
        passing('INVALID_REPLICATION_FACTOR', 'OUTCOME_UNKNOWN', 'NON_EMPTY_GROUP')(error);
        return [{ checker: 'calls are answered', problem: `${error.code}: ${error.message}` }];
      }
      return [];
    });
  }

  /** Makes an administrative change, and waits until no copy of its request is under way. */
  async change(
    user: User,
    call: (client: Client) => Promise<unknown>,
    ...doneCodes: string[]
  ): Promise<void> {
    const beganMs = this.world.nowMs;
    await this.as(user, (client) => this.insist(() => call(client), ...doneCodes));
    await this.spread();
    if (this.world.nowMs - beganMs < PROMPT_MS) return;
    await this.pause(PROMPT_MS);
    await this.spread();
  }

  /** Waits until all nodes that serve know the metadata of now. Nodes that are down miss them. */
  async spread(): Promise<void> {
    const { position } = this.image;
    await this.until('metadata reach all nodes', () => {
      const servers = [...this.world.cluster.nodes.values()].flatMap(({ server }) => server ?? []);
      return servers.length > 0 && servers.every(({ image }) => image.position >= position);
    });
  }

  /** Each connection leads to a random node, even to one that is down. */
  #behindBalancer(): Scene {
    const { scene } = this.world;
    this.count('clients behind a balancer');
    const transport: Scene['transport'] = {
      ...scene.transport,
      connect: (_, options) => scene.transport.connect(this.callers.pick(scene.brokers), options),
    };
    return { ...scene, brokers: ['balancer:9095'], transport };
  }
}

/** What a consumer gets from the start of a topic to its end. */
export async function readTopic(client: Client, topic: string) {
  await using consumer = client.consumer({
    topics: [topic],
    from: 'earliest',
    ...UNTIL_READABLE_END,
    onOutOfRange: 'earliest',
    ...STRINGS,
  });
  return await Array.fromAsync(consumer);
}

/** Throws the first error of a call that answers for each item. */
export function allDone(outcomes: readonly { readonly error?: Error | undefined }[]): void {
  for (const { error } of outcomes) if (error !== undefined) throw error;
}
