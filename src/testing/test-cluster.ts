import { nodeId } from '../base/model/ids.ts';
import { unfailingLogger } from '../base/telemetry/unfailing-logger.ts';
import type { Client, ConnectOptions } from '../client/api/client.ts';
import { argumentError } from '../client/errors.ts';
import { onlyKnown, topicName, wholeNumber } from '../client/options.ts';
import { isActive, liveTopics, type MetadataImage, topicByName } from '../core/metadata/image.ts';
import { countLagging } from '../core/metadata/partition-health.ts';
import { type CaughtUpOptions, caughtUp } from './caught-up.ts';
import { ClusterNode, PLACE_SETTINGS } from './cluster-node.ts';
import { KafkaReaders } from './kafka-readers.ts';
import { PeerNetwork } from './peer-network.ts';
import { adminAuthOf, testAccess } from './test-access.ts';
import { TestClients } from './test-clients.ts';
import { type SkipOptions, TestClock } from './test-clock.ts';
import { testLogger } from './test-logger.ts';
import {
  type AdminAuth,
  type AdminTarget,
  adminTarget,
  createResources,
  settingTexts,
  type TestOptions,
  testSettings,
  topicSpecs,
} from './test-options.ts';
import { waitUntil } from './wait-until.ts';

/** Options of `startCluster`. */
export interface TestClusterOptions extends TestOptions {
  /** From 1 to 9; 3 by default. Their ids count from 1, and all of them vote. */
  readonly nodes?: number;
}

/**
 * A cluster inside this process. `kill`, `restart`, `isolate` and `heal` take effect at once. Their
 * promises resolve when the cluster has dealt with the change, or at once if it has no majority.
 */
export interface TestCluster extends AsyncDisposable {
  /** `HOST:PORT` of each node for `connect({ brokers })`, node 1 first. They never change. */
  readonly addresses: string[];
  /** The addresses for Kafka clients. */
  readonly kafkaAddresses: string[];
  /** `http://HOST:PORT` of the HTTP API of each node; none without the option `httpApi`. */
  readonly httpApiUrls: string[];
  /** For `connect({ auth })`: a user that may do everything. Only with `users` or `grants`. */
  readonly adminAuth: AdminAuth;
  /**
   * A client of this cluster, for the caller to close. It keeps the process alive only until the
   * cluster is closed.
   */
  connect(options?: Omit<ConnectOptions, 'brokers'>): Promise<Client>;
  /** Ends a node as `kill -9` does. Resolves when other nodes lead in its place. */
  kill(id: number): Promise<void>;
  /**
   * Starts a node with its data, after killing it if it runs. Resolves when its replicas are in
   * sync.
   */
  restart(id: number): Promise<void>;
  /**
   * Cuts a node off from the other nodes; clients still reach it. Resolves when others lead in its
   * place.
   */
  isolate(id: number): Promise<void>;
  /** Ends all isolation. Resolves when the replicas of those nodes are in sync. */
  heal(): Promise<void>;
  /** The id of the node that leads a partition. Waits for a failover that is under way. */
  leaderOf(topic: string, partition: number): Promise<number>;
  /** Resolves when a group has committed all records that its topics have now, or a queue has no job. */
  caughtUp(group: string, options?: CaughtUpOptions): Promise<void>;
  /**
   * Moves the clock forward, also for the clients from `connect`. Delays, retries, cron and retention
   * become due, while sessions and locks stay. It does not wait for handlers: use `caughtUp` next.
   */
  skip(ms: number, options?: SkipOptions): Promise<void>;
  /** `Date.now()` plus all skips. */
  now(): number;
  /** Ends all nodes, and drops their data. */
  close(): Promise<void>;
}

const MAX_NODES = 9;
/** Far more than a change takes, because parallel tests may share the machine. */
const SETTLE_MS = 30_000;

/** Nodes in one process can use shorter timeouts than nodes on a network. */
const quickSettings = {
  'broker.heartbeat.interval.ms': '50',
  'broker.session.timeout.ms': '500',
  // A test that stops a node does not expect its replicas to move.
  'cluster.repair': 'off',
  'controller.quorum.heartbeat.interval.ms': '25',
  'controller.quorum.election.timeout.ms': '200',
  // How long a group waits for an isolated coordinator.
  'offsets.commit.timeout.ms': '500',
  // The first group would wait for 150 replicas.
  'offsets.topic.num.partitions': '3',
};

/**
 * Starts a cluster inside this process, with its data in memory: for tests.
 *
 * ```ts
 * await using cluster = await startCluster({ nodes: 3, topics: { orders: 3 } });
 * await cluster.kill(await cluster.leaderOf('orders', 0));
 * ```
 *
 * @throws Error if an option, a setting or a topic is not valid
 */
export async function startCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  if (typeof options !== 'object' || options === null) {
    throw argumentError('`startCluster` takes options, such as { nodes: 3 }');
  }
  onlyKnown('`startCluster`', options, {
    nodes: true,
    topics: true,
    apply: true,
    users: true,
    grants: true,
    httpApi: true,
    settings: true,
    logger: true,
  });
  const size = wholeNumber('nodes', options.nodes ?? 3, { min: 1, max: MAX_NODES });
  const topics = topicSpecs(options.topics);
  const taken = PLACE_SETTINGS.find((key) => options.settings?.[key] !== undefined);
  if (taken !== undefined) {
    throw argumentError(
      `\`startCluster\` sets ${taken} for each node; take it out of \`settings\``,
    );
  }
  const cluster = new Cluster();
  try {
    await cluster.start(size, options);
    await createResources(cluster.asAdmin(cluster.addresses), topics, options);
    await cluster.settle();
  } catch (error) {
    await cluster.close();
    throw error;
  }
  return cluster;
}

class Cluster implements TestCluster {
  readonly #nodes: ClusterNode[] = [];
  readonly #network = new PeerNetwork();
  readonly #clock = new TestClock();
  readonly #readers = new KafkaReaders();
  readonly #clients = new TestClients(this.#clock.join(() => this.#majority().length > 0));
  #adminAuth: AdminAuth | undefined;
  #hasFaults = false;
  #closing: Promise<void> | undefined;

  async start(size: number, options: TestOptions): Promise<void> {
    const access = testAccess(options);
    this.#adminAuth = access?.adminAuth;
    const deps = {
      size,
      network: this.#network,
      clock: this.#clock,
      readers: this.#readers,
      isInMajority: (node: ClusterNode) => this.#majority().includes(node),
      firstAccess: access?.firstAccess,
      settings: {
        ...testSettings,
        ...quickSettings,
        ...settingTexts(options),
        ...access?.settings,
      },
      logger: unfailingLogger(options.logger ?? testLogger(() => this.#hasFaults)),
    };
    for (let id = 1; id <= size; id++) this.#nodes.push(await ClusterNode.open(id, deps));
    for (const node of this.#nodes) node.start();
    await this.settle();
  }

  get addresses(): string[] {
    return this.#nodes.map(({ grpc }) => grpc.address);
  }

  get adminAuth(): AdminAuth {
    return adminAuthOf(this.#adminAuth);
  }

  asAdmin(brokers: string[]): AdminTarget {
    return adminTarget(brokers, this.#adminAuth);
  }

  get kafkaAddresses(): string[] {
    return this.#nodes.map(({ kafka }) => kafka.address);
  }

  get httpApiUrls(): string[] {
    return this.#nodes.flatMap(({ httpApi }) => (httpApi ? [`http://${httpApi.address}`] : []));
  }

  async connect(options: Omit<ConnectOptions, 'brokers'> = {}): Promise<Client> {
    this.#checkOpen();
    return await this.#clients.connect({ ...options, brokers: this.addresses });
  }

  kill(id: number): Promise<void> {
    return this.#change(() => this.#node(id).kill());
  }

  restart(id: number): Promise<void> {
    return this.#change(() => {
      this.#node(id).kill();
      this.#node(id).start();
    });
  }

  isolate(id: number): Promise<void> {
    return this.#change(() => this.#network.isolate(this.#node(id).id));
  }

  heal(): Promise<void> {
    return this.#change(() => this.#network.heal());
  }

  async leaderOf(topic: string, partition: number): Promise<number> {
    topicName(topic);
    await this.settle();
    this.#checkOpen();
    const image = this.#majority()[0]?.image;
    if (image === undefined) {
      throw new Error('no node can tell a leader: most nodes are killed or isolated');
    }
    const partitions = topicByName(image, topic)?.partitions;
    if (partitions === undefined) throw argumentError(`the cluster has no topic ${topic}`);
    wholeNumber(`the partition of ${topic}`, partition, { min: 0, max: partitions.length - 1 });
    const { leader, replicas } = partitions[partition]!;
    const absent = this.#absentWitnesses(image, topic, partition);
    if (absent.length > 0) {
      throw new Error(
        `${topic}-${partition} has no leader: node ${leader} was killed, and waits to compare its log with node ${absent.join(' or ')}; restart that one`,
      );
    }
    if (leader !== null) return leader;
    throw new Error(
      `${topic}-${partition} has no leader: of its replicas (${replicas.join(', ')}), none that is in sync can be reached`,
    );
  }

  async caughtUp(group: string, options: CaughtUpOptions = {}): Promise<void> {
    this.#checkOpen();
    const brokers = this.#majority().map(({ grpc }) => grpc.address);
    await caughtUp(
      this.asAdmin(brokers.length > 0 ? brokers : this.addresses),
      this.#readers,
      group,
      options,
    );
  }

  async skip(ms: number, options?: SkipOptions): Promise<void> {
    this.#checkOpen();
    // During a failover, some due records have no leader to wait for.
    await this.settle();
    await this.#clock.skip(ms, options);
  }

  now(): number {
    return this.#clock.now();
  }

  close(): Promise<void> {
    this.#closing ??= Promise.all(this.#nodes.map((node) => node.close())).then(() =>
      this.#clients.release(),
    );
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Waits until the nodes that reach each other agree on who is in service, and are in sync. */
  settle(): Promise<void> {
    return waitUntil('the cluster has not settled', SETTLE_MS, () => {
      const nodes = this.#majority();
      const images = nodes.map(({ image }) => image);
      const troubled = nodes.find(({ troubles }) => troubles.length > 0);
      if (troubled !== undefined) return `node ${troubled.id}: ${troubled.troubles.join('; ')}`;
      if (new Set(images.map((image) => image!.position)).size > 1) return 'the metadata differ';
      return images[0] && this.#unsettled(images[0], nodes);
    });
  }

  #unsettled(image: MetadataImage, majority: readonly ClusterNode[]): string | undefined {
    const waiting = new Set(
      liveTopics(image).flatMap(({ name, partitions }) =>
        partitions.filter((_, index) => this.#absentWitnesses(image, name, index).length > 0),
      ),
    );
    for (const node of this.#nodes) {
      const id = nodeId(node.id);
      const belongs = majority.includes(node);
      if (isActive(image.brokers.get(id)) !== belongs) {
        return `node ${id} is ${belongs ? 'not yet' : 'still'} in service`;
      }
      if (belongs && countLagging(image, id, (_, partition) => !waiting.has(partition)) > 0)
        return `replicas of node ${id} are not in sync`;
    }
    return undefined;
  }

  /** The nodes that a partition waits for, if none of them is in service. */
  #absentWitnesses(image: MetadataImage, topic: string, index: number): readonly number[] {
    const awaited = this.#nodes.flatMap((node) => node.awaitedFor(topic, index));
    return awaited.some((id) => isActive(image.brokers.get(nodeId(id)))) ? [] : awaited;
  }

  /** The nodes that run and reach each other; none unless they are more than half. */
  #majority(): ClusterNode[] {
    const size = this.#nodes.length;
    const nodes = this.#nodes.filter(
      ({ id, isRunning }) => isRunning && (size === 1 || !this.#network.isIsolated(id)),
    );
    return nodes.length > size / 2 ? nodes : [];
  }

  async #change(change: () => void): Promise<void> {
    this.#checkOpen();
    change();
    this.#hasFaults = true;
    await this.settle();
  }

  #node(id: number): ClusterNode {
    if ((id as unknown) instanceof Promise) {
      throw argumentError('the id of a node is a number, not a promise: await `leaderOf`');
    }
    return this.#nodes[
      wholeNumber('the id of a node', id, { min: 1, max: this.#nodes.length }) - 1
    ]!;
  }

  #checkOpen(): void {
    if (this.#closing !== undefined) throw new Error('the cluster is closed');
  }
}
