import { type KeyTopic, partitionOfKey } from './key-topics.ts';

export type Version = number | 'none';
export type Versions = ReadonlyMap<string, Version>;
/** A read without events tells no version: the key is `empty`, which is new or just erased. */
export type SeenVersions = ReadonlyMap<string, Version | 'empty'>;

/** One append, however often it is sent. */
export interface Append {
  readonly id: string;
  readonly topic: KeyTopic;
  /** Of one partition. In an event store a record without a value is an erase marker. */
  readonly records: readonly { readonly key: string; readonly value: string | null }[];
  readonly conditions: Versions;
}

/** An append, and what its sender heard. Without a success or a refusal its outcome is unknown. */
export interface Write extends Omit<Append, 'id'> {
  /** `erase` draws its own id, and tells it only after a success. */
  id: string;
  readonly began: number;
  /** A command that was a duplicate does not learn its versions. */
  readonly successes: { readonly ended: number; readonly versions: Versions | undefined }[];
  /** The error that said that it is not stored. */
  refusal?: string;
}

/**
 * A conflict or a confirmed read: the keys had these versions at one moment between call and
 * answer.
 */
export interface Observation {
  readonly what: string;
  readonly topic: KeyTopic;
  readonly began: number;
  readonly ended: number;
  readonly versions: SeenVersions;
}

export interface SeenRecord {
  readonly offset: number;
  readonly value: string | null;
}

/**
 * What a read gave. Of events it must be all in the range that were not erased by its end, once and
 * in order.
 */
export interface Reading {
  readonly what: string;
  readonly topic: KeyTopic;
  readonly key: string;
  /** Exclusive. */
  readonly after: number;
  readonly upTo: number;
  readonly records: readonly SeenRecord[];
}

/**
 * What one subscriber of events got, in its order. A call of `onErase` is a record without a value.
 */
export interface Subscription {
  readonly topic: KeyTopic;
  readonly key: string;
  readonly records: readonly SeenRecord[];
}

/** The state that an entity gave for a version of its key. */
export interface SeenState {
  readonly what: string;
  readonly topic: KeyTopic;
  readonly key: string;
  readonly version: Version;
  readonly state: number;
}

/** The versions that one watcher of a table saw, in its order. */
export interface Watch {
  readonly topic: KeyTopic;
  readonly key: string;
  readonly versions: Version[];
}

/** A committed record, as a plain consumer got it. */
export interface LoggedRecord extends SeenRecord {
  readonly key: string;
  /** The id of the append that begins with this record. */
  readonly id: string | undefined;
}

/**
 * All that the users of keys saw. Its times only order events: each is later than the one before.
 */
export class KeyHistory {
  readonly writes: Write[] = [];
  readonly observations: Observation[] = [];
  readonly readings: Reading[] = [];
  readonly subscriptions: Subscription[] = [];
  readonly states: SeenState[] = [];
  readonly watches: Watch[] = [];
  readonly counts = new Map<string, number>();
  readonly #logs = new Map<string, LoggedRecord[]>();
  #now = 0;

  now(): number {
    return ++this.#now;
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  /** Every record that a partition has ever committed, by its offset. */
  log({ name }: KeyTopic, partition: number): LoggedRecord[] {
    const log = this.#logs.get(`${name}-${partition}`) ?? [];
    this.#logs.set(`${name}-${partition}`, log);
    return log;
  }

  logOfKey(topic: KeyTopic, key: string): LoggedRecord[] {
    return this.log(topic, partitionOfKey(topic, key));
  }

  /** The newest record of each key that a table with one partition has now. */
  rows(table: KeyTopic): LoggedRecord[] {
    const newest = new Map(this.log(table, 0).map((record) => [record.key, record]));
    return [...newest.values()].filter(({ value }) => value !== null);
  }

  begin(append: Append): Write {
    const write = { ...append, began: this.now(), successes: [] };
    this.writes.push(write);
    return write;
  }

  succeeded(write: Write, versions: Versions | undefined): void {
    if (write.successes.push({ ended: this.now(), versions }) === 1) this.count('successes');
  }

  conflicted(write: Write, actual: Versions): void {
    const { id, topic, began, conditions } = write;
    this.count('conflicts');
    this.observe(`the conflict of ${id}`, topic, began, actual);
    // A key of a table can have no version again, and then another attempt may succeed.
    if (!topic.isTable || ![...conditions.values()].includes('none'))
      write.refusal = 'VERSION_CONFLICT';
  }

  observe(what: string, topic: KeyTopic, began: number, versions: SeenVersions): void {
    this.observations.push({ what, topic, began, ended: this.now(), versions });
  }

  /** A confirmed read has given the records after an offset, up to the version of its key. */
  read(reading: Omit<Reading, 'upTo'>, began: number, version: Version | 'empty'): void {
    const { what, topic, key } = reading;
    this.count('confirmed reads');
    this.readings.push({ ...reading, upTo: typeof version === 'number' ? version : -1 });
    this.observe(what, topic, began, new Map([[key, version]]));
  }
}
