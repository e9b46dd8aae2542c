import { expect } from 'vitest';
import { outcomesOf } from '../../src/client/admin/failed-items.ts';
import { deletedTopics } from '../../src/core/metadata/image.ts';
import { continueSeries } from '../../src/features/backup/create.ts';
import type { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { anotherClient } from '../support/client-world.ts';
import { strings, TINY_PAGES } from '../unit/features/backup/backup-world.ts';
import { drain } from '../unit/features/backup/restore/readers.ts';
import {
  beforeCalls,
  COMPACTED,
  imageOf,
  startFollower,
  type TwoSites,
  topicsOf,
  twoSites,
} from '../unit/features/backup/standby/two-sites.ts';

const ROUNDS = 7;
/** These are created, deleted and renamed. */
const NAMES = ['a', 'b', 'c'];
const KEYS = ['x', 'y', 'z'];

type Follower = ReturnType<typeof startFollower>;
type Counts = Record<'applied' | 'refills' | 'pausedFollowers' | 'records', number>;

/** An original changes at random, while followers are killed, paused and woken at any call. */
export class StandbyRun {
  readonly steps: string[] = [];
  readonly #sites: TwoSites;
  readonly #random: SimulatedRandom;
  readonly #counts: Counts;
  readonly #paused: (() => void)[] = [];
  readonly #followers: Follower[] = [];
  #endTransaction: (() => Promise<unknown>) | undefined;
  #serial = 0;

  private constructor(sites: TwoSites, random: SimulatedRandom, counts: Counts) {
    this.#sites = sites;
    this.#random = random;
    this.#counts = counts;
  }

  static async start(random: SimulatedRandom, counts: Counts): Promise<StandbyRun> {
    const sites = await twoSites(
      { nodes: random.pick([1, 3]), ...(random.chance(0.5) && { paging: TINY_PAGES }) },
      { nodes: random.pick([1, 1, 3]) },
    );
    const { run, admin, cluster } = sites.original;
    for (const name of ['jobs', 'lossy', ...NAMES]) await cluster.addTopic(name);
    await run(
      admin.createTopic({
        name: 'table',
        partitionCount: 1,
        replicationFactor: 1,
        configs: COMPACTED,
      }),
    );
    await cluster.move('table', 0, 1);
    await run(admin.createEventStore('store'));
    await run(admin.createQueue('q', { topics: ['jobs'] }));
    await sites.sync();
    return new StandbyRun(sites, random, counts);
  }

  async play(): Promise<void> {
    const random = this.#random;
    const { standby, promote, promoteAlone, kill } = this.#sites;
    for (let round = 0; round < ROUNDS; round++) {
      for (let left = random.between(2, 6); left > 0; left--) await this.#take(this.#changes);
      await this.#take(this.#backups);
      await this.#take(random.chance(0.4) ? { follow: this.#follows.follow } : this.#follows);
    }
    if (random.chance(0.5)) await kill(random.below(40));
    const { backup, promotion } = imageOf(standby).standby!;
    const isKept = (await standby.archive.ids()).includes(backup);
    const isChosen = isKept && this.#paused.length + this.#followers.length === 0 && !promotion;
    for (const wake of this.#paused) standby.env.timers.after(random.below(300), wake);
    const { records } = await (isKept &&
    this.#paused.length + this.#followers.length === 0 &&
    random.chance(0.5)
      ? promoteAlone()
      : promote(isChosen ? { backup } : {}));
    for (const { ended } of this.#followers) await standby.run(ended);
    this.#counts.records += Object.values(records).flat().length;
    this.#counts.refills += standby.warnings.filter((text) => text.includes('anew')).length;
  }

  async #take(choices: Record<string, () => Promise<unknown>>): Promise<void> {
    const name = this.#random.pick(Object.keys(choices));
    this.steps.push(name);
    await choices[name]!();
    // The next step looks into the nodes, so all must know of this one.
    await this.#sites.original.pass(50);
  }

  /** A new client, as topics change their ids. */
  async #send(topic: string, value: string | null = `${this.#serial++}`): Promise<void> {
    const { original } = this.#sites;
    const client = await anotherClient(original);
    const records = KEYS.filter(() => this.#random.chance(0.6)).map((key) => ({
      topic,
      key,
      value,
    }));
    await original.run(client.producer(strings).sendBatch(records));
    await original.run(client.close());
  }

  #plainTopic() {
    const names = ['jobs', ...NAMES];
    return this.#random.pick(
      topicsOf(this.#sites.original).filter(({ name }) => names.includes(name)),
    );
  }

  get #changes() {
    const random = this.#random;
    const { original } = this.#sites;
    const { run, admin, client, cluster, producer } = original;
    const store = client.eventStore('store', strings);
    const { name, partitions } = this.#plainTopic();
    const key = random.pick(KEYS);
    const free = NAMES.filter((each) => !topicsOf(original).some((topic) => topic.name === each));
    const deleted = deletedTopics(imageOf(original));
    return {
      send: () => this.#send(name),
      'send to all': async () => {
        for (const topic of [name, 'jobs', 'table', 'lossy']) await this.#send(topic);
      },
      compact: async () => {
        for (const value of [null, undefined].slice(0, random.between(1, 2))) {
          await this.#send('table', value);
          original.log('table').roll();
          await original.pass(2_500);
        }
      },
      append: () => run(store.append(key, [`${this.#serial++}`], { expected: 'any' })),
      erase: () => run(store.erase(key)),
      transact: () => this.#transact(),
      work: () => drain(original, 'q'),
      schedule: () =>
        run(
          producer.schedule({
            topic: 'jobs',
            id: key,
            value: `${this.#serial++}`,
            delayMs: 3_600_000,
          }),
        ),
      commit: () => run(outcomesOf(admin.resetGroupOffsets(key, [{ topic: name, to: 'latest' }]))),
      grow: () => cluster.growTopic(name, partitions.length + 1),
      configure: () => {
        const change = random.pick([{ set: { 'retention.ms': -1 } }, { unset: ['retention.ms'] }]);
        return run(outcomesOf(admin.alterConfigs([{ name, ...change }], { force: true })));
      },
      'delete records': () =>
        cluster.deleteRecords(
          name,
          0,
          random.below(original.log(name, partitions[0]!.leader!).logEndOffset + 1),
        ),
      'delete topics': () =>
        run(outcomesOf(admin.deleteTopics(NAMES.filter(() => random.chance(0.6))))),
      ...(free.length > 0 && { create: () => cluster.addTopic(random.pick(free)) }),
      ...(free.length * deleted.length > 0 && {
        undelete: () =>
          run(
            admin.undeleteTopic(random.pick(deleted).deletion.name, { newName: random.pick(free) }),
          ),
      }),
      ...(cluster.addresses.length > 1 && { 'elect uncleanly': () => this.#loseRecords() }),
    };
  }

  /** Begins a transaction, or ends the open one. */
  async #transact(): Promise<void> {
    const { original } = this.#sites;
    const end = this.#endTransaction;
    this.#endTransaction = undefined;
    if (end !== undefined) return void (await original.run(end()));
    const producer = original.client.producer({ ...strings, transactionalId: `${this.#serial}` });
    const held = Promise.withResolvers<void>();
    const value = `${this.#serial++}`;
    const done = producer
      .transaction(async (transaction) => {
        for (const topic of ['jobs', 'table'])
          await transaction.sendBatch(KEYS.map((key) => ({ topic, key, value })));
        await held.promise;
        if (this.#random.chance(0.3)) throw new Error('the program aborts');
      })
      .catch(() => {});
    await original.pass(500);
    this.#endTransaction = () => {
      held.resolve();
      return done;
    };
  }

  /** The standby gets records whose offsets then go to others. */
  async #loseRecords(): Promise<void> {
    const { original } = this.#sites;
    const { cluster, run, admin } = original;
    for (const { name, partitions } of topicsOf(original))
      for (const [at, { replicas }] of partitions.entries())
        if (replicas.length === 1) await cluster.move(name, at, 1);
    await cluster.move('lossy', 0, 2, 3);
    await cluster.killNode(3);
    await this.#send('lossy');
    await this.#take(this.#backups);
    await this.#take(this.#follows);
    await cluster.killNode(2);
    await cluster.startNode(3);
    await original.pass(2_000);
    await run(admin.electLeaders([], { unclean: true, force: true }));
    await cluster.startNode(2);
    await this.#send('lossy');
  }

  get #backups() {
    const { original, store } = this.#sites;
    const series = {
      everyMs: 1_000,
      trusted: undefined,
      damaged: new Set<string>(),
      suspects: new Set<string>(),
    };
    return {
      'back up': () => original.backUp(),
      'back up continuously': () =>
        original.run(continueSeries(original.depsOf(original.client), series)),
      'back up fully': () => original.backUp({ full: true }),
      'back up and prune past the leases': async () => {
        await original.backUp();
        for (const name of store.objects.keys())
          if (name.startsWith('leases/')) store.objects.delete(name);
        await original.prune();
      },
    };
  }

  get #follows() {
    const random = this.#random;
    const { standby } = this.#sites;
    /** Runs a follower up to one of its calls, or else until it has applied a backup. */
    const interrupt = async (hook: (follower: Follower) => unknown) => {
      const follower = startFollower(standby, standby.client);
      let calls = random.below(25);
      beforeCalls(follower.deps.cluster, () => calls-- <= 0 && hook(follower));
      await standby.pass(1_000);
      return follower;
    };
    return {
      sleep: async () => {},
      follow: async () => {
        const { timeMs } = await standby.archive.manifest((await standby.archive.ids()).at(-1)!);
        const isApplied = () => imageOf(standby).standby!.appliedMs === timeMs;
        await this.#sites.follow();
        // Another follower has overtaken this one.
        for (let left = 5; left > 0 && !isApplied() && this.#followers.length > 0; left--)
          await this.#sites.follow();
        expect(isApplied(), standby.warnings.at(-1)).toBe(true);
        this.#counts.applied++;
      },
      'kill a follower': async () => (await interrupt(({ abort }) => abort())).abort(),
      'pause a follower': async () => {
        const held = Promise.withResolvers<void>();
        this.#followers.push(await interrupt(() => held.promise));
        this.#paused.push(held.resolve);
        this.#counts.pausedFollowers++;
      },
      'wake a follower': async () => {
        this.#paused.shift()?.();
        await standby.pass(6_000);
      },
      'crash a node of the standby': async () => {
        const follower = startFollower(standby, standby.client);
        const nodeId = random.between(1, standby.cluster.addresses.length);
        await standby.pass(random.below(100));
        await standby.cluster.killNode(nodeId);
        await standby.cluster.startNode(nodeId);
        await standby.pass(2_000);
        follower.abort();
      },
    };
  }
}
