import type { Client } from '../../../src/client/api/client.ts';
import type { RecordMetadata } from '../../../src/client/api/records.ts';
import { topicByName } from '../../../src/core/metadata/image.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { hasTinyBudget } from '../cluster/tiny-budgets.ts';
import { Caller } from '../whole/caller.ts';
import { Company, readTopic, STRINGS, Violated, WRITE_MS } from '../whole/company.ts';
import { drawStrings } from '../whole/serializers.ts';
import { EXISTS } from '../whole/topic-events.ts';

const HOOKS = 'hooks';
const TENANTS = ['ann', 'bob', 'cy'];
const MIN_ROUNDS = 4;

export const TENANT_COUNTS: readonly string[] = [
  'duplicates',
  'duplicates under another leader',
  'tenants at their concurrency',
];

/** Its id is its value. All tenants use the same ids. */
interface Hook {
  readonly key: string;
  readonly value: string;
  readonly results: Pick<RecordMetadata, 'partition' | 'offset' | 'duplicate'>[];
  leaderEpoch?: number;
}

/**
 * Each webhook of a tenant arrives at two clients and at the gateway, and some come again later.
 * After the storm, a queue with limits per key works through them.
 */
export class TenantLoad implements ClusterLoad {
  readonly compacted = new Map();
  readonly lacking = [];
  busy = ['webhooks'];
  acknowledged = 0;
  operations = 0;
  readonly #company: Company;
  /** In the order in which each key must have them. */
  readonly #hooks: Hook[] = [];

  constructor(world: ClusterWorld) {
    this.#company = new Company(world, true);
  }

  async run(): Promise<void> {
    const company = this.#company;
    const configs = { 'deduplication.window.ms': '1d', durability: 'durable' };
    const spec = { name: HOOKS, partitionCount: company.random.between(1, 3), configs };
    try {
      await company.change('operator', (client) => client.admin().createTopic(spec), EXISTS);
      await company.as('operator', (one) =>
        company.as('operator', (other) =>
          Promise.all(TENANTS.map((key) => this.#receive(key, one, other))),
        ),
      );
      await company.until('the storm ends', () => company.world.isHealed);
      await company.as('operator', async (client) => {
        await company.eventually(async () => this.#check(await readTopic(client, HOOKS)));
        await this.#work(client);
      });
    } catch (error) {
      if (!(error instanceof Violated)) throw error;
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

  async #receive(key: string, one: Client, other: Client): Promise<void> {
    const company = this.#company;
    const { random, world } = company;
    const patient = one.producer({ ...drawStrings(company), deliveryTimeoutMs: WRITE_MS });
    const hasty = other.producer({ ...STRINGS, deliveryTimeoutMs: random.pick([500, 3_000]) });
    const caller = new Caller(company, 'operator');
    const plain = ({ value }: Hook) => ({ topic: HOOKS, key, value });
    const withId = (hook: Hook) => ({ ...plain(hook), deduplicationId: hook.value });
    const earlier: Hook[] = [];
    for (let round = 0; round < MIN_ROUNDS || !world.scene.isOver(); round++) {
      const all = [0, 1, 2, 3].map((at): Hook => ({ key, value: `${round}.${at}`, results: [] }));
      this.#hooks.push(...all);
      this.operations++;
      // Only the patient client sends the last two, with a plain record between those with ids.
      const raced = [...all.slice(0, 2), ...(round > 0 ? [random.pick(earlier)] : [])];
      earlier.push(all[0]!, all[3]!);
      const senders = [
        async () =>
          this.#note(
            all,
            await patient.sendBatch(all.map((hook, at) => (at === 2 ? plain : withId)(hook))),
          ),
        async () => {
          for (const hook of raced)
            await company.insist(async () => this.#note([hook], [await hasty.send(withId(hook))]));
        },
        async () => {
          const records = raced.map(({ value }) => ({
            key: Buffer.from(key),
            value: Buffer.from(value),
            deduplicationId: value,
          }));
          this.#note(raced, (await caller.ask('send', { topic: HOOKS, records })).positions);
        },
      ];
      await Promise.all(senders.map((send) => company.pause(random.pick([0, 0, 20])).then(send)));
      await company.pause(random.below(800));
    }
  }

  #note(hooks: readonly Hook[], results: Hook['results']): void {
    const company = this.#company;
    for (const [at, hook] of hooks.entries()) {
      const result = results[at]!;
      const leaderEpoch = this.#epochsOf(HOOKS)[result.partition];
      hook.results.push(result);
      hook.leaderEpoch ??= leaderEpoch;
      this.acknowledged++;
      if (result.duplicate) company.count('duplicates');
      if (result.duplicate && leaderEpoch !== hook.leaderEpoch)
        company.count('duplicates under another leader');
    }
  }

  #epochsOf(topic: string): number[] {
    return (
      topicByName(this.#company.image, topic)?.partitions.map(({ leaderEpoch }) => leaderEpoch) ??
      []
    );
  }

  #check(records: Awaited<ReturnType<typeof readTopic>>): Violation[] {
    const stored = Map.groupBy(records, nameOf);
    const lastOffsets = new Map<string, number>();
    return this.#hooks.flatMap((hook) => {
      const own = stored.get(nameOf(hook)) ?? [];
      const { partition, offset } = own[0] ?? { partition: -1, offset: -1 };
      const rules = {
        'an id makes one record': own.length === 1,
        'each result names that record': hook.results.every(
          (each) => each.partition === partition && each.offset === offset,
        ),
        'only one send is the first':
          hook.results.filter(({ duplicate }) => !duplicate).length <= 1,
        'a key keeps its order': offset > (lastOffsets.get(hook.key) ?? -1),
      };
      lastOffsets.set(hook.key, offset);
      const problem = `${JSON.stringify(hook)} is at [${own.map((each) => each.offset)}]`;
      return Object.entries(rules).flatMap(([checker, holds]) =>
        holds ? [] : { checker, problem },
      );
    });
  }

  async #work(client: Client): Promise<void> {
    const company = this.#company;
    const { random, world } = company;
    const perKey = {
      concurrency: random.between(1, 3),
      rate: { jobs: random.pick([50, 1_000]), burst: 3 },
    };
    await company.insist(() =>
      client.admin().createQueue(HOOKS, { topics: [HOOKS], from: 'earliest', perKey }),
    );
    const leaders = () => `${this.#epochsOf(HOOKS)}`;
    const [before, sinceMs] = [leaders(), world.nowMs];
    const owed = new Set(this.#hooks.map(nameOf));
    const tenants = new Map(TENANTS.map((key) => [key, { running: 0, started: 0 }]));
    const queue = client.queue(HOOKS, drawStrings(company));
    const done = queue.run({ concurrency: 16 }, async (job) => {
      const tenant = tenants.get(job.key!)!;
      const [running, started] = [++tenant.running, ++tenant.started];
      // A little more, as the clocks of the brokers drift.
      const allowed =
        1 + perKey.rate.burst + (1.1 * perKey.rate.jobs * (world.nowMs - sinceMs)) / 1_000;
      // A new leader may not know of the newest starts.
      if (leaders() === before) {
        if (running === perKey.concurrency) company.count('tenants at their concurrency');
        if (running > perKey.concurrency || started > allowed)
          company.report([
            {
              checker: 'limits per key hold',
              problem: JSON.stringify({ ...tenant, allowed, perKey }),
            },
          ]);
      }
      await company.pause(random.below(20));
      tenant.running--;
      owed.delete(nameOf(job));
    });
    // A full node runs one job of a partition at a time, so each step has its own deadline.
    const step = hasTinyBudget(world) ? 500 : owed.size;
    while (owed.size > 0) {
      const left = Math.max(0, owed.size - step);
      await company.until('every webhook is handled', () => owed.size <= left);
    }
    await queue.close();
    await done;
  }
}

const nameOf = ({ key, value }: { key: unknown; value: unknown }): string => `${key} ${value}`;
