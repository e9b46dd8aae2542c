/** Two random words. */
export type HashSeed = readonly [number, number];

const rotate = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits));

/**
 * HalfSipHash-2-4, of which the whole state is the hash. A digest of `node:crypto` takes twenty
 * times as long for a short key.
 */
export function keyHash(key: Uint8Array, seed: HashSeed, into: Uint32Array): void {
  const { length } = key;
  let v0 = seed[0];
  let v1 = seed[1];
  let v2 = 0x6c796765 ^ seed[0];
  let v3 = 0x74656462 ^ seed[1];
  for (let at = 0; at <= length + 4; at += 4) {
    const isOver = at > length;
    let word = 0;
    if (at + 4 <= length) {
      word = key[at]! | (key[at + 1]! << 8) | (key[at + 2]! << 16) | (key[at + 3]! << 24);
    } else if (!isOver) {
      word = length << 24;
      for (let tail = at; tail < length; tail++) word |= key[tail]! << ((tail - at) * 8);
    }
    if (isOver) v2 ^= 0xff;
    else v3 ^= word;
    for (let round = isOver ? 4 : 2; round > 0; round--) {
      v0 = (v0 + v1) | 0;
      v1 = rotate(v1, 5) ^ v0;
      v0 = rotate(v0, 16);
      v2 = (v2 + v3) | 0;
      v3 = rotate(v3, 8) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = rotate(v3, 7) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = rotate(v1, 13) ^ v2;
      v2 = rotate(v2, 16);
    }
    if (isOver) break;
    v0 ^= word;
  }
  into[0] = v0;
  into[1] = v1;
  into[2] = v2;
  into[3] = v3;
}
