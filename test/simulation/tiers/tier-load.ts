import { COORDINATOR_TOPICS } from '../../../src/core/metadata/image.ts';
import { QUEUE_STATE_TOPIC } from '../../../src/core/metadata/queues.ts';
import { connected } from '../actors/scene.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { ReplicaCheck } from '../cluster/compare-replicas.ts';
import { checkAtRest } from './final-checks.ts';
import { describeEntry, EVENTS, JOBS, ORDERS } from './ledger.ts';
import { operate, setUp } from './operator.ts';
import { readAnywhere, work } from './readers.ts';
import { SiteLosses } from './site-losses.ts';
import { Stage } from './stage.ts';
import { appendAndErase, produce, transact } from './writers.ts';

/** More than a record takes beside its value, with a batch and a marker of its own. */
const OVERHEAD_BYTES = 200;

/** Writers, cold readers and an operator on three tiered topics. */
export class TierLoad implements ClusterLoad {
  /** Each replica cleans these for itself. The store is read from each one as the leader. */
  readonly compacted: ReadonlyMap<string, ReplicaCheck> = new Map(
    [EVENTS, QUEUE_STATE_TOPIC, ...COORDINATOR_TOPICS].map((topic) => [`${topic}-0`, () => []]),
  );
  readonly #stage: Stage;
  readonly #losses: SiteLosses;
  readonly #busy = new Set<string>();
  readonly #retentionBytes: number;

  constructor(world: ClusterWorld) {
    this.#stage = new Stage(world);
    this.#losses = new SiteLosses(this.#stage);
    this.#retentionBytes = world.scene.random.fork('retention').pick([-1, 60_000, 120_000]);
  }

  get busy(): string[] {
    return [...this.#busy];
  }

  get acknowledged(): number {
    return this.#stage.ledger.entries.filter(({ fate }) => fate === 'stored').length;
  }

  get operations(): number {
    const { entries, recordsRead } = this.#stage.ledger;
    return entries.length + recordsRead;
  }

  get lacking(): string[] {
    const { calls, ledger } = this.#stage;
    const kept = ledger.stored(EVENTS).filter(({ isErased }) => !isErased);
    return [
      ...['erasures', 'evictions'].filter((name) => !calls.counts.has(name)),
      ...(kept.length < 35 ? ['events'] : []),
    ];
  }

  async run(): Promise<void> {
    const stage = this.#stage;
    stage.client = await connected(stage.world.scene, { requestTimeoutMs: 5_000 });
    await this.#until('setting up', setUp(stage, this.#retentionBytes));
    const actors = {
      orders: produce(stage, ORDERS, 1_000),
      jobs: produce(stage, JOBS, 2_000),
      transactions: transact(stage),
      events: appendAndErase(stage),
      'the reader of orders': readAnywhere(stage, ORDERS),
      'the reader of events': readAnywhere(stage, EVENTS),
      // It is mostly away, so its jobs leave the disks.
      'the worker': stage.repeat('worker', 25_000, () => work(stage, stage.pause(500))),
      'the operator': operate(stage),
      'the watch': stage.repeat('watch', 200, async () => this.#checkStarts()),
    };
    await Promise.all(Object.entries(actors).map(([name, actor]) => this.#until(name, actor)));
  }

  async readAll(): Promise<void> {
    await this.#until('the last checks', checkAtRest(this.#stage));
    this.#checkStarts();
    await this.#until('restores from the bucket', this.#losses.check());
    await this.#stage.client.close();
  }

  inspect(): string[] {
    return [];
  }

  violations(): Violation[] {
    this.#stage.ledger.judge();
    return this.#stage.violations;
  }

  counts(): Iterable<readonly [string, number]> {
    return this.#stage.calls.counts;
  }

  /** Readers are owed only what lies behind the log start, so each rise of that needs a reason. */
  #checkStarts(): void {
    const stage = this.#stage;
    const { ledger, report } = stage;
    const [orders, events, jobs] = [ORDERS, EVENTS, JOBS].map((topic) => stage.startOf(topic));
    if (events! > 0) report('a store keeps its history', `it starts at ${events}`);
    const job = ledger.stored(JOBS).find(({ offset, isWorked }) => offset! < jobs! && !isWorked);
    if (job !== undefined) report('retention keeps unfinished jobs', describeEntry(job));
    if (orders! <= ledger.deletedBefore) return;
    const keptBytes = ledger.entries
      .filter(({ topic, offset = orders }) => topic === ORDERS && offset! >= orders!)
      .reduce((sum, { value }) => sum + value.length + OVERHEAD_BYTES, 0);
    if (this.#retentionBytes < 0 || keptBytes < this.#retentionBytes)
      report('retention keeps its bytes', `${keptBytes} are left from offset ${orders} on`);
  }

  async #until(name: string, done: Promise<unknown>): Promise<void> {
    this.#busy.add(name);
    await done;
    this.#busy.delete(name);
  }
}
