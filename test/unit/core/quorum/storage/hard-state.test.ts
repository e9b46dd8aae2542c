import { expect, test } from 'vitest';
import { ByteReader, CorruptError } from '../../../../../src/base/codec/reader.ts';
import { ByteWriter } from '../../../../../src/base/codec/writer.ts';
import { leaderEpoch, nodeId } from '../../../../../src/base/model/ids.ts';
import {
  INITIAL_HARD_STATE,
  readHardState,
  type StoredHardState,
  writeHardState,
} from '../../../../../src/core/quorum/storage/hard-state.ts';

const state: StoredHardState = {
  epoch: leaderEpoch(5),
  votedFor: { id: nodeId(2), directoryId: 'dir' },
  batch: 9,
  last: { index: 7, epoch: leaderEpoch(4) },
  changedFrom: 6,
};
const written = (one: StoredHardState): Uint8Array => {
  const out = new ByteWriter();
  writeHardState(out, one);
  return out.toBytes();
};
const read = (hex: string): StoredHardState =>
  readHardState(new ByteReader(new Uint8Array(Buffer.from(hex, 'hex'))));

test('a hard state comes back from its bytes', () => {
  for (const one of [state, { ...state, votedFor: null }, INITIAL_HARD_STATE]) {
    expect(readHardState(new ByteReader(written(one)))).toEqual(one);
  }
});

test('the layout of a hard state does not change', () => {
  const numbers = ['fffffffe', '00000005', '0000000000000009', '0000000000000007', '00000004'];
  expect(Buffer.from(written(state)).toString('hex')).toBe(
    [...numbers, '0000000000000006', '00000002', '0003', '646972'].join(''),
  );
});

test('what is of another format is refused', () => {
  expect(() => read('fffffffd')).toThrow('format -3 of the hard state is not known');
  expect(() => read('00000005')).toThrow('format 5 of the hard state is not known');
  expect(() => read('fffffffe00')).toThrow(CorruptError);
  const nameless = written({ ...state, votedFor: { id: nodeId(2), directoryId: '' } });
  expect(() => readHardState(new ByteReader(nameless))).toThrow('names no directory');
});
