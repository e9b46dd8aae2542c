import { delay } from '../../base/env/abortable.ts';
import { SerialQueue } from '../../base/env/concurrency.ts';
import type { TopicId } from '../../base/model/ids.ts';
import { backupMethods } from '../../base/rpc/api/services.ts';
import { outcomesOf } from '../../client/admin/failed-items.ts';
import { Retry } from '../../client/retry.ts';
import { lengthOf } from '../../core/controller/settings/node-files.ts';
import { liveTopic, type MetadataImage, type TopicImage } from '../../core/metadata/image.ts';
import { type Cluster, isPassing } from '../backup/cluster.ts';
import { BackupError } from '../backup/errors.ts';
import { pieceBytesOf } from '../backup/restore/carry-out.ts';
import type { Transfer } from '../backup/transfer.ts';
import { PartitionCopy, type Target } from './partition-copy.ts';
import type { TopicPlan } from './plan/plan.ts';
import { type Configs, readSettings } from './plan/settings.ts';
import type { Kafka } from './source/kafka.ts';
import { atLeaders, copyAnew, forAll, listSpans, read } from './source/read-logs.ts';

const PASS_MS = { min: 500, max: 10_000 };
const AT_A_TIME = 32;
const BETWEEN_PASSES_MS = 250;
const BETWEEN_ATTEMPTS = { firstMs: 100, maxMs: 2_000 };
/** A shorter outage is a failover, and not worth a warning. */
const SILENCE_MS = 5_000;
const REMINDER_MS = 60_000;

export interface ImportDeps {
  readonly cluster: Cluster;
  readonly kafka: Kafka;
  /** Counts and limits the bytes that are read from Kafka. */
  readonly transfer: Transfer;
  warn(text: string): void;
}

export interface CopiedTopic extends Target {
  readonly source: string;
  readonly copies: PartitionCopy[];
}

/** Keeps closed topics in Varve equal to those in Kafka. */
export class Copier {
  readonly topics: readonly CopiedTopic[];
  readonly pieceBytes: number;
  readonly #deps: ImportDeps;
  readonly #configs: Configs;
  readonly #queue = new SerialQueue();

  /** Creates the closed topics that are missing. */
  static async begin(
    deps: ImportDeps,
    plans: readonly TopicPlan[],
    configs: Configs,
  ): Promise<Copier> {
    const { cluster } = deps;
    const topics: CopiedTopic[] = [];
    for (const { name, source, partitionCount, replicationFactor, configs } of plans) {
      const request = {
        name,
        source,
        partitionCount,
        replicationFactor,
        configs,
        origins: [],
        growths: [],
        leaderEpoch: 0,
      };
      const { topicId } = await cluster.retry(() =>
        cluster.callAny(backupMethods.beginRestore, request),
      );
      topics.push({
        name,
        source,
        topicId: topicId as TopicId,
        tombstoneMs: undefined,
        copies: [],
      });
    }
    return new Copier(deps, topics, configs, await pieceBytesOf(cluster));
  }

  private constructor(
    deps: ImportDeps,
    topics: readonly CopiedTopic[],
    configs: Configs,
    pieceBytes: number,
  ) {
    this.#deps = deps;
    this.topics = topics;
    this.#configs = configs;
    this.pieceBytes = pieceBytes;
  }

  get copies(): PartitionCopy[] {
    return this.topics.flatMap(({ copies }) => copies);
  }

  /** Repeats an attempt for as long as its failures may pass. An import outlives any outage. */
  async endure<T>(attempt: () => Promise<T>): Promise<T> {
    const { cluster, warn } = this.#deps;
    const retry = new Retry(cluster.env, { signal: cluster.signal }, BETWEEN_ATTEMPTS);
    for (let warnMs = SILENCE_MS; ; await retry.pause()) {
      try {
        return await attempt();
      } catch (error) {
        cluster.signal?.throwIfAborted();
        if (!isPassing(error)) throw error;
        if (retry.waitedMs < warnMs) continue;
        warnMs = retry.waitedMs + REMINDER_MS;
        warn(`${(error as Error).message}; the import keeps trying`);
      }
    }
  }

  /** Copies all that Kafka had decided when the call began. */
  catchUp(): Promise<void> {
    return this.#queue.run(async () => {
      await this.endure(() => this.#pass());
      const goals = this.copies.map((copy) => [copy, copy.to] as const);
      while (goals.some(([{ safeEnd, to }, goal]) => safeEnd < Math.min(goal, to)))
        await this.endure(() => this.#pass());
    });
  }

  /** Keeps copying until `work` ends. */
  async during<T>(work: Promise<T>): Promise<T> {
    const { env, signal } = this.#deps.cluster;
    const ended = new AbortController();
    const end = (): void => ended.abort();
    work.then(end, end);
    const pause = () =>
      delay(BETWEEN_PASSES_MS, env.timers, ended.signal).then(
        () => true,
        () => false,
      );
    while (await pause()) {
      signal?.throwIfAborted();
      await this.catchUp();
    }
    return await work;
  }

  /** Gives the copies the settings that their topics have in Kafka now. */
  async copySettings(image: MetadataImage): Promise<void> {
    const { cluster, kafka, warn } = this.#deps;
    const all = await readSettings(
      kafka,
      this.topics.map(({ name }) => name),
      this.#configs,
    );
    for (const topic of this.topics) {
      const { name } = topic;
      const { configs, tombstoneMs } = all.get(name)!;
      topic.tombstoneMs = tombstoneMs;
      const had = closedTopic(image, topic).configs;
      // An earlier run may have chosen the longer retention.
      const isKept = (key: string, value: string): boolean =>
        /^retention\.(ms|bytes)$/.test(key) &&
        !Object.hasOwn(this.#configs, key) &&
        lengthOf(had.get(key) ?? value) > lengthOf(value);
      const changed = Object.entries(configs).filter(
        ([key, value]) => had.get(key) !== value && !isKept(key, value),
      );
      if (changed.length === 0) continue;
      await cluster.client.admin().alterConfigs([{ name, set: Object.fromEntries(changed) }], {
        ...cluster.limits,
        force: true,
      });
      for (const [key, value] of changed.filter(([each]) => !Object.hasOwn(this.#configs, each)))
        warn(`${key} of ${name} is now ${value}, as in Kafka; --config keeps another value`);
    }
  }

  /** Asks Varve again where each copy ends. */
  refresh(): Promise<void> {
    return this.#queue.run(() => forAll(this.copies, AT_A_TIME, (copy) => copy.refresh()));
  }

  async #pass(): Promise<void> {
    const { cluster, kafka, transfer } = this.#deps;
    await this.#findPartitions();
    // A large topic must not keep the copy from a tombstone of another until Kafka has removed it.
    const passMs = this.topics.reduce(
      (least, { tombstoneMs = Infinity }) =>
        Math.min(least, Math.max(PASS_MS.min, tombstoneMs / 4)),
      PASS_MS.max,
    );
    await atLeaders(kafka, this.copies, async (ask, led) => {
      const askedMs = cluster.env.clock.wallMs();
      const spans = await listSpans(
        ask,
        led.map(({ place }) => place),
      );
      for (const [at, copy] of led.entries()) copy.learn(spans[at]!, askedMs);
      await read(kafka, ask, led, transfer, passMs);
      await forAll(led, AT_A_TIME, (copy) => copy.settle());
    });
  }

  /** Learns the leaders, and adds the partitions that are new. */
  async #findPartitions(): Promise<void> {
    const { cluster, kafka } = this.#deps;
    const described = await kafka.describe(this.topics.map(({ name }) => name));
    for (const [at, topic] of this.topics.entries()) {
      const { name, copies } = topic;
      const { source, partitions } = described[at]!;
      if (source !== topic.source) throw copyAnew(name, `topic ${name} was created again in Kafka`);
      if (partitions.length > copies.length) {
        const totalCount = partitions.length;
        const count = await cluster.withImage(
          async (image) => closedTopic(image, topic).partitions.length,
        );
        if (count < totalCount) await this.#addPartitions(name, totalCount);
        const added = partitions
          .slice(copies.length)
          .map((place) => new PartitionCopy(cluster, topic, place, this.pieceBytes));
        await forAll(added, AT_A_TIME, (copy) => copy.refresh());
        copies.push(...added);
      }
      for (const place of partitions) copies[place.partition]!.place = place;
    }
  }

  async #addPartitions(name: string, totalCount: number): Promise<void> {
    const { client, limits } = this.#deps.cluster;
    const [outcome] = await outcomesOf(
      client.admin().createPartitions([{ name, totalCount }], { ...limits, force: true }),
    );
    // Another run, or an earlier attempt, may have added them.
    if (outcome!.error && outcome!.error.code !== 'INVALID_PARTITIONS') throw outcome!.error;
  }
}

export function closedTopic(image: MetadataImage, { name, topicId }: Target): TopicImage {
  const topic = liveTopic(image, topicId);
  if (topic?.restore?.isRunning) return topic;
  throw new BackupError(`another command has ${topic ? 'opened' : 'deleted'} topic ${name}`);
}
