import type { MetadataImage, TopicImage } from '../../../core/metadata/image.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';
import { cutoverOf, linkOf } from '../../../core/metadata/store-copies.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import { askBusyKeys, checkUntilDone, nextWaitMs } from './busy-keys.ts';
import type { Offer } from './job-records.ts';
import type { CopiedEnd, PartitionOwner, QueueDeps } from './queue-deps.ts';
import { QueueRetrier } from './queue-retrier.ts';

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
    else if (!this.isOpen)
      owner.run(checkUntilDone(() => this.#check(), this.#retrier, owner, deps));
  }

  /** Empty if there is none. */
  get obstacle(): string {
    return this.#retrier.obstacle || (this.#waitsFor && `it waits for ${this.#waitsFor}`);
  }

  mayHaveSourceJobs(keyHash: number): boolean {
    return !this.#isComplete || this.#busyKeys.has(keyHash);
  }

  /** How long to postpone a job; 0 if it may begin. */
  waitMsOf({ job, isMarker }: Offer): number {
    const { keyHash } = job;
    if (keyHash === undefined || !this.mayHaveSourceJobs(keyHash)) return 0;
    // No event may follow its erase marker, so a marker also waits for jobs with unknown keys.
    if (!isMarker && !this.#busyKeys.has(keyHash)) return 0;
    return nextWaitMs(job);
  }

  /** True once no job is left in the source. */
  async #check(): Promise<boolean> {
    const { image } = this.#deps.replicas;
    const isRead = ({ name }: TopicImage): boolean => this.#owner.queue.topics.includes(name);
    const { source, cutover } =
      linkOf(image, image.topics.get(this.#partition.topicId), isRead) ?? {};
    if (!source || !cutover || !isRead(source)) this.#open([], true);
    else {
      const busy = await askBusyKeys(this.#owner, this.#deps, source.topicId, cutover.sourceEnds);
      if (busy.isKnown) this.#open(busy.keyHashes, busy.isComplete);
      else this.#waitsFor = `the jobs in ${source.name}, which it was copied from`;
    }
    return this.#isComplete && this.#busyKeys.size === 0;
  }

  #open(busyKeys: readonly number[], isComplete: boolean): void {
    [this.isOpen, this.#busyKeys, this.#waitsFor] = [true, new Set(busyKeys), ''];
    this.#isComplete = isComplete;
    this.#owner.wake();
  }
}
