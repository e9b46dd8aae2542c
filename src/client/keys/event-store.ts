import { ERASE_HEADER } from '../../records/erase-marker.ts';
import type { CallOptions } from '../admin/admin-calls.ts';
import type { ConsumerRecord } from '../consumer/record-decoder.ts';
import { argumentError, VarveError } from '../errors.ts';
import { isPromise } from '../is-promise.ts';
import { onlyKnown, wholeNumber } from '../options.ts';
import type { InputOf, OutputOf, Serialization } from '../serializer.ts';
import {
  Append,
  type Change,
  checkedExpected,
  type Expected,
  type Version,
  type WriteOptions,
  type Written,
  writeNames,
} from './append.ts';
import { Entity, type EntityOptions } from './entity.ts';
import { type Key, shownKey } from './key-codec.ts';
import { POLLS } from './key-stream.ts';
import type { KeyedTopic, Page } from './keyed-topic.ts';
import { eraseSnapshot } from './snapshots.ts';

export interface AppendOptions extends WriteOptions {
  /** The version that the key must have: a number, `none` for a new key, or `any`. */
  readonly expected: Expected;
}

export interface Appended extends Written {
  /** The version that the append gave to its key. */
  readonly version: number;
}

export interface EraseOptions extends CallOptions {
  /** The version that the key must have; `any` by default. */
  readonly expected?: Expected;
}

/** One key of `appendMany`. */
export interface KeyEvents<K, V> {
  readonly key: K;
  readonly expected: Expected;
  /** Without events the key is only checked. */
  readonly events?: readonly V[];
}

export interface AppendedMany<K> extends Written {
  /** The keys that got events, in the order of the call. */
  readonly versions: readonly { readonly key: K; readonly version: number }[];
}

interface StartOptions {
  /** Only events after this version; all by default. */
  readonly after?: Version | undefined;
  /** Ends the loop with the signal's reason. */
  readonly signal?: AbortSignal;
}

export interface SubscribeOptions extends StartOptions {
  /**
   * Is called when the events up to this version were erased, before any later event. Delete what
   * you derived from them.
   */
  readonly onErase?: (version: number) => void | Promise<void>;
}

/** `timeoutMs` limits each page of up to 1,000 events. */
export interface ReadOptions extends StartOptions, CallOptions {
  /** Only events before this version. */
  readonly before?: number | undefined;
  /** The newest event first. */
  readonly backwards?: boolean | undefined;
  /** The most events; all by default. */
  readonly limit?: number | undefined;
  /**
   * Saves the leader's check that it still leads. During a failover the newest events may then be
   * missing.
   */
  readonly stale?: boolean | undefined;
}

const PAGE_EVENTS = 1_000;
const appendNames = { expected: true, ...writeNames };
const readNames = {
  after: true,
  before: true,
  backwards: true,
  limit: true,
  stale: true,
  signal: true,
  timeoutMs: true,
};

/**
 * The events of a topic with `key.index=events`, key by key. An event's offset is the version that
 * it gave to its key.
 */
export class EventStore<V extends Serialization = 'bytes', K extends Serialization = 'string'> {
  readonly #topic: KeyedTopic;

  /** `Client.eventStore` makes event stores. */
  constructor(topic: KeyedTopic) {
    this.#topic = topic;
  }

  /**
   * Stores all events or none. Fails with VERSION_CONFLICT if the key does not have the expected
   * version.
   */
  async append(
    key: InputOf<K>,
    events: readonly InputOf<V>[],
    options: AppendOptions,
  ): Promise<Appended> {
    const change = this.#changeOf(key, events, options?.expected);
    onlyKnown('`append`', options, appendNames);
    const { written, versions } = await Append.run(this.#topic, [change], options);
    return { version: versions.get(change.key.name) as number, ...written };
  }

  /** Checks and writes several keys of one partition, all or none. */
  async appendMany(
    keys: readonly KeyEvents<InputOf<K>, InputOf<V>>[],
    options: WriteOptions = {},
  ): Promise<AppendedMany<InputOf<K>>> {
    onlyKnown('`appendMany`', options, writeNames);
    if (!Array.isArray(keys))
      throw argumentError('`appendMany` takes a list of { key, expected, events }');
    const names = new Set<string>();
    const changes = keys.map((one: KeyEvents<unknown, unknown>) => {
      onlyKnown('a key of `appendMany`', one, { key: true, expected: true, events: true });
      const change = this.#changeOf(one.key, one.events ?? [], one.expected);
      if (names.has(change.key.name))
        throw argumentError(`\`appendMany\` has key ${shownKey(change.key)} twice; name it once`);
      names.add(change.key.name);
      return change;
    });
    const { written, versions } = await Append.run(this.#topic, changes, options);
    const stored = changes
      .filter(({ key }) => versions.has(key.name))
      .map(({ key }) => ({
        key: key.given as InputOf<K>,
        version: versions.get(key.name) as number,
      }));
    return { versions: stored, ...written };
  }

  /**
   * The events that the key has when the loop begins. They include every append that was
   * acknowledged before.
   */
  async *read(
    key: InputOf<K>,
    options: ReadOptions = {},
  ): AsyncGenerator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, void, undefined> {
    onlyKnown('`read`', options, readNames);
    const encoded = this.#topic.codec.key(key);
    const { backwards = false, stale = false } = options;
    let after = afterOf(options);
    let before = optional('before', options.before);
    let left = optional('limit', options.limit) ?? Number.POSITIVE_INFINITY;
    let first: Page | undefined;
    while (left > 0) {
      const query = { after, before, backwards, stale, limit: Math.min(left, PAGE_EVENTS) };
      const page = await this.#topic.page(encoded, query, options);
      first ??= page;
      if (page.erasedVersion !== first.erasedVersion) throw this.#erased(encoded, first, page);
      yield* this.#recordsOf(encoded, page, options.signal);
      if (!page.more) return;
      left -= page.records.length;
      const last = page.records.at(-1)!.offset;
      // Without an end, the loop would never finish on a key that grows as fast as it reads.
      before = backwards ? last : Math.min(before ?? Number.POSITIVE_INFINITY, page.version! + 1);
      if (!backwards) after = last;
    }
  }

  /**
   * The events of a key, old and then new ones, each once and in order. The loop ends when the
   * client closes.
   */
  async *subscribe(
    key: InputOf<K>,
    options: SubscribeOptions = {},
  ): AsyncGenerator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, void, undefined> {
    onlyKnown('`subscribe`', options, { after: true, signal: true, onErase: true });
    const { onErase = () => {} } = options;
    if (typeof onErase !== 'function') throw argumentError('option `onErase` must be a function');
    const encoded = this.#topic.codec.key(key);
    for (let after = afterOf(options); ; ) {
      // A stale answer can only lack the newest events, and the next poll brings them.
      const query = { after, stale: true, maxWaitMs: POLLS.waitMs };
      const page = await this.#topic.poll(encoded, query, options.signal);
      if (page === undefined) return;
      const { erasedVersion = -1 } = page;
      if (after !== undefined && erasedVersion > after) await onErase(erasedVersion);
      yield* this.#recordsOf(encoded, page, options.signal);
      const last = page.records.at(-1)?.offset ?? page.erasedVersion;
      if (last !== undefined) after = Math.max(last, after ?? 0);
    }
  }

  /**
   * Erases all events of a key, and its snapshot. Reads miss them at once, and the brokers remove
   * them from their files within the topic's `max.compaction.lag.ms`. The key itself stays, with a
   * new version.
   */
  async erase(key: InputOf<K>, options: EraseOptions = {}): Promise<Appended> {
    onlyKnown('`erase`', options, { expected: true, signal: true, timeoutMs: true });
    const { expected = 'any', ...call } = options;
    const change = { ...this.#changeOf(key, [], expected), values: [undefined] };
    const marking = { ...call, headers: { [ERASE_HEADER]: '' } };
    let written: Written | undefined;
    try {
      ({ written } = await Append.run(this.#topic, [change], marking));
      await eraseSnapshot(this.#topic, change.key, call);
      return { version: written.offset, ...written };
    } catch (cause) {
      if (!VarveError.is(cause) || (written === undefined && cause.code !== 'OUTCOME_UNKNOWN'))
        throw cause;
      // A repeat would meet the same refusal, and its message says that a snapshot may remain.
      if (cause.code === 'TOPIC_AUTHORIZATION_FAILED') throw cause;
      // The marker has changed the version, so a repeat that expects the old one would not reach
      // the snapshot.
      const message = `key ${shownKey(change.key)} of ${this.#topic.name} may be erased only in part; call \`erase\` again, without \`expected\``;
      throw new VarveError('OUTCOME_UNKNOWN', message, { cause, retriable: cause.retriable });
    }
  }

  /**
   * Views each key as a state that follows from its events. Make it once, as it holds the cache.
   */
  entity<State>(
    options: EntityOptions<State, OutputOf<V>>,
  ): Entity<State, InputOf<K>, InputOf<V>, OutputOf<V>> {
    return new Entity(this.#topic, options);
  }

  /** Without this error, a part of a history would pass for the whole. */
  #erased(key: Key, first: Page, now: Page): VarveError {
    const conflicts = [{ key: key.given, expected: first.version!, actual: now.version! }];
    const message = `key ${shownKey(key)} of ${this.#topic.name} was erased during the read; read it again`;
    return new VarveError('VERSION_CONFLICT', message, { conflicts });
  }

  #changeOf(key: unknown, events: readonly unknown[], expected: unknown): Change {
    const { codec } = this.#topic;
    if (!Array.isArray(events))
      throw argumentError('the events of an append are a list; write [event] for one');
    return {
      key: codec.key(key),
      expected: checkedExpected(expected),
      values: Array.from(events, (event) => codec.value(event)),
    };
  }

  async *#recordsOf(
    { bytes }: Key,
    { records, partition }: Page,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, void, undefined> {
    const { codec, client, name: topic } = this.#topic;
    const key = (await codec.decodeKey(bytes)) as OutputOf<K>;
    for (const record of records) {
      const pause = client.parts.pacer.pause();
      if (pause !== undefined) await pause;
      signal?.throwIfAborted();
      const decoded = codec.valueOf(record, partition);
      const value = (isPromise(decoded) ? await decoded : decoded) as OutputOf<V>;
      const headers = record.headers.map(({ key, value = null }) => ({ key, value }));
      const { offset, timestampMs } = record;
      yield { topic, partition, offset, timestampMs, key, value, headers };
    }
  }
}

const optional = (name: string, value: number | undefined): number | undefined =>
  value === undefined ? undefined : wholeNumber(name, value, { min: 0 });

const afterOf = ({ after }: StartOptions): number | undefined =>
  after === 'none' ? undefined : optional('after', after);
