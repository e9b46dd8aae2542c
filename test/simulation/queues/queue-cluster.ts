import type { ServerHandlers } from '../../../src/base/rpc/transport.ts';
import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import type { Admin } from '../../../src/client/api/admin.ts';
import type { Client } from '../../../src/client/api/client.ts';
import type { Job } from '../../../src/client/api/queue.ts';
import { openClient } from '../../../src/client/client.ts';
import { QUEUE_STATE_TOPIC } from '../../../src/core/metadata/queues.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';
import { SimulatedMachine } from '../env/simulated-env.ts';
import { type DEAD_LETTERS, QUEUE, TOPIC } from './queue-history.ts';

const NODES: readonly number[] = [1, 2, 3];

const SETTINGS = {
  'broker.heartbeat.interval.ms': '400',
  'broker.session.timeout.ms': '1500',
  'offsets.topic.num.partitions': '1',
  'log.retention.check.interval.ms': '300',
  'leader.imbalance.check.interval.ms': '3600000',
};
const SHORT_RETENTION = { 'retention.ms': '500', 'segment.ms': '100', 'min.insync.replicas': '1' };

type Settings = Readonly<Record<string, string>>;
type Call = 'LoadQueueState' | 'SaveQueueState';
type Detour = (handle: () => Promise<Uint8Array>) => Promise<Uint8Array>;

export interface ScenarioWorker {
  readonly machine: SimulatedMachine;
  readonly incarnation: SimulatedMachine['incarnation'];
  /** Each job as `VALUE#ATTEMPT`. */
  readonly seen: string[];
  close(): Promise<void>;
}

/**
 * Three nodes with a queue on one partition, whose retention is short. Node 1 leads the partition
 * at first, and node 3 is the coordinator.
 */
export class QueueCluster {
  readonly cluster: ServerCluster = new ServerCluster(1, NODES);
  readonly #settings: Settings;
  readonly #detours = new Map<string, Detour>();
  #client: Client | undefined;
  #workers = 0;

  static async open(settings: Settings = {}): Promise<QueueCluster> {
    const queues = new QueueCluster(settings);
    await queues.#open();
    return queues;
  }

  constructor(settings: Settings) {
    this.#settings = { ...SETTINGS, ...settings };
    this.cluster.wires.intercept = (_, service) => this.#withDetours(service);
  }

  get admin(): Admin {
    return this.#client!.admin();
  }

  async start(id: number): Promise<void> {
    await this.cluster.run(this.cluster.start(id, this.#settings));
  }

  /** Gives the only partition of a topic these replicas, and waits until the first one leads. */
  async place(topic: string, replicaIds: readonly number[]): Promise<void> {
    const { cluster, admin } = this;
    const place = { topic, partition: 0 };
    for (let tries = 0; tries < 50; tries++) {
      await cluster.run(
        outcomesOf(admin.reassignPartitions({ partitions: [{ ...place, replicaIds }] })),
      );
      await cluster.run(admin.electLeaders([place]));
      await cluster.pass(300);
      const [now] = (await cluster.run(admin.describeTopic(topic))).partitions;
      if (now!.leaderId === replicaIds[0] && `${now!.replicaIds}` === `${replicaIds}`) return;
    }
    throw new Error(`${topic} does not move to nodes ${replicaIds}`);
  }

  /**
   * The next such call between two nodes goes through `detour`, which lets it reach the
   * coordinator, or not.
   */
  divert(call: Call, detour: Detour): void {
    this.#detours.set(call, detour);
  }

  /**
   * Holds the next such call up. The result lets it arrive, and gives `done` or the message of its
   * error.
   */
  holdUp(call: Call): () => Promise<string> {
    let arrive: (() => Promise<unknown>) | undefined;
    this.divert(call, (handle) => {
      arrive = handle;
      return new Promise(() => {});
    });
    return () =>
      this.cluster.run(
        arrive!().then(
          () => 'done',
          (error: Error) => error.message,
        ),
      );
  }

  /** Sends the jobs one by one, each into a segment of its own. */
  send(...values: string[]): Promise<void> {
    return this.sendAs(null, ...values);
  }

  sendAs(key: string | null, ...values: string[]): Promise<void> {
    return this.#send(TOPIC, key, values);
  }

  sendTo(topic: string, ...values: string[]): Promise<void> {
    return this.#send(topic, null, values);
  }

  async #send(topic: string, key: string | null, values: readonly string[]): Promise<void> {
    const producer = this.#client!.producer({ key: 'string', value: 'string' });
    for (const value of values) {
      await this.cluster.run(producer.send({ topic, key, value }));
      await this.cluster.pass(200);
    }
    await this.cluster.run(producer.close());
  }

  /** Starts a worker on a machine of its own, which reaches only these nodes. */
  async work(
    handler: (job: Job<Uint8Array, string>, context: { signal: AbortSignal }) => unknown = () => {},
    { through = undefined, reaches = through ?? NODES, name = QUEUE } = {},
  ): Promise<ScenarioWorker> {
    const { cluster } = this;
    const host = `worker-${++this.#workers}`;
    const machine = new SimulatedMachine({ seed: 1, name: host, scheduler: cluster.scheduler });
    const { env, incarnation } = machine;
    for (const id of NODES) if (!reaches.includes(id)) cluster.wires.cut(host, hostOf(id));
    const transport = cluster.wires.endOf(host, incarnation, env.timers);
    const client = await cluster.run(
      openClient(
        { ...optionsFor(reaches), loadBalanced: through !== undefined },
        { env, transport },
      ),
    );
    const seen: string[] = [];
    void client.queue(name, { value: 'string', closeTimeoutMs: 0 }).run(async (job, context) => {
      seen.push(`${job.value}#${job.attempt}`);
      await handler(job, context);
    });
    await cluster.pass(500);
    return { machine, incarnation, seen, close: () => cluster.run(client.close()) };
  }

  /** Each as `VALUE STATE`. */
  async unfinished(): Promise<string[]> {
    const { jobs } = await this.cluster.run(this.admin.listJobs(QUEUE));
    return jobs.map(({ value, state }) => `${Buffer.from(value!)} ${state}`);
  }

  /** The values that a topic still has. */
  async values(topic: typeof TOPIC | typeof DEAD_LETTERS): Promise<(string | null)[]> {
    const consumer = this.#client!.consumer({
      topics: [topic],
      from: 'earliest',
      until: 'end',
      value: 'string',
    });
    return (await this.cluster.run(Array.fromAsync(consumer))).map(({ value }) => value);
  }

  async #open(): Promise<void> {
    const { cluster } = this;
    await cluster.run(Promise.all(NODES.map((id) => cluster.start(id, this.#settings))));
    const deps = { env: cluster.clients.env, transport: cluster.transport };
    this.#client = await cluster.run(openClient(optionsFor(NODES), deps));
    const topic = { name: TOPIC, partitionCount: 1, replicationFactor: 3 };
    await cluster.run(this.admin.createTopic({ ...topic, configs: SHORT_RETENTION }));
    await cluster.run(this.admin.createQueue(QUEUE, { topics: [TOPIC], lockMs: 3_000 }));
    await this.place(TOPIC, [1, 2, 3]);
    await this.place(QUEUE_STATE_TOPIC, [3, 2, 1]);
  }

  #withDetours(service: ServerHandlers): ServerHandlers {
    const unary = new Map(service.unary);
    for (const [path, handler] of service.unary) {
      const call = path.slice(path.lastIndexOf('/') + 1);
      unary.set(path, (request, context) => {
        const detour = this.#detours.get(call) ?? ((handle) => handle());
        this.#detours.delete(call);
        return detour(() => handler(request, context));
      });
    }
    return { ...service, unary };
  }
}

const optionsFor = (ids: readonly number[]): { brokers: string[] } => ({
  brokers: ids.map((id) => `${hostOf(id)}:9095`),
});
