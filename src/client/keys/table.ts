import type { Version, Written } from '../api/keys.ts';
import type { InputOf, OutputOf, Serialization } from '../api/serialization.ts';
import type * as api from '../api/table.ts';
import type { GetOptions, PutOptions, TableEntry } from '../api/table.ts';
import { argumentError } from '../errors.ts';
import { abortable } from '../is-promise.ts';
import { loopGuard } from '../loop-guard.ts';
import { onlyKnown } from '../options.ts';
import { Append, checkedExpected, writeNames } from './append.ts';
import { type Key, type PendingBytes, shownKey } from './key-codec.ts';
import { POLLS } from './key-stream.ts';
import type { KeyedTopic, Page } from './keyed-topic.ts';
import { ABSENT, type Project, TableView } from './table-view.ts';

const getNames = { stale: true, signal: true, timeoutMs: true };
const putNames = { expected: true, ...writeNames };

/** Reads and writes the latest value of each key of a topic. */
export class Table<V extends Serialization = 'bytes', K extends Serialization = 'string'>
  implements api.Table<V, K>
{
  readonly #topic: KeyedTopic;
  readonly #project: Project;

  /** `Client.table` makes tables. */
  constructor(topic: KeyedTopic, project: Project) {
    this.#topic = topic;
    this.#project = project;
  }

  async get(key: InputOf<K>, options: GetOptions = {}): Promise<TableEntry<OutputOf<V>>> {
    onlyKnown('`get`', options, getNames);
    return await this.#get(this.#topic.codec.key(key), options);
  }

  async getMany(
    keys: readonly InputOf<K>[],
    options: GetOptions = {},
  ): Promise<TableEntry<OutputOf<V>>[]> {
    onlyKnown('`getMany`', options, getNames);
    if (!Array.isArray(keys)) throw argumentError('`getMany` takes a list of keys');
    const encoded = keys.map((key) => this.#topic.codec.key(key));
    return await Promise.all(encoded.map((key) => this.#get(key, options)));
  }

  async put(
    key: InputOf<K>,
    value: InputOf<V>,
    options: PutOptions = {},
  ): Promise<Written & { readonly version: number }> {
    onlyKnown('`put`', options, putNames);
    if (value === null || value === undefined)
      throw argumentError(`\`put\` needs a value, not ${value}; \`delete\` removes a key`);
    const written = await this.#write(key, this.#topic.codec.value(value), options);
    return { version: written.offset, ...written };
  }

  async delete(
    key: InputOf<K>,
    options: PutOptions = {},
  ): Promise<Written & { readonly version: 'none' }> {
    onlyKnown('`delete`', options, putNames);
    return { version: 'none', ...(await this.#write(key, undefined, options)) };
  }

  async *watch(
    key: InputOf<K>,
    options: { readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<TableEntry<OutputOf<V>>, void, undefined> {
    onlyKnown('`watch`', options, { signal: true });
    const encoded = this.#topic.codec.key(key);
    const cutShort = loopGuard();
    for (let seen: Version | undefined; ;) {
      const after = seen === 'none' ? undefined : seen;
      const query = seen === undefined ? {} : { after, maxWaitMs: POLLS.waitMs };
      const page = await this.#topic.poll(encoded, query, options.signal);
      if (page === undefined) return cutShort();
      if ((page.version ?? 'none') === seen) continue;
      seen = page.version ?? 'none';
      yield await this.#entryOf(encoded, page, options.signal);
    }
  }

  async view(
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<TableView<InputOf<K>, OutputOf<K>, OutputOf<V>>> {
    onlyKnown('`view`', options, { signal: true });
    return await TableView.open(this.#topic, this.#project, options);
  }

  async #get(key: Key, options: GetOptions): Promise<TableEntry<OutputOf<V>>> {
    const page = await this.#topic.page(key, { stale: options.stale ?? false }, options);
    return await this.#entryOf(key, page, options.signal);
  }

  async #entryOf(
    key: Key,
    { records: [record], partition }: Page,
    signal: AbortSignal | undefined,
  ): Promise<TableEntry<OutputOf<V>>> {
    if (record === undefined) return ABSENT;
    const decoded = this.#topic.codec.valueOf(record, partition);
    const value = (await abortable(decoded, signal)) as OutputOf<V>;
    const { client, codec } = this.#topic;
    client.partialReads.note(key.name, record.offset, codec.hasStripped(record, value));
    return { value, version: record.offset };
  }

  async #write(
    key: unknown,
    value: PendingBytes | undefined,
    options: PutOptions,
  ): Promise<Written> {
    // An `expected` that is undefined by mistake must not switch the check off.
    const expected = 'expected' in options ? checkedExpected(options.expected) : 'any';
    const change = { key: this.#topic.codec.key(key), expected, values: [value] };
    if (value !== undefined) this.#topic.client.partialReads.checkPut(change.key, expected);
    const { written, versions } = await Append.run(this.#topic, [change], options);
    if ((versions.get(change.key.name) === 'none') === (value === undefined)) return written;
    throw argumentError(
      `id ${JSON.stringify(written.id)} belongs to an earlier ${value === undefined ? '`put`' : '`delete`'} of key ${shownKey(change.key)}; nothing was stored`,
    );
  }
}
