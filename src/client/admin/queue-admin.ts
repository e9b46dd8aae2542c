import { delay } from '../../env/abortable.ts';
import { partitionName, type TopicPartition } from '../../model/ids.ts';
import { adminMethods } from '../../rpc/api/services.ts';
import type { Queue, QueuePartition } from '../../rpc/generated/varve/v1/admin.ts';
import { retryMs } from '../backoff.ts';
import type { ClientEnv } from '../client-env.ts';
import type { BrokerCallOptions, BrokerChannels } from '../cluster/broker-channels.ts';
import { argumentError, VarveError } from '../errors.ts';
import { onlyKnown, text, topicName, wholeNumber } from '../options.ts';
import { unknownQueue } from '../queue/leader-streams.ts';
import { type RedriveClient, redrive } from '../queue/redrive.ts';
import type { CallOptions, TopicQueries, ValidateOption } from './admin-calls.ts';

export interface QueueSpec {
  /** Their records are the jobs, from the first one on. The topics must exist. */
  readonly topics: readonly string[];
  /** How often a job is tried before it becomes a dead letter; 5 by default. */
  readonly attempts?: number;
  /** The wait before a retry doubles from `firstMs` (1 s) up to `maxMs` (10 minutes). Each is shortened at random by up to a half. */
  readonly backoff?: { readonly firstMs?: number; readonly maxMs?: number };
  /** The topic for dead letters, which is created if it is missing; `NAME.dead-letters` by default. */
  readonly deadLetters?: string;
  /** How long a worker may be silent before its jobs go to others; 30,000 by default. */
  readonly lockMs?: number;
  /** False lets retention delete jobs that are not finished. */
  readonly holdRetention?: boolean;
}

/** A queue with all its settings. */
export interface QueueSettings extends Required<QueueSpec> {
  readonly name: string;
  readonly backoff: { readonly firstMs: number; readonly maxMs: number };
}

/** The unfinished jobs of a queue. */
export interface QueueDescription extends QueueSettings {
  /** No worker has got them yet. */
  readonly waiting: number;
  /** Workers hold them. */
  readonly running: number;
  /** They wait for another attempt, or to be copied to the dead letters. */
  readonly retrying: number;
  /** The dead letters that were not redriven. */
  readonly dead: number;
  /** Why partitions make no progress. The counts may lack the jobs of such a partition. */
  readonly obstacles: readonly string[];
  /** With the partition through which dead letters are redriven. */
  readonly partitions: readonly QueuePartition[];
}

export interface RedriveOptions extends CallOptions {
  /** The most dead letters, oldest first; all by default. */
  readonly limit?: number;
}

type QueueClient = { admin(): TopicQueries } & RedriveClient;

const READ_ATTEMPT_MS = 2_000;
/** How long a description waits for a partition that has no leader, or whose leader still loads it. */
const DESCRIBE_PATIENCE_MS = 3_000;

/** The calls of `Admin` for queues. */
export class QueueAdmin {
  readonly #timeoutMs: number;
  readonly #env: ClientEnv;
  readonly #channels: BrokerChannels;
  readonly #client: QueueClient;

  constructor(timeoutMs: number, env: ClientEnv, channels: BrokerChannels, client: QueueClient) {
    this.#timeoutMs = timeoutMs;
    this.#env = env;
    this.#channels = channels;
    this.#client = client;
  }

  async create(
    name: string,
    spec: QueueSpec,
    options: CallOptions & ValidateOption,
  ): Promise<QueueSettings> {
    onlyKnown('`createQueue`', options, { ...callNames, validateOnly: true });
    onlyKnown('a new queue', spec, specNames);
    const { topics, backoff = {}, deadLetters, holdRetention } = spec;
    onlyKnown('`backoff`', backoff, { firstMs: true, maxMs: true });
    if (!Array.isArray(topics)) throw argumentError('a queue needs `topics`, a list of names');
    if (holdRetention !== undefined && typeof holdRetention !== 'boolean')
      throw argumentError(
        `holdRetention must be true or false, not ${JSON.stringify(holdRetention)}`,
      );
    const number = (what: string, value: number | undefined, max = Number.MAX_SAFE_INTEGER) =>
      value === undefined ? undefined : wholeNumber(what, value, { min: 0, max });
    const request = {
      name: text('the name of a queue', name),
      topics: topics.map(topicName),
      attempts: number('attempts', spec.attempts, 2 ** 31 - 1),
      firstBackoffMs: number('backoff.firstMs', backoff.firstMs),
      maxBackoffMs: number('backoff.maxMs', backoff.maxMs),
      lockMs: number('lockMs', spec.lockMs),
      deadLetters: deadLetters === undefined ? '' : topicName(deadLetters),
      holdRetention,
      validateOnly: options.validateOnly ?? false,
    };
    const { queue } = await this.#channels.callAny(
      adminMethods.createQueue,
      request,
      this.#limits(options),
    );
    return settingsOf(queue!);
  }

  async delete(name: string, options: CallOptions): Promise<void> {
    onlyKnown('`deleteQueue`', options, callNames);
    const request = { name: text('the name of a queue', name) };
    await this.#channels.callAny(adminMethods.deleteQueue, request, this.#limits(options));
  }

  async list(options: CallOptions): Promise<QueueSettings[]> {
    onlyKnown('`listQueues`', options, callNames);
    return (await this.#list([], options)).map(settingsOf);
  }

  async describe(name: string, options: CallOptions): Promise<QueueDescription> {
    onlyKnown('`describeQueue`', options, callNames);
    const { clock, timers, random } = this.#env;
    const startMs = clock.monotonicMs();
    for (let attempt = 0; ; attempt++) {
      const { description, isWhole } = await this.#describeOnce(name, options);
      if (isWhole || clock.monotonicMs() - startMs > DESCRIBE_PATIENCE_MS) return description;
      await delay(retryMs(attempt, random) / 4, timers, options.signal);
    }
  }

  async redrive(name: string, options: RedriveOptions): Promise<number> {
    onlyKnown('`redrive`', options, { ...callNames, limit: true });
    const { limit = Number.MAX_SAFE_INTEGER, ...call } = options;
    wholeNumber('limit', limit, { min: 1 });
    const { timeoutMs } = this.#limits(call);
    return await redrive(this.#client, await this.#find(name, call), limit, { ...call, timeoutMs });
  }

  async #describeOnce(
    name: string,
    options: CallOptions,
  ): Promise<{ description: QueueDescription; isWhole: boolean }> {
    const queue = await this.#find(name, options);
    const admin = this.#client.admin();
    const topics = await admin.describeTopics(
      [queue.deadLetters, queue.redriveTopic, ...queue.topics],
      options,
    );
    const [ofDead, ...ofJobs] = topics.map(({ name: topic, partitions }) =>
      partitions.map((_, partition) => ({ topic, partition })),
    );
    const told = (
      await Promise.all(queue.leaderIds.map((id) => this.#partitionsAt(id, name, options)))
    ).flat();
    const byName = new Map(told.map((each) => [partitionName(each), each]));
    const names = ofJobs.flat().map(partitionName);
    const partitions = names.flatMap((each) => byName.get(each) ?? []);
    const obstacles = [
      ...topics
        .filter(({ error }) => error !== undefined)
        .map(
          ({ error }) =>
            `${error!.message}; create the queue again with the topics that it is to read`,
        ),
      ...names.flatMap((each) => {
        const { obstacle = 'no leader has loaded its jobs' } = byName.get(each) ?? {};
        return obstacle === '' ? [] : [`${each}: ${obstacle}`];
      }),
    ];
    const dead = await this.#countRecords(ofDead!, options).catch((error: unknown) => {
      if (!VarveError.is(error) || !error.retriable) throw error;
      obstacles.push(`the dead letters cannot be counted: ${error.message}`);
      return 0;
    });
    const sum = (count: 'waiting' | 'running' | 'retrying' | 'dying'): number =>
      partitions.reduce((total, partition) => total + partition[count], 0);
    const counts = {
      waiting: sum('waiting'),
      running: sum('running'),
      retrying: sum('retrying') + sum('dying'),
    };
    const isWhole =
      partitions.length === names.length && partitions.every(({ startOffset }) => startOffset >= 0);
    return {
      description: { ...settingsOf(queue), ...counts, dead, obstacles, partitions },
      isWhole,
    };
  }

  async #countRecords(
    partitions: readonly TopicPartition[],
    options: CallOptions,
  ): Promise<number> {
    const sumAt = async (at: 'earliest' | 'latest'): Promise<number> => {
      const asked = partitions.map((each) => ({ ...each, at }));
      const limits = { ...options, timeoutMs: DESCRIBE_PATIENCE_MS };
      const ends = await this.#client.admin().listOffsets(asked, limits);
      const failed = ends.find(({ error }) => error !== undefined);
      if (failed !== undefined) throw failed.error;
      return ends.reduce((sum, { offset }) => sum + offset, 0);
    };
    const start = await sumAt('earliest');
    return (await sumAt('latest')) - start;
  }

  /** None if the broker does not answer. */
  async #partitionsAt(
    nodeId: number,
    name: string,
    { signal }: CallOptions,
  ): Promise<readonly QueuePartition[]> {
    if (this.#channels.channelOf(nodeId) === undefined) return [];
    const limits = { timeoutMs: READ_ATTEMPT_MS, signal };
    try {
      return (await this.#channels.callNode(nodeId, adminMethods.describeQueue, { name }, limits))
        .partitions;
    } catch (error) {
      if (VarveError.is(error) && (error.retriable || error.code === 'UNKNOWN_QUEUE')) return [];
      throw error;
    }
  }

  async #find(name: string, options: CallOptions): Promise<Queue> {
    const [queue] = await this.#list([text('the name of a queue', name)], options);
    if (queue === undefined) throw unknownQueue(name);
    return queue;
  }

  async #list(names: readonly string[], options: CallOptions): Promise<readonly Queue[]> {
    const limits = { ...this.#limits(options), attemptTimeoutMs: READ_ATTEMPT_MS };
    const { queues, brokers } = await this.#channels.callAny(
      adminMethods.listQueues,
      { names },
      limits,
    );
    this.#channels.learn(brokers);
    return queues;
  }

  #limits({ timeoutMs = this.#timeoutMs, signal }: CallOptions): BrokerCallOptions {
    return { timeoutMs, signal };
  }
}

const callNames = { signal: true, timeoutMs: true } as const;
const specNames = {
  ...{ topics: true, attempts: true, backoff: true },
  ...{ deadLetters: true, lockMs: true, holdRetention: true },
};

const settingsOf = (queue: Queue): QueueSettings => ({
  name: queue.name,
  topics: queue.topics,
  attempts: queue.attempts,
  backoff: { firstMs: queue.firstBackoffMs, maxMs: queue.maxBackoffMs },
  deadLetters: queue.deadLetters,
  lockMs: queue.lockMs,
  holdRetention: queue.holdRetention,
});
