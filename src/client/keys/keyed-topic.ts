import { partitionForKey } from '../../base/codec/murmur2.ts';
import type { KeyRead, KeyRecord, KeyRecords } from '../../base/rpc/generated/varve/v1/key.ts';
import { beginsAppend } from '../../core/records/append-id.ts';
import type { CallOptions } from '../api/calls.ts';
import type { Deadline } from '../deadline.ts';
import { argumentError, VarveError } from '../errors.ts';
import { topicName } from '../options.ts';
import { Retry } from '../retry.ts';
import { watchedDecoder } from '../watched-decoder.ts';
import type { KeyClient } from './key-client.ts';
import { type CodecOptions, type Key, KeyCodec } from './key-codec.ts';
import { ITEM_BYTES, POLLS, READS } from './key-stream.ts';

/** The values of the topic setting `key.index`. */
export type KeyIndex = 'events' | 'table' | 'lookup';

/** The topic that had the name at the first call. */
export interface OpenTopic {
  readonly kind: KeyIndex;
  readonly topicId: string;
  readonly partitionCount: number;
}

export type Query = Partial<
  Pick<
    KeyRead,
    | 'partition'
    | 'after'
    | 'before'
    | 'backwards'
    | 'limit'
    | 'stale'
    | 'maxWaitMs'
    | 'appendId'
    | 'announceAboveBytes'
    | 'checkAfter'
  >
>;

/** The response to one read. */
export interface Page extends KeyRecords {
  readonly partition: number;
}

/** The most events in the response to one read. */
export const PAGE_EVENTS = 1_000;

const kinds = {
  events: { noun: 'an event store', open: 'eventStore', create: 'createEventStore' },
  table: { noun: 'a table', open: 'table', create: 'createTable' },
} as const;

/**
 * A topic with a key index, as one event store or table sees it. It stays bound to the id that it
 * finds first.
 */
export class KeyedTopic {
  readonly name: string;
  readonly client: KeyClient;
  readonly codec: KeyCodec;
  readonly #kind: KeyIndex;
  #opening: Promise<OpenTopic> | undefined;
  #opened: OpenTopic | undefined;
  /** The application was warned of an outage. All subscriptions share that warning. */
  #isInterrupted = false;

  constructor(name: string, kind: KeyIndex, options: CodecOptions, client: KeyClient) {
    this.name = topicName(name);
    this.client = client;
    const { env, logger } = client.deps;
    this.codec = new KeyCodec(name, options, (decode) =>
      watchedDecoder(decode, env, logger, { topic: name }),
    );
    this.#kind = kind;
  }

  /** What `open` has returned. It spares a call the wait for a promise. */
  get opened(): OpenTopic | undefined {
    return this.#opened;
  }

  async open(deadline: Deadline): Promise<OpenTopic> {
    for (const retry = new Retry(this.client.deps.env); this.#opened === undefined;) {
      deadline.check();
      this.#opening ??= this.#describe().finally(() => {
        this.#opening = undefined;
      });
      // `#describe` repeats its requests by itself, so the time may run out before it fails.
      deadline.lastError ??= unanswered(this.name);
      try {
        this.#opened = await deadline.race(this.#opening);
      } catch (error) {
        deadline.check();
        if (!isTransient(error)) throw error;
        deadline.lastError = error;
        await deadline.pause(retry.next());
      }
    }
    deadline.lastError = undefined;
    return this.#opened;
  }

  /** What `open` would return if the client's metadata is still right. */
  guess(): OpenTopic | undefined {
    const known = this.client.deps.metadata.freshTopic(this.name);
    if (known === undefined || known.keyIndex === 'none') return undefined;
    const { keyIndex, topicId, partitions } = known;
    return { kind: keyIndex as KeyIndex, topicId, partitionCount: partitions.length };
  }

  /**
   * One read, within the time of a call.
   *
   * @param guess with it the read is tried only once
   */
  async read(key: Key, query: Query, deadline: Deadline, guess?: OpenTopic): Promise<Page> {
    const { topicId, partitionCount } = guess ?? this.#opened ?? (await this.open(deadline));
    const { partition = partitionForKey(key.bytes, partitionCount) } = query;
    const { after, before, backwards = false, limit = 0, stale = false } = query;
    const { maxWaitMs = 0, appendId = '', announceAboveBytes, checkAfter } = query;
    const item = {
      correlationId: 0,
      topic: this.name,
      topicId,
      partition,
      key: key.bytes,
      after,
      before,
      backwards,
      limit,
      stale,
      maxWaitMs,
      appendId,
      announceAboveBytes,
      checkAfter,
    };
    const call = { item, bytes: this.checkSize(ITEM_BYTES + key.bytes.length), isInDoubt: false };
    const kind = maxWaitMs > 0 ? POLLS : READS;
    const response = await this.client.router.call(kind, call, deadline, guess !== undefined);
    return { partition, ...response };
  }

  /** The events of the append that began with this key and gave it this version, unless erased. */
  async readAppend(key: Key, version: number, deadline: Deadline): Promise<KeyRecord[]> {
    const found: KeyRecord[] = [];
    // Most appends have few events, and older ones would be read in vain.
    for (let before = version + 1, limit = 4; ; limit *= 4) {
      const query = { before, backwards: true, limit: Math.min(limit, PAGE_EVENTS) };
      const { records, more } = await this.read(key, query, deadline);
      const first = records.findIndex(beginsAppend);
      found.push(...(first < 0 ? records : records.slice(0, first + 1)));
      if (first >= 0 || !more) return found.filter(({ value }) => value !== undefined).reverse();
      before = records.at(-1)!.offset;
    }
  }

  /** One read as a call of its own. */
  page(key: Key, query: Query, options: CallOptions): Promise<Page> {
    return this.client.run('read', `a read of ${this.name}`, options, (deadline) =>
      this.read(key, query, deadline),
    );
  }

  /**
   * One read of a subscription. It outlasts an outage, and warns of it. Undefined if the client was
   * closed.
   */
  async poll(key: Key, query: Query, signal: AbortSignal | undefined): Promise<Page | undefined> {
    const options = { timeoutMs: 2 * POLLS.waitMs, ...(signal === undefined ? {} : { signal }) };
    while (!this.client.isClosed) {
      try {
        const page = await this.page(key, query, options);
        this.#isInterrupted = false;
        return page;
      } catch (err) {
        signal?.throwIfAborted();
        if (this.client.isClosed) break;
        if (!isTransient(err)) throw err;
        if (!this.#isInterrupted)
          this.client.deps.logger.warn({ err }, 'a subscription is interrupted, and keeps trying');
        this.#isInterrupted = true;
      }
    }
    return undefined;
  }

  /** A larger item would end the stream that other calls share. */
  checkSize(bytes: number): number {
    const { maxBatchBytes } = this.client.deps.limits;
    if (bytes <= maxBatchBytes) return bytes;
    throw new VarveError(
      'MESSAGE_TOO_LARGE',
      `a call for ${this.name} takes ${bytes} bytes; at most ${maxBatchBytes} can be sent (grpc.message.max.bytes of the broker)`,
    );
  }

  async #describe(): Promise<OpenTopic> {
    const { metadata, limits } = this.client.deps;
    const loading = metadata.load(this.name, { timeoutMs: limits.requestTimeoutMs });
    const { topicId, keyIndex, partitions } = await loading.catch((error) => {
      throw this.#explained(error);
    });
    return { kind: this.#checkedKind(keyIndex), topicId, partitionCount: partitions.length };
  }

  /** Every kind of index can look a key up. */
  #checkedKind(found: string): KeyIndex {
    if (found === this.#kind) return found;
    const other = found === 'events' || found === 'table' ? kinds[found] : undefined;
    if (this.#kind === 'lookup') {
      if (other !== undefined) return found as KeyIndex;
      throw argumentError(
        `topic ${this.name} has no key index; run \`varve topic alter ${this.name} --config key.index=lookup\``,
      );
    }
    const { noun, create } = kinds[this.#kind];
    const orOpen = other === undefined ? '' : `open it with \`client.${other.open}\`, or `;
    throw argumentError(
      `topic ${this.name} has key.index=${found}, so it is not ${noun}; ${orOpen}create a new topic with \`admin.${create}(name)\`, which sets key.index=${this.#kind}`,
    );
  }

  #explained(error: unknown): unknown {
    if (!VarveError.is(error) || error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') return error;
    if (this.#kind === 'lookup') return error;
    const message = `topic ${this.name} does not exist; create it with \`admin.${kinds[this.#kind].create}('${this.name}')\`, or check the name`;
    return new VarveError(error.code, message, { retriable: true });
  }
}

const unanswered = (topic: string): VarveError =>
  new VarveError('NETWORK_EXCEPTION', `no broker has described topic ${topic}; are they running?`, {
    retriable: true,
  });

/** An outage, which ends without the application's help. */
export const isTransient = (error: unknown): error is VarveError =>
  VarveError.is(error) && error.retriable && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION';
