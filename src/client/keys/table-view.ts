import { orAbort } from '../../base/env/abortable.ts';
import type { CallOptions, CloseOptions } from '../api/calls.ts';
import type { ProjectionOptions } from '../api/projection.ts';
import type { ConsumerRecord, RecordPlace } from '../api/records.ts';
import type * as api from '../api/table.ts';
import type { TableEntry } from '../api/table.ts';
import { DecodeRetries } from '../consumer/decode-retries.ts';
import { plainCopy } from '../differences.ts';
import { closedError } from '../errors.ts';
import { handled, isPromise } from '../is-promise.ts';
import { type AppendOption, applyAppend, type Projection } from '../replay/projection.ts';
import type { KeyCodec } from './key-codec.ts';
import type { KeyedTopic } from './keyed-topic.ts';
import type { PartialReads } from './partial-reads.ts';

export const ABSENT: TableEntry<never> = Object.freeze({ value: undefined, version: 'none' });

interface Row {
  readonly key: unknown;
  readonly value: unknown;
  readonly version: number;
  /** The schema has dropped fields of the value. */
  readonly isPartial: boolean;
}

/**
 * A record that cannot be read fails only the look-ups of its key, and only until the key is
 * written again.
 */
interface Unreadable {
  readonly error: unknown;
}

/** By the name of the key. */
type Rows = Map<string, Row | Unreadable>;

/** What a view decodes with. */
interface Reading {
  readonly codec: KeyCodec;
  readonly retries: DecodeRetries;
  readonly client: { readonly isClosed: boolean; readonly partialReads: PartialReads };
  isClosed: boolean;
}

const isOpen = ({ isClosed, client }: Reading): boolean => !isClosed && !client.isClosed;

/** Makes a projection of the table's topic. */
export type Project = (options: ProjectionOptions<Rows> & AppendOption<Rows>) => Projection<Rows>;

/** An in-memory copy of a table that follows its changes. */
export class TableView<KeyInput, Key, Value> implements api.TableView<KeyInput, Key, Value> {
  readonly #projection: Projection<Rows>;
  readonly #reading: Reading;

  /** `Table.view` makes views. */
  static async open<KeyInput, Key, Value>(
    topic: KeyedTopic,
    project: Project,
    options: { readonly signal?: AbortSignal },
  ): Promise<TableView<KeyInput, Key, Value>> {
    const subject = `opening ${topic.name}`;
    await topic.client.run('read', subject, options, (deadline) => topic.open(deadline));
    const { codec, client } = topic;
    const retries = new DecodeRetries({}, client.deps.env, client.deps.logger);
    const reading = { codec, client, retries, isClosed: false };
    const projection = project({
      initial: new Map(),
      // A view shows what `get` finds, so it is whole with whatever the table has.
      onIncomplete: 'warn',
      apply: (rows, record) => applyTo(rows, [record], reading),
      [applyAppend]: (rows, records) => applyTo(rows, records, reading),
    });
    try {
      await orAbort(projection.caughtUp, options.signal);
    } catch (error) {
      reading.isClosed = true;
      await projection.close(options);
      throw error;
    }
    return new TableView(reading, projection);
  }

  private constructor(reading: Reading, projection: Projection<Rows>) {
    this.#reading = reading;
    this.#projection = projection;
  }

  get size(): number {
    return this.#rows.size;
  }

  get done(): Promise<void> {
    return this.#projection.done;
  }

  get(key: KeyInput): TableEntry<Value> {
    const { name } = this.#reading.codec.key(key);
    const row = this.#rows.get(name);
    if (row === undefined) return ABSENT;
    const { value, version } = this.#read(name, row);
    return { value: plainCopy(value) as Value, version };
  }

  *[Symbol.iterator](): Generator<{ key: Key; value: Value; version: number }, void, undefined> {
    for (const [name, row] of this.#rows) {
      const { key, value, version } = this.#read(name, row);
      yield { key: key as Key, value: plainCopy(value) as Value, version };
    }
  }

  reached(written: RecordPlace, options?: CallOptions): Promise<void> {
    return this.#projection.reached(written, options);
  }

  stop(): void {
    this.#reading.isClosed = true;
    this.#projection.stop();
  }

  async close(options?: CloseOptions): Promise<void> {
    this.#reading.isClosed = true;
    await this.#projection.close(options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  get #rows(): Rows {
    if (!isOpen(this.#reading)) throw closedError('view');
    return this.#projection.state;
  }

  #read(name: string, row: Row | Unreadable): Row {
    if ('error' in row) throw row.error;
    this.#reading.client.partialReads.note(name, row.version, row.isPartial);
    return row;
  }
}

/** Decodes all records first, so that the view never has a part of an append. */
function applyTo(
  rows: Rows,
  records: readonly ConsumerRecord[],
  reading: Reading,
): Promise<void> | undefined {
  const keep = (all: readonly Change[]): undefined => {
    // A table refuses records without a key.
    for (const [at, row] of all.entries())
      change(rows, reading.codec.nameOf(records[at]!.key!), row);
  };
  const changes = records.map((record) => changeOf(record, reading));
  return changes.some(isPromise) ? Promise.all(changes).then(keep) : keep(changes as Change[]);
}

/** Undefined for a deletion. */
type Change = Row | Unreadable | undefined;

function change(rows: Rows, name: string, row: Change): void {
  if (row === undefined) return void rows.delete(name);
  rows.set(name, row);
}

function changeOf(record: ConsumerRecord, reading: Reading): Change | Promise<Change> {
  const { codec, retries } = reading;
  const { partition, offset } = record;
  if (record.value === null) return undefined;
  const stored = { value: record.value };
  const rowOf = ([key, value]: unknown[]): Row => ({
    key,
    value,
    version: offset,
    isPartial: codec.hasStripped(stored, value),
  });
  try {
    const parts = partsOf(record, codec);
    if (!parts.some(isPromise)) return rowOf(parts);
    const again = (): Promise<unknown[]> => Promise.all(partsOf(record, codec));
    return retries
      .after(Promise.all(parts), { place: record, decode: again, isWanted: () => isOpen(reading) })
      .then(rowOf, (cause: unknown) => ({ error: codec.unreadable(cause, partition, offset) }));
  } catch (cause) {
    return { error: codec.unreadable(cause, partition, offset) };
  }
}

/** The bytes are copied, as a view of them would keep a whole response in memory. */
function partsOf(record: ConsumerRecord, { retriable }: KeyCodec): unknown[] {
  const key = retriable.key(Buffer.from(record.key!));
  return [isPromise(key) ? handled(key) : key, retriable.value(Buffer.from(record.value!))];
}
