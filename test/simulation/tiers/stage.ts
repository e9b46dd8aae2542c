import { delay } from '../../../src/base/env/abortable.ts';
import type { Client } from '../../../src/client/api/client.ts';
import type { LogLine } from '../../support/recording-logger.ts';
import type { Violation } from '../checkers/all.ts';
import { type ClusterWorld, textOf } from '../cluster/cluster-world.ts';
import { SimulatedBucket } from '../env/simulated-bucket.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { BrokerCalls } from '../transactions/broker-calls.ts';
import { bucketFaults } from './bucket-faults.ts';
import { BucketWatch, type Report } from './bucket-watch.ts';
import { Ledger } from './ledger.ts';

/** Longer than all faults of a seed, so that the outcome of a write is known. */
export const WRITE_MS = 170_000;

const COUNTED_LINES: Readonly<Record<string, string>> = {
  'evicted a segment': 'evictions',
  'a replica begins behind the records that its leader has evicted': 'seeds',
  'removed objects from the bucket': 'sweeps',
};

/** These are for lost objects, unclean elections and bugs. Here they would hide a fault. */
const FORBIDDEN_LINES = [
  'a manifest was replaced',
  'a new leader lacks uploaded records, and goes on behind them',
  'background work failed',
];

/** What the actors and the checks of a seed share. */
export class Stage {
  readonly world: ClusterWorld;
  readonly bucket = new SimulatedBucket();
  readonly watch: BucketWatch;
  readonly ledger: Ledger;
  readonly calls: BrokerCalls;
  readonly violations: Violation[] = [];
  client!: Client;
  /** Nobody writes any more, and all transactions have ended. */
  isAtRest = false;
  readonly #starts = new Map<string, number>();

  constructor(world: ClusterWorld) {
    const { cluster, ids } = world;
    this.world = world;
    cluster.bucket = this.bucket;
    this.watch = new BucketWatch(cluster, ids, this.report);
    this.ledger = new Ledger(this.report);
    this.calls = new BrokerCalls(world);
    this.bucket.fateOf = bucketFaults(world, this.count);
    const { onLogged } = cluster;
    cluster.onLogged = (id, line) => {
      onLogged(id, line);
      if (ids.includes(id)) this.#logged(id, line);
    };
  }

  /** Keeps the first problem of each checker. */
  readonly report: Report = (checker, problem) => {
    if (this.violations.some((each) => each.checker === checker)) return;
    this.world.note(() => `VIOLATION ${checker}: ${problem}`);
    this.violations.push({ checker, problem });
  };

  readonly count = (name: string): void => this.calls.count(name);

  pause(ms: number): Promise<void> {
    return delay(ms, this.world.scene.env.timers);
  }

  /** Takes steps until the load is over, with pauses of up to `maxPauseMs`. */
  async repeat(
    name: string,
    maxPauseMs: number,
    step: (random: SimulatedRandom) => Promise<unknown>,
  ): Promise<void> {
    const { scene } = this.world;
    const random = scene.random.fork(name);
    while (!scene.isOver()) {
      await step(random);
      const endMs = this.world.nowMs + random.between(1, maxPauseMs);
      while (this.world.nowMs < endMs && !scene.isOver())
        await this.pause(Math.min(500, endMs - this.world.nowMs));
    }
  }

  /** The highest log start that a replica was seen to have. */
  startOf(topic: string): number {
    const starts = this.world.ids.map((id) => this.replica(id, topic)?.log.logStartOffset ?? 0);
    this.#starts.set(topic, Math.max(this.#starts.get(topic) ?? 0, ...starts));
    return this.#starts.get(topic)!;
  }

  replica(id: number, topic: string) {
    return this.world.cluster.nodes.get(id)?.server?.broker?.services.replicas.partition(topic, 0);
  }

  #logged(id: number, { message, fields }: LogLine): void {
    const { world } = this;
    // Work on an internal topic fails so when a flipped bit is found. Those topics have no tiers.
    const isRot = /\b__\S+ is damaged/.test(textOf(fields['err']));
    if (FORBIDDEN_LINES.includes(message) && !world.isFaulty(id) && !isRot)
      this.report(
        'nothing needs repair',
        `node ${id}: ${message} ${JSON.stringify(fields)} ${textOf(fields['err'] ?? '')}`,
      );
    const name = COUNTED_LINES[message];
    if (name === undefined) return;
    this.count(name);
    if (!world.isHealed) this.count(`${name} in the storm`);
  }
}
