import type { Clock, Timer, Timers } from '../../env/ports.ts';
import type { NewRecord } from '../../records/record.ts';
import type { RecordMetadata } from '../api/records.ts';
import {
  type ClusterMetadata,
  partitionKey,
  type TopicMetadata,
} from '../cluster/cluster-metadata.ts';
import { argumentError, VarveError } from '../errors.ts';
import { Fifo } from '../fifo.ts';
import { UNKNOWN_TOPIC_MAX_WAIT_MS } from '../retry.ts';
import type { PartitionChoice } from './partitioner.ts';
import { ProducerBatch } from './producer-batch.ts';
import type { RecordAccumulator, TopicQueues } from './record-accumulator.ts';
import type { Sender } from './sender.ts';

export interface AdmissionSettings {
  readonly deliveryTimeoutMs: number;
  readonly bufferBytes: number;
  /** Used instead of the built-in one. */
  readonly partitioner?: PartitionChoice | undefined;
}

export interface AdmissionDeps {
  readonly metadata: ClusterMetadata;
  readonly accumulator: RecordAccumulator;
  readonly sender: Sender;
}

/**
 * The batch that has taken a record as its last one, or the promise of a record that has to wait.
 */
export type Admitted = ProducerBatch | Promise<RecordMetadata>;

export const promiseOf = (admitted: Admitted): Promise<RecordMetadata> =>
  admitted instanceof ProducerBatch ? admitted.promiseOfLast() : admitted;

/** A record that waits for its topic, its partition or buffer space. */
interface Waiting {
  /** In the order of the calls. */
  readonly serial: number;
  readonly topic: string;
  readonly record: NewRecord;
  /** -1 to have one picked. */
  readonly wanted: number;
  readonly signal: AbortSignal | undefined;
  readonly sinceMs: number;
  readonly deadlineMs: number;
  readonly promise: Promise<RecordMetadata>;
  readonly resolve: (result: Promise<RecordMetadata>) => void;
  readonly reject: (error: unknown) => void;
}

/** The most `send` calls that may wait. It stops an application that never awaits them. */
export const MAX_WAITING = 1_000_000;

/**
 * Admits records to the accumulator. A record waits here while its topic or its explicit partition
 * is unknown, and while the buffer is full. All records that wait for the same thing are released
 * together, in call order.
 *
 * A topic's metadata is fetched on its first send. After that, partitions are picked from the
 * cached metadata (`ClusterMetadata.keepFresh`), as in Kafka's producer.
 */
export class Admission {
  readonly #settings: AdmissionSettings;
  readonly #env: { readonly clock: Clock; readonly timers: Timers };
  readonly #metadata: ClusterMetadata;
  readonly #accumulator: RecordAccumulator;
  readonly #sender: Sender;
  /** Keyed by topic name, or by `partitionKey` if only the partition is missing. */
  readonly #waitingForMetadata = new Map<string, Waiting[]>();
  /** Records that wait for buffer space, in order. */
  readonly #blocked = new Fifo<Waiting>();
  /** By topic, the newest record that had to wait and leaves its partition to be picked. */
  readonly #lastWaiting = new Map<string, Promise<unknown>>();
  #serial = 0;
  #waitingCount = 0;
  #awaitsSpace = false;
  #timer: Timer | undefined;

  constructor(
    settings: AdmissionSettings,
    env: { readonly clock: Clock; readonly timers: Timers },
    { metadata, accumulator, sender }: AdmissionDeps,
  ) {
    this.#settings = settings;
    this.#env = env;
    this.#metadata = metadata;
    this.#accumulator = accumulator;
    this.#sender = sender;
  }

  /**
   * Admits a record. Throws the errors that are known at once.
   *
   * Hot path: straight into the batch when the topic is known and the buffer has space.
   *
   * @param wanted the partition, or -1 to have one picked
   */
  send(name: string, record: NewRecord, wanted: number, signal: AbortSignal | undefined): Admitted {
    const topic = this.#accumulator.topic(name);
    const missing = this.#missing(topic, name, wanted);
    if (topic !== undefined && missing === undefined && this.#blocked.size === 0) {
      const batch = this.#append(topic, record, wanted);
      if (batch !== undefined) return batch;
    }
    const waiting = this.#newWaiting(name, record, wanted, signal);
    if (missing === undefined) this.#block(waiting);
    else this.#await(waiting, missing);
    if (wanted < 0) this.#lastWaiting.set(name, waiting.promise);
    return waiting.promise;
  }

  /** Resolves when the records so far whose keys belong to a partition are stored or have failed. */
  async drain(name: string, partition: number): Promise<void> {
    await this.#lastWaiting.get(name)?.catch(() => {});
    const queue = this.#accumulator.topic(name)?.queues[partition];
    if (queue === undefined || queue.isEmpty) return;
    // This ends the lingering. To await it would let any other partition hold this one up.
    void this.#accumulator.flush();
    this.#sender.wake();
    await queue.settled();
  }

  /** The promises of all records that wait. */
  waiting(): Promise<RecordMetadata>[] {
    const unplaced = [...this.#waitingForMetadata.values()].flat();
    return [...unplaced, ...this.#blocked.toArray()].map(({ promise }) => promise);
  }

  /** The topics that are sent to. */
  topics(): string[] {
    return [...this.#accumulator.topics()].map(({ name }) => name);
  }

  /** Applies new metadata to the topics in use, and admits the records that waited for it. */
  refresh(): void {
    for (const topic of this.#accumulator.topics()) {
      const known = this.#metadata.topic(topic.name);
      // A recreated topic may have fewer partitions. The sender fails the batches of the others.
      if (known !== undefined) topic.metadata = known;
    }
    const ready: Waiting[][] = [];
    for (const [missing, arrived] of this.#waitingForMetadata) {
      const { topic, wanted } = arrived[0]!;
      if (this.#missing(this.#accumulator.topic(topic), topic, wanted) !== undefined) continue;
      this.#waitingForMetadata.delete(missing);
      ready.push(arrived);
    }
    this.#enter(ready.flat());
  }

  /** Fails all waiting records. */
  failAll(error: VarveError): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#waitingCount = 0;
    for (const waiting of [
      ...[...this.#waitingForMetadata.values()].flat(),
      ...this.#blocked.toArray(),
    ]) {
      waiting.reject(error);
    }
    this.#waitingForMetadata.clear();
    this.#blocked.remove(() => true);
  }

  /** `undefined` if the buffer is full. */
  #append(topic: TopicQueues, record: NewRecord, wanted: number): ProducerBatch | undefined {
    const partition = wanted >= 0 ? wanted : this.#choose(topic, record.key);
    const count = topic.metadata.partitions.length;
    if (partition >= count) throw noPartition(topic.metadata, partition);
    const batch = this.#accumulator.append(topic, record, partition);
    if (batch !== undefined) this.#sender.appended(batch);
    return batch;
  }

  /** The choice of the caller's partitioner; -1 if there is none. */
  #choose(topic: TopicQueues, key: Uint8Array | null): number {
    return this.#settings.partitioner?.(topic.name, key, topic.metadata.partitions.length) ?? -1;
  }

  #newWaiting(
    topic: string,
    record: NewRecord,
    wanted: number,
    signal: AbortSignal | undefined,
  ): Waiting {
    if (this.#waitingCount >= MAX_WAITING) {
      throw new VarveError(
        'BUFFER_FULL',
        `${MAX_WAITING} calls of send() wait already for room in the buffer (bufferBytes); await some of them before sending more`,
        { retriable: true },
      );
    }
    this.#waitingCount++;
    const sinceMs = this.#env.clock.monotonicMs();
    const deadlineMs = sinceMs + this.#settings.deliveryTimeoutMs;
    const serial = ++this.#serial;
    const { promise, resolve, reject } = Promise.withResolvers<RecordMetadata>();
    return {
      serial,
      topic,
      record,
      wanted,
      signal,
      sinceMs,
      deadlineMs,
      promise,
      resolve,
      reject,
    };
  }

  /**
   * The topic or partition that a record waits for, as a key of `#waitingForMetadata`; undefined if
   * it is known.
   */
  #missing(topic: TopicQueues | undefined, name: string, wanted: number): string | undefined {
    if (topic === undefined) return name;
    const isLacking = wanted >= topic.metadata.partitions.length;
    return isLacking ? partitionKey(name, wanted) : undefined;
  }

  #await(waiting: Waiting, missing: string): void {
    const others = this.#waitingForMetadata.get(missing);
    if (others === undefined) this.#search(missing, [waiting]);
    else others.push(waiting);
  }

  /** Loads the missing topic or partition. The oldest waiting record sets the time limit. */
  #search(missing: string, arrived: Waiting[]): void {
    this.#waitingForMetadata.set(missing, arrived);
    const { topic: name, wanted, deadlineMs } = arrived[0]!;
    const timeoutMs = Math.max(1, deadlineMs - this.#env.clock.monotonicMs());
    const isPartition = missing !== name;
    this.#metadata.load(name, { timeoutMs, ...(isPartition ? { partition: wanted } : {}) }).then(
      (metadata) => {
        if (this.#waitingForMetadata.get(missing) !== arrived) return;
        if (!isPartition) this.#learned(metadata, arrived);
        else this.#giveUp(missing, noPartition(metadata, wanted), UNKNOWN_TOPIC_MAX_WAIT_MS);
      },
      (error: unknown) => {
        if (this.#waitingForMetadata.get(missing) !== arrived) return;
        this.#giveUp(missing, error, maxWaitMs(error));
      },
    );
  }

  #learned(metadata: TopicMetadata, arrived: readonly Waiting[]): void {
    this.#waitingForMetadata.delete(metadata.name);
    const topic = this.#accumulator.addTopic(metadata);
    const ready: Waiting[] = [];
    for (const waiting of arrived) {
      const missing = this.#missing(topic, topic.name, waiting.wanted);
      if (missing === undefined) ready.push(waiting);
      else this.#await(waiting, missing);
    }
    this.#enter(ready);
  }

  /**
   * The cluster does not report the topic or partition. Records that came later than the first go
   * on waiting until they have waited for `maxWaitMs`, too.
   */
  #giveUp(missing: string, error: unknown, maxWaitMs: number): void {
    const [first, ...others] = this.#waitingForMetadata.get(missing)!;
    this.#waitingForMetadata.delete(missing);
    const nowMs = this.#env.clock.monotonicMs();
    const left: Waiting[] = [];
    const failed = [first!];
    for (const one of others) {
      const untilMs = Math.min(one.deadlineMs, one.sinceMs + maxWaitMs);
      if (nowMs < untilMs) left.push(one);
      else failed.push(one);
    }
    this.#waitingCount -= failed.length;
    for (const one of failed) one.reject(error);
    if (left.length > 0) this.#search(missing, left);
  }

  /** Admits records whose metadata has arrived. They may be older than those in `#blocked`. */
  #enter(arrived: readonly Waiting[]): void {
    if (arrived.length === 0) return;
    const inOrder = [...this.#blocked.toArray(), ...arrived].sort((a, b) => a.serial - b.serial);
    this.#blocked.remove(() => true);
    for (const waiting of inOrder) this.#blocked.push(waiting);
    this.#admit();
    // The oldest blocked record may have changed.
    this.#timer?.cancel();
    this.#expireLater();
  }

  #block(waiting: Waiting): void {
    this.#blocked.push(waiting);
    this.#awaitSpace();
    if (this.#timer === undefined) this.#expireLater();
  }

  /** Lets in the records that fit, in order. */
  #admit(): void {
    while (this.#blocked.size > 0 && this.#tryAdmit(this.#blocked.peek()!)) {
      this.#blocked.shift();
      this.#waitingCount--;
    }
    if (this.#blocked.size > 0) this.#awaitSpace();
  }

  #awaitSpace(): void {
    if (this.#awaitsSpace) return;
    this.#awaitsSpace = true;
    void this.#accumulator.whenSpaceFreed().then(() => {
      this.#awaitsSpace = false;
      this.#admit();
    });
    this.#sender.wake();
  }

  /** False if the buffer is full. */
  #tryAdmit(waiting: Waiting): boolean {
    try {
      waiting.signal?.throwIfAborted();
      const topic = this.#accumulator.topic(waiting.topic)!;
      const batch = this.#append(topic, waiting.record, waiting.wanted);
      if (batch === undefined) return false;
      waiting.resolve(batch.promiseOfLast());
    } catch (error) {
      waiting.reject(error);
    }
    return true;
  }

  /** One timer for the oldest record is enough: all wait in order, with the same time limit. */
  #expireLater(): void {
    const first = this.#blocked.peek();
    this.#timer = undefined;
    if (first === undefined) return;
    const leftMs = first.deadlineMs - this.#env.clock.monotonicMs();
    this.#timer = this.#env.timers.after(Math.max(0, leftMs), () => {
      this.#expire();
      this.#expireLater();
    });
  }

  #expire(): void {
    const nowMs = this.#env.clock.monotonicMs();
    const { deliveryTimeoutMs, bufferBytes } = this.#settings;
    for (let first = this.#blocked.peek(); first !== undefined; first = this.#blocked.peek()) {
      if (first.deadlineMs > nowMs) return;
      this.#blocked.shift();
      this.#waitingCount--;
      const message = `no room for a record to ${first.topic} within ${deliveryTimeoutMs} ms: ${bufferBytes} bytes (bufferBytes) wait to be delivered`;
      first.reject(new VarveError('BUFFER_FULL', message, { retriable: true }));
    }
  }
}

export const noPartition = ({ name, partitions }: TopicMetadata, partition: number): VarveError =>
  argumentError(`topic ${name} has partitions 0 to ${partitions.length - 1}, not ${partition}`);

/** How long to retry the metadata after this error. */
function maxWaitMs(error: unknown): number {
  if (!VarveError.is(error) || !error.retriable) return 0;
  const isUnknown = error.code === 'UNKNOWN_TOPIC_OR_PARTITION';
  return isUnknown ? UNKNOWN_TOPIC_MAX_WAIT_MS : Number.POSITIVE_INFINITY;
}
