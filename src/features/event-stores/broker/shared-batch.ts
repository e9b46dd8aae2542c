import type { Timers } from '../../../base/env/ports.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type { Hash } from '../../../core/log/derived/keys/entries.ts';
import type { Appended } from '../../../core/log/write/log-appender.ts';
import type { NewRecord } from '../../../core/records/record.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { KeyedPartition } from './keyed-partition.ts';

/** A batch ends with the append that reaches this size, as a read of one event reads all of it. */
export const SHARED_BYTES = 4096;

/** Where and when the records of an append were stored. */
export interface Stored {
  readonly baseOffset: Offset;
  readonly timestampMs: number;
}

/** An append to one key, whose conditions hold at this moment. */
export interface SharedAppend {
  readonly keyed: KeyedPartition;
  readonly ofKey: Hash;
  /** The first has the id. */
  readonly records: readonly NewRecord[];
  readonly bytes: number;
}

interface Member extends SharedAppend {
  resolve(stored: Stored | undefined): void;
  reject(error: unknown): void;
}

/** Returns undefined if the log refuses the batch. */
type Write = (records: NewRecord[], bytes: number, isShared: boolean) => Appended | undefined;

const open = new WeakMap<Partition, SharedBatch>();

/**
 * The small appends that a partition has accepted in this turn. They share a header, a checksum, and
 * the work of each replica's log. Readers tell them apart as in a copied store, by their ids.
 */
export class SharedBatch {
  readonly #partition: Partition;
  readonly #write: Write;
  /** What the conditions were checked against. */
  readonly #leader: object | null;
  readonly #endOffset: Offset;
  readonly #members: Member[] = [];
  /** The first word of each key's hash. A collision only ends the batch early. */
  readonly #keys = new Set<number>();
  #bytes = 0;

  /**
   * Call this right before the index is asked, which lacks the appends that wait here.
   *
   * @param ofKey the key of an append that may join them. Any other append must follow them.
   */
  static makeWay(partition: Partition, ofKey: Hash | undefined): void {
    const batch = open.get(partition);
    if (batch === undefined) return;
    if (ofKey === undefined || batch.#keys.has(ofKey[0]! | 0) || !batch.#isCurrent) batch.#close();
  }

  /**
   * Resolves when the append is committed. Undefined means that it is not stored, and must be tried
   * alone. So each append gets its own refusal, and none fails for another.
   */
  static join(append: SharedAppend, timers: Timers, write: Write): Promise<Stored | undefined> {
    const { keyed, ofKey, records, bytes } = append;
    const batch = open.get(keyed.partition) ?? new SharedBatch(keyed.partition, timers, write);
    return new Promise((resolve, reject) => {
      batch.#members.push({ keyed, ofKey, records, bytes, resolve, reject });
      batch.#keys.add(ofKey[0]! | 0);
      batch.#bytes += bytes;
      if (batch.#bytes >= SHARED_BYTES) batch.#close();
    });
  }

  private constructor(partition: Partition, timers: Timers, write: Write) {
    this.#partition = partition;
    this.#write = write;
    this.#leader = partition.leader;
    this.#endOffset = partition.log.logEndOffset;
    open.set(partition, this);
    // The first of these calls precedes the log's write, which so takes all batches of the turn.
    timers.nextTurn(() => SharedBatch.makeWay(partition, undefined));
  }

  /** False if a plain producer or another leader may have written since the checks. */
  get #isCurrent(): boolean {
    const { leader, log } = this.#partition;
    return leader === this.#leader && log.logEndOffset === this.#endOffset;
  }

  #close(): void {
    const members = this.#members;
    open.delete(this.#partition);
    const all: NewRecord[] = [];
    for (const { records } of members) for (const record of records) all.push(record);
    try {
      const appended = this.#isCurrent && this.#write(all, this.#bytes, members.length > 1);
      if (appended) this.#awaitCommit(appended);
      else for (const { resolve } of members) resolve(undefined);
    } catch (error) {
      for (const { reject } of members) reject(error);
    }
  }

  /** Each waits with its own deadline. */
  #awaitCommit({ baseOffset: first, logAppendTimeMs }: Appended): void {
    let next: number = first;
    for (const { keyed, records, resolve, reject } of this.#members) {
      const timestampMs = logAppendTimeMs < 0 ? records[0]!.timestampMs : logAppendTimeMs;
      const stored = { baseOffset: next as Offset, timestampMs };
      next += records.length;
      keyed.whenCommitted((next - 1) as Offset, () => resolve(stored), reject);
    }
  }
}
