import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import type { CallOptions } from '../../../src/client/api/calls.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { headerText } from '../../../src/client/consumer/record-headers.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { QUEUE_STATE_TOPIC, redriveTopicOf } from '../../../src/core/metadata/queues.ts';
import { DEAD_LETTER_HEADER } from '../../../src/core/records/dead-letter-headers.ts';
import { placeOfDeadLetter } from '../../../src/features/queues/rules/dead-letter-ids.ts';
import { answered, connected, type Scene, sleep } from '../actors/scene.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { ReplicaCheck } from '../cluster/compare-replicas.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { BrokerWatch } from './broker-watch.ts';
import { changeLeader } from './handover.ts';
import { alterQueue, steerJobs } from './operator.ts';
import { countsOf, queueViolationsOf } from './queue-checkers.ts';
import {
  DEAD_LETTERS,
  type DeadLetter,
  headersOf,
  isInterruption,
  QUEUE,
  QueueHistory,
  type Rule,
  type SentJob,
  TOPIC,
} from './queue-history.ts';
import { shareTap } from './share-tap.ts';
import { serveShareSessions } from './share-wire.ts';
import { tapWork } from './work-tap.ts';
import { CLIENT_OPTIONS, WorkerMachine } from './workers.ts';

const PARTITIONS = 3;
/** Retention would delete a record long before most jobs are finished. */
const CONFIGS = { 'retention.ms': '200', 'segment.ms': '1500' };
/** The faults of the cluster also cut off the host `clients`. */
const WORKER_HOSTS = ['clients', 'worker-1', 'worker-2', 'worker-3'];
const DELETED = 'records were deleted before their jobs were finished';
/** No reply topic can be made while brokers are away. */
const UNANSWERED = ['REQUEST_TIMED_OUT', 'INVALID_REPLICATION_FACTOR'];
const DAY_MS = 86_400_000;

const WEIGHTS: Readonly<Record<Rule, number>> = {
  succeeds: 220,
  'is slow': 6,
  'fails once': 20,
  'is delayed': 14,
  'is postponed': 8,
  'always fails': 4,
  'fails until it is redriven': 6,
  'is rejected': 6,
  'kills its worker': 1,
  'is for others': 30,
};
const WHEEL = Object.entries(WEIGHTS).flatMap(([rule, weight]) =>
  Array<Rule>(weight).fill(rule as Rule),
);

/** The load goes on until each of these has occurred so often. */
const LEAST = { 'acknowledged jobs': 600, 'runs of handlers': 300, 'redriven jobs': 5 };

/** The share of the seeds that have each of these parts. */
const SHARES = { steering: 0.4, alterations: 0.4, requests: 0.25, shares: 0.35, handover: 0.25 };

/** Producers, workers that come and go, two who redrive, and in some seeds an operator and a caller. */
export class QueueLoad implements ClusterLoad {
  /** The checkers of the jobs judge the states. */
  readonly compacted: ReadonlyMap<string, ReplicaCheck> = new Map(
    Array.from({ length: 16 }, (_, index) => [`${QUEUE_STATE_TOPIC}-${index}`, () => []]),
  );
  readonly #world: ClusterWorld;
  readonly #scene: Scene;
  readonly #history: QueueHistory;
  readonly #workers: WorkerMachine[];
  readonly #busy = new Set<string>();
  readonly #has: (part: keyof typeof SHARES) => boolean;
  #working: Promise<unknown> | undefined;
  #client: Client | undefined;

  constructor(world: ClusterWorld, limitsKeys: boolean) {
    const ofKeys = world.scene.random.fork('limits per key');
    const random = world.scene.random.fork('queue');
    this.#world = world;
    this.#scene = world.scene;
    this.#history = new QueueHistory({
      attempts: random.pick([1, 2, 3, 5]),
      backoff: { firstMs: random.pick([0, 50, 400]), maxMs: 1_000 },
      lockMs: random.pick([1_000, 3_000]),
      order: random.pick(['key', 'none']),
      filter: random.chance(0.5) ? { headers: { for: 'us' } } : {},
      ...(random.chance(0.15) && { rate: { jobs: 60, perMs: 1_000 } }),
      ...(random.chance(0.2) && { concurrency: random.pick([6, 12]) }),
      ...(random.chance(0.4) && { priorities: { [TOPIC]: 1 } }),
      ...(limitsKeys && {
        perKey: {
          concurrency: ofKeys.pick([null, 1, 2]),
          rate: ofKeys.chance(0.6) ? { jobs: 4, perMs: 1_000, burst: ofKeys.pick([1, 3]) } : null,
        },
      }),
    });
    this.#has = (part) => world.scene.random.fork(`has ${part}`).chance(SHARES[part]);
    this.#workers = WORKER_HOSTS.map(
      (host, at) => new WorkerMachine(host, world, this.#history, at < 2 && this.#has('shares')),
    );
    const watch = new BrokerWatch(world, this.#history);
    tapWork(watch);
    serveShareSessions(world, (id) => shareTap(id, watch));
    const { onLogged } = world.cluster;
    world.cluster.onLogged = (id, line) => {
      if (line.message === DELETED) this.#history.deleted += Number(line.fields['count']);
      onLogged(id, line);
    };
  }

  get busy(): string[] {
    return [...this.#busy];
  }

  get acknowledged(): number {
    return this.#history.countOf('acknowledged jobs');
  }

  get operations(): number {
    return this.#history.deliveries.length;
  }

  get lacking(): string[] {
    return Object.entries(LEAST).flatMap(([name, least]) =>
      this.#history.countOf(name) < least ? [name] : [],
    );
  }

  async run(): Promise<void> {
    this.#client = await connected(this.#scene, CLIENT_OPTIONS);
    await this.#until('making the queue', this.#makeQueue());
    this.#working = Promise.all(
      this.#workers.map((worker) =>
        worker.run().catch((error) => this.#world.cluster.errors.push(error)),
      ),
    );
    const [scene, history, admin] = [this.#scene, this.#history, this.#client.admin()];
    await Promise.all([
      ...['a', 'b'].map((name) => this.#until(`producer ${name}`, this.#produce(name))),
      ...['a', 'b'].map((name) => this.#until(`the redrives of ${name}`, this.#redrive(name))),
      this.#until('compacting the states', this.#compactStates()),
      this.#has('requests') && this.#until('the requests', this.#request()),
      this.#has('steering') && this.#until('the steering', steerJobs(scene, admin)),
      this.#has('alterations') && this.#until('the alterations', alterQueue(scene, admin, history)),
    ]);
  }

  async readAll(): Promise<void> {
    const admin = this.#client!.admin();
    // A pause whose call has timed out may have come after its resume.
    await answered(this.#scene, (options) => admin.resumeQueue(QUEUE, options));
    this.#outrunJumps();
    await this.#drain();
    for (const worker of this.#workers) worker.stop();
    await this.#until('the workers', this.#working!);
    if (this.#has('handover')) await this.#until('the handover', this.#changeLeader());
    await this.#until('retention', this.#untilAllIsDeleted());
    this.#history.lastLetters = await this.#until('the dead letters', this.#listLetters());
    this.#history.redrivenLetters = await this.#until('the redriven jobs', this.#readRedriven());
    await this.#client!.close();
  }

  inspect(): string[] {
    return [];
  }

  violations(): Violation[] {
    return queueViolationsOf(this.#history);
  }

  counts(): Iterable<readonly [string, number]> {
    return [...this.#history.counts, ...countsOf(this.#history)];
  }

  async #makeQueue(): Promise<void> {
    const admin = this.#client!.admin();
    const topic = {
      name: TOPIC,
      partitionCount: PARTITIONS,
      replicationFactor: 3,
      configs: CONFIGS,
    };
    await answered(this.#scene, (options) => admin.createTopic(topic, options)).catch((error) => {
      if (!VarveError.is(error) || error.code !== 'TOPIC_ALREADY_EXISTS') throw error;
    });
    const spec = { topics: [TOPIC], ...this.#history.rules };
    await answered(this.#scene, (options) => admin.createQueue(QUEUE, spec, options));
  }

  /** Their segments are far too large for a seed to fill one. The first leader makes the topic. */
  async #compactStates(): Promise<void> {
    const admin = this.#client!.admin();
    const set = { 'max.compaction.lag.ms': '3000', 'min.cleanable.dirty.ratio': '0' };
    const alter = (options: CallOptions) =>
      outcomesOf(admin.alterConfigs([{ name: QUEUE_STATE_TOPIC, set }], options));
    while ((await answered(this.#scene, alter))[0]!.error !== undefined)
      await sleep(this.#scene, 20);
  }

  #draw(value: string, random: SimulatedRandom, rule = random.pick(WHEEL)) {
    const history = this.#history;
    const key = random.chance(0.2) ? null : `key ${random.below(50)}`;
    const headers = [
      { key: 'of', value: Buffer.from(value) },
      { key: 'for', value: Buffer.from(rule === 'is for others' ? 'them' : 'us') },
    ].slice(random.below(history.rules.filter.headers ? 2 : 3));
    const sent = { key, value, timestampMs: this.#scene.env.clock.wallMs() };
    const job: SentJob = { ...sent, headers: headersOf(headers), rule, sentStep: history.step() };
    history.jobs.set(value, job);
    return { record: { topic: TOPIC, ...sent, headers }, job };
  }

  async #request(): Promise<void> {
    const [scene, { replies }] = [this.#scene, this.#history];
    const random = scene.random.fork('requests');
    const types = { key: 'string', value: 'string', result: 'string' } as const;
    const requester = this.#client!.requester(QUEUE, types);
    const request = async (value: string): Promise<void> => {
      const { record } = this.#draw(value, random);
      try {
        const options = { timeoutMs: 10_000, expires: false };
        replies.push({ value, result: await requester.request(record, options) });
      } catch (error) {
        if (!VarveError.is(error)) throw error;
        if (error.code === 'JOB_FAILED') replies.push({ value, error: error.message });
        else if (!isInterruption(error) && !UNANSWERED.includes(error.code)) throw error;
      }
    };
    const requests: Promise<void>[] = [];
    while (!scene.isOver()) {
      for (let left = random.between(1, 3); left > 0; left--)
        requests.push(request(`request ${requests.length}`));
      await sleep(scene, random.between(2, 20));
    }
    await Promise.all(requests);
    await requester.close();
  }

  async #changeLeader(): Promise<void> {
    const random = this.#scene.random.fork('long jobs');
    await using producer = this.#client!.producer({ key: 'string', value: 'string' });
    await changeLeader(this.#world, this.#client!, this.#history, async (value, partition) => {
      const { record, job } = this.#draw(value, random, 'succeeds');
      job.place = await producer.send({ ...record, partition });
    });
  }

  async #produce(name: string): Promise<void> {
    const [scene, history] = [this.#scene, this.#history];
    const random = scene.random.fork(`producer ${name}`);
    const producer = this.#client!.producer({ key: 'string', value: 'string' });
    const send = async (value: string): Promise<void> => {
      const { record, job } = this.#draw(value, random);
      try {
        job.place = await producer.send(record);
        job.acknowledgedStep = history.step();
        history.count('acknowledged jobs');
      } catch (error) {
        if (!isInterruption(error)) throw error;
      }
    };
    const sends: Promise<void>[] = [];
    while (!scene.isOver()) {
      for (let left = random.between(1, 8); left > 0; left--)
        sends.push(send(`job ${name}${sends.length}`));
      await sleep(scene, random.between(1, 12));
    }
    await Promise.all(sends);
    await producer.close();
  }

  /** Reads the dead letters first, so that the checkers see them. */
  async #redrive(name: string): Promise<void> {
    const scene = this.#scene;
    const random = scene.random.fork(`redrives of ${name}`);
    while (!scene.isOver()) {
      await sleep(scene, random.between(10, 80));
      const { length } = await this.#readLetters();
      this.#world.note(() => `there are ${length} dead letters`);
      if (length === 0) continue;
      const options = { timeoutMs: random.pick([500, 10_000]) };
      const admin = this.#client!.admin();
      try {
        const chooses = random.chance(0.5);
        const page = chooses ? await admin.listDeadLetters(QUEUE, options) : undefined;
        const choice = page
          ? { ids: page.letters.filter(() => random.chance(0.5)).map(({ id }) => id) }
          : { limit: random.between(1, length) };
        this.#history.count('redriven jobs', await admin.redrive(QUEUE, { ...options, ...choice }));
      } catch (error) {
        if (!isInterruption(error)) throw error;
        this.#world.note(() => `a redrive is interrupted: ${error}`);
        this.#history.count('interrupted redrives');
      }
    }
  }

  #readTopic(topic: string) {
    return answered(this.#scene, () =>
      Array.fromAsync(
        this.#client!.consumer({
          topics: [topic],
          from: 'earliest',
          until: 'end',
          key: 'string',
          value: 'string',
          onOutOfRange: 'earliest',
        }),
      ),
    );
  }

  async #readRedriven(): Promise<string[]> {
    const jobs = await this.#readTopic(redriveTopicOf(QUEUE));
    return jobs.map((job) => headerText(job, DEAD_LETTER_HEADER)!);
  }

  /** Those that wait. Their topic may still have redriven ones. */
  async #listLetters(): Promise<DeadLetter[]> {
    await this.#readLetters();
    const admin = this.#client!.admin();
    const listed: DeadLetter[] = [];
    let cursor: string | undefined;
    do {
      const page = await answered(this.#scene, (options) =>
        admin.listDeadLetters(QUEUE, { ...options, cursor }),
      );
      for (const { id } of page.letters)
        listed.push(this.#history.letters.get(placeOfDeadLetter(id).offset)!);
      cursor = page.cursor;
    } while (cursor !== undefined);
    return listed;
  }

  async #readLetters(): Promise<DeadLetter[]> {
    const records = await this.#readTopic(DEAD_LETTERS);
    return records.map((record) => {
      const told = (name: string): string => headerText(record, `__dlq.errors.${name}`) ?? '';
      const letter = {
        topic: told('topic'),
        partition: +told('partition'),
        offset: +told('offset'),
        key: record.key,
        value: record.value!,
        headers: headersOf(record.headers.filter(({ key }) => !key.startsWith('__dlq.'))),
        timestampMs: +told('timestamp'),
        queue: told('group'),
        attempts: +told('delivery.count'),
        error: told('message'),
      };
      this.#history.letters.set(record.offset, letter);
      return letter;
    });
  }

  /** A retry is due by the wall clock, and some clocks were hours ahead for a while. */
  #outrunJumps(): void {
    const { cluster, ids } = this.#world;
    for (const id of ids) {
      const { clock } = cluster.node(id).machine;
      clock.jumpWall(cluster.clients.clock.wallMs() + DAY_MS / 2 - clock.wallMs());
    }
  }

  async #drain(): Promise<void> {
    const admin = this.#client!.admin();
    for (;;) {
      const { waiting, running, retrying, obstacles, partitions } = await answered(
        this.#scene,
        (options) => admin.describeQueue(QUEUE, options),
      );
      this.#busy.clear();
      if (waiting + running + retrying + obstacles.length === 0) return;
      this.#busy.add(`the queue has unfinished jobs: ${JSON.stringify({ obstacles, partitions })}`);
      await sleep(this.#scene, 5);
    }
  }

  /** A queue that has nothing to do holds no record back. */
  async #untilAllIsDeleted(): Promise<void> {
    const admin = this.#client!.admin();
    const offsetsAt = async (at: 'earliest' | 'latest'): Promise<string> => {
      const places = Array.from({ length: PARTITIONS }, (_, partition) => ({
        topic: TOPIC,
        partition,
        at,
      }));
      const found = await answered(this.#scene, (options) => admin.listOffsets(places, options));
      return `${found.map(({ offset }) => offset)}`;
    };
    while ((await offsetsAt('earliest')) !== (await offsetsAt('latest')))
      await sleep(this.#scene, 5);
  }

  async #until<T>(name: string, work: Promise<T>): Promise<T> {
    this.#busy.add(name);
    const result = await work;
    this.#busy.delete(name);
    return result;
  }
}
