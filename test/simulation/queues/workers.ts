import { delay } from '../../../src/base/env/abortable.ts';
import type { Transport } from '../../../src/base/rpc/transport.ts';
import type { Client, ClientOptions } from '../../../src/client/api/client.ts';
import type { Job } from '../../../src/client/api/queue.ts';
import { openClient } from '../../../src/client/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { topicByName } from '../../../src/core/metadata/image.ts';
import { ShareOutcome } from '../../../src/features/queues/broker/share/share-messages.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { SimulatedMachine } from '../env/simulated-env.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { QUEUE, type QueueHistory, type Rule, type Run, TOPIC } from './queue-history.ts';
import { ShareConsumer, type SharedJob } from './share-wire.ts';

/** What happens to a worker after a while. */
export const MISHAPS = [
  'closed',
  'closed after an uncaught error',
  'killed',
  'frozen',
  'cut off',
  'disconnected',
] as const;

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
  readonly #mayShare: boolean;
  /** Those of the process that watch for uncaught errors. */
  #watchers = new Set<(error: unknown) => void>();
  #life = Promise.withResolvers<void>();
  /** Set once the program runs. */
  #close: (() => unknown) | undefined;
  #sessions = 0;
  #isStopped = false;

  /** @param mayShare some of its programs are share consumers */
  constructor(host: string, world: ClusterWorld, history: QueueHistory, mayShare: boolean) {
    this.#mayShare = mayShare;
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
      this.#watchers = new Set();
      const isShare = this.#mayShare && this.#random.chance(0.7);
      (isShare ? this.#shareProgram() : this.#program()).then(life.resolve, life.reject);
      await life.promise;
      this.#kill();
      await this.#pass(this.#random.between(10, 600));
      this.#machine.restart();
    }
  }

  stop(): void {
    this.#isStopped = true;
    if (this.#close === undefined) this.#kill();
    else this.#close();
  }

  async #program(): Promise<void> {
    const random = this.#random;
    const client = await this.#connect();
    this.#close = () => client.close();
    const closeTimeoutMs = random.pick([0, 100, 2_000]);
    const queue = client.queue(QUEUE, {
      key: 'string',
      value: 'string',
      result: 'string',
      closeTimeoutMs,
    });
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

  /** Takes the jobs of one partition after the other, as Kafka's share consumers do. */
  async #shareProgram(): Promise<void> {
    const [random, { timers }] = [this.#random, this.#machine.env];
    const { cluster, ids } = this.#world;
    const transport = this.#transport();
    let isClosed = false;
    this.#close = () => {
      isClosed = true;
    };
    while (!isClosed) {
      await delay(100, timers);
      const image = cluster.nodes.get(random.pick(ids))?.server?.image;
      const topic = image && topicByName(image, TOPIC);
      const partition = random.below(topic?.partitions.length ?? 1);
      const leaderId = topic?.partitions[partition]?.leader;
      if (!leaderId) continue;
      const memberId = `${this.#host} session ${++this.#sessions}`;
      const subject = { groupId: QUEUE, memberId, topicId: topic.topicId, partition, leaderId };
      const consumer = new ShareConsumer(subject, transport, timers);
      for (let left = 8; left > 0 && consumer.isOpen && !isClosed; left--) {
        const jobs = await consumer.fetch(random.pick([1, 5, 30]), 500);
        const outcomes = await Promise.all(
          jobs.map(async (job) => [job.offset, await this.#workShared(job)] as const),
        );
        if (jobs.length > 0) await consumer.acknowledge(new Map(outcomes));
      }
      await consumer.close();
    }
  }

  async #workShared({ attempt, ...job }: SharedJob): Promise<number> {
    const run = this.#history.beginRecord({ ...job, topic: TOPIC, value: job.value! });
    const rule = await this.#spendTime(run);
    if (rule === 'is rejected') return ShareOutcome.reject;
    if (fails(rule, run, attempt)) return ShareOutcome.release;
    run.isDone = true;
    return ShareOutcome.accept;
  }

  #transport(): Transport {
    const { env, incarnation } = this.#machine;
    return this.#world.cluster.wires.endOf(this.#host, incarnation, env.timers);
  }

  async #connect(): Promise<Client> {
    const watchers = this.#watchers;
    const watch = (listener: (error: unknown) => void) => {
      watchers.add(listener);
      return () => watchers.delete(listener);
    };
    const env = { ...this.#machine.env, uncaughtErrors: { watch } };
    const transport = this.#transport();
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

  /** Never returns if the job ends the process. */
  async #spendTime({ value, isRedriven }: Run): Promise<Rule | undefined> {
    const rule = this.#history.jobs.get(value)?.rule;
    await delay(this.#random.below(rule === 'is slow' ? 1_500 : 10), this.#machine.env.timers);
    if (rule !== 'kills its worker' || isRedriven) return rule;
    if (this.#watchers.size > 0 && this.#random.chance(0.3)) this.#closeAfterError();
    else this.#kill();
    return await new Promise(() => {});
  }

  async #work(job: TextJob, counted: string): Promise<string | undefined> {
    const [history, random] = [this.#history, this.#random];
    const run = history.begin(job);
    const { value } = run;
    const { attempt } = job;
    history.count(counted);
    const rule = await this.#spendTime(run);
    if (rule === 'is postponed' && random.chance(0.6))
      return await this.#told(job.postpone({ delayMs: random.between(0, 2_000) }));
    if (rule === 'is rejected') return await this.#told(job.reject(`${value} is rejected`));
    if (rule === 'is delayed' && attempt <= 2)
      return await this.#told(job.retry({ delayMs: random.between(200, 4_000), reason: 'later' }));
    if (fails(rule, run, attempt)) throw new JobError(`${value} fails in attempt ${attempt}`);
    run.isDone = true;
    const result = `result of ${value}`;
    const isRequest = value.startsWith('request');
    // A loop can give a result only to `accept`.
    if (random.chance(0.3) && !(isRequest && counted === 'rounds of loops')) return result;
    const accepted = job.accept(result).then(
      () => {
        run.acceptedStep = history.step();
      },
      (error) => {
        if (!isRequest || !error.message.startsWith('the result cannot be stored')) throw error;
      },
    );
    return await this.#told(accepted);
  }

  /** A program may wait for the confirmation of an outcome, or go on. */
  async #told(confirmation: Promise<void>): Promise<undefined> {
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
      if (this.#close === undefined) continue;
      const mishap = random.pick(MISHAPS);
      // The checks of progress call from that host, too. Only the faults of the cluster may cut it
      // off.
      if (mishap === 'cut off' && this.#host === 'clients') continue;
      const spanMs = random.below(3 * this.#history.rules.lockMs);
      this.#world.note(() => `the worker on ${this.#host} is ${mishap}`);
      this.#history.count(`workers ${mishap}`);
      if (mishap === 'closed') this.#close();
      else if (mishap === 'closed after an uncaught error') this.#closeAfterError();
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

  /** The program then exits, whether its handlers have ended or not. */
  #closeAfterError(): void {
    const life = this.#life;
    for (const watcher of this.#watchers) watcher(new Error('nobody has caught this'));
    const closed = this.#close?.();
    if (closed instanceof Promise) closed.then(life.resolve, life.reject);
  }

  #kill(): void {
    const { incarnation } = this.#machine;
    if (!incarnation.isAlive) return;
    this.#close = undefined;
    this.#machine.crash('process');
    this.#world.cluster.wires.died(incarnation);
    this.#life.resolve();
  }

  /** Waits outside of the process. */
  #pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.cluster.scheduler.after(ms, resolve));
  }
}

const fails = (rule: Rule | undefined, { isRedriven }: Run, attempt: number): boolean =>
  rule === 'always fails' ||
  (rule === 'fails once' && attempt === 1) ||
  (rule === 'fails until it is redriven' && !isRedriven);

class JobError extends Error {}
