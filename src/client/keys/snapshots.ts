import { inspect } from 'node:util';
import { murmur2 } from '../../base/codec/murmur2.ts';
import type { Warning } from '../../base/model/client-warnings.ts';
import { EMPTY_SNAPSHOT, snapshotTableOf } from '../../base/model/snapshot-table.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import type { KeyRecord } from '../../base/rpc/generated/varve/v1/key.ts';
import type { CallOptions } from '../api/calls.ts';
import type { SnapshotOptions } from '../api/entity.ts';
import { ATTEMPT_TIMEOUT_MS } from '../cluster/broker-channels.ts';
import { argumentError, errorOfMessage, VarveError } from '../errors.ts';
import { onlyKnown, text, wholeNumber } from '../options.ts';
import { Append } from './append.ts';
import type { Key } from './key-codec.ts';
import { KeyedTopic } from './keyed-topic.ts';
import {
  asStored,
  encodeSnapshots,
  type ParsedSnapshot,
  parseSnapshots,
  type StoredSnapshot,
  stateOf,
  textOf,
} from './snapshot-format.ts';

/** A state, and the version of its key. */
export interface Snapshot {
  readonly state: unknown;
  readonly version: number;
}

/** Longer than it takes to learn that the table does not exist. */
const LOAD_TIMEOUT_MS = 5_000;
/** The entities of a store may save their snapshots of a key at the same time. */
const SAVE_ATTEMPTS = 5;
const MAX_NAME_LENGTH = 100;

/**
 * The snapshots of an entity, in the table `TOPIC.snapshots`. They only save time, so an outage of
 * the table is a warning.
 */
export class Snapshots {
  readonly every: number;
  readonly #name: string;
  readonly #schema: number;
  readonly #hash: number;
  /** Another entity of this client may have other states, and the same name, schema and hash. */
  readonly #isAmbiguous: boolean;
  /** The application says by `schema` which versions of it have the same states. */
  readonly #isNumbered: boolean;
  /** A newer version of the application may need a field that the states of this one lack. */
  #lacksFields = false;
  readonly #events: KeyedTopic;
  readonly #table: KeyedTopic;
  /** The codes of the failures that the application was warned of. */
  readonly #warned = new Set<unknown>();

  constructor(
    events: KeyedTopic,
    options: SnapshotOptions,
    { initial, apply }: { readonly initial: unknown; readonly apply: unknown },
  ) {
    onlyKnown('`snapshots`', options, { name: true, every: true, schema: true });
    this.every = wholeNumber('snapshots.every', options.every, { min: 1 });
    this.#name = options.name === undefined ? '' : checkedName(options.name);
    this.#schema = wholeNumber('snapshots.schema', options.schema ?? 0, { min: 0 });
    this.#isNumbered = options.schema !== undefined;
    this.#hash =
      murmur2(
        Buffer.from(`${apply}\n${savedText(initial) ?? inspect(initial, { depth: null })}`),
      ) >>> 0;
    this.#events = events;
    this.#table = tableOf(events);
    const { snapshotUsers } = events.client;
    const user = `${events.name}/${this.#schema}/${this.#hash}/${this.#name}`;
    if (!snapshotUsers.has(user)) snapshotUsers.set(user, apply);
    // Two functions of one source text may still differ in their variables.
    this.#isAmbiguous = this.#name === '' && snapshotUsers.get(user) !== apply;
    if (this.#isAmbiguous)
      events.client.warnOnce(
        'an entity loads slowly, without snapshots, as another has an `apply` of the same text; give each its own `snapshots.name`',
        events.name,
      );
  }

  /**
   * Undefined if none fits. Throws if the table is missing, of another kind or not allowed, which
   * the application must mend.
   */
  async load({ bytes }: Key, topicId: string): Promise<Snapshot | undefined> {
    const table = this.#table;
    try {
      const options = { timeoutMs: LOAD_TIMEOUT_MS };
      const { records } = await table.page(table.codec.key(bytes), { stale: true }, options);
      const own = parseSnapshots(records[0]?.value, topicId).find(
        ({ name }) => name === this.#name,
      );
      if (!this.#fits(own) || this.#isAmbiguous) return undefined;
      return { version: own.version, state: stateOf(own) };
    } catch (error) {
      const { code } = Object(error);
      const isSetUpWrong = table.opened === undefined && SETUP_ERRORS.has(code);
      if (isSetUpWrong || code === 'TOPIC_AUTHORIZATION_FAILED') throw error;
      this.#warn(error, 'a snapshot could not be loaded; the entity reads all events instead');
      return undefined;
    }
  }

  /** Call it for the stored events that go into a state. */
  noteEvents(records: readonly KeyRecord[], events: readonly unknown[]): void {
    if (this.#isNumbered || this.#lacksFields) return;
    const { codec, client, name } = this.#events;
    this.#lacksFields = records.some((record, at) => codec.hasDropped(record, events[at]));
    if (this.#lacksFields)
      client.warnOnce(
        'an entity saves no snapshots, as the schema of its store drops fields of stored events; use a loose object, or give `snapshots.schema` and raise it with each change of that schema',
        name,
      );
  }

  /** Takes the state as it is now, and stores it in the background. */
  save(ofEvents: Key, topicId: string, { state, version }: Snapshot): void {
    if (this.#isAmbiguous || this.#lacksFields) return;
    this.#table.client.save(async (signal) => {
      try {
        const head = { name: this.#name, schema: this.#schema, version, hash: this.#hash };
        const own = { ...head, ...textOf(state) };
        for (let attempt = 0; attempt < SAVE_ATTEMPTS; attempt++)
          if (await this.#store(ofEvents, topicId, own, { isRetry: attempt > 0, signal })) return;
      } catch (error) {
        const remedy =
          Object(error).code === 'MESSAGE_TOO_LARGE'
            ? ` (raise max.message.bytes of ${this.#table.name})`
            : '';
        this.#warn(error, `a snapshot could not be saved${remedy}`);
      }
    });
  }

  /**
   * False if the snapshot of another entity came between. A snapshot must not bring erased events
   * back. `erase` first stores its marker, and then replaces the snapshots. So either this sees the
   * marker, or its write comes before that one, or conflicts.
   */
  async #store(
    ofEvents: Key,
    topicId: string,
    own: StoredSnapshot,
    { isRetry, signal }: { readonly isRetry: boolean; readonly signal: AbortSignal },
  ): Promise<boolean> {
    const key = this.#table.codec.key(ofEvents.bytes);
    const present = await this.#table.page(key, { stale: true }, { signal });
    const { erasedVersion = -1 } = await this.#events.page(ofEvents, { before: 0 }, { signal });
    if (erasedVersion > own.version) return true;
    const all = readable(present.records[0]?.value, topicId);
    const rival = isRetry ? all.find(({ name }) => name === own.name) : undefined;
    if (this.#fits(rival) && rival.version >= own.version) return true;
    const others = all.filter(({ name, version }) => name !== own.name && version >= erasedVersion);
    const value = encodeSnapshots(topicId, [...others.map(asStored), own]);
    const change = { key, expected: present.version ?? ('none' as const), values: [value] };
    try {
      await Append.run(this.#table, [change], { signal });
      return true;
    } catch (error) {
      if (Object(error).code === 'VERSION_CONFLICT') return false;
      throw error;
    }
  }

  #fits(found: ParsedSnapshot | undefined): found is ParsedSnapshot {
    return found?.schema === this.#schema && found.hash === this.#hash;
  }

  #warn(err: unknown, message: Warning): void {
    const { client, name } = this.#table;
    const { code } = Object(err);
    if (client.isClosed || this.#warned.has(code)) return;
    this.#warned.add(code);
    client.deps.logger.warn({ err, topic: name }, message);
  }
}

function checkedName(name: string): string {
  if (text('snapshots.name', name) !== '' && name.length <= MAX_NAME_LENGTH) return name;
  throw argumentError(
    `snapshots.name must have 1 to ${MAX_NAME_LENGTH} characters, not ${name.length}`,
  );
}

/** Undefined if the state cannot be saved. */
function savedText(state: unknown): string | undefined {
  try {
    return textOf(state).text;
  } catch {
    return undefined;
  }
}

/** A save replaces a value that is malformed. */
function readable(value: Uint8Array | undefined, topicId: string): ParsedSnapshot[] {
  try {
    return parseSnapshots(value, topicId);
  } catch {
    return [];
  }
}

const SETUP_ERRORS: ReadonlySet<unknown> = new Set([
  'UNKNOWN_TOPIC_OR_PARTITION',
  'INVALID_ARGUMENT',
]);

const tableOf = ({ name, client }: KeyedTopic): KeyedTopic =>
  new KeyedTopic(snapshotTableOf(name), 'table', { key: 'bytes' }, client);

/** Replaces the snapshot of a key by an empty one. Brokers would do so only hours later. */
export async function eraseSnapshot(
  events: KeyedTopic,
  { bytes }: Key,
  options: CallOptions,
): Promise<void> {
  const table = tableOf(events);
  try {
    if (!(await isTable(table, options))) return;
    await Append.run(
      table,
      [{ key: table.codec.key(bytes), expected: 'any', values: [Buffer.from(EMPTY_SNAPSHOT)] }],
      options,
    );
  } catch (cause) {
    if (!VarveError.is(cause) || cause.code !== 'TOPIC_AUTHORIZATION_FAILED') throw cause;
    const message = `the events are erased, but a snapshot may remain until \`erase\` is called again: ${cause.message}`;
    throw new VarveError(cause.code, message, { cause });
  }
}

/**
 * A broker describes topics from its own metadata, which may lag. The active controller checks a
 * creation, so a dry run of one tells for sure that there is no table. A producer has the right to
 * it.
 */
async function isTable({ name, client }: KeyedTopic, options: CallOptions): Promise<boolean> {
  const { channels, metadata, limits } = client.deps;
  const { timeoutMs = limits.requestTimeoutMs, signal } = options;
  const { topics } = await channels.callAny(
    adminMethods.createTopics,
    {
      topics: [{ name, partitionCount: 1, replicationFactor: 1, configs: {} }],
      validateOnly: true,
      force: false,
    },
    { timeoutMs, signal, attemptTimeoutMs: ATTEMPT_TIMEOUT_MS },
  );
  const { error } = topics[0]!;
  if (error?.name === 'TOPIC_ALREADY_EXISTS')
    return (await metadata.load(name, { timeoutMs, signal })).keyIndex === 'table';
  if (error?.retriable || error?.name === 'TOPIC_AUTHORIZATION_FAILED')
    throw errorOfMessage(error, `topic ${name}`);
  return false;
}
