import type { Client } from '../../../src/client/api/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { planCopy, StoreCopy } from '../../../src/tools/operations/stores/copy-store.ts';
import { answered, connected, type Scene, sleep } from '../actors/scene.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { ReplicaCheck } from '../cluster/compare-replicas.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { readTopic } from '../whole/company.ts';

/** What a long run must reach. */
export const COPY_COUNTS: readonly string[] = [
  'copies of stores',
  'copies of stores in the storm',
  'interrupted copies',
  'two copies at once',
  'appends that met a closed store',
  'repeats in a copy',
  'erasures before a copy',
  'repeats of erased appends in a copy',
];

const WRITERS = 4;
const MAX_COPIES = 4;

const storeName = (generation: number): string => `ledger-${generation}`;

interface Acknowledged {
  readonly id: string;
  readonly values: string[];
  readonly generation: number;
  readonly version: number;
}

/** One writer has the key, and waits for each outcome. So its history is known. */
interface History {
  readonly key: string;
  readonly appends: Acknowledged[];
  /** How many copies had begun when its erasure was acknowledged. Nothing follows that. */
  erasedAfter?: number;
}

/** Writers append to an event store, which an operator copies again and again. */
export class CopyLoad implements ClusterLoad {
  readonly compacted = new Map<string, ReplicaCheck>();
  acknowledged = 0;
  operations = 0;
  readonly #world: ClusterWorld;
  readonly #scene: Scene;
  readonly #histories: History[] = [];
  readonly #violations: Violation[] = [];
  readonly #counts = new Map<string, number>();
  #begun = 0;
  #finished = 0;
  #isOperatorDone = false;

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.#scene = world.scene;
  }

  get busy(): readonly string[] {
    return [this.#isOperatorDone ? 'writers' : `the copy to ${storeName(this.#begun)}`];
  }

  get lacking(): readonly string[] {
    return this.#isOperatorDone ? [] : this.busy;
  }

  async run(): Promise<void> {
    await using client = await connected(this.#scene);
    const options = { partitionCount: 2, replicationFactor: 3, snapshots: true };
    const configs = { 'allowed.writes': 'appends' };
    await answered(this.#scene, (call) =>
      client.admin().createEventStore(storeName(0), { ...options, configs, ...call }),
    );
    const writers = Array.from({ length: WRITERS }, (_, at) => this.#write(`w${at}`));
    await Promise.all([this.#operate(), ...writers]);
  }

  async readAll(): Promise<void> {
    await using client = await connected(this.#scene);
    const stores: Awaited<ReturnType<typeof readTopic>>[] = [];
    for (let generation = 0; generation <= this.#finished; generation++)
      stores.push(await answered(this.#scene, () => readTopic(client, storeName(generation))));
    for (const history of this.#histories) this.#check(history, stores);
    for (const [generation, records] of stores.entries()) {
      const highest = Math.max(-1, ...(stores[generation - 1] ?? []).map(({ offset }) => offset));
      if (records.some(({ offset }) => offset <= highest))
        this.#report('an old version never matches', storeName(generation));
    }
  }

  inspect(): string[] {
    return [];
  }

  violations(): Violation[] {
    return this.#violations;
  }

  counts(): Iterable<readonly [string, number]> {
    return this.#counts;
  }

  #check(history: History, stores: Awaited<ReturnType<typeof readTopic>>[]): void {
    const { key, appends, erasedAfter } = history;
    const ofKey = stores.map((records) => records.filter((record) => record.key === key));
    const last = ofKey.at(-1)!;
    if (erasedAfter !== undefined) {
      if (last.at(-1)?.value !== null) this.#report('a copy keeps erasures', key);
      const later = ofKey.slice(erasedAfter + 1);
      if (later.length > 0) this.#count('erasures before a copy');
      if (later.flat().some(({ value }) => value !== null))
        this.#report('no erased event arrives', key);
      return;
    }
    const [found, owed] = [last.map(({ value }) => value), appends.flatMap(({ values }) => values)];
    if (`${found}` !== `${owed}`)
      this.#report('a copy has each event once, in order', `${key} has ${found}, not ${owed}`);
    const times = (records: typeof last): string => `${records.map((one) => one.timestampMs)}`;
    if (ofKey.some((records) => times(records) !== times(last.slice(0, records.length))))
      this.#report('a copy keeps timestamps', key);
  }

  async #operate(): Promise<void> {
    const random = this.#scene.random.fork('operator');
    while (this.#finished < 2 || (!this.#world.isHealed && this.#finished < MAX_COPIES)) {
      await this.#pause(random.below(5_000));
      const partitionCount = random.pick([1, 2, 3, 4]);
      const commands = random.pick([1, 1, 2]);
      if (commands > 1) this.#count('two copies at once');
      this.#begun++;
      await Promise.all(Array.from({ length: commands }, () => this.#copy(partitionCount, random)));
      this.#finished++;
      this.#count('copies of stores');
      if (!this.#world.isHealed) this.#count('copies of stores in the storm');
    }
    await this.#pause(300);
    this.#isOperatorDone = true;
  }

  /** Runs the command until it succeeds. Some runs end at a random moment. */
  async #copy(partitionCount: number, random: SimulatedRandom): Promise<void> {
    const target = { name: storeName(this.#begun), partitionCount };
    for (; ; await this.#pause(random.below(100))) {
      await using client = await connected(this.#scene, { requestTimeoutMs: 5_000 });
      const stop = new AbortController();
      if (random.chance(0.6)) void this.#pause(random.below(150)).then(() => stop.abort());
      const deps = { client, signal: stop.signal, warn() {} };
      try {
        const plan = await planCopy(deps, storeName(this.#finished), target);
        const keepsOpen = random.chance(0.2);
        if (!plan.isDone) await new StoreCopy(deps, plan).run({ keepsOpen });
        if (!keepsOpen) return;
      } catch (error) {
        this.#world.note(() => `the copy ends with ${error}`);
        if (stop.signal.aborted) this.#count('interrupted copies');
        else if (!isPassing(error)) throw error;
      }
    }
  }

  async #write(name: string): Promise<void> {
    const random = this.#scene.random.fork(name);
    await using client = await connected(this.#scene, { requestTimeoutMs: 3_000 });
    const writer = { client, generation: 0 };
    let own: History[] = [];
    const erased: History[] = [];
    for (let serial = 0; !this.#isOperatorDone; serial++, this.operations++) {
      await this.#pause(random.below(300));
      if (own.length < 4) {
        own.push({ key: `${name}-${serial}`, appends: [] });
        this.#histories.push(own.at(-1)!);
      }
      const history = random.pick(own);
      if (history.appends.length > 0 && random.chance(0.04)) {
        await this.#insist(writer, (store) => store.erase(history.key));
        history.erasedAfter = this.#begun;
        own = own.filter((each) => each !== history);
        erased.push(history);
      } else if (history.appends.length > 0 && random.chance(0.15))
        await this.#repeat(writer, random.pick([history, history, ...erased.slice(-1)]), random);
      else await this.#append(writer, history, `${name}.${serial}`, 1 + random.below(3));
    }
  }

  async #append(writer: Writer, { key, appends }: History, id: string, length: number) {
    const values = Array.from({ length }, (_, at) => `${id}.${at}`);
    const { version } = await this.#insist(writer, (store) =>
      store.append(key, values, { id, expected: 'any' }),
    );
    appends.push({ id, values, version, generation: writer.generation });
    this.acknowledged++;
  }

  /** A run is shorter than the time for which a store knows the id of an erased append. */
  async #repeat(writer: Writer, { key, appends, erasedAfter }: History, random: SimulatedRandom) {
    const { id, values, generation } = random.pick(appends);
    const { duplicate } = await this.#insist(writer, (store) =>
      store.append(key, values, { id, expected: 'any' }),
    );
    if (writer.generation > generation) this.#count('repeats in a copy');
    if (writer.generation > (erasedAfter ?? Number.POSITIVE_INFINITY))
      this.#count('repeats of erased appends in a copy');
    if (!duplicate) this.#report('a copy knows the ids', `${id} of ${key}`);
  }

  /** Repeats a write until a store takes it. From a closed store it moves on to the next. */
  async #insist<T>(writer: Writer, write: (store: Ledger) => Promise<T>): Promise<T> {
    for (; ; await this.#pause(50)) {
      try {
        return await write(ledgerOf(writer));
      } catch (error) {
        if (VarveError.is(error) && error.message.includes('allowed.writes=none')) {
          this.#count('appends that met a closed store');
          writer.generation++;
        } else if (!isPassing(error)) throw error;
      }
    }
  }

  #pause(ms: number): Promise<void> {
    return sleep(this.#scene, ms / this.#scene.ease);
  }

  #count(name: string): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
  }

  #report(checker: string, problem: string): void {
    this.#violations.push({ checker, problem });
  }
}

interface Writer {
  readonly client: Client;
  generation: number;
}

const ledgerOf = ({ client, generation }: Writer) =>
  client.eventStore(storeName(generation), { value: 'string' });

type Ledger = ReturnType<typeof ledgerOf>;

const PASSING = ['OUTCOME_UNKNOWN', 'DELIVERY_TIMEOUT', 'INVALID_REPLICATION_FACTOR'];

/** A broker that lags may not know a store yet, or that it is whole. */
const isPassing = (error: unknown): boolean =>
  VarveError.is(error) &&
  (error.retriable ||
    PASSING.includes(error.code) ||
    /still being filled|there is no event store/.test(error.message));
