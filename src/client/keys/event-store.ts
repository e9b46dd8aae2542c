import type { Warning } from '../../base/model/client-warnings.ts';
import type { EntityDefinition } from '../api/entity.ts';
import type * as api from '../api/event-store.ts';
import type {
  Appended,
  AppendedMany,
  AppendOptions,
  Erased,
  EraseOptions,
  KeyEvents,
  ReadOptions,
  StartOptions,
  SubscribeOptions,
} from '../api/event-store.ts';
import type { EventHeaders, EventOptions } from '../api/keys.ts';
import type { ConsumerRecord } from '../api/records.ts';
import type { InputOf, OutputOf, Serialization } from '../api/serialization.ts';
import { argumentError, VarveError } from '../errors.ts';
import { handedHeaders } from '../handed-bytes.ts';
import { abortable, isPromise } from '../is-promise.ts';
import { loopGuard } from '../loop-guard.ts';
import { onlyKnown, wholeNumber } from '../options.ts';
import { Append, type Change, checkedExpected, eventNames } from './append.ts';
import { Entity } from './entity.ts';
import { callingJobOf, eraseKey } from './erase.ts';
import { type Key, type PendingBytes, shownKey } from './key-codec.ts';
import { POLLS } from './key-stream.ts';
import { type KeyedTopic, PAGE_EVENTS, type Page } from './keyed-topic.ts';

const appendNames = { expected: true, ...eventNames };
const readNames = {
  after: true,
  before: true,
  backwards: true,
  limit: true,
  stale: true,
  signal: true,
  timeoutMs: true,
};

/** Appends and reads the events of a key, with optimistic concurrency. */
export class EventStore<V extends Serialization = 'bytes', K extends Serialization = 'string'>
  implements api.EventStore<V, K>
{
  readonly #topic: KeyedTopic;

  /** `Client.eventStore` makes event stores. */
  constructor(topic: KeyedTopic) {
    this.#topic = topic;
  }

  async append(
    key: InputOf<K>,
    events: readonly InputOf<V>[],
    options: AppendOptions<OutputOf<V>>,
  ): Promise<Appended> {
    const change = this.#changeOf(key, events, options?.expected, options?.eventHeaders);
    onlyKnown('`append`', options, appendNames);
    const { written, versions } = await Append.run(this.#topic, [change], options);
    const version = versions.get(change.key.name) as number;
    // Hot path: a spread after a field copies slowly.
    const { topic, partition, offset, id, duplicate } = written;
    return { version, topic, partition, offset, id, duplicate };
  }

  async appendMany(
    keys: readonly KeyEvents<InputOf<K>, InputOf<V>>[],
    options: EventOptions<OutputOf<V>> = {},
  ): Promise<AppendedMany<InputOf<K>>> {
    onlyKnown('`appendMany`', options, eventNames);
    if (!Array.isArray(keys))
      throw argumentError('`appendMany` takes a list of { key, expected, events }');
    const names = new Set<string>();
    const changes = keys.map((one: KeyEvents<unknown, InputOf<V>>) => {
      onlyKnown('a key of `appendMany`', one, { key: true, expected: true, events: true });
      const change = this.#changeOf(one.key, one.events ?? [], one.expected, options.eventHeaders);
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
    if (changes.some(({ key, values }) => values.length > 0 && !versions.has(key.name)))
      throw argumentError(
        `\`appendMany\` has stored nothing in ${this.#topic.name}, as a write with its id and other keys is stored; give each write an id of its own`,
      );
    return { versions: stored, ...written };
  }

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
      const limit = Math.min(left, PAGE_EVENTS);
      const query = { after, before, backwards, stale, limit, checkAfter: first === undefined };
      const page = await this.#topic.page(encoded, query, options);
      if (first === undefined && after !== undefined && (page.erasedVersion ?? -1) > after)
        throw this.#erased(
          encoded,
          after,
          page,
          'after that version; delete what came from its events, and read without `after`',
        );
      first ??= page;
      if (page.erasedVersion !== first.erasedVersion)
        throw this.#erased(encoded, first.version!, page, 'during the read; read it again');
      yield* this.#recordsOf(encoded, page, options.signal);
      if (!page.more) return;
      left -= page.records.length;
      const last = page.records.at(-1)!.offset;
      // Without an end, the loop would never finish on a key that grows as fast as it reads.
      before = backwards ? last : Math.min(before ?? Number.POSITIVE_INFINITY, page.version! + 1);
      if (!backwards) after = last;
    }
  }

  async *subscribe(
    key: InputOf<K>,
    options: SubscribeOptions = {},
  ): AsyncGenerator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, void, undefined> {
    onlyKnown('`subscribe`', options, { after: true, signal: true, onErase: true });
    const { onErase } = options;
    if (onErase !== undefined && typeof onErase !== 'function')
      throw argumentError('option `onErase` must be a function');
    const encoded = this.#topic.codec.key(key);
    const cutShort = loopGuard();
    let after = afterOf(options);
    for (let hasEvents = after !== undefined, checkAfter = true; ; checkAfter = false) {
      // A stale response can only lack the newest events, and the next poll brings them.
      const query = { after, stale: true, maxWaitMs: POLLS.waitMs, checkAfter };
      const page = await this.#topic.poll(encoded, query, options.signal);
      if (page === undefined) return cutShort();
      const { erasedVersion = -1 } = page;
      if (after !== undefined && erasedVersion > after) {
        if (onErase !== undefined) await onErase(erasedVersion);
        else if (hasEvents)
          throw this.#erased(
            encoded,
            after,
            page,
            'after events that this subscriber has got; delete what came from them and subscribe without `after`, or pass `onErase`',
          );
      }
      hasEvents ||= page.records.length > 0;
      yield* this.#recordsOf(encoded, page, options.signal);
      const last = page.records.at(-1)?.offset ?? page.erasedVersion;
      if (last !== undefined) after = Math.max(last, after ?? 0);
    }
  }

  async erase(key: InputOf<K>, options: EraseOptions = {}): Promise<Erased> {
    onlyKnown('`erase`', options, {
      expected: true,
      ifFinished: true,
      signal: true,
      timeoutMs: true,
    });
    const { expected = 'any', ifFinished = true, ...call } = options;
    if (typeof ifFinished !== 'boolean') throw argumentError('`ifFinished` must be true or false');
    const { codec, client, name } = this.#topic;
    const encoded = codec.key(key);
    const callingJob = callingJobOf(name, encoded);
    const change = { key: encoded, expected: checkedExpected(expected), ifFinished, callingJob };
    const waitMs = call.timeoutMs ?? client.deps.limits.requestTimeoutMs;
    // The key stays out of the log, which no erasure reaches.
    const warn = (text: Warning) => client.deps.logger.warn({ topic: name }, text);
    return await client.task(() => eraseKey(this.#topic, change, call, waitMs, warn));
  }

  entity<State>(
    options: EntityDefinition<State, OutputOf<V>, OutputOf<K>>,
  ): Entity<State, InputOf<K>, InputOf<V>, OutputOf<V>> {
    return new Entity(this.#topic, options);
  }

  /** Without this error, a part of a history would pass for the whole. */
  #erased(key: Key, expected: number, now: Page, when: string): VarveError {
    const conflicts = [{ key: key.given, expected, actual: now.version! }];
    const message = `key ${shownKey(key)} of ${this.#topic.name} was erased ${when}`;
    return new VarveError('VERSION_CONFLICT', message, { conflicts });
  }

  #changeOf(
    key: unknown,
    events: readonly InputOf<V>[],
    expected: unknown,
    eventHeaders: EventHeaders<never> | undefined,
  ): Change<PendingBytes> {
    const { codec } = this.#topic;
    if (!Array.isArray(events))
      throw argumentError('the events of an append are a list; write [event] for one');
    const encoded = codec.key(key);
    const checked = checkedExpected(expected);
    const { values, headers } = codec.events(events, eventHeaders);
    return { key: encoded, expected: checked, values, headers };
  }

  async *#recordsOf(
    { bytes }: Key,
    { records, partition }: Page,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, void, undefined> {
    const { codec, client, name: topic } = this.#topic;
    const key = (await abortable(codec.decodeKey(bytes), signal)) as OutputOf<K>;
    for (const record of records) {
      const pause = client.deps.yielder.pause();
      if (pause !== undefined) await pause;
      signal?.throwIfAborted();
      const decoded = abortable(codec.valueOf(record, partition), signal);
      const value = (isPromise(decoded) ? await decoded : decoded) as OutputOf<V>;
      const headers = handedHeaders(record.headers);
      const { offset, timestampMs } = record;
      yield { topic, partition, offset, timestampMs, key, value, headers };
    }
  }
}

const optional = (name: string, value: number | undefined): number | undefined =>
  value === undefined ? undefined : wholeNumber(name, value, { min: 0 });

const afterOf = ({ after }: StartOptions): number | undefined =>
  after === 'none' ? undefined : optional('after', after);
