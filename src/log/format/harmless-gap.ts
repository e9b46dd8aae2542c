import { CorruptError } from '../../codec/reader.ts';
import { ByteWriter } from '../../codec/writer.ts';
import { decodeChecked, encodeChecked } from './checked-file.ts';

/**
 * Offsets that were deleted on purpose, or held only markers. It says nothing once the log starts
 * after `to`, so whatever else raises the start need not know of it.
 *
 *     from i64 | to i64
 */
export interface HarmlessGap {
  readonly from: number;
  /** Exclusive. */
  readonly to: number;
}

export const GAP_FILE = 'harmless-gap';
const MAGIC = 0x56_52_56_47; // "VRVG"

export function encodeGap({ from, to }: HarmlessGap): Uint8Array {
  const out = new ByteWriter();
  out.int64(from);
  out.int64(to);
  return encodeChecked(MAGIC, 1, out.toBytes());
}

/** Undefined if it is damaged: the cause of the gap is then unknown. */
export function decodeGap(bytes: Uint8Array): HarmlessGap | undefined {
  try {
    const reader = decodeChecked(MAGIC, 1, bytes);
    return { from: reader.int64(), to: reader.int64() };
  } catch (error) {
    if (error instanceof CorruptError) return undefined;
    throw error;
  }
}
