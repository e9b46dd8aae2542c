import { Semaphore } from '../../base/env/concurrency.ts';
import { PeriodicTask } from '../../base/env/periodic-task.ts';
import { TimeSlices } from '../../base/env/time-slices.ts';
import type { PartitionId, TopicId } from '../../base/model/ids.ts';
import type {
  VerifyTierRequest,
  VerifyTierResponse,
} from '../../base/rpc/generated/varve/v1/admin.ts';
import type { RemoteLogs } from '../../core/log/remote-logs.ts';
import { emptyImage, type MetadataImage } from '../../core/metadata/image.ts';
import { isTiered, type TierPointer } from '../../core/metadata/tiers.ts';
import {
  rateOf,
  type TierRates,
  tierRateSettings,
} from '../../core/replication/dynamic-settings.ts';
import type { Partition } from '../../core/replication/partition.ts';
import { Bucket, NO_URL } from './bucket.ts';
import { RuleAccess } from './expiry-watch.ts';
import type { SharedDeps } from './leader/tier-leader.ts';
import { Uploader } from './leader/uploader.ts';
import { LookUps } from './look-ups.ts';
import { NOT_CLAIMED, Ownership } from './ownership.ts';
import { PartitionObjects } from './partition-objects.ts';
import { ReadThrottle } from './read-throttle.ts';
import { RemoteReader } from './remote-reader.ts';
import { sweepTopic } from './sweep.ts';
import { Task } from './task.ts';
import type { TierDeps } from './tier-deps.ts';
import { meterTiers } from './tier-meters.ts';
import { TieredReplica } from './tiered-replica.ts';
import { TopicCatalog } from './topic-catalog.ts';
import { verifyObjects } from './verify.ts';

const VERIFYING_MS = 3_000;

/** The tiered storage of a broker. It writes nothing until a topic asks for it. */
export class Tiers {
  readonly bucket: Bucket;
  readonly ownership: Ownership;
  readonly ruleAccess: RuleAccess;
  /** For the data directory. */
  readonly remoteLogs: RemoteLogs;
  readonly #deps: SharedDeps;
  readonly #reader: RemoteReader;
  readonly #throttle: ReadThrottle;
  readonly #slices: TimeSlices;
  readonly #verifying = new Semaphore(1);
  readonly #claiming: Task;
  readonly #probing: Task;
  readonly #purging: Task;
  readonly #describing: Task;
  readonly #readingRules: Task;
  readonly #catalog: TopicCatalog;
  /** The topics that have `remote.storage.enable=true`. */
  readonly #enabled = new Set<TopicId>();
  #replicas = new Map<Partition, TieredReplica>();
  #image: MetadataImage = emptyImage;
  readonly #ticks: PeriodicTask;
  #wasFoundFree = false;
  #isStopped = false;

  constructor(deps: TierDeps) {
    const { remoteStore, clock, timers, metrics, replicas, tierConfig } = deps;
    const bucket = new Bucket(remoteStore, timers, metrics);
    const ownership = new Ownership(bucket, deps);
    this.#throttle = new ReadThrottle(clock, timers);
    const reader = new RemoteReader(tierConfig.cacheBytes, {
      ...deps,
      bucket,
      throttle: this.#throttle,
      image: () => replicas.image,
    });
    const permits = { upload: new Semaphore(8), erase: new Semaphore(1), sweep: new Semaphore(2) };
    this.bucket = bucket;
    this.ownership = ownership;
    this.#reader = reader;
    this.#ticks = new PeriodicTask(deps, {
      name: 'look after tiered topics',
      intervalMs: tierConfig.taskIntervalMs,
      run: () => this.#tick(),
      isNeeded: () => this.#isUsed || this.#mustProbe,
      firesOnSkip: true,
    });
    this.#deps = { ...deps, ownership, uploader: new Uploader(this.#throttle, deps), permits };
    this.#slices = new TimeSlices(clock, timers);
    this.#claiming = new Task('use the bucket', deps);
    this.#probing = new Task('use the bucket', deps);
    this.#purging = new Task('remove the objects of a purged topic', deps);
    this.#describing = new Task('write the settings of topics to the bucket', deps);
    this.#readingRules = new Task('read the lifecycle rules', deps);
    this.ruleAccess = new RuleAccess(bucket);
    this.#catalog = new TopicCatalog(bucket, ownership, deps);
    const lookUps = new LookUps(timers);
    this.remoteLogs = {
      read(log, range, purpose) {
        const read = reader.read(log, range, purpose);
        return purpose === 'sequential' ? read : lookUps.limit(read);
      },
      offsetForTime: (log, time, range) => reader.offsetForTime(log, time, range),
      checkRetention: ({ topicPartition: { topic, partition } }, nowMs) =>
        this.replicaOf(replicas.partition(topic, partition))?.leader?.checkRetention(nowMs),
    };
    meterTiers(deps, {
      replicas: () => [...this.#replicas.values()],
      cachedBytes: () => reader.cachedBytes,
      isBlocked: () => this.#needsBucket && this.problem !== undefined,
    });
  }

  /** Why this node cannot use the bucket although it has work there, or has never used it. */
  get problem(): string | undefined {
    if (!this.#needsBucket) return this.#mustProbe ? this.#probing.problem : undefined;
    if (this.#deps.remoteStore === undefined) return NO_URL;
    const ofOwner = this.#purging.problem ?? this.#describing.problem;
    return this.#claiming.problem ?? (this.ownership.isOwner ? ofOwner : NOT_CLAIMED);
  }

  /** The tiered partitions of this broker, as of the last tick. */
  get partitions(): Iterable<Partition> {
    return this.#replicas.keys();
  }

  replicaOf(partition: Partition | undefined): TieredReplica | undefined {
    return partition && this.#replicas.get(partition);
  }

  /** Checks objects for a few seconds. Calls take turns, as each holds some chunks in memory. */
  verify(
    id: PartitionId,
    pointer: TierPointer,
    range: Pick<VerifyTierRequest, 'fromOffset' | 'quick'>,
  ): Promise<VerifyTierResponse> {
    const { clock } = this.#deps;
    const endMs = clock.monotonicMs() + VERIFYING_MS;
    const objects = new PartitionObjects(id, this.bucket);
    return this.#verifying.run(async () => {
      const claimKeys = await this.ownership.neededKeyIds();
      return await verifyObjects(
        objects,
        pointer,
        range,
        claimKeys,
        () => clock.monotonicMs() < endMs,
      );
    });
  }

  /** Call it when the replicas have carried out a change of the metadata. */
  follow(): void {
    const {
      replicas: { image },
      logger,
      remoteStore,
    } = this.#deps;
    const topics: string[] = [];
    image.topics.forEachChange(this.#image.topics, (topicId, _, topic) => {
      if (topic === undefined || !isTiered(topic)) this.#enabled.delete(topicId);
      else if (!this.#enabled.has(topicId)) {
        this.#enabled.add(topicId);
        topics.push(topic.name);
      }
    });
    this.#image = image;
    this.#catalog.follow();
    this.#setRates();
    if (topics.length > 0 && remoteStore === undefined)
      logger.warn(
        { topics },
        'topics have remote.storage.enable=true, but nothing moves until the nodes have remote.storage.url',
      );
    else if (topics.length > 0)
      logger.info(
        { topics, url: remoteStore!.location },
        'old records of topics move to the bucket',
      );
    this.#ticks.start();
  }

  stop(): void {
    this.#isStopped = true;
    this.#ticks.stop();
    this.bucket.close();
    this.#throttle.close();
  }

  #setRates(): void {
    if (this.#isStopped) return;
    const { replicas, tierConfig, uploader } = this.#deps;
    const rate = (name: keyof TierRates): number =>
      rateOf(tierRateSettings[name], this.#image, replicas.nodeId) ?? tierConfig[name];
    uploader.setRate(rate('copyBytesPerSecond'));
    this.#throttle.setRate(rate('fetchBytesPerSecond'));
  }

  get #needsBucket(): boolean {
    const { pointers, purged } = this.#image.tiers;
    if (this.#enabled.size > 0 || purged.size > 0) return true;
    return [...pointers.values()].some((ofTopic) =>
      [...ofTopic.values()].some(({ sweep }) => sweep),
    );
  }

  /** A wrong URL should show before a topic or a restore depends on it. */
  get #mustProbe(): boolean {
    return (
      this.#deps.remoteStore !== undefined &&
      this.#image.tiers.claim === undefined &&
      !this.#wasFoundFree
    );
  }

  async #probe(): Promise<void> {
    await this.ownership.confirmFree();
    this.#wasFoundFree = true;
  }

  get #isUsed(): boolean {
    const hasClaim = this.#image.tiers.claim !== undefined;
    return this.#enabled.size > 0 || this.#replicas.size > 0 || hasClaim;
  }

  async #tick(): Promise<void> {
    this.#reader.expire();
    if (this.#needsBucket) this.#claiming.start(() => this.ownership.keep());
    else if (this.#mustProbe) this.#probing.start(() => this.#probe());
    this.#purging.start(() => this.#sweepPurged());
    if (this.#needsBucket) this.#describing.start(() => this.#catalog.update());
    if (this.ownership.isOwner && this.ruleAccess.isDue())
      this.#readingRules.start(() => this.ruleAccess.check());
    const neededBytes = await this.#deps.logs.bytesToEvict();
    this.#replicas = new Map(this.#findReplicas());
    const sizeOf = ({ log }: Partition): number =>
      neededBytes > 0 && log.config.isTiered ? log.sizeInBytes : 0;
    const totalBytes = this.#replicas.keys().reduce((sum, each) => sum + sizeOf(each), 1);
    for (const [partition, replica] of this.#replicas)
      await this.#slices.run(() => {
        if (!this.#isStopped) replica.tick((neededBytes * sizeOf(partition)) / totalBytes);
      });
  }

  *#findReplicas(): Generator<[Partition, TieredReplica]> {
    const { topics, tiers } = this.#image;
    for (const topicId of new Set([...this.#enabled, ...tiers.pointers.keys()])) {
      const { name, partitions } = topics.get(topicId)!;
      for (const index of partitions.keys()) {
        const partition = this.#deps.replicas.partition(name, index);
        if (partition?.topicId !== topicId) continue;
        const known = this.#replicas.get(partition);
        yield [partition, known ?? new TieredReplica(partition, this.#reader, this.#deps)];
      }
    }
  }

  async #sweepPurged(): Promise<void> {
    const { isController, changeTiers, logger } = this.#deps;
    for (const [topicId, generation] of this.#image.tiers.purged) {
      if (!isController() || !this.ownership.hasWaitedSince(generation)) continue;
      await sweepTopic(this.bucket, topicId, this.ownership);
      await changeTiers({ sweptTopicId: topicId });
      logger.info({ topicId }, 'removed the objects of a purged topic');
    }
  }
}
