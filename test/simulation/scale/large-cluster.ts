import { nodeId } from '../../../src/base/model/ids.ts';
import { adminMethods } from '../../../src/base/rpc/api/services.ts';
import { call } from '../../../src/base/rpc/method.ts';
import { isActive, type MetadataImage } from '../../../src/core/metadata/image.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';
import { CpuMeter, type Turn } from './cpu-meter.ts';
import { noTraffic, type Traffic, watched } from './traffic.ts';

export const VOTERS = [1, 2, 3];
export const REPLICAS = 3;
/** How often a wait looks at its condition, in virtual ms. */
const STEP_MS = 20;
const MAX_WAIT_MS = 120_000;

/** What a cluster has spent on something. */
export interface Cost {
  readonly virtualMs: number;
  readonly traffic: Traffic;
  readonly turns: readonly Turn[];
}

/**
 * Whole servers with their default settings, whose messages and CPU time are counted. Three of them
 * vote.
 */
export class LargeCluster {
  readonly #cluster = new ServerCluster(1, VOTERS);
  readonly #failures: unknown[] = this.#cluster.errors;
  #traffic = noTraffic();
  #meter: CpuMeter | undefined;

  constructor() {
    const cluster = this.#cluster;
    cluster.onFatal = (_, error) => this.#failures.push(error);
    cluster.wires.intercept = (host, service) => {
      const id = [...cluster.nodes.keys()].find((each) => hostOf(each) === host)!;
      return watched(service, {
        entered: () => this.#enter(id),
        passed: (kind, bytes) => {
          this.#traffic[kind].messages++;
          this.#traffic[kind].bytes += bytes;
        },
        nextTurn: () => new Promise((resolve) => void cluster.scheduler.after(0, resolve)),
      });
    };
  }

  /** The metadata of the nodes that serve. */
  get images(): MetadataImage[] {
    return [...this.#cluster.nodes.values()].flatMap(({ server }) => server?.image ?? []);
  }

  async measure(work: () => Promise<void>): Promise<Cost> {
    const { scheduler } = this.#cluster;
    const [fromMs, traffic, meter] = [scheduler.nowMs, noTraffic(), new CpuMeter()];
    [this.#traffic, this.#meter] = [traffic, meter];
    await work();
    [this.#traffic, this.#meter] = [noTraffic(), undefined];
    return { virtualMs: scheduler.nowMs - fromMs, traffic, turns: await meter.stop() };
  }

  /** Resolves when all nodes have these in service. */
  async start(ids: readonly number[]): Promise<void> {
    const started = ids.map((id) => {
      const starting = this.#cluster.start(id);
      this.#cluster.node(id).machine.incarnation.onDeliver = () => this.#enter(id);
      return starting;
    });
    await this.#complete(Promise.all(started));
    await this.untilAll(({ brokers }) => ids.every((id) => isActive(brokers.get(nodeId(id)))));
  }

  /** Resolves when all others have fenced it. */
  async kill(id: number): Promise<void> {
    this.#cluster.crash(id);
    await this.untilAll(({ brokers }) => brokers.get(nodeId(id))?.state === 'fenced');
  }

  /** Stops a node in order. Resolves when all others have fenced it. */
  async stop(id: number): Promise<void> {
    await this.#complete(this.#cluster.node(id).server!.close());
    await this.kill(id);
  }

  async createTopics(names: readonly string[], partitionCount: number): Promise<void> {
    const channel = this.#cluster.transport.connect(`${hostOf(1)}:9095`, { maxMessageBytes: 1e6 });
    const shape = { partitionCount, replicationFactor: REPLICAS, configs: {} };
    const request = { topics: names.map((name) => ({ name, ...shape })), validateOnly: false };
    const { topics } = await this.#complete(
      call(channel, adminMethods.createTopics, request, { timeoutMs: MAX_WAIT_MS }),
    );
    for (const { error } of topics) if (error !== undefined) throw new Error(error.message);
  }

  controller(): Promise<number> {
    return this.#cluster.controller(VOTERS.find((id) => this.#cluster.node(id).server)!);
  }

  pass(ms: number): Promise<void> {
    const { scheduler } = this.#cluster;
    const endMs = scheduler.nowMs + ms;
    return this.#until(() => scheduler.nowMs >= endMs);
  }

  /** Resolves when one node's metadata meet the condition, and all nodes have read as far. */
  async untilAll(holds: (image: MetadataImage) => boolean): Promise<void> {
    const { scheduler } = this.#cluster;
    const endMs = scheduler.nowMs + MAX_WAIT_MS;
    const isMet = (): boolean => {
      const [first, ...others] = this.images;
      return others.every(({ position }) => position >= first!.position) && holds(first!);
    };
    while (!isMet()) {
      if (scheduler.nowMs > endMs) throw new Error(`not so after ${MAX_WAIT_MS} ms: ${holds}`);
      await this.pass(STEP_MS);
    }
  }

  #enter(node: number): void {
    const own = this.#cluster.node(node).server?.image.brokers.get(nodeId(node));
    this.#meter?.enter({ node, isInService: isActive(own) });
  }

  async #complete<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.#until(() => isSettled);
    return promise;
  }

  /** The scheduler asks its condition after each turn. */
  async #until(condition: () => boolean): Promise<void> {
    await this.#cluster.scheduler.run(() => {
      this.#meter?.endTurn();
      return this.#failures.length > 0 || condition();
    });
    if (this.#failures.length > 0) throw this.#failures[0];
  }
}
