import { EMPTY_SNAPSHOT, snapshotTableOf } from '../../model/snapshot-table.ts';
import { adminMethods } from '../../rpc/api/services.ts';
import type { CallOptions } from '../api/calls.ts';
import type { SnapshotOptions } from '../api/entity.ts';
import { argumentError, errorOfMessage, VarveError } from '../errors.ts';
import { onlyKnown, wholeNumber } from '../options.ts';
import { revive, StateWriter } from '../replay/state-text.ts';
import { Append } from './append.ts';
import type { Key } from './key-codec.ts';
import { KeyedTopic } from './keyed-topic.ts';

/** A state, and the version of its key. */
export interface Snapshot {
  readonly state: unknown;
  readonly version: number;
}

/** Longer than it takes to learn that the table does not exist. */
const LOAD_TIMEOUT_MS = 5_000;
/** A broker that takes longer may be cut off from the controller, so the next one is asked. */
const ATTEMPT_TIMEOUT_MS = 5_000;

/**
 * The snapshots of an entity, in the table `TOPIC.snapshots`. They only save time, so an outage of
 * the table is a warning.
 */
export class Snapshots {
  readonly every: number;
  readonly #schema: number;
  readonly #events: KeyedTopic;
  readonly #table: KeyedTopic;
  /** The codes of the failures that the program was warned of. */
  readonly #warned = new Set<unknown>();

  constructor(events: KeyedTopic, options: SnapshotOptions, apply: unknown) {
    onlyKnown('`snapshots`', options, { every: true, schema: true });
    this.every = wholeNumber('snapshots.every', options.every, { min: 1 });
    this.#schema = wholeNumber('snapshots.schema', options.schema, { min: 0 });
    this.#events = events;
    this.#table = tableOf(events);
    const { snapshotUsers } = events.client;
    const name = `${events.name}/${this.#schema}`;
    if ((snapshotUsers.get(name) ?? `${apply}`) !== `${apply}`) {
      throw argumentError(
        `another entity keeps snapshots of ${events.name} with schema ${this.#schema}, and each would load the other's states; give \`snapshots\` to only one entity of a store`,
      );
    }
    snapshotUsers.set(name, `${apply}`);
  }

  /**
   * Undefined if none fits. Throws if the table is missing, of another kind or not allowed, which
   * the program must mend.
   */
  async load({ bytes }: Key, topicId: string): Promise<Snapshot | undefined> {
    const table = this.#table;
    try {
      const options = { timeoutMs: LOAD_TIMEOUT_MS };
      const { records } = await table.page(table.codec.key(bytes), { stale: true }, options);
      if (records[0]?.value === undefined) return undefined;
      const saved = JSON.parse(Buffer.from(records[0].value).toString());
      if (saved.topicId !== topicId || saved.schema !== this.#schema) return undefined;
      const version = wholeNumber('the version of a snapshot', saved.version, { min: 0 });
      return { version, state: saved.tagged ? revive(saved.state) : saved.state };
    } catch (error) {
      const { code } = Object(error);
      const isSetUpWrong = table.opened === undefined && SETUP_ERRORS.has(code);
      if (isSetUpWrong || code === 'TOPIC_AUTHORIZATION_FAILED') throw error;
      this.#warn(error, 'a snapshot could not be loaded; the entity reads all events instead');
      return undefined;
    }
  }

  /**
   * Never rejects. A snapshot must not bring erased events back. `erase` first stores its marker,
   * and then replaces the snapshot. So either this sees the marker, or its write comes before that
   * one, or conflicts.
   */
  async save(ofEvents: Key, topicId: string, { state, version }: Snapshot): Promise<void> {
    try {
      const writer = new StateWriter({ findsRepeats: true });
      const text = [...writer.chunks(state)].join('');
      if (writer.change !== undefined) throw new VarveError('SERIALIZATION_FAILED', writer.change);
      // Brokers read these fields in this order: see `snapshotHead`.
      const head = { topicId, schema: this.#schema, version, tagged: writer.hasTags };
      const value = Buffer.from(`${JSON.stringify(head).slice(0, -1)},"state":${text}}`);
      const key = this.#table.codec.key(ofEvents.bytes);
      const { version: expected = 'none' } = await this.#table.page(key, { stale: true }, {});
      const { erasedVersion = -1 } = await this.#events.page(ofEvents, { before: 0 }, {});
      if (erasedVersion > version) return;
      await Append.run(this.#table, [{ key, expected, values: [value] }], {});
    } catch (error) {
      if (Object(error).code === 'VERSION_CONFLICT') return;
      this.#warn(error, 'a snapshot could not be saved');
    }
  }

  #warn(err: unknown, message: string): void {
    const { client, name } = this.#table;
    const { code } = Object(err);
    if (client.isClosed || this.#warned.has(code)) return;
    this.#warned.add(code);
    client.parts.logger.warn({ err, topic: name }, message);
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
  const { channels, metadata, limits } = client.parts;
  const { timeoutMs = limits.requestTimeoutMs, signal } = options;
  const { topics } = await channels.callAny(
    adminMethods.createTopics,
    {
      topics: [{ name, partitionCount: 1, replicationFactor: 1, configs: {} }],
      validateOnly: true,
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
