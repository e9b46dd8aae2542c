import { type ByteReader, CorruptError } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import { type Arrivals, MAX_ARRIVALS } from '../arrivals.ts';
import { decodeChecked, encodeChecked } from './checked-file.ts';

/** count i8 | of each: offset i64, time i64 */
export function encodeArrivals(arrivals: Arrivals): Uint8Array {
  const out = new ByteWriter(1 + 16 * arrivals.length);
  out.int8(arrivals.length);
  for (const { fromOffset, timeMs } of arrivals) {
    out.int64(fromOffset);
    out.int64(timeMs);
  }
  return out.toBytes();
}

/** Throws `CorruptError`. */
export function decodeArrivals(reader: ByteReader): Arrivals {
  const length = reader.count(reader.int8(), 16);
  if (length > MAX_ARRIVALS) throw new CorruptError(`a log cannot have ${length} arrivals`);
  return Array.from({ length }, () => ({ fromOffset: reader.int64(), timeMs: reader.int64() }));
}

/**
 * The file `arrival-times`: the `Arrivals` of the logs that have any, by `idOf`.
 *
 *     count i32 | of each log: length i16, id, arrivals
 */
export const ARRIVALS_FILE = 'arrival-times';
const MAGIC = 0x56_52_56_41; // "VRVA"

export function encodeArrivalTimes(logs: ReadonlyMap<string, Arrivals>): Uint8Array {
  const out = new ByteWriter();
  out.int32(logs.size);
  for (const [id, arrivals] of logs) {
    out.int16(id.length);
    out.utf8(id);
    out.bytes(encodeArrivals(arrivals));
  }
  return encodeChecked(MAGIC, 1, out.toBytes());
}

/** Throws `CorruptError`. */
export function decodeArrivalTimes(bytes: Uint8Array): Map<string, Arrivals> {
  const reader = decodeChecked(MAGIC, 1, bytes);
  const length = reader.count(reader.int32(), 3);
  return new Map(
    Array.from({ length }, () => [reader.utf8(reader.int16()), decodeArrivals(reader)]),
  );
}
