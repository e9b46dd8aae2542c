import { CorruptError } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import { decodeChecked, encodeChecked } from './checked-file.ts';

/**
 * What is known of the deleted offsets. It says nothing once the log starts after `to`, so whatever
 * else raises the start need not know of it.
 *
 *     from i64 | to i64 | latest time i64, if it is known
 */
export interface HarmlessGap {
  /** The offsets from here on were deleted on purpose, or held only markers. */
  readonly from: number;
  /** Exclusive. */
  readonly to: number;
  /** The latest timestamp of all deleted records; -1 for none. */
  readonly latestMs?: number | undefined;
}

export const GAP_FILE = 'harmless-gap';
const MAGIC = 0x56_52_56_47; // "VRVG"

export function encodeGap({ from, to, latestMs }: HarmlessGap): Uint8Array {
  const out = new ByteWriter();
  out.int64(from);
  out.int64(to);
  if (latestMs !== undefined) out.int64(latestMs);
  return encodeChecked(MAGIC, 1, out.toBytes());
}

/** Undefined if it is damaged: the cause of the gap is then unknown. */
export function decodeGap(bytes: Uint8Array): HarmlessGap | undefined {
  try {
    const reader = decodeChecked(MAGIC, 1, bytes);
    const gap = { from: reader.int64(), to: reader.int64() };
    return reader.remaining > 0 ? { ...gap, latestMs: reader.int64() } : gap;
  } catch (error) {
    if (error instanceof CorruptError) return undefined;
    throw error;
  }
}
