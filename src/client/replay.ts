import type { Admin } from './admin.ts';
import type { CallOptions } from './admin-calls.ts';
import type { Consumer } from './consumer.ts';
import type { ConsumerOptions, StartPosition } from './consumer-options.ts';
import { argumentError, closedError, VarveError } from './errors.ts';
import { topicName } from './options.ts';
import type { ConsumerRecord } from './record-decoder.ts';
import type { Serialization } from './serializer.ts';

/** How far a topic was replayed. Plain JSON; keep it together with what was made of the records. */
export interface Checkpoint {
  readonly topic: string;
  /** Another topic of that name has other records. */
  readonly topicId: string;
  /** By partition: the offset of the next record. */
  readonly offsets: readonly number[];
}

type Shared<K extends Serialization, V extends Serialization> = Omit<
  ConsumerOptions<K, V>,
  'topics' | 'from' | 'until'
>;

export interface ReplayOptions<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>
  extends Shared<K, V> {
  /** Where to begin: `earliest` by default, an offset, a time, the last records, or where a checkpoint was made. */
  readonly from?: Exclude<StartPosition, 'latest'> | Checkpoint;
}

/** The part of a consumer that a replay uses. */
type Reading<K, V> = AsyncIterable<ConsumerRecord<K, V>> &
  Pick<Consumer, 'position' | 'seek' | 'close'>;

/** After so many records it is looked whether the end was reached, also while more are always at hand. */
const RECORDS_A_LOOK = 256;

/**
 * Reads a topic again, and then goes on live in the same loop:
 *
 *     for await (const record of replay) state = apply(state, record);
 *
 * `caughtUp` tells when everything was processed that was there at the start.
 */
export class Replay<K, V> implements AsyncIterable<ConsumerRecord<K, V>> {
  readonly #topic: string;
  readonly #from: Checkpoint | undefined;
  readonly #admin: Admin;
  readonly #callOptions: CallOptions;
  readonly #consumer: Reading<K, V>;
  readonly #caughtUp = Promise.withResolvers<Checkpoint>();
  #start: Promise<void> | undefined;
  #isLive = false;
  #topicId = '';
  /** By partition: the end that was seen at the start. */
  #ends: readonly number[] = [];
  #recordsToLook = RECORDS_A_LOOK;

  /** @param consume makes the consumer, which calls back whenever it has handed out all that is at hand */
  constructor(
    topic: string,
    from: Checkpoint | undefined,
    admin: Admin,
    consume: (onWaiting: () => void) => Reading<K, V>,
    signal?: AbortSignal,
  ) {
    this.#callOptions = signal === undefined ? {} : { signal };
    this.#topic = topicName(topic);
    this.#from = from;
    this.#admin = admin;
    this.#consumer = consume(() => this.#look());
    // A caller that does not await `caughtUp` gets the error from the loop.
    this.#caughtUp.promise.catch(() => {});
  }

  /** Resolves when all that was there at the start is processed: the loop has asked for the next record. Tells where that was. */
  get caughtUp(): Promise<Checkpoint> {
    return this.#caughtUp.promise;
  }

  get isLive(): boolean {
    return this.#isLive;
  }

  /** Where to go on after the record that the loop has got last. */
  checkpoint(): Checkpoint {
    const offsets: number[] = [];
    // Also of partitions that the topic got since.
    for (let at = this.#position(0); at !== undefined; at = this.#position(offsets.length)) {
      offsets.push(at);
    }
    if (offsets.length > 0 && offsets.length >= this.#ends.length) {
      return { topic: this.#topic, topicId: this.#topicId, offsets };
    }
    throw argumentError('the replay has not begun; make a checkpoint from its first record on');
  }

  [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord<K, V>, undefined> {
    let records: AsyncIterator<ConsumerRecord<K, V>, undefined> | undefined;
    const begin = async (): Promise<IteratorResult<ConsumerRecord<K, V>, undefined>> => {
      this.#start ??= this.#begin();
      this.#start.catch(this.#caughtUp.reject);
      await this.#start;
      records = this.#consumer[Symbol.asyncIterator]();
      return await records.next();
    };
    return {
      // Hot path: no promise beside that of the consumer.
      next: () => {
        if (records === undefined) return begin();
        if (!this.#isLive && --this.#recordsToLook <= 0) this.#look();
        return records.next();
      },
      return: async () => (await records?.return?.()) ?? { done: true, value: undefined },
    };
  }

  async close(): Promise<void> {
    this.#caughtUp.reject(closedError('replay'));
    await this.#consumer.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #begin(): Promise<void> {
    const topic = this.#topic;
    const [described] = await this.#admin.describeTopics([topic], this.#callOptions);
    if (described!.error !== undefined) throw described!.error;
    const { topicId, partitions } = described!;
    this.#topicId = topicId;
    const from = this.#from;
    if (from !== undefined && from.topic !== topic) {
      throw argumentError(`the checkpoint belongs to topic ${from.topic}, not to ${topic}`);
    }
    if (from !== undefined && from.topicId !== topicId) {
      const text = `topic ${topic} was deleted and made anew since the checkpoint; replay it from earliest`;
      throw new VarveError('INCONSISTENT_TOPIC_ID', text);
    }
    const asked = partitions.map(({ partition }) => ({ topic, partition, at: 'latest' as const }));
    const ends = await this.#admin.listOffsets(asked, this.#callOptions);
    const failed = ends.find(({ error }) => error !== undefined);
    if (failed?.error !== undefined) throw failed.error;
    const known = from?.offsets.slice(0, ends.length) ?? [];
    await Promise.all(
      known.map((offset, partition) => this.#consumer.seek({ topic, partition, offset })),
    );
    this.#ends = ends.map(({ offset }) => offset);
  }

  #position(partition: number): number | undefined {
    return this.#consumer.position({ topic: this.#topic, partition });
  }

  /** The loop has asked for more: all that it has got is processed. */
  #look(): void {
    this.#recordsToLook = RECORDS_A_LOOK;
    if (this.#isLive || this.#ends.length === 0) return;
    if (this.#ends.some((end, partition) => (this.#position(partition) ?? -1) < end)) return;
    this.#isLive = true;
    this.#caughtUp.resolve(this.checkpoint());
  }
}
