/** A byte for compression, and four for the length. */
const PREFIX_BYTES = 5;

/** Returns a function that takes each piece of a gRPC stream, and says how many messages it begins. */
export function messageCounter(): (piece: Uint8Array) => number {
  let prefixBytes = 0;
  /** Of the message; while its prefix arrives, the length so far. */
  let bytesLeft = 0;
  return (piece) => {
    let count = 0;
    for (let at = 0; at < piece.length;) {
      if (prefixBytes < PREFIX_BYTES) {
        if (prefixBytes++ === 0) count++;
        else bytesLeft = bytesLeft * 256 + piece[at]!;
        at++;
      } else {
        const skipped = Math.min(bytesLeft, piece.length - at);
        at += skipped;
        bytesLeft -= skipped;
      }
      if (prefixBytes === PREFIX_BYTES && bytesLeft === 0) prefixBytes = 0;
    }
    return count;
  };
}
