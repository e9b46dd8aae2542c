import { expect, test } from 'vitest';
import { SocketReads } from '../../../../../src/base/rpc/grpc/socket-reads.ts';

const BYTES = 20_000;

/** Whether a read is freed of which the stream has got these ranges. */
function isFreed(...ranges: [number, number][]): boolean {
  const reads = new SocketReads();
  const buffer = new ArrayBuffer(BYTES);
  for (const [from, to] of ranges) reads.note(new Uint8Array(buffer, from, to - from));
  expect(buffer.detached).toBe(false);
  reads.note(new Uint8Array(100));
  return buffer.detached;
}

test('a read of one stream is freed when the next one comes', () => {
  expect(isFreed([0, BYTES])).toBe(true);
  expect(isFreed([9, 100], [109, BYTES - 9])).toBe(true);
});

test('a read stays if one byte of it may belong to another stream', () => {
  expect(isFreed([10, BYTES])).toBe(false);
  expect(isFreed([0, BYTES - 10])).toBe(false);
  expect(isFreed([0, 100], [110, 200], [209, BYTES])).toBe(false);
});
