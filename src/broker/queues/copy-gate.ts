import { delay } from '../../env/abortable.ts';
import type { MetadataImage, TopicImage } from '../../metadata/image.ts';
import { type QueueImage, startIn } from '../../metadata/queues.ts';
import { cutoverOf, linkOf } from '../../metadata/store-copies.ts';
import type { Partition } from '../../replication/partition.ts';
import type { Offer } from './job-records.ts';
import type { CopiedEnd, PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueueRetrier } from './queue-retrier.ts';

const FIRST_CHECK_MS = 50;
const MAX_CHECK_MS = 1_000;
/** Each wait of a job is saved, so it is longer than that between two checks. */
const MAX_JOB_WAIT_MS = 5_000;

export function copiedEndOf(image: MetadataImage, queue: QueueImage, led: Partition): CopiedEnd {
  const { topic, partition } = led.topicPartition;
  if (!queue.copies?.includes(topic)) return undefined;
  const cutover = cutoverOf(image.topics.get(led.topicId));
  return cutover === 'copying' ? cutover : cutover?.ends[partition];
}

/**
 * Holds back the jobs in the copy of an event store until the queue has read the whole source. Then
 * only keys wait that have an ordered job left there, so one long retry does not stop all work.
 */
export class CopyGate {
  isOpen: boolean;
  /** Whether `#busyKeys` has the key of every job that is left in the source. */
  #isComplete: boolean;
  readonly #partition: Partition;
  readonly #owner: PartitionOwner;
  readonly #deps: QueueDeps;
  readonly #retrier: QueueRetrier;
  #busyKeys: ReadonlySet<number> = new Set();
  #waitsFor = '';

  constructor(partition: Partition, owner: PartitionOwner, deps: QueueDeps) {
    this.#partition = partition;
    this.#owner = owner;
    this.#deps = deps;
    this.#retrier = new QueueRetrier(
      'the source of its copy cannot be checked',
      deps,
      owner.signal,
    );
    this.isOpen = owner.copiedEnd === undefined;
    this.#isComplete = this.isOpen;
    if (owner.copiedEnd === 'copying') this.#waitsFor = 'the end of "varve events copy"';
    else if (!this.isOpen) owner.run(this.#watch());
  }

  /** Empty if there is none. */
  get obstacle(): string {
    return this.#retrier.obstacle || (this.#waitsFor && `it waits for ${this.#waitsFor}`);
  }

  mayHaveSourceJobs(keyHash: number): boolean {
    return !this.#isComplete || this.#busyKeys.has(keyHash);
  }

  /** How long to postpone a job; 0 if it may begin. */
  waitMsOf({ job: { keyHash, waitMs }, isMarker }: Offer): number {
    if (keyHash === undefined || !this.mayHaveSourceJobs(keyHash)) return 0;
    // No event may follow its erase marker, so a marker also waits for jobs with unknown keys.
    if (!isMarker && !this.#busyKeys.has(keyHash)) return 0;
    return Math.min(2 * waitMs + FIRST_CHECK_MS, MAX_JOB_WAIT_MS);
  }

  async #watch(): Promise<void> {
    const { signal } = this.#owner;
    for (let ms = FIRST_CHECK_MS; !signal.aborted; ms = Math.min(2 * ms, MAX_CHECK_MS)) {
      try {
        await this.#check();
        this.#retrier.succeeded();
      } catch (error) {
        await this.#retrier.failed(error);
        continue;
      }
      if (this.#isComplete && this.#busyKeys.size === 0) return;
      await delay(ms, this.#deps.timers, signal).catch(() => {});
    }
  }

  /** Only the stored state counts, as a new leader of the source would repeat all other jobs. */
  async #check(): Promise<void> {
    const { image } = this.#deps.replicas;
    const { queueId, topics, ordersKeys } = this.#owner.queue;
    const isRead = ({ name }: TopicImage): boolean => topics.includes(name);
    const { source, cutover } =
      linkOf(image, image.topics.get(this.#partition.topicId), isRead) ?? {};
    if (!source || !cutover || !isRead(source)) return this.#open([], true);
    const [{ topicId }, ends] = [source, cutover.sourceEnds];
    const startEpochs = ends.map((_, at) => startIn(this.#owner.queue, topicId, at)?.epoch ?? 0);
    const request = { queueId, topicId, ends, ordersKeys, startEpochs };
    const coordinator = await this.#deps.coordinatorOf(queueId);
    const { isKnown, isComplete, keyHashes } = await coordinator.findBusyKeys(request);
    if (isKnown) this.#open(keyHashes, isComplete);
    else this.#waitsFor = `the jobs in ${source.name}, which it was copied from`;
  }

  #open(busyKeys: readonly number[], isComplete: boolean): void {
    [this.isOpen, this.#busyKeys, this.#waitsFor] = [true, new Set(busyKeys), ''];
    this.#isComplete = isComplete;
    this.#owner.wake();
  }
}
