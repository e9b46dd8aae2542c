import { delay } from '../../../src/base/env/abortable.ts';
import type { Env } from '../../../src/base/env/ports.ts';
import type { Transport } from '../../../src/base/rpc/transport.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { openClient } from '../../../src/client/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { warningLogger } from '../../../src/client/warnings.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';
import { SimulatedMachine } from '../env/simulated-env.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import { ClientHistory } from './client-history.ts';
import type { ClientPlan } from './client-plan.ts';

export const NODES = [1, 2, 3];

const SETTINGS = {
  'offsets.topic.num.partitions': '1',
  'log.retention.check.interval.ms': '300',
  'broker.heartbeat.interval.ms': '400',
  'broker.session.timeout.ms': '1500',
  'replica.lag.time.max.ms': '1500',
  'log.cleaner.backoff.ms': '200',
};

/** Three nodes, and the machines of the programs that use them. */
export class ClientWorld {
  readonly plan: ClientPlan;
  readonly cluster: ServerCluster;
  readonly history: ClientHistory = new ClientHistory();
  readonly random: SimulatedRandom;
  /** The faults are over, and programs are to finish. */
  isOver = false;
  readonly #print: ((line: string) => void) | null;

  constructor(plan: ClientPlan, print: ((line: string) => void) | null) {
    this.plan = plan;
    this.cluster = new ServerCluster(plan.seed, NODES);
    this.random = new SimulatedRandom(plan.seed).fork('programs');
    this.#print = print;
    this.cluster.onFatal = (_, error) => this.cluster.errors.push(error);
  }

  get nowMs(): number {
    return this.cluster.scheduler.nowMs;
  }

  note(line: string): void {
    this.#print?.(`${this.nowMs.toFixed(1).padStart(9)} ${line}`);
  }

  async startNode(id: number): Promise<void> {
    await this.cluster.start(id, SETTINGS);
  }

  /** Waits outside of every process. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.cluster.scheduler.after(ms, resolve));
  }

  machine(name: string): SimulatedMachine {
    return new SimulatedMachine({ seed: this.plan.seed, name, scheduler: this.cluster.scheduler });
  }
}

/** One life of a program on a machine. */
export class Process {
  readonly host: string;
  readonly machine: SimulatedMachine;
  readonly env: Env;
  readonly transport: Transport;
  readonly #world: ClientWorld;
  readonly #killed = Promise.withResolvers<void>();
  /** Virtual time stands still while a program computes, so its own clock goes ahead instead. */
  #computedMs = 0;
  #stretch = { atMs: -1, ms: 0 };

  constructor(world: ClientWorld, machine: SimulatedMachine, host: string) {
    if (!machine.incarnation.isAlive) machine.restart();
    const { env, incarnation } = machine;
    const clock = {
      monotonicMs: () => env.clock.monotonicMs() + this.#computedMs,
      wallMs: () => env.clock.wallMs(),
    };
    this.#world = world;
    this.host = host;
    this.machine = machine;
    this.env = { ...env, clock };
    this.transport = world.cluster.wires.endOf(host, incarnation, env.timers);
  }

  /** Runs the program until it ends or is killed. */
  async live(program: () => Promise<void>): Promise<void> {
    await Promise.race([program(), this.#killed.promise]);
    this.kill();
  }

  kill(): void {
    if (!this.machine.incarnation.isAlive) return;
    this.machine.crash('process');
    this.#world.cluster.wires.died(this.machine.incarnation);
    this.#killed.resolve();
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return delay(ms, this.env.timers, signal);
  }

  compute(ms: number): void {
    const { nowMs, history } = this.#world;
    this.#computedMs += ms;
    // Every turn of the event loop takes some virtual time.
    this.#stretch = { atMs: nowMs, ms: ms + (this.#stretch.atMs === nowMs ? this.#stretch.ms : 0) };
    history.longestRangeMs = Math.max(history.longestRangeMs, this.#stretch.ms);
  }

  connect(
    onWarning: (line: string) => void = () => {},
    transport = this.transport,
  ): Promise<Client> {
    const brokers = NODES.map((id) => `${hostOf(id)}:9095`);
    const options = { brokers, logger: warningLogger(onWarning), requestTimeoutMs: 5_000 };
    return this.answered(() => openClient(options, { env: this.env, transport }));
  }

  /** Makes a call again while it fails for a reason that passes. */
  async answered<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call();
      } catch (error) {
        if (!isPassing(error)) throw error;
        await this.sleep(100);
      }
    }
  }
}

export const isPassing = (error: unknown): boolean =>
  VarveError.is(error) && (error.retriable || error.code === 'INVALID_REPLICATION_FACTOR');
