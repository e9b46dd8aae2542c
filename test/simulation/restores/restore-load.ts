import { partitionName } from '../../../src/base/model/ids.ts';
import { COORDINATOR_TOPICS } from '../../../src/core/metadata/image.ts';
import type { RestoreOptions } from '../../../src/features/backup/restore.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { ReplicaCheck } from '../cluster/compare-replicas.ts';
import { Company, passing, Violated } from '../whole/company.ts';
import { drawTiers } from '../whole/tiering.ts';
import { UNKNOWN } from '../whole/topic-events.ts';
import { crashSoon } from '../whole/world-events.ts';
import { Ledger, LONG_MS, NEW_QUEUE, ORDERS, PRICES, QUEUE, TOPICS } from './ledger.ts';
import { type SlowLink, slowLink } from './links.ts';
import { Operator } from './operator.ts';
import type { Outcome } from './outcome.ts';
import { checkRecords } from './record-checks.ts';
import { startSecondCluster } from './second-cluster.ts';
import { checkGroup, checkQueue, checkSchedules } from './state-checks.ts';
import { Traffic } from './traffic.ts';
import { admitUsers, checkUsers, lockOutUser } from './users.ts';

const ROUNDS = 3;
/** Every seed checks each of these. */
export const RESTORES = [
  'restores of a cluster',
  'restores of a topic',
  'restores to a time',
] as const;

/** Backups under load and faults, and then restores that are held against the ledger. */
export class RestoreLoad implements ClusterLoad {
  readonly compacted = new Map<string, ReplicaCheck>();
  readonly busy = ['the operator'];
  readonly lacking = this.busy;
  operations = 0;
  readonly #company: Company;
  readonly #ledger: Ledger;
  readonly #operator: Operator;
  readonly #link: SlowLink;
  #standby: Awaited<ReturnType<typeof startSecondCluster>> | undefined;

  constructor(world: ClusterWorld) {
    const { clock } = world.scene.env;
    const startMs = clock.wallMs();
    this.#company = new Company(world);
    this.#company.tierConfigs = drawTiers(this.#company);
    this.#ledger = new Ledger(() => startMs + clock.monotonicMs());
    this.#operator = new Operator(this.#company, this.#ledger);
    this.#link = slowLink(world);
  }

  get acknowledged(): number {
    return this.#ledger.records.size;
  }

  async run(): Promise<void> {
    const company = this.#company;
    try {
      await company.as('operator', (client) =>
        this.#live(new Traffic(company, this.#ledger, client)),
      );
      await this.#operator.verify();
      await this.#restoreCopy(true);
      if (company.random.chance(0.3)) await this.#restoreCopy(false);
      await this.#restoreWithState();
    } catch (error) {
      if (!(error instanceof Violated)) throw error;
    }
  }

  /** Each replica compacts for itself, so only those of plain topics must be equal. */
  async readAll(): Promise<void> {
    for (const { name: topic, partitions } of this.#company.image.topics.values())
      if (topic.startsWith(PRICES) || COORDINATOR_TOPICS.has(topic))
        for (const partition of partitions.keys())
          this.compacted.set(partitionName({ topic, partition }), () => []);
  }

  inspect(): string[] {
    return [];
  }

  violations(): Violation[] {
    return this.#company.violations;
  }

  counts(): Iterable<readonly [string, number]> {
    return this.#company.counts;
  }

  async #live(traffic: Traffic): Promise<void> {
    const company = this.#company;
    const { random, world } = company;
    await Promise.all([traffic.setUp(), admitUsers(company)]);
    if (random.chance(0.5)) this.#standby = await startSecondCluster(company);
    const standby = this.#standby;
    const soon = (chance: number, work: () => Promise<void>) =>
      random.chance(chance) && company.pause(random.below(150)).then(work);
    await traffic.whileReading(async () => {
      for (let round = 0; round < ROUNDS; round++) {
        // With such links no cut ends before its hold does.
        const isHopeless = random.chance(0.05);
        this.#link.nodeIds = isHopeless ? world.ids : [random.pick(world.ids)];
        this.#link.delayMs = isHopeless ? 300 : random.pick([0, 30, 60, 100, 100]);
        await Promise.all([
          traffic.burst(),
          soon(1, () => traffic.writeIntoCuts(this.#link, () => this.#operator.backUp())),
          soon(0.25, () => crashSoon(company)),
          soon(0.6, () => lockOutUser(company, this.#ledger)),
          round > 0 && standby && soon(0.9, () => this.#operator.follow(standby)),
          round > 0 && soon(0.3, () => this.#operator.prune(random.between(1, 2))),
        ]);
        if (round === 0 && random.chance(0.4)) await traffic.compactSchedules();
        if (random.chance(0.4)) await traffic.burst();
        if (random.chance(0.4)) await traffic.deleteOrders();
        await company.pause(random.below(2_500));
      }
    });
    this.#link.nodeIds = [];
    if (random.chance(0.5)) return;
    await traffic.createQueue(NEW_QUEUE);
    await traffic.work(NEW_QUEUE, company.pause(300));
  }

  /** A loose backup may have to be named. */
  async #drawCluster(): Promise<RestoreOptions> {
    const newest = (await this.#operator.ids()).at(-1)!;
    const isLoose = this.#ledger.backups.get(newest)?.isLoose ?? true;
    return { ...(isLoose && { backup: newest }), ...(await this.#drawSource(false)) };
  }

  async #drawSource(isToTime: boolean): Promise<RestoreOptions> {
    const { random } = this.#company;
    const { sentMs } = random.pick([...this.#ledger.records.values()]);
    return {
      ...(random.chance(isToTime ? 0.15 : 0.5) && {
        backup: random.pick(await this.#operator.ids()),
      }),
      ...(isToTime && {
        untilMs: Math.floor(sentMs) + random.pick([0, 5, 500]),
        isStrict: random.chance(0.2),
      }),
    };
  }

  async #restoreCopy(isToTime: boolean): Promise<void> {
    const { random, world } = this.#company;
    const topic = random.pick(TOPICS);
    const options = {
      ...(await this.#drawSource(isToTime)),
      topic,
      as: `${topic}-copy${this.operations}`,
    };
    const outcome = await this.#operator.restore(world.scene, options);
    await checkRecords(outcome);
    await this.#finish(outcome);
  }

  /**
   * Restores the orders and the cluster. One leap of the clocks then brings all that waits in both.
   */
  async #restoreWithState(): Promise<void> {
    const company = this.#company;
    const { random, world } = company;
    const purge = random.chance(0.35);
    await company.change(
      'operator',
      (client) => client.admin().deleteTopic(ORDERS, { purge }),
      ...UNKNOWN,
    );
    const flags = random.pick([
      {},
      { keepsProgress: false },
      { keepsProgress: false },
      { recordsOnly: true },
    ]);
    const options = { ...(await this.#drawSource(random.chance(0.5))), ...flags, topic: ORDERS };
    if (random.chance(0.3)) void crashSoon(company);
    const topic = await this.#operator.restore(world.scene, options, !purge);
    await using second = this.#standby ?? (await startSecondCluster(company));
    const cluster = await this.#operator.restore(second, {
      ...(this.#standby ? { promotes: true } : await this.#drawCluster()),
      recordsOnly: random.chance(0.15),
    });
    if (cluster.plan.promotion) company.count('promoted standbys');
    await checkUsers(cluster, second);
    world.cluster.scheduler.skippedMs += 2 * LONG_MS;
    await company.pause(1_200);
    await this.#check(cluster, [QUEUE]);
    await this.#check(topic, [...this.#ledger.accepts.keys()]);
  }

  async #check(outcome: Outcome, queues: readonly string[]): Promise<void> {
    const found = await checkRecords(outcome);
    await checkGroup(outcome, found);
    await checkSchedules(outcome, found);
    for (const queue of queues) await checkQueue(outcome, found, queue);
    await this.#finish(outcome);
  }

  async #finish({ client, options }: Outcome): Promise<void> {
    const [ofCluster, ofTopic, toTime] = RESTORES;
    await client.close().catch(passing());
    this.#company.count(options.topic === undefined ? ofCluster : ofTopic);
    if (options.untilMs !== undefined) this.#company.count(toTime);
    this.operations++;
  }
}
