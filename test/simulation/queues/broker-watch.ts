import type { QueueImage } from '../../../src/core/metadata/queues.ts';
import { Dispatcher } from '../../../src/features/queues/broker/dispatcher.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { type Delivery, type Moment, QUEUE, type QueueHistory } from './queue-history.ts';

const { awaitMemory } = Dispatcher.prototype;
/** From the choice of a job until a tap sees it. */
const SENDING_MS = 2;

/** What the taps know of the brokers. */
export class BrokerWatch {
  readonly world: ClusterWorld;
  readonly history: QueueHistory;
  /** When a queue has last found no memory. Each broker has its own image of it. */
  readonly #lackedMs = new WeakMap<QueueImage, number>();

  constructor(world: ClusterWorld, history: QueueHistory) {
    this.world = world;
    this.history = history;
    const lackedMs = this.#lackedMs;
    Dispatcher.prototype.awaitMemory = function (this: Dispatcher) {
      lackedMs.set(this.queue, world.nowMs);
      awaitMemory.call(this);
    };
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

  /**
   * Whether a broker lacked memory when it chose the job that it now sends. Its obstacles do not
   * tell: that choice may already have brought the charges of finished jobs up to date.
   */
  lacksMemoryAt(id: number): boolean {
    const lackedMs = this.#lackedMs.get(this.queueAt(id)!) ?? -Infinity;
    return this.world.nowMs - lackedMs <= SENDING_MS;
  }

  note({ value, attempt, host }: Delivery, what: string): void {
    this.world.note(() => `${value} in attempt ${attempt} at ${host} ${what}`);
  }
}
