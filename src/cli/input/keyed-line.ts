/** A line that cannot be a record. The message goes on after "line 7 ". */
export class LineError extends Error {
  override readonly name = 'LineError';
}

/** Key and value of a record that a line of text stands for. */
interface KeyedLine {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array;
}

/** Splits a line before and after the first separator; throws `LineError` if there is none. */
export function splitKey(line: Uint8Array, separator: Uint8Array): KeyedLine {
  const at = Buffer.from(line.buffer, line.byteOffset, line.length).indexOf(separator);
  if (at < 0) {
    const text = JSON.stringify(Buffer.from(separator).toString());
    throw new LineError(`has no separator ${text} between key and value`);
  }
  return { key: line.subarray(0, at), value: line.subarray(at + separator.length) };
}
