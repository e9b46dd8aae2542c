import { crc32c } from '../../../../base/codec/crc32c.ts';
import { ByteReader, CorruptError, corruptIfBroken } from '../../../../base/codec/reader.ts';
import { ByteWriter } from '../../../../base/codec/writer.ts';
import { offset, producerId } from '../../../../base/model/ids.ts';
import { decodeChecked, encodeChecked } from '../../format/checked-file.ts';
import type { Abort } from './abort-list.ts';
import {
  firstOffsetOf,
  type ProducerState,
  type RememberedBatch,
  sequenceBefore,
} from './producer-entry.ts';

/**
 * Two files with the state of a partition's producers at an offset.
 *
 * `.snapshot` has Kafka's format and keeps only the newest batch of each producer:
 *
 *     version i16 = 1 | crc u32 (CRC-32C of what follows) | count i32 | per producer:
 *     producer id i64 | epoch i16 | last sequence i32 | last offset i64 | offset delta i32 |
 *     timestamp i64 | coordinator epoch i32 | first offset of the open transaction i64
 *
 * `.producers` is Varve's own and keeps all remembered batches, in the format of `checked-file.ts`:
 *
 *     count i32 | per producer: producer id i64 | epoch i16 | coordinator epoch i32 |
 *     first offset of the open transaction i64 | last append i64 | batches i8 | per batch:
 *     last sequence i32 | last offset i64 | offset delta i32 | timestamp i64
 *
 * Version 2, which only a log with aborted transactions writes, goes on with
 *
 *     offset of the snapshot with the earlier aborts i64 (-1: none) | count i32 | per abort:
 *     producer id i64 | first offset i64 | marker offset i64
 *
 * A producer that was parked may have several entries, the newest last.
 */
const KAFKA_VERSION = 1;
const KAFKA_ENTRY_BYTES = 46;
const KAFKA_CRC_END = 6;

const OWN_MAGIC = 0x56_52_56_50; // "VRVP"
const OWN_VERSION = 2;
const ABORT_BYTES = 24;
const OWN_ENTRY_BYTES = 31;
const BATCH_BYTES = 24;

/** Writes one file, a producer at a time. */
export interface ProducerEncoder {
  add(state: ProducerState): void;
  finish(): Uint8Array;
}

/** The aborts in one `.producers` file. */
export interface SavedAborts {
  /** The snapshot at this offset has the aborts before it; -1 if this one has all. */
  readonly earlierAt: number;
  readonly aborts: readonly Abort[];
}

export interface SavedProducers extends SavedAborts {
  /** Oldest first. */
  readonly states: Iterable<ProducerState>;
}

export const NO_ABORTS: SavedAborts = { earlierAt: -1, aborts: [] };

export function kafkaEncoder(expectedCount: number): ProducerEncoder {
  const out = new ByteWriter(10 + expectedCount * KAFKA_ENTRY_BYTES);
  let count = 0;
  out.int16(KAFKA_VERSION);
  out.uint32(0);
  out.int32(0);
  return {
    add(state) {
      const last = state.batches.at(-1);
      count++;
      out.int64(state.id);
      out.int16(state.epoch);
      out.int32(last?.lastSequence ?? -1);
      out.int64(last?.lastOffset ?? -1);
      out.int32(last === undefined ? 0 : last.lastOffset - last.firstOffset);
      out.int64(state.lastAppendMs);
      out.int32(state.coordinatorEpoch);
      out.int64(state.currentTxnFirstOffset);
    },
    finish() {
      const bytes = out.toBytes();
      out.setInt32(KAFKA_CRC_END, count);
      // The writer can only overwrite signed fields. The bits are the same.
      out.setInt32(2, crc32c(bytes.subarray(KAFKA_CRC_END)) | 0);
      return bytes;
    },
  };
}

export function ownEncoder(
  expectedCount: number,
  { earlierAt, aborts }: SavedAborts = NO_ABORTS,
): ProducerEncoder {
  const out = new ByteWriter(1024 + expectedCount * (OWN_ENTRY_BYTES + BATCH_BYTES));
  let count = 0;
  out.int32(0);
  return {
    add(state) {
      count++;
      out.int64(state.id);
      out.int16(state.epoch);
      out.int32(state.coordinatorEpoch);
      out.int64(state.currentTxnFirstOffset);
      out.int64(state.lastAppendMs);
      out.int8(state.batches.length);
      for (const batch of state.batches) {
        out.int32(batch.lastSequence);
        out.int64(batch.lastOffset);
        out.int32(batch.lastOffset - batch.firstOffset);
        out.int64(batch.timestampMs);
      }
    },
    finish() {
      out.setInt32(0, count);
      if (earlierAt < 0 && aborts.length === 0) return encodeChecked(OWN_MAGIC, 1, out.toBytes());
      out.int64(earlierAt);
      out.int32(aborts.length);
      for (const abort of aborts) {
        out.int64(abort.producerId);
        out.int64(abort.firstOffset);
        out.int64(abort.markerOffset);
      }
      return encodeChecked(OWN_MAGIC, OWN_VERSION, out.toBytes());
    },
  };
}

/** Decodes a `.producers` file. Throws `CorruptError`. */
export function decodeOwnProducers(bytes: Uint8Array): SavedProducers {
  const reader = decodeChecked(OWN_MAGIC, OWN_VERSION, bytes);
  const count = reader.count(reader.int32(), OWN_ENTRY_BYTES);
  const content = bytes.subarray(bytes.length - reader.remaining);
  // The producers are checked now, and decoded again one by one: all of them may not fit the heap.
  for (let i = 0; i < count; i++) corruptIfBroken(() => decodeOwnProducer(reader));
  return {
    states: {
      *[Symbol.iterator]() {
        const again = new ByteReader(content);
        for (let i = 0; i < count; i++) yield decodeOwnProducer(again);
      },
    },
    ...(reader.remaining === 0 ? NO_ABORTS : corruptIfBroken(() => decodeAborts(reader))),
  };
}

function decodeAborts(reader: ByteReader): SavedAborts {
  const earlierAt = reader.int64();
  const aborts = Array.from({ length: reader.count(reader.int32(), ABORT_BYTES) }, () => ({
    producerId: producerId(reader.int64()),
    firstOffset: offset(reader.int64()),
    markerOffset: offset(reader.int64()),
  }));
  return { earlierAt, aborts };
}

function decodeOwnProducer(reader: ByteReader): ProducerState {
  const state = {
    id: producerId(reader.int64()),
    epoch: reader.int16(),
    coordinatorEpoch: reader.int32(),
    currentTxnFirstOffset: reader.int64(),
    lastAppendMs: reader.int64(),
    batches: [] as RememberedBatch[],
  };
  const batches = reader.count(reader.int8(), BATCH_BYTES);
  for (let b = 0; b < batches; b++) state.batches.push(decodeBatch(reader));
  return state;
}

function decodeBatch(reader: ByteReader): RememberedBatch {
  const lastSequence = reader.int32();
  const lastOffset = reader.int64();
  const delta = reader.int32();
  return {
    firstSequence: sequenceBefore(lastSequence, delta),
    lastSequence,
    firstOffset: firstOffsetOf(lastOffset, delta),
    lastOffset: offset(lastOffset),
    timestampMs: reader.int64(),
  };
}

/**
 * Decodes a Kafka `.snapshot` file, with at most one batch for each producer. Throws
 * `CorruptError`.
 */
export function decodeKafkaProducers(bytes: Uint8Array): ProducerState[] {
  const reader = new ByteReader(bytes);
  const version = reader.int16();
  if (version !== KAFKA_VERSION) throw new CorruptError(`version ${version} is not known`);
  const crc = reader.uint32();
  if (crc32c(bytes.subarray(KAFKA_CRC_END)) !== crc) {
    throw new CorruptError('the file fails its checksum');
  }
  const count = reader.count(reader.int32(), KAFKA_ENTRY_BYTES);
  const states: ProducerState[] = [];
  for (let i = 0; i < count; i++) {
    states.push(corruptIfBroken(() => decodeKafkaProducer(reader)));
  }
  return states;
}

function decodeKafkaProducer(reader: ByteReader): ProducerState {
  const id = producerId(reader.int64());
  const epoch = reader.int16();
  const lastSequence = reader.int32();
  const lastOffset = reader.int64();
  const delta = reader.int32();
  const timestampMs = reader.int64();
  const batch = (): RememberedBatch => ({
    firstSequence: sequenceBefore(lastSequence, delta),
    lastSequence,
    firstOffset: firstOffsetOf(lastOffset, delta),
    lastOffset: offset(lastOffset),
    timestampMs,
  });
  return {
    id,
    epoch,
    batches: lastSequence < 0 ? [] : [batch()],
    lastAppendMs: timestampMs,
    coordinatorEpoch: reader.int32(),
    currentTxnFirstOffset: reader.int64(),
  };
}
