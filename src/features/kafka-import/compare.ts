import { crc32c } from '../../base/codec/crc32c.ts';
import { murmur2 } from '../../base/codec/murmur2.ts';
import { BatchAttribute, BatchField, type BatchView } from '../../core/records/batch-view.ts';
import { readControlRecord } from '../../core/records/control-batch.ts';
import { RecordCursor } from '../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../core/records/record-times.ts';
import type { Fetched } from './source/read-logs.ts';

/** About 130 MB. */
const MAX_DOUBTS = 2_000_000;
/** The attributes that decide how records are read. */
const MEANING = BatchAttribute.codecMask | BatchAttribute.appendTime;

export interface Difference {
  readonly offset: number;
  readonly problem: string;
}

/** The keys whose hash leaves this remainder. */
interface KeyShare {
  readonly modulus: number;
  readonly remainder: number;
}

const ALL_KEYS: KeyShare = { modulus: 1, remainder: 0 };

/** The same offsets of a partition on both sides. */
export interface Stretch {
  readonly from: number;
  readonly to: number;
  readonly kafka: Fetched;
  readonly varve: readonly BatchView[];
  /** Varve's compaction has removed no tombstone from this offset on. */
  readonly tombstonesFrom: number;
  readonly isCompacted: boolean;
}

/**
 * Compares a partition with its copy, stretch by stretch. Both sides compact by themselves, so there
 * a record that only one side has is a *doubt*, until a later record of its key explains it.
 */
export class Comparison {
  /** The keys that are compared. If their doubts take too much memory, half of them are put off. */
  #share = ALL_KEYS;
  readonly #putOff: KeyShare[] = [];
  /** Where the round began. */
  #from = 0;
  /** The doubts of earlier rounds and shares, which splitting cannot free. */
  #kept = 0;
  /** The offsets of the doubts, by the hash of the key. */
  readonly #doubts = new Map<number, number>();
  readonly #maxDoubts: number;

  constructor(maxDoubts: number = MAX_DOUBTS) {
    this.#maxDoubts = maxDoubts;
  }

  beginRound(from: number): void {
    [this.#from, this.#share, this.#kept] = [from, ALL_KEYS, this.#doubts.size];
  }

  /** Turns to keys that were put off, for which the round must be read again. False if none are. */
  nextShare(): boolean {
    const share = this.#putOff.pop();
    if (share !== undefined) [this.#share, this.#kept] = [share, this.#doubts.size];
    return share !== undefined;
  }

  /** The first difference that no compaction can explain. */
  compare(stretch: Stretch): Difference | undefined {
    const { committed, unreadable } = splitCommitted(stretch);
    const copied = stretch.varve.filter((batch) => !batch.isControl && batch.recordCount > 0);
    const revived = overlap(copied, unreadable);
    if (revived !== undefined)
      return { offset: revived, problem: 'Varve has a record where Kafka has no committed one' };
    const isSame =
      committed.length === copied.length &&
      committed.every((each, at) => areTwins(each, copied[at]!));
    if (isSame && this.#doubts.size === 0) return undefined;
    const [ofKafka, ofVarve] = [recordsIn(committed, stretch), recordsIn(copied, stretch)];
    let [a, b] = [ofKafka.next().value, ofVarve.next().value];
    while (a !== undefined || b !== undefined) {
      const offset = Math.min(a?.offset ?? Infinity, b?.offset ?? Infinity);
      const [original, copy] = [a, b].map((each) => (each?.offset === offset ? each : undefined));
      const problem = this.#judge(original, copy, stretch);
      if (problem !== undefined) return { offset, problem };
      if (original) a = ofKafka.next().value;
      if (copy) b = ofVarve.next().value;
    }
    return undefined;
  }

  /**
   * The first doubt of an earlier round. Whatever record made a side drop it, this round has seen.
   *
   * @param start of the log. Doubts before it have gone with their records
   */
  unexplained(start: number): Difference | undefined {
    let first = this.#from;
    for (const [key, offset] of this.#doubts) {
      if (offset < start) this.#doubts.delete(key);
      else first = Math.min(first, offset);
    }
    if (first === this.#from) return undefined;
    return {
      offset: first,
      problem: 'only one side has this record, and its key has no later one',
    };
  }

  #judge(
    original: RecordCursor | undefined,
    copy: RecordCursor | undefined,
    { isCompacted, tombstonesFrom }: Stretch,
  ): string | undefined {
    const { key, offset, hasValue } = (original ?? copy)!;
    if (original && copy && !areEqual(original, copy)) return 'the records differ';
    if (!(original && copy) && !isCompacted)
      return `only ${original ? 'Kafka' : 'Varve'} has a record`;
    // Compaction drops records without a key.
    if (key === null || !isCompacted) return undefined;
    const hash = crc32c(key) * 2 ** 21 + (murmur2(key) & 0x1f_ffff);
    if (hash % this.#share.modulus !== this.#share.remainder) return undefined;
    const hasExpired = !hasValue && (copy !== undefined || offset < tombstonesFrom);
    if ((original && copy) || hasExpired) this.#doubts.delete(hash);
    else if (this.#doubts.set(hash, offset).size > this.#kept + this.#maxDoubts) this.#halve();
    return undefined;
  }

  #halve(): void {
    const { modulus, remainder } = this.#share;
    const other = { modulus: 2 * modulus, remainder: remainder + modulus };
    for (const [hash, offset] of this.#doubts)
      if (hash % other.modulus === other.remainder && offset >= this.#from)
        this.#doubts.delete(hash);
    this.#share = { modulus: 2 * modulus, remainder };
    this.#putOff.push(other);
  }
}

/**
 * Decides on aborts in another way than the copy does, so that a fault there shows: a batch is
 * aborted if such a transaction of its producer began since that producer's last abort marker.
 */
function splitCommitted({ kafka: { batches, aborted }, from, to }: Stretch) {
  const ofProducers = Map.groupBy(
    aborted.toSorted((a, b) => a.firstOffset - b.firstOffset),
    ({ producerId }) => producerId,
  );
  const committed: BatchView[] = [];
  const unreadable: BatchView[] = [];
  for (const batch of batches) {
    const unended = (batch.isTransactional && ofProducers.get(batch.producerId)) || [];
    const hasBegun = (): boolean => (unended[0]?.firstOffset ?? Infinity) <= batch.lastOffset;
    if (batch.isControl && readControlRecord(batch)?.type === 'abort')
      while (hasBegun()) unended.shift();
    if (batch.recordCount > 0 && batch.nextOffset > from && batch.baseOffset < to)
      (batch.isControl || hasBegun() ? unreadable : committed).push(batch);
  }
  return { committed, unreadable };
}

/** The first offset at which both lists have a batch. */
function overlap(a: readonly BatchView[], b: readonly BatchView[]): number | undefined {
  for (let [i, j] = [0, 0]; i < a.length && j < b.length;) {
    const offset = Math.max(a[i]!.baseOffset, b[j]!.baseOffset);
    if (a[i]!.nextOffset <= offset) i++;
    else if (b[j]!.nextOffset <= offset) j++;
    else return offset;
  }
  return undefined;
}

/** Such batches have the same records, so they need not be decompressed. */
function areTwins(a: BatchView, b: BatchView): boolean {
  const areSame = (from: number, to?: number): boolean =>
    Buffer.compare(a.bytes.subarray(from, to), b.bytes.subarray(from, to)) === 0;
  return (
    a.baseOffset === b.baseOffset &&
    (a.attributes & MEANING) === (b.attributes & MEANING) &&
    areSame(BatchField.lastOffsetDelta, BatchField.producerId) &&
    areSame(BatchField.recordCount)
  );
}

function* recordsIn(
  batches: readonly BatchView[],
  { from, to }: Stretch,
): Generator<RecordCursor, undefined> {
  for (const batch of batches) {
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    while (cursor.advance()) if (cursor.offset >= from && cursor.offset < to) yield cursor;
  }
}

function areEqual(a: RecordCursor, b: RecordCursor): boolean {
  const [{ headers }, { headers: others }] = [a, b];
  return (
    a.timestamp === b.timestamp &&
    areSameBytes(a.key, b.key) &&
    areSameBytes(a.value, b.value) &&
    headers.length === others.length &&
    headers.every(
      ({ key, value }, at) => key === others[at]!.key && areSameBytes(value, others[at]!.value),
    )
  );
}

const areSameBytes = (a: Uint8Array | null, b: Uint8Array | null): boolean =>
  a === null || b === null ? a === b : Buffer.compare(a, b) === 0;
