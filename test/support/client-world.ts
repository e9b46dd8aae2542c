import { outcomesOf } from '../../src/client/admin/failed-items.ts';
import type { Client, ClientOptions } from '../../src/client/api/client.ts';
import { openClient } from '../../src/client/client.ts';
import { UNTIL_READABLE_END } from '../../src/client/consumer/consumer-options.ts';
import { FaultyTransport } from './faulty-transport.ts';
import { hostOf, ServerCluster } from './server-cluster.ts';

export interface ClusterOptions {
  readonly nodes?: number;
  /** Clusters with different seeds have different ids. */
  readonly seed?: number;
  readonly settings?: Readonly<Record<string, string>>;
}

/** All nodes know of a change after so long. */
const SPREAD_MS = 20;

/**
 * Real brokers on virtual time, for tests of the client. Node 1 is the only voter. The methods work
 * through a client of their own, so the client under test learns nothing from them.
 */
export class OperatedCluster {
  readonly servers: ServerCluster;
  readonly addresses: readonly string[];
  readonly #settings: Readonly<Record<string, string>>;
  #operator!: Client;

  private constructor({ nodes = 1, seed = 1, settings }: ClusterOptions) {
    this.servers = new ServerCluster(seed, [1]);
    this.addresses = Array.from({ length: nodes }, (_, i) => `${hostOf(i + 1)}:9095`);
    this.#settings = { ...(nodes === 1 ? { 'controller.quorum.voters': '' } : {}), ...settings };
  }

  static async start(options: ClusterOptions): Promise<OperatedCluster> {
    const cluster = new OperatedCluster(options);
    const { servers, addresses: brokers } = cluster;
    for (let id = 1; id <= brokers.length; id++) await cluster.startNode(id);
    const deps = { env: servers.clients.env, transport: servers.transport };
    cluster.#operator = await servers.run(openClient({ brokers }, deps));
    return cluster;
  }

  /** What brokers, and clients in callbacks, threw and should not have. */
  get errors(): readonly unknown[] {
    return this.servers.errors;
  }

  async startNode(nodeId: number): Promise<void> {
    await this.#change(this.servers.start(nodeId, this.#settings));
  }

  async killNode(nodeId: number): Promise<void> {
    this.servers.crash(nodeId);
    await this.servers.pass(1);
  }

  /**
   * Creates a topic, in place of one of that name. Partition 0 is on node 1, partition 1 on node 2,
   * and so on.
   */
  async addTopic(name: string, partitionCount = 1): Promise<{ topicId: string }> {
    const admin = this.#operator.admin();
    await this.servers.run(admin.deleteTopics([name], { purge: true, force: true }));
    const topic = await this.#change(
      admin.createTopic({ name, partitionCount, replicationFactor: 1 }),
    );
    for (let partition = 0; partition < partitionCount; partition++) {
      await this.move(name, partition, (partition % this.addresses.length) + 1);
    }
    return topic;
  }

  async removeTopic(name: string): Promise<void> {
    await this.#change(this.#operator.admin().deleteTopic(name, { purge: true, force: true }));
  }

  async growTopic(name: string, totalCount: number): Promise<void> {
    await this.#change(
      this.#operator.admin().createPartitions([{ name, totalCount }], { force: true }),
    );
  }

  /** Moves a partition to these nodes, and waits until they all have it. */
  async move(topic: string, partition: number, ...replicaIds: number[]): Promise<void> {
    const admin = this.#operator.admin();
    const isThere = async (): Promise<boolean> => {
      const { partitions } = await this.servers.run(admin.describeTopic(topic));
      return `${partitions[partition]!.isrIds.toSorted()}` === `${replicaIds.toSorted()}`;
    };
    if (await isThere()) return;
    await this.#change(
      admin.reassignPartitions({ partitions: [{ topic, partition, replicaIds }] }),
    );
    while (!(await isThere())) await this.servers.pass(SPREAD_MS);
    await this.servers.pass(SPREAD_MS);
  }

  /** Appends so many records with the time 0. */
  async fill(topic: string, partition: number, count: number): Promise<void> {
    const producer = this.#operator.producer();
    const record = { topic, partition, value: 'x', timestampMs: 0 };
    await this.servers.run(producer.sendBatch(Array(count).fill(record)));
    await this.servers.run(producer.close());
  }

  /** Does nothing where the broker refuses, as it does for a compacted topic. */
  async deleteRecords(topic: string, partition: number, beforeOffset: number): Promise<void> {
    const admin = this.#operator.admin();
    await this.#change(outcomesOf(admin.deleteRecords([{ topic, partition, beforeOffset }])));
  }

  /** What a partition holds. */
  async records(topic: string, partition = 0) {
    const consumer = this.#operator.consumer({
      topics: [{ topic, partition }],
      from: 'earliest',
      ...UNTIL_READABLE_END,
      key: 'string',
      value: 'string',
    } as const);
    const records = await this.servers.run(Array.fromAsync(consumer));
    await consumer.close();
    return records.map(({ offset, key, value, timestampMs }) => ({
      offset,
      key,
      value,
      timestampMs,
    }));
  }

  async values(topic: string, partition = 0): Promise<(string | null)[]> {
    return (await this.records(topic, partition)).map(({ value }) => value);
  }

  async #change<T>(change: Promise<T>): Promise<T> {
    const result = await this.servers.run(change);
    if (this.addresses.length > 1) await this.servers.pass(SPREAD_MS);
    return result;
  }
}

/** Brokers, and a faulty way to them, for tests that put parts of a client together. */
export async function brokerWorld(options: ClusterOptions = {}) {
  const cluster = await OperatedCluster.start(options);
  const { servers } = cluster;
  const { scheduler, env } = servers.clients;
  const startMs = scheduler.nowMs;
  return {
    cluster,
    env,
    scheduler,
    wire: new FaultyTransport(servers.transport, env.timers),
    /** Virtual time since the brokers were ready. */
    elapsedMs: (): number => scheduler.nowMs - startMs,
    /** Lets events happen until the promise is settled. */
    run: <T>(promise: Promise<T>): Promise<T> => servers.run(promise),
    /** Lets virtual time pass. */
    pass: (ms: number): Promise<void> => servers.pass(ms),
    /** The error that a promise fails with. */
    failure: async (promise: Promise<unknown>): Promise<Error & { code?: string }> => {
      const [outcome] = await servers.run(Promise.allSettled([promise]));
      if (outcome.status === 'rejected') return outcome.reason;
      throw new Error(`expected a failure, not ${JSON.stringify(outcome.value)}`);
    },
  };
}

type BrokerWorld = Awaited<ReturnType<typeof brokerWorld>>;
export type ClientWorld = BrokerWorld & { readonly client: Client };

/** The same with a whole client. */
export async function clientWorld(options: ClusterOptions = {}): Promise<ClientWorld> {
  const world = await brokerWorld(options);
  return { ...world, client: await anotherClient(world) };
}

/** A client of these brokers that knows nothing yet. */
export function anotherClient(
  { cluster, env, wire, run }: BrokerWorld,
  options: Partial<ClientOptions> = {},
): Promise<Client> {
  return run(openClient({ brokers: cluster.addresses, ...options }, { env, transport: wire }));
}

/** Topics keep all records, so a replay has no reason to warn of retention. */
export const NO_RETENTION: ClusterOptions = { settings: { 'log.retention.ms': '-1' } };
