import type { QueueImage } from '../../../src/metadata/queues.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { type Delivery, type Moment, QUEUE, type QueueHistory } from './queue-history.ts';

/** What the taps know of the brokers. */
export class BrokerWatch {
  readonly world: ClusterWorld;
  readonly history: QueueHistory;

  constructor(world: ClusterWorld, history: QueueHistory) {
    this.world = world;
    this.history = history;
  }

  /** Also notes how wrong the time is by which each broker finds retries due. */
  now(): Moment {
    const { cluster, ids, nowMs: atMs } = this.world;
    const { skews } = this.history;
    const step = this.history.step();
    const all = ids.flatMap((id) => {
      if (!this.world.isAlive(id)) return [];
      const { server, machine } = cluster.node(id);
      return (server?.broker?.services.queues.nowMs() ?? machine.clock.wallMs()) - atMs;
    });
    const [leastMs, mostMs] = [Math.min(...all), Math.max(...all)];
    const { leastMs: wasLeastMs = 0, mostMs: wasMostMs = 0 } = skews.at(-1) ?? {};
    if (Math.abs(leastMs - wasLeastMs) > 2 || Math.abs(mostMs - wasMostMs) > 2)
      skews.push({ step, leastMs, mostMs });
    return { step, atMs };
  }

  /** The queue, as a broker knows it. */
  queueAt(id: number): QueueImage | undefined {
    return this.world.cluster.node(id).server?.broker?.services.replicas.image.queues.get(QUEUE);
  }

  note({ value, attempt, host }: Delivery, what: string): void {
    this.world.note(() => `${value} in attempt ${attempt} at ${host} ${what}`);
  }
}
