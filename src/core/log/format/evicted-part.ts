import { corruptIfBroken } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import { type Offset, offset } from '../../../base/model/ids.ts';
import { decodeChecked, encodeChecked } from './checked-file.ts';
import { decodeEpochs, type EpochStart, encodeEpochs } from './leader-epochs.ts';

/** The records of a log that only the bucket has. */
export interface EvictedPart {
  readonly logStartOffset: Offset;
  /** Exclusive. A segment begins here. */
  readonly evictedTo: Offset;
  readonly epochs: readonly EpochStart[];
}

/**
 * Repeats a part of the checkpoint in the folder of the partition. Without its checkpoint a log
 * would begin at its first segment, and as a leader it would delete all that the bucket has before.
 *
 *     log start i64 | evicted to i64 | epochs
 */
export const EVICTED_FILE = 'evicted-part';
const MAGIC = 0x56_52_56_45; // "VRVE"

export function encodeEvictedPart({ logStartOffset, evictedTo, epochs }: EvictedPart): Uint8Array {
  const out = new ByteWriter();
  out.int64(logStartOffset);
  out.int64(evictedTo);
  encodeEpochs(out, epochs);
  return encodeChecked(MAGIC, 1, out.toBytes());
}

/** Throws `CorruptError`. */
export function decodeEvictedPart(bytes: Uint8Array): EvictedPart {
  const reader = decodeChecked(MAGIC, 1, bytes);
  return corruptIfBroken(() => ({
    logStartOffset: offset(reader.int64()),
    evictedTo: offset(reader.int64()),
    epochs: decodeEpochs(reader),
  }));
}
