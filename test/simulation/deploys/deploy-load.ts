import { delay } from '../../../src/base/env/abortable.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { warningLogger } from '../../../src/client/warnings.ts';
import { QUEUE_STATE_TOPIC } from '../../../src/core/metadata/queues.ts';
import { planCopy, StoreCopy } from '../../../src/tools/operations/stores/copy-store.ts';
import { MemoryDatabase } from '../../support/memory-database.ts';
import { connected } from '../actors/scene.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { SimulatedMachine } from '../env/simulated-env.ts';
import { allDone, Company, passing, passwordOf, readTopic, Violated } from '../whole/company.ts';
import { OrderHistory } from './order-history.ts';
import { serve, type Version } from './service.ts';

const MIN_DEPLOYS = 4;
/** The names of the stores sort by age. */
const MAX_STORES = 4;

export const DEPLOY_COUNTS: readonly string[] = [
  'deploys',
  'rollbacks',
  'restarts of an old instance',
  'deploys on a copy',
  'deploys during a copy',
  'copies of a copy',
  'copies with unfinished jobs',
  'groups refused on a copy',
  'jobs left to a newer version',
  'transient errors of the database',
];

interface Instance {
  readonly host: string;
  readonly machine: SimulatedMachine;
  client?: Client;
  isReady?: boolean;
}

/**
 * Two instances of a service get one new version after another. The versions overlap, restart and
 * roll back, their store is copied, and their database has transient errors.
 */
export class DeployLoad implements ClusterLoad {
  /** New leaders write there while the nodes stop one by one, so its replicas may end apart. */
  readonly compacted = new Map([[`${QUEUE_STATE_TOPIC}-0`, () => []]]);
  readonly lacking = [];
  busy = ['deploys'];
  readonly #company: Company;
  readonly #history: OrderHistory;
  readonly #db: MemoryDatabase<number>;
  readonly #instances: readonly Instance[];
  #isWriting = true;

  constructor(world: ClusterWorld, seed: number) {
    const { scheduler } = world.cluster;
    this.#company = new Company(world);
    this.#history = new OrderHistory(this.#company);
    this.#db = new MemoryDatabase(world.scene.env.timers);
    this.#instances = [1, 2].map((id) => ({
      host: `127.0.4.${id}`,
      machine: new SimulatedMachine({ seed, name: `service ${id}`, scheduler }),
    }));
  }

  get acknowledged(): number {
    return this.#history.written.size;
  }

  /** An order is written, handled twice, and projected. */
  get operations(): number {
    return 4 * this.acknowledged;
  }

  async run(): Promise<void> {
    const company = this.#company;
    let version: Version = { stores: ['orders-0'], kinds: ['charge'], projectionVersion: 1 };
    try {
      await this.#placeGroup('orders-0');
      for (const instance of this.#instances) await this.#replace(instance, version);
      for (let count = 0; count < MIN_DEPLOYS || !company.world.isHealed; count++)
        version = await this.#deploy(version);
      this.#isWriting = false;
      await company.eventually(() => this.#history.unhandled());
      await company.eventually(() => this.#checkRows(version));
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

  /** A group that is killed before its first commit is new to a copy, and rightly reads all of it. */
  #placeGroup(topic: string): Promise<void> {
    return this.#company.change('operator', async (client) => {
      await client.admin().createEventStore(topic);
      await client
        .admin()
        .resetGroupOffsets('mailers', [{ topic, to: 'earliest' }])
        .then(allDone);
    });
  }

  async #deploy(old: Version): Promise<Version> {
    const company = this.#company;
    const { random } = company;
    const [first, second] = this.#instances as [Instance, Instance];
    const happens = (probability: number, name: string): boolean => {
      if (!random.chance(probability)) return false;
      company.count(name);
      return true;
    };
    const { stores, kinds } = old;
    const copies = stores.length < MAX_STORES && happens(0.4, 'deploys on a copy');
    const next: Version = {
      stores: copies ? [...stores, `orders-${stores.length}`] : stores,
      kinds: random.chance(0.6) ? [...kinds, `kind-${kinds.length}`] : kinds,
      concurrency: random.pick([undefined, 1, 4]),
      projectionVersion: old.projectionVersion + Number(random.chance(0.3)),
    };
    const partitionCount = random.pick([1, 2, 3]);
    const isEarly = copies && happens(0.3, 'deploys during a copy');
    if (copies && stores.length > 1) await this.#finishMove(old);
    if (copies) await this.#copy(next, partitionCount, isEarly);
    await this.#replace(first, next);
    if (happens(0.6, 'restarts of an old instance')) await this.#replace(second, old);
    if (isEarly) await this.#copy(next, partitionCount, false);
    if (happens(0.3, 'rollbacks')) {
      await this.#replace(first, old);
      await this.#replace(first, next);
    }
    await this.#replace(second, next);
    company.count('deploys');
    if (company.violations.length > 0) throw new Violated();
    return next;
  }

  /** A copy can be copied only when the queue and the group have moved to it. */
  async #finishMove({ stores }: Version): Promise<void> {
    const company = this.#company;
    const [old, store] = stores.slice(-2) as [string, string];
    await company.eventually(() =>
      company.as('operator', async (client) => {
        const deps = { client, signal: new AbortController().signal, warn() {} };
        try {
          await client.admin().alterQueue('payouts', { removeTopics: [old] });
          await planCopy(deps, store, { name: 'next' });
          return [];
        } catch (error) {
          passing('POLICY_VIOLATION')(error);
          return [{ checker: 'readers move to a copy', problem: `${error}` }];
        }
      }),
    );
    company.count('copies of a copy');
  }

  async #copy({ stores }: Version, partitionCount: number, keepsOpen: boolean): Promise<void> {
    const company = this.#company;
    const [from, name] = stores.slice(-2) as [string, string];
    company.note(`COPY ${from} to ${name}${keepsOpen ? ', which stays open' : ''}`);
    await company.change('operator', async (client) => {
      const deps = { client, signal: new AbortController().signal, warn() {} };
      const plan = await planCopy(deps, from, { name, partitionCount });
      if (!plan.isDone) await new StoreCopy(deps, plan).run({ keepsOpen });
    });
    if (this.#history.unhandled(['queue']).length > 0) company.count('copies with unfinished jobs');
  }

  async #replace(instance: Instance, version: Version): Promise<void> {
    const company = this.#company;
    const { client } = instance;
    company.note(`DEPLOY ${instance.host} ${JSON.stringify(version)}`);
    instance.client = undefined;
    if (company.random.chance(0.7))
      await Promise.race([client?.close().catch(() => {}), company.pause(2_000)]);
    this.#start(instance, version);
    await company.until('a service starts', () => instance.isReady === true);
    await company.pause(company.random.pick([50, 500, 2_000]));
  }

  #start(instance: Instance, version: Version): void {
    const company = this.#company;
    const { scene, cluster, nowMs } = company.world;
    const { host, machine } = instance;
    this.#kill(instance);
    machine.restart();
    const { env, incarnation } = machine;
    const transport = cluster.wires.endOf(host, incarnation, env.timers);
    const random = company.random.fork(`${host} at ${nowMs}`);
    const database = this.#db.storeOf(async () => {
      await delay(random.between(1, 8), env.timers);
      if (!this.#isWriting || !random.chance(0.05)) return;
      company.count('transient errors of the database');
      // PostgreSQL's serialization failure, deadlock and lock timeout.
      throw Object.assign(new Error('try again'), {
        code: random.pick(['40001', '40P01', '55P03']),
      });
    });
    const options = {
      auth: { username: 'operator', password: passwordOf('operator') },
      logger: warningLogger((line) => company.note(`${host} hears: ${line}`)),
      requestTimeoutMs: 5_000,
    };
    const deps = {
      ...{ company, random, database, history: this.#history, timers: env.timers },
      isWriting: () => this.#isWriting,
      onReady: () => Object.assign(instance, { isReady: true }),
    };
    void connected({ ...scene, env, transport }, options).then(async (client) => {
      instance.client = client;
      await serve(client, version, deps).catch((error) => {
        if (instance.client !== client) return;
        company.note(`${host} ends: ${error}`);
        // A start fails in an outage of the cluster, and the platform tries it again.
        if (error.retriable || error.code === 'INVALID_REPLICATION_FACTOR')
          env.timers.after(100, () => this.#start(instance, version));
        else company.report([{ checker: 'a service goes on', problem: `${error}` }]);
      });
    });
  }

  #kill(instance: Instance): void {
    const { machine } = instance;
    Object.assign(instance, { client: undefined, isReady: false });
    if (!machine.incarnation.isAlive) return;
    machine.crash('process');
    this.#company.world.cluster.wires.died(machine.incarnation);
  }

  async #checkRows({ stores }: Version): Promise<Violation[]> {
    const records = await this.#company.as('operator', (client) =>
      readTopic(client, stores.at(-1)!),
    );
    const ids = records.map(({ value }) => JSON.parse(value!).id);
    if (`${ids.sort()}` === `${this.#db.rows.toSorted()}`) return [];
    const problem = `${this.#db.rows.length} rows for ${ids.length} orders`;
    return [{ checker: 'a projection has each order once', problem }];
  }
}
