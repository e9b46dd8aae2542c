import { partitionForKey } from '../../codec/murmur2.ts';
import type { NewRecord } from '../../records/record.ts';
import type { ProducerRecord, RecordMetadata } from '../api/records.ts';
import type { ClientEnv } from '../client-env.ts';
import type { BrokerChannels } from '../cluster/broker-channels.ts';
import type { ClusterMetadata } from '../cluster/cluster-metadata.ts';
import { Deadline } from '../deadline.ts';
import { argumentError, VarveError } from '../errors.ts';
import { KeyRouter } from '../keys/key-router.ts';
import { KeyedMutex } from '../keys/keyed-mutex.ts';
import { type Admission, type AdmissionSettings, MAX_WAITING, promiseOf } from './admission.ts';
import { DeduplicatedRecord, NO_PARTITION, NO_TIMESTAMP } from './deduplicated-record.ts';
import type { ProducerLimits } from './producer-options.ts';

export interface DeduplicatingDeps {
  readonly channels: BrokerChannels;
  readonly metadata: ClusterMetadata;
  readonly limits: ProducerLimits;
  readonly admission: Admission;
}

/**
 * Sends a producer's records with deduplication ids. Plain records take another stream, so it also
 * keeps the two kinds in the order of their key.
 */
export class DeduplicatingSender {
  readonly #timeoutMs: number;
  readonly #hasPartitioner: boolean;
  readonly #env: ClientEnv;
  readonly #deps: DeduplicatingDeps;
  readonly #router: KeyRouter;
  readonly #mutex = new KeyedMutex();
  readonly #calls = new Map<Deadline, Promise<unknown>>();
  readonly #countByTopic = new Map<string, number>();

  constructor(settings: AdmissionSettings, env: ClientEnv, deps: DeduplicatingDeps) {
    this.#timeoutMs = settings.deliveryTimeoutMs;
    this.#hasPartitioner = settings.partitioner !== undefined;
    this.#env = env;
    this.#deps = deps;
    this.#router = new KeyRouter(env, deps.channels, deps.metadata, deps.limits.maxBatchBytes);
  }

  /** The id of a record, if it has one. Throws if its other fields do not go with that. */
  idOf(given: ProducerRecord<unknown, unknown>): string | undefined {
    if (given.deduplicationId === undefined) return undefined;
    if (this.#hasPartitioner)
      throw argumentError(`${NO_PARTITION}; use a producer without a \`partitioner\``);
    if (given.partition !== undefined)
      throw argumentError(`${NO_PARTITION}; leave \`partition\` out`);
    if (given.timestampMs !== undefined)
      throw argumentError(`${NO_TIMESTAMP}; leave \`timestampMs\` out`);
    return given.deduplicationId;
  }

  /** Whether the plain records of a topic must pass through `hold`. */
  isBusy(topic: string): boolean {
    return this.#countByTopic.size > 0 && this.#countByTopic.has(topic);
  }

  send(
    topic: string,
    given: NewRecord,
    id: string,
    signal: AbortSignal | undefined,
  ): Promise<RecordMetadata> {
    const { metadata, admission, limits } = this.#deps;
    const record = new DeduplicatedRecord(id, given, limits.maxBatchBytes);
    return this.#run(topic, [lockOf(topic, record.key)], async (deadline) => {
      const load = () => deadline.race(metadata.load(topic, { timeoutMs: this.#timeoutMs }));
      for (let known = metadata.topic(topic) ?? (await load()); ; ) {
        const { topicId, partitions } = known;
        await deadline.race(admission.drain(topic, partitionForKey(record.key, partitions.length)));
        // Once it has left, the record keeps its lock in spite of an abort, or it could be overtaken.
        signal?.throwIfAborted();
        try {
          return await record.send(this.#router, known, deadline);
        } catch (error) {
          if (!mayBeStale(error)) throw error;
          known = await load();
          if (known.topicId === topicId && known.partitions.length === partitions.length)
            throw error;
        }
      }
    });
  }

  /** Admits a plain record after the earlier records of its key, and the topic's plain ones. */
  async hold(
    topic: string,
    record: NewRecord,
    wanted: number,
    signal: AbortSignal | undefined,
  ): Promise<RecordMetadata> {
    const { key } = record;
    const locks = key === null ? [topic] : [topic, lockOf(topic, key)];
    // The wrapper frees the locks at the admission, so that plain records still share batches.
    const { stored } = await this.#run(topic, locks, async () => {
      signal?.throwIfAborted();
      const admitted = this.#deps.admission.send(topic, record, wanted, signal);
      return { stored: promiseOf(admitted) };
    });
    return await stored;
  }

  /** Each settles when a record with an id has, or when a plain one is admitted. */
  pending(): Promise<unknown>[] {
    return [...this.#calls.values()];
  }

  close(error: VarveError): void {
    for (const deadline of this.#calls.keys()) deadline.end(error);
    this.#router.close();
  }

  #run<T>(topic: string, locks: string[], work: (deadline: Deadline) => Promise<T>): Promise<T> {
    if (this.#calls.size >= MAX_WAITING) {
      const message = `${MAX_WAITING} calls of send() wait already; await some of them before sending more`;
      throw new VarveError('BUFFER_FULL', message, { retriable: true });
    }
    const deadline = new Deadline(
      `a send to ${topic}`,
      this.#timeoutMs,
      this.#env.timers,
      undefined,
    );
    this.#count(topic, 1);
    const call = this.#mutex
      .run(locks, deadline, () => work(deadline))
      .catch(rethrowUnsent)
      .finally(() => {
        deadline.dispose();
        this.#calls.delete(deadline);
        this.#count(topic, -1);
      });
    this.#calls.set(deadline, call);
    return call;
  }

  #count(topic: string, change: number): void {
    const count = (this.#countByTopic.get(topic) ?? 0) + change;
    if (count === 0) this.#countByTopic.delete(topic);
    else this.#countByTopic.set(topic, count);
  }
}

const lockOf = (topic: string, key: Uint8Array): string =>
  `${topic}/${Buffer.from(key).toString('latin1')}`;

/** The topic may have been created again, or have got partitions before it got its window. */
const mayBeStale = (error: unknown): boolean =>
  VarveError.is(error) &&
  (error.code === 'INCONSISTENT_TOPIC_ID' || error.code === 'INVALID_RECORD');

function rethrowUnsent(cause: unknown): never {
  if (!VarveError.is(cause) || cause.code !== 'REQUEST_TIMED_OUT') throw cause;
  throw new VarveError('DELIVERY_TIMEOUT', `${cause.message}; nothing was stored`, {
    cause,
    retriable: true,
  });
}
