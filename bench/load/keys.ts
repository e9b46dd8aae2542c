const KEY_BYTES = 8;

export const keyName = (number: number): string => `${number}`.padStart(KEY_BYTES, '0');

/**
 * Returns a function that gives the bytes of `count` keys in turn. They are made before the clock
 * starts.
 */
export function keysInTurn(count: number): () => Uint8Array {
  const names = Array.from({ length: count }, (_, number) => keyName(number));
  const bytes = new TextEncoder().encode(names.join(''));
  let next = 0;
  return () => {
    const at = (next++ % count) * KEY_BYTES;
    return bytes.subarray(at, at + KEY_BYTES);
  };
}
