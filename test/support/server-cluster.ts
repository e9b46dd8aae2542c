import type { FileSystem } from '../../src/base/env/ports.ts';
import { nodeId } from '../../src/base/model/ids.ts';
import { adminMethods } from '../../src/base/rpc/api/services.ts';
import { call, type Method } from '../../src/base/rpc/method.ts';
import { RpcError, type Transport } from '../../src/base/rpc/transport.ts';
// Loaded before: a server loads it itself, which takes time that no scheduler knows of.
import '../../src/server/peers/peer-server.ts';
import type { Metrics } from '../../src/base/telemetry/metrics.ts';
import { noMetrics } from '../../src/base/telemetry/no-metrics.ts';
import { Server } from '../../src/server/server.ts';
import type { DiskState } from '../simulation/env/disk-state.ts';
import { Scheduler } from '../simulation/env/scheduler.ts';
import type { SimulatedBucket } from '../simulation/env/simulated-bucket.ts';
import { SimulatedMachine } from '../simulation/env/simulated-env.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { SimulatedNetwork } from '../simulation/simulated-network.ts';
import { Wires } from '../simulation/wires.ts';
import { type LogLine, recordingLogger } from './recording-logger.ts';

/** A machine and the node on it. */
export interface ClusterNode {
  readonly id: number;
  readonly machine: SimulatedMachine;
  /** Of all its lives. */
  readonly log: LogLine[];
  /** Why it could not go on. */
  readonly fatal: unknown[];
  /** Missing while it starts, and when it is down. */
  server: Server | undefined;
  isStarting?: boolean;
  /** In place of that of the cluster. */
  bucket?: SimulatedBucket;
}

/** Of every node. */
export const DATA_DIR = '/data';

type Settings = Readonly<Record<string, string>>;

interface Login {
  readonly username: string;
  readonly password: string;
}

const MAX_MESSAGE = { maxMessageBytes: 16 * 1024 * 1024 };

/** Whole servers on simulated machines, with wires between them, under one seed. */
export class ServerCluster {
  readonly scheduler: Scheduler;
  readonly nodes = new Map<number, ClusterNode>();
  readonly errors: unknown[] = [];
  /** Told when a node cannot go on. */
  onFatal: (node: ClusterNode, error: unknown) => void = () => {};
  onLogged: (id: number, line: LogLine) => void = () => {};
  /** Asked at each start of a node. */
  metricsOf: (id: number) => Metrics = () => noMetrics;
  /** If set, nodes enforce rights, and the calls of this class log in as this super user. */
  admin: Login | undefined;
  /** If set, nodes start with it as their `remote.storage.url`. */
  bucket: SimulatedBucket | undefined;
  readonly #seed: number;
  #machines = 0;
  readonly wires: Wires;
  /** The machine of all clients. */
  readonly clients: SimulatedMachine;
  /** Of that machine. */
  readonly transport: Transport;
  /** `--voters` of all of them. */
  readonly #voters: string;

  constructor(seed: number, voters: readonly number[]) {
    const random = new SimulatedRandom(seed);
    this.#seed = seed;
    this.scheduler = new Scheduler(random);
    this.wires = new Wires(
      new SimulatedNetwork(this.scheduler, random, (error) => this.errors.push(error)),
    );
    this.clients = new SimulatedMachine({ seed, name: 'clients', scheduler: this.scheduler });
    const { env, incarnation } = this.clients;
    this.transport = this.wires.endOf('clients', incarnation, env.timers);
    this.#voters = voters.map((id) => `${id}@${hostOf(id)}:9093`).join(',');
  }

  /** Voters that serve. */
  static async started(
    seed: number,
    voters: readonly number[] = [1, 2, 3],
  ): Promise<ServerCluster> {
    const cluster = new ServerCluster(seed, voters);
    await cluster.run(Promise.all(voters.map((id) => cluster.start(id))));
    return cluster;
  }

  node(id: number): ClusterNode {
    return this.nodes.get(id)!;
  }

  /** A machine that has not run a node yet, with a disk that is empty if none is given. */
  add(id: number, disk?: DiskState): ClusterNode {
    const machine = new SimulatedMachine({
      seed: this.#seed,
      name: `machine ${++this.#machines}`,
      scheduler: this.scheduler,
      ...(disk === undefined ? {} : { disk }),
    });
    const node = { id, machine, log: [], fatal: [], server: undefined };
    this.nodes.set(id, node);
    return node;
  }

  /** Starts a node, on a new machine if there is none of that id; resolves when it serves. */
  async start(id: number, settings: Settings = {}, signal?: AbortSignal): Promise<Server> {
    const node = this.nodes.get(id) ?? this.add(id);
    if (!node.machine.incarnation.isAlive) {
      node.machine.restart();
    }
    const { env, incarnation } = node.machine;
    const transport = this.wires.endOf(hostOf(id), incarnation, env.timers);
    const logger = recordingLogger(node.log, (line) => this.onLogged(id, line));
    const access = this.admin && (await enforceRights(env.files, this.admin));
    node.isStarting = true;
    const server = await Server.start(
      {
        dataDir: DATA_DIR,
        settings: new Map(Object.entries({ ...this.#own(id), ...access, ...settings })),
        ...(signal === undefined ? {} : { signal }),
      },
      {
        env,
        transport,
        logger,
        metrics: this.metricsOf(id),
        remoteStore: (node.bucket ?? this.bucket)?.storeOf(id, this.scheduler, env),
        onFatal: (error) => {
          node.fatal.push(error);
          this.onFatal(node, error);
        },
      },
    );
    node.server = server;
    node.isStarting = false;
    return server;
  }

  /** Ends the process as kill -9 or a power cut does. */
  crash(id: number, kind: 'process' | 'power' = 'process'): void {
    const node = this.node(id);
    node.machine.crash(kind);
    this.wires.died(node.machine.incarnation);
    node.server = undefined;
    node.isStarting = false;
  }

  /** Stops in order. */
  async stop(id: number): Promise<void> {
    const node = this.node(id);
    await this.run(node.server!.close());
    node.machine.crash('process');
    this.wires.died(node.machine.incarnation);
    node.server = undefined;
  }

  /** A machine with an empty disk takes the place of this one. */
  wipe(id: number): void {
    if (this.node(id).machine.incarnation.isAlive) this.crash(id);
    this.nodes.delete(id);
  }

  /** Calls a node as its clients do. */
  async call<Request, Response>(
    id: number,
    method: Method<Request, Response>,
    request: Request,
    timeoutMs = 10_000,
  ): Promise<Response> {
    const channel = this.#connect(id);
    try {
      return await this.run(call(channel, method, request, { timeoutMs }));
    } finally {
      await this.run(channel.close());
    }
  }

  /**
   * Says by way of a node that the disk of another one is lost; false if that is refused. Lets no
   * time pass.
   */
  async replaceBroker(id: number, lostId: number): Promise<boolean> {
    const channel = this.#connect(id);
    try {
      await call(
        channel,
        adminMethods.replaceBroker,
        { nodeId: lostId, force: true },
        { timeoutMs: 10_000 },
      );
      return true;
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      return false;
    } finally {
      void channel.close();
    }
  }

  /** Makes a topic by way of a node; returns the name of the error, or `ok`. */
  async createTopic(id: number, name: string, partitionCount = 1): Promise<string> {
    const topic = { name, partitionCount, replicationFactor: 0, configs: {} };
    const request = { topics: [topic], validateOnly: false };
    const { topics } = await this.call(id, adminMethods.createTopics, request);
    return topics[0]!.error?.name ?? 'ok';
  }

  /** Names of topics, as a node tells them. */
  async topics(id: number): Promise<string[]> {
    const { topics } = await this.call(id, adminMethods.listTopics, {});
    return topics.map(({ name }) => name);
  }

  /** The leader of each partition of a topic, as a node tells it. */
  async leaders(id: number, name: string): Promise<number[]> {
    const { topics } = await this.call(id, adminMethods.describeTopics, { names: [name] });
    return topics[0]!.partitions.map(({ leaderId }) => leaderId);
  }

  /** The active controller, as a node tells it. */
  async controller(id: number): Promise<number> {
    return (await this.call(id, adminMethods.describeCluster, {})).controllerId;
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.scheduler.complete(promise);
  }

  async pass(ms: number): Promise<void> {
    await this.scheduler.run(this.scheduler.nowMs + ms);
  }

  #connect(id: number) {
    const { admin } = this;
    const login = admin && {
      headers: () => ({ authorization: `Basic ${btoa(`${admin.username}:${admin.password}`)}` }),
    };
    return this.transport.connect(`${hostOf(id)}:9095`, { ...MAX_MESSAGE, ...login });
  }

  #own(id: number): Settings {
    const host = hostOf(id);
    return {
      'node.id': `${nodeId(id)}`,
      'controller.quorum.voters': this.#voters,
      'peer.listener': `${host}:9093`,
      'grpc.listener': `${host}:9095`,
      'kafka.listeners': '',
      'http.listener': '',
      'log.scrub.bytes.per.second': '0',
    };
  }
}

/** Writes an access file, and returns the settings that go with it. */
async function enforceRights(files: FileSystem, { username, password }: Login): Promise<Settings> {
  const path = '/access.json';
  const file = await files.open(path, 'create');
  await file.write(0, [Buffer.from(JSON.stringify({ users: { [username]: password } }))]);
  await file.close();
  return { 'access.mode': 'enforce', 'access.file': path, 'super.users': `User:${username}` };
}

/** One of its own for each node, on the loopback. */
export const hostOf = (id: number): string => `127.0.0.${id}`;
