import { adminMethods } from '../../../src/base/rpc/api/services.ts';
import { errorOfRpcStatus } from '../../../src/base/rpc/error-message.ts';
import { call } from '../../../src/base/rpc/method.ts';
import { RpcError } from '../../../src/base/rpc/transport.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { openClient } from '../../../src/client/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';

export const IDS = [1, 2, 3];
export const TOPIC = 't';
export const STALENESS_MS = 2_000;

/**
 * No node names a mode, so one that decides before it knows the metadata lets everybody
 * in.
 */
const SETTINGS = {
  'access.file': '/access.json',
  'super.users': 'User:admin',
  'access.max.staleness.ms': `${STALENESS_MS}`,
  'metadata.snapshot.interval.entries': '8',
};

const STORM_MS = 40_000;

/** Nodes end, also all at once, or one is cut off from the others while clients still reach it. */
interface Fault {
  readonly atMs: number;
  readonly kind: 'process' | 'power' | 'cut' | 'deaf';
  readonly ids: readonly number[];
  readonly forMs: number;
}

export interface AccessPlan {
  readonly seed: number;
  readonly faults: readonly Fault[];
}

export function drawPlan(seed: number): AccessPlan {
  const random = new SimulatedRandom(seed).fork('plan');
  const faults: Fault[] = [];
  for (
    let atMs = 1_000;
    atMs < STORM_MS;
    atMs += faults.at(-1)!.forMs + random.between(200, 3_000)
  ) {
    const kind = random.pick(['process', 'power', 'cut', 'cut', 'deaf'] as const);
    const ids =
      ['process', 'power'].includes(kind) && random.chance(0.2) ? IDS : [random.pick(IDS)];
    faults.push({ atMs, kind, ids, forMs: random.between(50, 3 * STALENESS_MS) });
  }
  return { seed, faults };
}

/** A password is the name of its user. */
const authOf = (user: string) => ({ username: user, password: user });

/** Three whole servers that enforce rights, their faults, and the ways to call them. */
export class AccessWorld {
  readonly cluster: ServerCluster;
  readonly random: SimulatedRandom;
  isOver = false;
  readonly #print: ((line: string) => void) | null;

  constructor(seed: number, print: ((line: string) => void) | null) {
    this.cluster = new ServerCluster(seed, IDS);
    this.random = new SimulatedRandom(seed).fork('access');
    this.#print = print;
  }

  get nowMs(): number {
    return this.cluster.scheduler.nowMs;
  }

  note(line: string): void {
    this.#print?.(`${this.nowMs.toFixed(1).padStart(9)} ${line}`);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.cluster.scheduler.after(ms, resolve));
  }

  async start(id: number): Promise<void> {
    const { machine } = this.cluster.nodes.get(id) ?? this.cluster.add(id);
    if (!machine.incarnation.isAlive) machine.restart();
    const file = await machine.env.files.open(SETTINGS['access.file'], 'create');
    await file.write(0, [Buffer.from(JSON.stringify({ users: { admin: 'admin' } }))]);
    this.note(`node ${id} starts`);
    await this.cluster.start(id, SETTINGS);
  }

  /** Resolves when all faults are over, and all nodes serve. */
  async storm(faults: readonly Fault[]): Promise<void> {
    const { cluster } = this;
    const beganMs = this.nowMs;
    for (const { atMs, kind, ids, forMs } of faults) {
      await this.sleep(Math.max(0, beganMs + atMs - this.nowMs));
      this.note(`fault ${kind} of nodes ${ids} for ${forMs} ms`);
      const isCrash = kind === 'process' || kind === 'power';
      for (const id of ids) {
        if (isCrash) cluster.crash(id, kind);
        else
          for (const other of IDS.filter((each) => each !== id))
            cluster.wires[kind === 'cut' ? 'cut' : 'cutOneWay'](hostOf(other), hostOf(id));
      }
      await this.sleep(forMs);
      cluster.wires.mend();
      if (isCrash) await Promise.all(ids.map((id) => this.start(id)));
    }
    await this.sleep(Math.max(0, beganMs + STORM_MS - this.nowMs));
  }

  connect(user: string): Promise<Client> {
    const { clients, transport } = this.cluster;
    const brokers = IDS.map((id) => `${hostOf(id)}:9095`);
    const options = { brokers, auth: authOf(user), requestTimeoutMs: 3_000 };
    return this.patiently(() => openClient(options, { env: clients.env, transport }));
  }

  /** Repeats a call until it has an answer that lasts. */
  async patiently<T>(work: () => Promise<T>, alsoAfter: readonly string[] = []): Promise<T> {
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (!VarveError.is(error) || !(error.retriable || alsoAfter.includes(error.code)))
          throw error;
        await this.sleep(50);
      }
    }
  }

  /** Asks one node to describe the topic. Returns `ok`, or the name of the error. */
  async probe(id: number, user: string | undefined): Promise<string> {
    const authorization = user && `Basic ${btoa(`${user}:${user}`)}`;
    const options = { maxMessageBytes: 1 << 20, headers: () => ({ authorization }) };
    const channel = this.cluster.transport.connect(`${hostOf(id)}:9095`, options);
    try {
      const { topics } = await call(
        channel,
        adminMethods.describeTopics,
        { names: [TOPIC] },
        { timeoutMs: 10_000 },
      );
      return topics[0]!.error?.name ?? 'ok';
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      return errorOfRpcStatus(error.status).name;
    } finally {
      void channel.close();
    }
  }
}
