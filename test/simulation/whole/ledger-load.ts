import { delay } from '../../../src/base/env/abortable.ts';
import type { Client } from '../../../src/client/api/client.ts';
import type { DatabaseProjection, Projection } from '../../../src/client/api/projection.ts';
import type { Checkpoint } from '../../../src/client/api/replay.ts';
import { json } from '../../../src/client/serializer.ts';
import { warningLogger } from '../../../src/client/warnings.ts';
import { MemoryDatabase } from '../../support/memory-database.ts';
import { hostOf } from '../../support/server-cluster.ts';
import { connected } from '../actors/scene.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { SimulatedMachine } from '../env/simulated-env.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { Company, passing, passwordOf, Violated, WRITE_MS } from './company.ts';
import { EXISTS } from './topic-events.ts';

const LEDGER = 'shop.ledger';
const NAME = 'bank.books';
const SESSION_MS = 1_500;
const FAULTS = ['killed', 'frozen', 'frozen at a statement', 'cut off', 'closed'] as const;

export const LEDGER_COUNTS: readonly string[] = [
  ...FAULTS.map((fault) => `active projections ${fault}`),
  'projections fenced',
  'writes read on a standby',
  'transactions of more than 500 records',
];

interface Row {
  readonly partition: number;
  readonly offset: number;
  readonly cents: number;
}

/** One machine of the bank. */
interface Instance {
  readonly host: string;
  readonly machine: SimulatedMachine;
  /** Undefined while it starts. */
  running?: { client: Client; books: DatabaseProjection; total: Projection<{ cents: number }> };
  /** It freezes before this many more steps of the database. */
  stepsLeft: number;
}

/**
 * The shop appends transfers that add up to zero. Three instances of the bank share a named
 * projection of them, and each has one in memory. They are killed, frozen, cut off and closed.
 */
export class LedgerLoad implements ClusterLoad {
  readonly compacted = new Map();
  readonly lacking = [];
  busy = ['the ledger'];
  acknowledged = 0;
  /** The events of all transfers. */
  operations = 0;
  readonly #company: Company;
  readonly #world: ClusterWorld;
  readonly #random: SimulatedRandom;
  readonly #db: MemoryDatabase<Row>;
  readonly #instances: readonly Instance[];
  /** By partition: how many rows the database had at its last commit. */
  #counts: number[] = [];

  constructor(world: ClusterWorld, seed: number) {
    const { scheduler } = world.cluster;
    this.#company = new Company(world);
    this.#world = world;
    this.#random = world.scene.random.fork('ledger');
    this.#db = new MemoryDatabase(world.scene.env.timers);
    this.#db.onCommit = () => this.#checkCommit();
    this.#instances = [1, 2, 3].map((id) => ({
      host: `127.0.4.${id}`,
      machine: new SimulatedMachine({ seed, name: `bank ${id}`, scheduler }),
      stepsLeft: Number.POSITIVE_INFINITY,
    }));
  }

  async run(): Promise<void> {
    try {
      await this.#setUp();
      for (const instance of this.#instances) this.#start(instance);
      await Promise.all([this.#write('a'), this.#write('b'), this.#storm(), this.#watch()]);
      await this.#company.eventually(() => this.#lacks());
      for (const { running } of this.#instances) await running!.client.close();
    } catch (error) {
      if (!(error instanceof Violated)) throw error;
    } finally {
      for (const instance of this.#instances) this.#kill(instance);
    }
  }

  async readAll(): Promise<void> {}

  inspect(): string[] {
    return [];
  }

  violations(): Violation[] {
    return this.#company.violations;
  }

  counts(): Iterable<readonly [string, number]> {
    return this.#company.counts;
  }

  get #goesOn(): boolean {
    return !this.#world.scene.isOver() && this.#company.violations.length === 0;
  }

  #expect(isSo: boolean, checker: string, problem: string): void {
    if (!isSo) this.#company.report([{ checker, problem }]);
  }

  async #setUp(): Promise<void> {
    const change = (call: (admin: ReturnType<Client['admin']>) => Promise<unknown>, done = '') =>
      this.#company.change('operator', (client) => call(client.admin()), done);
    const partitionCount = this.#random.pick([1, 2, 3]);
    await Promise.all([
      change((admin) => admin.createEventStore(LEDGER, { partitionCount }), EXISTS),
      change((admin) => admin.createUser('bank', passwordOf('bank')), 'DUPLICATE_RESOURCE'),
      change((admin) =>
        admin.grant({ user: 'bank', consumer: LEDGER, group: `${NAME}.projection` }),
      ),
    ]);
  }

  #write(writer: string): Promise<void> {
    const random = this.#random.fork(writer);
    return this.#company.as('operator', async (client) => {
      const store = client.eventStore(LEDGER, { value: json<number>() });
      for (let serial = 0; this.#goesOn; serial++) {
        const parts = Array(random.chance(0.08) ? 350 : random.pick([1, 2, 6])).fill(1);
        const options = { expected: 'any', id: `${writer}${serial}`, timeoutMs: WRITE_MS } as const;
        const key = `${writer}${random.below(6)}`;
        await this.#company.insist(async () => {
          this.#readBack(await store.append(key, [-parts.length, ...parts], options));
        });
        this.acknowledged++;
        this.operations += parts.length + 1;
        await this.#company.pause(random.below(300));
      }
    });
  }

  #readBack(written: { topic: string; partition: number; offset: number }): void {
    const books = this.#random.pick(this.#instances).running?.books;
    books?.reached(written).then(() => {
      if (!books.isActive) this.#company.count('writes read on a standby');
      const isIn = (this.#counts[written.partition] ?? 0) > written.offset;
      this.#expect(isIn, 'a write that is reached is in the database', JSON.stringify(written));
    }, passing('CLOSED'));
  }

  #start(instance: Instance): void {
    const { host, machine } = instance;
    const { scene, cluster } = this.#world;
    if (!machine.incarnation.isAlive) machine.restart();
    const { env, incarnation } = machine;
    const transport = cluster.wires.endOf(host, incarnation, env.timers);
    const random = this.#random.fork(`${host} at ${this.#world.nowMs}`);
    const logger = warningLogger((line) => {
      this.#company.note(`${host} hears: ${line}`);
      if (line.includes('has seen last')) this.#company.count('projections fenced');
    });
    const store = this.#db.storeOf(() => {
      if (instance.stepsLeft-- === 0) machine.pause();
      return delay(random.between(1, 8), env.timers);
    });
    const open = (client: Client): void => {
      const books = client.databaseProjection(LEDGER, {
        name: NAME,
        store,
        value: json<number>(),
        sessionTimeoutMs: SESSION_MS,
        write(records, tx) {
          for (const { partition, offset, value } of records)
            tx.rows.push({ partition, offset, cents: value! });
        },
        clear: (tx) => tx.rows.splice(0),
      });
      const total = client.projection(LEDGER, {
        value: json<number>(),
        initial: { cents: 0 },
        async apply(state, { value }) {
          state.cents += value!;
          if (value! < 0) await delay(2, env.timers);
        },
      });
      instance.running = { client, books, total };
      // A start fails in an outage, and the instance is started again.
      Promise.all([books.done, total.done]).catch((error) => {
        this.#expect(error.retriable, 'projections go on', `${error}`);
        if (!incarnation.isAlive) return;
        this.#kill(instance);
        this.#start(instance);
      });
    };
    const auth = { username: 'bank', password: passwordOf('bank') };
    void connected({ ...scene, env, transport }, { auth, logger, requestTimeoutMs: 5_000 }).then(
      open,
    );
  }

  #kill(instance: Instance): void {
    const { machine } = instance;
    instance.running = undefined;
    if (!machine.incarnation.isAlive) return;
    machine.crash('process');
    this.#world.cluster.wires.died(machine.incarnation);
  }

  async #storm(): Promise<void> {
    const random = this.#random.fork('storm');
    const { cluster, ids } = this.#world;
    const pause = () => this.#company.pause(random.pick([100, 2 * SESSION_MS, 3 * SESSION_MS]));
    while (this.#goesOn) {
      await this.#company.pause(random.below(1_500));
      const active = this.#instances.find(({ running }) => running?.books.isActive);
      const victim = active && random.chance(0.8) ? active : random.pick(this.#instances);
      const fault = random.pick(FAULTS);
      this.#company.note(`${victim.host} is ${fault}`);
      if (victim === active) this.#company.count(`active projections ${fault}`);
      if (fault === 'killed' || fault === 'closed') {
        if (fault === 'closed') await Promise.race([victim.running?.client.close(), pause()]);
        this.#kill(victim);
        this.#start(victim);
      } else if (fault === 'cut off') {
        for (const id of ids) cluster.wires.cut(victim.host, hostOf(id));
        await pause();
        for (const id of ids) cluster.wires.mend(victim.host, hostOf(id));
        cluster.wires.breakConnections(victim.machine.incarnation);
      } else {
        if (fault === 'frozen') victim.machine.pause();
        else victim.stepsLeft = random.below(4);
        await pause();
        victim.stepsLeft = Number.POSITIVE_INFINITY;
        victim.machine.resume();
      }
    }
  }

  async #watch(): Promise<void> {
    for (; this.#goesOn; await this.#company.pause(23))
      for (const { host, running } of this.#instances) {
        const cents = running?.total.state.cents ?? 0;
        this.#expect(cents === 0, 'a state has whole appends', `${host} shows ${cents}`);
      }
  }

  #checkCommit(): void {
    const { rows, text } = this.#db;
    const { offsets } = JSON.parse(text) as Checkpoint;
    const counts = offsets.map(() => 0);
    const stray = rows.find(({ partition, offset }) => offset !== counts[partition]!++);
    const cents = rows.reduce((sum, row) => sum + row.cents, 0);
    const before = this.#counts;
    this.#counts = counts;
    if (rows.length > before.reduce((sum, count) => sum + count, 500))
      this.#company.count('transactions of more than 500 records');
    this.#expect(stray === undefined, 'each event counts once', JSON.stringify(stray));
    this.#expect(cents === 0, 'a commit has whole appends', `the rows add up to ${cents}`);
    this.#expect(`${counts}` === `${offsets}`, 'a checkpoint fits its rows', `${counts}, ${text}`);
    const isOn = before.every((count, at) => count <= counts[at]!);
    this.#expect(isOn, 'no checkpoint goes back', `from ${before} to ${counts}`);
  }

  #lacks(): Violation[] {
    const { length } = this.#db.rows;
    const states = this.#instances.map(({ running }) => running?.books.isActive ?? 'starts');
    if (`${states.toSorted()}` !== 'false,false,true')
      return [{ checker: 'one projection is active', problem: `${states}` }];
    const problem = `it has ${length} of ${this.operations} events`;
    return length === this.operations ? [] : [{ checker: 'a database catches up', problem }];
  }
}
