import type { KeyRead } from '../../../src/base/rpc/generated/varve/v1/key.ts';
import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { openClient } from '../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';
import type { Version } from './key-history.ts';
import type { KeyTopic } from './key-topics.ts';
import { RawCaller } from './raw-caller.ts';
import { appendAt, keyRead, readAt, recordsIn, versionsIn } from './raw-keys.ts';

export const NODES: readonly number[] = [1, 2, 3];

const SETTINGS = {
  'broker.heartbeat.interval.ms': '400',
  'broker.session.timeout.ms': '1500',
  'log.key.index.memtable.entries': '8',
  'log.marks.interval.ms': '50',
  'log.cleaner.backoff.ms': '200',
  'leader.imbalance.check.interval.ms': '3600000',
};
const MAX_WAIT_MS = 10_000;

const addressOf = (id: number): string => `${hostOf(id)}:9095`;

/**
 * Three nodes with one partition that has a key index. Node 1 leads it at first. Each call goes to
 * the node that a scenario names.
 */
export class KeyCluster {
  readonly cluster: ServerCluster;
  readonly topic: KeyTopic;
  readonly client: Client;
  readonly #replicaIds: readonly number[];

  static async open(kind: KeyTopic, replicaIds: readonly number[] = NODES): Promise<KeyCluster> {
    const cluster = new ServerCluster(1, NODES);
    await cluster.run(Promise.all(NODES.map((id) => cluster.start(id, SETTINGS))));
    const deps = { env: cluster.clients.env, transport: cluster.transport };
    const client = await cluster.run(openClient({ brokers: NODES.map(addressOf) }, deps));
    const keys = new KeyCluster(cluster, { ...kind, partitionCount: 1 }, client, replicaIds);
    await keys.createTopic();
    return keys;
  }

  constructor(
    cluster: ServerCluster,
    topic: KeyTopic,
    client: Client,
    replicaIds: readonly number[],
  ) {
    this.cluster = cluster;
    this.topic = topic;
    this.client = client;
    this.#replicaIds = replicaIds;
  }

  get place(): { topic: string; partition: number } {
    return { topic: this.topic.name, partition: 0 };
  }

  async createTopic(): Promise<void> {
    const { name, configs } = this.topic;
    const topic = { name, configs, partitionCount: 1, replicationFactor: 3 };
    await this.cluster.run(this.client.admin().createTopic(topic, { force: true }));
    await this.lead(1);
  }

  /** Waits until the node is in sync, and makes it the leader. */
  async lead(id: number): Promise<void> {
    const { cluster, place } = this;
    const admin = this.client.admin();
    const replicaIds = [id, ...this.#replicaIds.filter((other) => other !== id)];
    for (let tries = 0; tries < 50; tries++) {
      await cluster.run(
        outcomesOf(admin.reassignPartitions({ partitions: [{ ...place, replicaIds }] })),
      );
      await cluster.run(admin.electLeaders([place]));
      await cluster.pass(300);
      if ((await cluster.leaders(id, place.topic))[0] === id) return;
    }
    throw new Error(`node ${id} does not become the leader`);
  }

  /** Waits until another node leads than node 1, and returns it. */
  async successor(): Promise<number> {
    await this.cluster.pass(5_000);
    return (await this.cluster.leaders(2, this.topic.name))[0]!;
  }

  /** Cuts a node off from the other nodes. Clients still reach it. */
  isolate(id: number): void {
    for (const other of NODES) if (other !== id) this.cluster.wires.cut(hostOf(id), hostOf(other));
  }

  async start(id: number): Promise<void> {
    await this.cluster.run(this.cluster.start(id, SETTINGS));
  }

  /**
   * Records are `key=value`, or `key` alone for no value. Resolves to `a@3`, `duplicate a@3`,
   * `VERSION_CONFLICT a@none`, the name of another error, or `no answer`. It lets no time pass.
   */
  async sendAppend(
    node: number,
    given: readonly string[],
    expected: Readonly<Record<string, Version>> = {},
    id = '',
  ): Promise<string> {
    const records = given.map((record) => {
      const [key, value = null] = record.split('=');
      return { key: key!, value };
    });
    const append = {
      id,
      topic: this.topic,
      records,
      conditions: new Map(Object.entries(expected)),
    };
    const response = await appendAt(this.#caller, addressOf(node), append, MAX_WAIT_MS);
    if (response === undefined) return 'no answer';
    const versions = versionsIn([...response.versions, ...response.conflicts]);
    const listed = [...versions].map(([key, version]) => `${key}@${version}`);
    return [response.error?.name, response.duplicate && 'duplicate', ...listed]
      .filter(Boolean)
      .join(' ');
  }

  /** Resolves to `0:a 2:b @2`, the name of an error, or `no answer`. It lets no time pass. */
  async sendRead(node: number, key: string, more: Partial<KeyRead> = {}): Promise<string> {
    const read = keyRead(this.topic, key, more);
    const response = await readAt(this.#caller, addressOf(node), read, MAX_WAIT_MS);
    if (response === undefined || response.error !== undefined)
      return response?.error?.name ?? 'no answer';
    const listed = recordsIn(response).map(({ offset, value }) => `${offset}:${value}`);
    return [...listed, `@${response.version ?? 'none'}`].join(' ');
  }

  append(...given: Parameters<KeyCluster['sendAppend']>): Promise<string> {
    return this.cluster.run(this.sendAppend(...given));
  }

  read(...given: Parameters<KeyCluster['sendRead']>): Promise<string> {
    return this.cluster.run(this.sendRead(...given));
  }

  /** Appends eight records of another key, so that the entries before them become a file. */
  async flush(node: number): Promise<void> {
    await this.append(node, Array(8).fill('filler=x'));
    await this.cluster.pass(300);
  }

  /** The next read of a key file on this node takes two seconds. */
  slowDownLookUp(node: number): void {
    this.cluster
      .node(node)
      .machine.disk.plan({ operation: 'read', path: /\.keys$/, delayMs: 2_000 });
  }

  /** A new one for each call, so that no stream from before a cut carries it. */
  get #caller(): RawCaller {
    return new RawCaller({ env: this.cluster.clients.env, transport: this.cluster.transport });
  }
}
