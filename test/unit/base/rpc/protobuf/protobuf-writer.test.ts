import { expect, test } from 'vitest';
import { AssertionError } from '../../../../../src/base/model/assert.ts';
import * as fieldSizes from '../../../../../src/base/rpc/protobuf/field-sizes.ts';
import { ProtobufReader } from '../../../../../src/base/rpc/protobuf/protobuf.ts';
import { Layout, ProtobufWriter } from '../../../../../src/base/rpc/protobuf/protobuf-writer.ts';
import { bytes } from '../transport-world.ts';

const TAG = 1 << 3;
const sizes = { ...fieldSizes };

/** One field, by a method of the writer and the function for its size. */
function encode(method: string, value: unknown): Uint8Array {
  const writer = new ProtobufWriter(sizes[`${method}Size`](value));
  writer[method](TAG, value);
  return writer.finish();
}

test('integers of every size are read as they were written', () => {
  for (let power = 0; power <= 53; power++) {
    for (const near of [2 ** power - 1, 2 ** power, 2 ** power + 1]) {
      for (const value of [near, -near]) {
        if (!Number.isSafeInteger(value) || value === 0) continue;
        const back = new ProtobufReader(encode('integer', value));
        expect(back.tag()).toBe(TAG);
        expect(back.int64()).toBe(value);
        expect(back.hasMore).toBe(false);
      }
    }
  }
});

test.each(['a', 'é', '€', '😀', 'a😀é', '\ud800', '\ud800a', 'a\udc00', '\ud800\ud800\udc00'])(
  'the size of %j is reckoned',
  (text) => {
    const back = new ProtobufReader(encode('text', text));
    back.tag();
    expect(back.text()).toBe(text.toWellFormed());
  },
);

test.each([
  ['integer', 'presentInteger', 0],
  ['bool', 'presentBool', false],
  ['text', 'presentText', ''],
  ['bytes', 'presentBytes', bytes()],
])('%s leaves out the default value, and %s does not', (plain, present, value) => {
  expect(encode(plain, value)).toEqual(bytes());
  expect(encode(present, value)).toEqual(bytes(TAG, 0));
  for (const method of [plain, present, 'packed']) {
    expect(encode(method, undefined)).toEqual(bytes());
    expect(encode(method, null)).toEqual(bytes());
  }
});

test('the length of an inner message counts the pieces that are shared', () => {
  const shared = new Uint8Array(200).fill(7);
  const field = [shared, bytes(9)];
  const layout = new Layout((piece) => piece === shared);
  const writer = new ProtobufWriter(layout.inner(layout.reserve(), layout.pieces(field)), layout);
  writer.begin(TAG);
  writer.pieces(TAG, field);
  const pieces = writer.finishPieces();
  expect(pieces).toEqual([bytes(TAG, 204, 1, TAG, 201, 1), shared, bytes(9)]);
  expect(pieces[1]).toBe(shared);
});

test('memory that was not written is never sent', () => {
  expect(() => new ProtobufWriter(1).finish()).toThrow(AssertionError);
});

test.each([2 ** 53, Number.NaN, 1.5, Number.POSITIVE_INFINITY])('%d is not written', (value) => {
  expect(() => encode('integer', value)).toThrow(AssertionError);
  expect(() => encode('packed', [value])).toThrow(AssertionError);
});
