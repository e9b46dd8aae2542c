// The payload of an age file (https://c2sp.org/age): blocks that are sealed one by one. The library
// cannot begin in the middle of a file, and its cipher is JavaScript.
import { createCipheriv, createDecipheriv, type KeyObject } from 'node:crypto';
import { nextTurn } from '../env/abortable.ts';
import type { Timers } from '../env/ports.ts';

export const BLOCK_BYTES: number = 64 * 1024;
export const TAG_BYTES = 16;
export const SEALED_BLOCK_BYTES: number = BLOCK_BYTES + TAG_BYTES;
const CIPHER = 'chacha20-poly1305';
const CIPHER_OPTIONS = { authTagLength: TAG_BYTES };
/** About a millisecond of work. */
const BLOCKS_PER_TURN = 8;

/** Blocks that follow each other in a file. */
export interface SealedBlocks {
  readonly bytes: Uint8Array;
  /** The number of the first in its file. */
  readonly first: number;
  readonly endsFile: boolean;
}

export const plainLength = (sealedLength: number): number =>
  Math.max(0, sealedLength - TAG_BYTES * Math.ceil(sealedLength / SEALED_BLOCK_BYTES));

/** The whole file: the header, and the sealed blocks. */
export async function sealBlocks(
  header: Uint8Array,
  plain: Uint8Array,
  key: KeyObject,
  timers: Timers,
): Promise<Uint8Array> {
  const count = Math.max(1, Math.ceil(plain.length / BLOCK_BYTES));
  const file = Buffer.allocUnsafeSlow(header.length + plain.length + count * TAG_BYTES);
  file.set(header);
  for (let n = 0, at = header.length; n < count; n++) {
    if (n > 0 && n % BLOCKS_PER_TURN === 0) await nextTurn(timers);
    const cipher = createCipheriv(CIPHER, key, nonceOf(n, n === count - 1), CIPHER_OPTIONS);
    at += cipher.update(plain.subarray(n * BLOCK_BYTES, (n + 1) * BLOCK_BYTES)).copy(file, at);
    cipher.final();
    at += cipher.getAuthTag().copy(file, at);
  }
  return file;
}

/** Undefined if a block is damaged or out of place, or the file is cut short. */
export async function openBlocks(
  { bytes, first, endsFile }: SealedBlocks,
  key: KeyObject,
  timers: Timers,
): Promise<Uint8Array | undefined> {
  const count = Math.ceil(bytes.length / SEALED_BLOCK_BYTES);
  // Even an empty file has a block.
  if (first + count === 0) return undefined;
  const plain = Buffer.allocUnsafeSlow(plainLength(bytes.length));
  for (let n = 0; n < count; n++) {
    if (n > 0 && n % BLOCKS_PER_TURN === 0) await nextTurn(timers);
    const sealed = bytes.subarray(n * SEALED_BLOCK_BYTES, (n + 1) * SEALED_BLOCK_BYTES);
    const block = openBlock(sealed, key, nonceOf(first + n, endsFile && n === count - 1));
    if (block === undefined || (block.length === 0 && first + n > 0)) return undefined;
    block.copy(plain, n * BLOCK_BYTES);
  }
  return plain;
}

function openBlock(sealed: Uint8Array, key: KeyObject, nonce: Uint8Array): Buffer | undefined {
  const decipher = createDecipheriv(CIPHER, key, nonce, CIPHER_OPTIONS);
  try {
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
    const block = decipher.update(sealed.subarray(0, -TAG_BYTES));
    decipher.final();
    return block;
  } catch {
    return undefined;
  }
}

/** The block's number in 11 bytes, and a flag. */
function nonceOf(block: number, isLast: boolean): Uint8Array {
  const nonce = Buffer.alloc(12);
  nonce.writeUInt32BE(block, 7);
  nonce[11] = isLast ? 1 : 0;
  return nonce;
}
