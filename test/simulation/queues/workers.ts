import type { Client, ClientOptions } from '../../../src/client/api/client.ts';
import type { Job } from '../../../src/client/api/queue.ts';
import { openClient } from '../../../src/client/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { delay } from '../../../src/env/abortable.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { SimulatedMachine } from '../env/simulated-env.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { hasRedrivenMark, headersOf, QUEUE, type QueueHistory, type Run } from './queue-history.ts';

/** What happens to a worker after a while. */
export const MISHAPS = ['closed', 'killed', 'frozen', 'cut off', 'disconnected'] as const;

/** With the default time-out, a client would spend most of a storm on one dead connection. */
export const CLIENT_OPTIONS: Partial<ClientOptions> = { requestTimeoutMs: 3_000 };

type TextJob = Job<string, string>;

/** A machine on which one worker after the other lives. */
export class WorkerMachine {
  readonly #host: string;
  readonly #world: ClusterWorld;
  readonly #history: QueueHistory;
  readonly #random: SimulatedRandom;
  readonly #machine: SimulatedMachine;
  #life = Promise.withResolvers<void>();
  #client: Client | undefined;
  #isStopped = false;

  constructor(host: string, world: ClusterWorld, history: QueueHistory) {
    const { scheduler } = world.cluster;
    this.#host = host;
    this.#world = world;
    this.#history = history;
    this.#random = world.scene.random.fork(`worker on ${host}`);
    this.#machine = new SimulatedMachine({ seed: this.#random.uint32(), scheduler });
  }

  /** Resolves after `stop`, and rejects if a worker ends with an error. */
  async run(): Promise<void> {
    void this.#harass();
    while (!this.#isStopped) {
      const life = Promise.withResolvers<void>();
      this.#life = life;
      this.#program().then(life.resolve, life.reject);
      await life.promise;
      this.#kill();
      await this.#pass(this.#random.between(10, 600));
      this.#machine.restart();
    }
  }

  stop(): void {
    this.#isStopped = true;
    if (this.#client === undefined) this.#kill();
    else void this.#client.close();
  }

  async #program(): Promise<void> {
    const random = this.#random;
    const client = await this.#connect();
    this.#client = client;
    const closeTimeoutMs = random.pick([0, 100, 2_000]);
    const queue = client.queue(QUEUE, { key: 'string', value: 'string', closeTimeoutMs });
    if (random.chance(0.7)) {
      const options = {
        concurrency: random.pick([1, 4, 30]),
        timeoutMs: random.pick([300, 9_000]),
      };
      await queue.run(options, (job) => this.#work(job, 'runs of handlers'));
      return;
    }
    try {
      for await (const job of queue) await this.#work(job, 'rounds of loops');
    } catch (error) {
      // A throw leaves the loop, and so ends this program.
      if (!(error instanceof JobError)) throw error;
    }
  }

  async #connect(): Promise<Client> {
    const { env, incarnation } = this.#machine;
    const transport = this.#world.cluster.wires.endOf(this.#host, incarnation, env.timers);
    const options = { brokers: this.#world.scene.brokers, ...CLIENT_OPTIONS };
    for (;;) {
      try {
        return await openClient(options, { env, transport });
      } catch (error) {
        if (!VarveError.is(error) || !error.retriable) throw error;
        await delay(200, env.timers);
      }
    }
  }

  async #work(job: TextJob, counted: string): Promise<void> {
    const [history, random] = [this.#history, this.#random];
    const { timers } = this.#machine.env;
    const { topic, partition, offset, key, attempt } = job;
    const value = job.value!;
    const run: Run = {
      topic,
      partition,
      offset,
      key,
      value,
      headers: headersOf(job.headers),
      timestampMs: job.timestampMs,
      isRedriven: hasRedrivenMark(job.headers),
      beganStep: history.step(),
    };
    history.runs.push(run);
    history.count(counted);
    const rule = history.jobs.get(value)?.rule;
    await delay(random.below(rule === 'is slow' ? 1_500 : 10), timers);
    if (rule === 'kills its worker' && !run.isRedriven) {
      this.#kill();
      return await new Promise(() => {});
    }
    if (rule === 'is rejected') return await this.#told(job.reject(`${value} is rejected`));
    if (rule === 'is delayed' && attempt <= 2)
      return await this.#told(job.retry({ delayMs: random.between(200, 4_000), reason: 'later' }));
    if (
      rule === 'always fails' ||
      (rule === 'fails once' && attempt === 1) ||
      (rule === 'fails until it is redriven' && !run.isRedriven)
    )
      throw new JobError(`${value} fails in attempt ${attempt}`);
    run.isDone = true;
    if (random.chance(0.3)) return;
    await this.#told(
      job.accept().then(() => {
        run.acceptedStep = history.step();
      }),
    );
  }

  /** A program may wait for the confirmation of an outcome, or go on. */
  async #told(confirmation: Promise<void>): Promise<void> {
    const settled = confirmation.catch((error: unknown) => {
      if (VarveError.is(error) && error.code === 'JOB_LOST')
        this.#history.count('outcomes with JOB_LOST');
      else this.#life.reject(error);
    });
    if (this.#random.chance(0.3)) await settled;
  }

  async #harass(): Promise<void> {
    const { scene, cluster } = this.#world;
    const [random, machine] = [this.#random.fork('mishaps'), this.#machine];
    for (;;) {
      await this.#pass(random.between(300, 6_000));
      if (scene.isOver()) return;
      if (this.#client === undefined) continue;
      const mishap = random.pick(MISHAPS);
      // The checks of progress call from that host, too. Only the faults of the cluster may cut it
      // off.
      if (mishap === 'cut off' && this.#host === 'clients') continue;
      const spanMs = random.below(3 * this.#history.rules.lockMs);
      this.#world.note(() => `the worker on ${this.#host} is ${mishap}`);
      this.#history.count(`workers ${mishap}`);
      if (mishap === 'closed') void this.#client.close();
      else if (mishap === 'killed') this.#kill();
      else if (mishap === 'disconnected') cluster.wires.breakConnections(machine.incarnation);
      else if (mishap === 'frozen') {
        machine.pause();
        await this.#pass(spanMs);
        machine.resume();
      } else {
        for (const broker of scene.brokers) cluster.wires.cut(this.#host, broker);
        await this.#pass(spanMs);
        for (const broker of scene.brokers) cluster.wires.mend(this.#host, broker);
      }
    }
  }

  #kill(): void {
    const { incarnation } = this.#machine;
    if (!incarnation.isAlive) return;
    this.#client = undefined;
    this.#machine.crash('process');
    this.#world.cluster.wires.died(incarnation);
    this.#life.resolve();
  }

  /** Waits outside of the process. */
  #pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.cluster.scheduler.after(ms, resolve));
  }
}

class JobError extends Error {}
