import { expect, test } from 'vitest';
import { offset } from '../../../../../src/base/model/ids.ts';
import { OffsetMap } from '../../../../../src/core/log/compaction/offset-map.ts';

const key = (text: string): Uint8Array => Buffer.from(text);

test('the map knows the newest offset of each key, however many there are', () => {
  const map = new OffsetMap(1 << 20, offset(100), [1, 2]);
  for (let round = 0; round < 2; round++) {
    for (let at = 0; at < 5000; at++) {
      expect(map.put(key(`key ${at}`), offset(100 + round * 5000 + at))).toBe(true);
    }
  }
  expect(map.size).toBe(5000);
  for (let at = 0; at < 5000; at++) expect(map.newest(key(`key ${at}`))).toBe(5100 + at);
  expect(map.newest(key('another'))).toBe(-1);
});

test('keys that differ in length or in one bit are different keys', () => {
  const map = new OffsetMap(1 << 16, offset(0), [1, 2]);
  const keys = Array.from({ length: 12 }, (_, length) => new Uint8Array(length));
  for (let bit = 0; bit < 88; bit++) {
    const flipped = new Uint8Array(11);
    flipped[bit >> 3]! |= 1 << (bit & 7);
    keys.push(flipped);
  }
  for (const [at, each] of keys.entries()) map.put(each, offset(at));
  expect(keys.map((each) => map.newest(each))).toEqual(keys.map((_, at) => at));
});

test('a full map refuses new keys, and still takes newer offsets of those it has', () => {
  const map = new OffsetMap(2000, offset(0), [1, 2]);
  let count = 0;
  while (map.put(key(`${count}`), offset(count))) count++;
  // An entry takes 20 bytes, and a quarter of the places stays free.
  expect(count).toBe(75);
  expect(map.put(key('0'), offset(99))).toBe(true);
  expect(map.newest(key('0'))).toBe(99);
  expect(map.newest(key(`${count}`))).toBe(-1);
});

test('an offset too far from the first one does not fit', () => {
  const map = new OffsetMap(2000, offset(5), [1, 2]);
  expect(map.put(key('a'), offset(5 + 2 ** 32 - 2))).toBe(true);
  expect(map.newest(key('a'))).toBe(5 + 2 ** 32 - 2);
  expect(map.put(key('b'), offset(5 + 2 ** 32 - 1))).toBe(false);
});

test('a map that is sized for a number of keys takes them all', () => {
  for (let count = 0; count < 30; count++) {
    const map = new OffsetMap(OffsetMap.bytesFor(count), offset(0), [1, 2]);
    for (let at = 0; at < count; at++) expect(map.put(key(`${at}`), offset(at))).toBe(true);
  }
});
