import { expect, test } from 'vitest';
import { MessageAssembler } from '../../../../../src/base/rpc/grpc/message-assembler.ts';

const framed = (flag, text) => Buffer.from([flag, 0, 0, 0, text.length, ...Buffer.from(text)]);

test('messages come out whole, wherever two cuts fall', () => {
  const messages = [framed(0, ''), framed(0, 'a'), framed(1, 'the largest'), framed(0, '')];
  const all = Buffer.concat(messages);
  for (let first = 0; first <= all.length; first++) {
    for (let second = first; second <= all.length; second++) {
      const assembler = new MessageAssembler(11);
      const pieces = [all.subarray(0, first), all.subarray(first, second), all.subarray(second)];
      expect(pieces.flatMap((piece) => assembler.write(piece))).toEqual(messages);
    }
  }
});

test('a message beyond the limit is refused by its frame alone', () => {
  expect(() => new MessageAssembler(11).write(Buffer.from([0, 0, 0, 0, 12]))).toThrow(
    'a message of 12 bytes is larger than the 11 that are accepted',
  );
});
