import { type Offset, offset, type ProducerId } from '../../../../base/model/ids.ts';

/**
 * How many batches of each producer the log remembers, to recognise repetitions (Kafka's limit).
 */
const REMEMBERED_BATCHES = 5;
export const MAX_SEQUENCE: number = 2 ** 31 - 1;

/** An appended batch of an idempotent producer. */
export interface RememberedBatch {
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly firstOffset: Offset;
  readonly lastOffset: Offset;
  /** The largest timestamp in the batch. */
  readonly timestampMs: number;
}

/** The state of an idempotent producer in a partition. */
export interface ProducerState {
  readonly id: ProducerId;
  readonly epoch: number;
  /**
   * The newest batches of `epoch`, oldest first. Empty if the epoch has only a transaction marker.
   */
  readonly batches: readonly RememberedBatch[];
  /** The epoch of the transaction coordinator that wrote the last marker; -1 if there is none. */
  readonly coordinatorEpoch: number;
  /** The first offset of the open transaction; -1 if none is open. */
  readonly currentTxnFirstOffset: number;
  /**
   * The wall clock time of this broker's last append for the producer, used for expiry. With the
   * timestamps of records, a producer that copies old data would expire at once.
   */
  readonly lastAppendMs: number;
}

/**
 * A `ProducerState` as the log keeps it: four numbers, and four more for each batch. V8 stores an
 * array of numbers without boxing them, in under half the memory of the objects. An entry in a
 * table never changes, so a snapshot can be encoded while appends go on.
 */
export type ProducerEntry = [
  epoch: number,
  coordinatorEpoch: number,
  txnFirstOffset: number,
  lastAppendMs: number,
  ...batches: number[],
];

export const EPOCH = 0;
export const COORDINATOR_EPOCH = 1;
export const TXN_FIRST_OFFSET = 2;
export const LAST_APPEND_MS = 3;
const HEADER_LENGTH = 4;

const LAST_SEQUENCE = 0;
const FIRST_OFFSET = 1;
const LAST_OFFSET = 2;
const TIMESTAMP_MS = 3;
const BATCH_LENGTH = 4;

/** The headers of the array, and a slot in a map that is half empty. */
const OVERHEAD_BYTES = 112;

export const bytesOf = (entry: ProducerEntry): number => OVERHEAD_BYTES + 8 * entry.length;

export const hasTransactions = (entry: ProducerEntry): boolean =>
  entry[TXN_FIRST_OFFSET] >= 0 || entry[COORDINATOR_EPOCH] >= 0;

/** -1 if it has no batch. */
export const lastSequenceOf = (entry: ProducerEntry): number => ofLastBatch(entry, LAST_SEQUENCE);

/** -1 if it has no batch. */
export const lastOffsetOf = (entry: ProducerEntry): number => ofLastBatch(entry, LAST_OFFSET);

const ofLastBatch = (entry: ProducerEntry, field: number): number =>
  entry.length > HEADER_LENGTH ? entry[entry.length - BATCH_LENGTH + field]! : -1;

/** Takes over `entry`. A full one is reused, a shorter one copied: `push` reserves spare room. */
export function withBatch(
  entry: ProducerEntry,
  batch: Omit<RememberedBatch, 'firstSequence'>,
): ProducerEntry {
  const fields = [batch.lastSequence, batch.firstOffset, batch.lastOffset, batch.timestampMs];
  if (entry.length < HEADER_LENGTH + REMEMBERED_BATCHES * BATCH_LENGTH)
    return entry.concat(fields) as ProducerEntry;
  const last = entry.length - BATCH_LENGTH;
  for (let at = HEADER_LENGTH; at < entry.length; at++)
    entry[at] = at < last ? entry[at + BATCH_LENGTH]! : fields[at - last]!;
  return entry;
}

/** One entry of two that a producer has, of which one may be missing. They may share batches. */
export function merged(
  older: ProducerEntry | undefined,
  newer: ProducerEntry | undefined,
): ProducerEntry {
  if (older === undefined || newer === undefined) return (newer ?? older)!;
  if (older[EPOCH] !== newer[EPOCH]) return newer;
  const newerFrom = newer[HEADER_LENGTH + FIRST_OFFSET] ?? Infinity;
  let end = HEADER_LENGTH;
  while (end < older.length && older[end + LAST_OFFSET]! < newerFrom) end += BATCH_LENGTH;
  const batches = older.slice(HEADER_LENGTH, end).concat(newer.slice(HEADER_LENGTH));
  const kept = batches.slice(-REMEMBERED_BATCHES * BATCH_LENGTH);
  return newer.slice(0, HEADER_LENGTH).concat(kept) as ProducerEntry;
}

/** A copy with another time of the last append. */
export function appendedAt(entry: ProducerEntry, lastAppendMs: number): ProducerEntry {
  const copy = entry.slice() as ProducerEntry;
  copy[LAST_APPEND_MS] = lastAppendMs;
  return copy;
}

export function findBatch(
  entry: ProducerEntry,
  firstSequence: number,
  lastSequence: number,
): RememberedBatch | undefined {
  for (let at = HEADER_LENGTH; at < entry.length; at += BATCH_LENGTH) {
    if (entry[at + LAST_SEQUENCE] !== lastSequence) continue;
    const known = batchAt(entry, at);
    if (known.firstSequence === firstSequence) return known;
  }
  return undefined;
}

/** Sized once: a start makes millions of them. */
export function entryOf(state: ProducerState): ProducerEntry {
  const batches = state.batches.slice(-REMEMBERED_BATCHES);
  const entry = new Array<number>(HEADER_LENGTH + batches.length * BATCH_LENGTH) as ProducerEntry;
  entry[LAST_APPEND_MS] = state.lastAppendMs;
  entry[EPOCH] = state.epoch;
  entry[COORDINATOR_EPOCH] = state.coordinatorEpoch;
  entry[TXN_FIRST_OFFSET] = state.currentTxnFirstOffset;
  let at = HEADER_LENGTH;
  for (const batch of batches) {
    entry[at + LAST_SEQUENCE] = batch.lastSequence;
    entry[at + FIRST_OFFSET] = batch.firstOffset;
    entry[at + LAST_OFFSET] = batch.lastOffset;
    entry[at + TIMESTAMP_MS] = batch.timestampMs;
    at += BATCH_LENGTH;
  }
  return entry;
}

export function stateOf(id: ProducerId, entry: ProducerEntry): ProducerState {
  const [epoch, coordinatorEpoch, currentTxnFirstOffset, lastAppendMs] = entry;
  const batches: RememberedBatch[] = [];
  for (let at = HEADER_LENGTH; at < entry.length; at += BATCH_LENGTH)
    batches.push(batchAt(entry, at));
  return { id, epoch, batches, coordinatorEpoch, currentTxnFirstOffset, lastAppendMs };
}

function batchAt(entry: ProducerEntry, at: number): RememberedBatch {
  const lastSequence = entry[at + LAST_SEQUENCE]!;
  const firstOffset = entry[at + FIRST_OFFSET] as Offset;
  const lastOffset = entry[at + LAST_OFFSET] as Offset;
  const firstSequence = sequenceBefore(lastSequence, lastOffset - firstOffset);
  return {
    firstSequence,
    lastSequence,
    firstOffset,
    lastOffset,
    timestampMs: entry[at + TIMESTAMP_MS]!,
  };
}

/** The sequence `delta` steps before `sequence`. Sequences wrap from 2^31-1 to 0. */
export function sequenceBefore(sequence: number, delta: number): number {
  return sequence >= delta ? sequence - delta : sequence + (MAX_SEQUENCE + 1) - delta;
}

/** The offset of the first record of a batch. */
export const firstOffsetOf = (lastOffset: number, delta: number): Offset =>
  offset(lastOffset - delta);
