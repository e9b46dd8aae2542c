import { expect, test } from 'vitest';
import { messageCounter } from '../../../../bench/run/message-counter.ts';

function framed(length: number): Buffer {
  const frame = Buffer.alloc(5 + length, 0);
  frame.writeUInt32BE(length, 1);
  return frame;
}

test.each([1, 2, 7, 300, 1e6])('messages are counted in pieces of %i bytes', (size) => {
  const stream = Buffer.concat([0, 3, 0, 70_000, 256, 1].map(framed));
  const count = messageCounter();
  let total = 0;
  for (let at = 0; at < stream.length; at += size) total += count(stream.subarray(at, at + size));
  expect(total).toBe(6);
});
