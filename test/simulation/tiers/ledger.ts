import type { Report } from './bucket-watch.ts';

/** Plain records and transactions, with DeleteRecords, and in some seeds `retention.bytes`. */
export const ORDERS = 'orders';
/** An event store with erasures. */
export const EVENTS = 'events';
/** Its retention is so short that only the queue keeps its records. */
export const JOBS = 'jobs';
export const TOPICS: readonly string[] = [ORDERS, EVENTS, JOBS];

/** A record that was sent. Each topic has one partition. */
export interface Entry {
  readonly serial: number;
  readonly topic: string;
  readonly key: string;
  readonly value: string;
  readonly timestampMs: number;
  offset?: number;
  /** It is stored when its writer was told so, or a reader got it. */
  fate: 'unknown' | 'stored' | 'aborted';
  /** When the erasure of its key was asked for. */
  erasingMs?: number;
  isErased?: boolean;
  isWorked?: boolean;
}

export interface Seen {
  readonly offset: number;
  readonly value: string | null;
}

/** What a reader got of a range, or of one key in it. */
export interface Reading {
  readonly reader: string;
  readonly topic: string;
  readonly key?: string;
  readonly from: number;
  readonly to: number;
  readonly records: readonly Seen[];
}

export const describeEntry = ({ serial, topic, key, offset }: Entry): string =>
  `record ${serial} of ${key} at offset ${offset} of ${topic}`;

/** What was written and read. Readings are judged in the end, when most outcomes are known. */
export class Ledger {
  readonly entries: Entry[] = [];
  /** The largest offset of the orders that DeleteRecords was given. */
  deletedBefore = 0;
  recordsRead = 0;
  readonly #readings: (Omit<Reading, 'records'> & { got: Set<Entry>; endedMs: number })[] = [];
  readonly #report: Report;

  constructor(report: Report) {
    this.#report = report;
  }

  add(topic: string, key: string, bytes: number, timestampMs: number): Entry {
    const serial = this.entries.length;
    const value = `<serial ${serial}>`.padEnd(bytes, '.');
    this.entries.push({ serial, topic, key, value, timestampMs, fate: 'unknown' });
    return this.entries[serial]!;
  }

  stored(topic: string): Entry[] {
    return this.entries.filter((entry) => entry.topic === topic && entry.fate === 'stored');
  }

  entriesIn(text: string): Entry[] {
    return [...text.matchAll(/<serial (\d+)>/g)].map(([, serial]) => this.entries[Number(serial)]!);
  }

  place(entry: Entry, offset: number): void {
    entry.offset ??= offset;
    if (entry.offset !== offset)
      this.#report('a record has one offset', `${describeEntry(entry)} is also at ${offset}`);
  }

  /** Returns the entries that the reader got. */
  read({ records, ...reading }: Reading, endedMs: number): Set<Entry> {
    const { reader, topic, key } = reading;
    const got = new Set<Entry>();
    this.recordsRead += records.length;
    for (const [at, { offset, value }] of records.entries()) {
      if (offset <= (records[at - 1]?.offset ?? -1))
        this.#report('offsets rise', `${reader} of ${topic} goes back to ${offset}`);
      if (value === null && topic === EVENTS) continue;
      const [entry] = this.entriesIn(value?.slice(0, 20) ?? '');
      if (entry?.value !== value || entry.topic !== topic || entry.key !== (key ?? entry.key)) {
        this.#report('nothing is invented', `${reader} of ${topic} at ${offset}`);
        continue;
      }
      this.place(entry, offset);
      if (entry.fate === 'unknown') entry.fate = 'stored';
      got.add(entry);
    }
    this.#readings.push({ ...reading, got, endedMs });
    return got;
  }

  judge(): void {
    for (const { reader, topic, key, from, to, got, endedMs } of this.#readings) {
      for (const entry of got)
        if (entry.fate === 'aborted')
          this.#report('no aborted record shows', `${reader} gets ${describeEntry(entry)}`);
      for (const entry of this.stored(topic)) {
        const { offset, erasingMs = Number.POSITIVE_INFINITY } = entry;
        const isAsked = offset! >= from && offset! < to && entry.key === (key ?? entry.key);
        if (isAsked && erasingMs > endedMs && !got.has(entry))
          this.#report(
            'nothing is skipped',
            `${reader} of ${from} to ${to} lacks ${describeEntry(entry)}, at ${endedMs} ms`,
          );
      }
    }
  }
}
