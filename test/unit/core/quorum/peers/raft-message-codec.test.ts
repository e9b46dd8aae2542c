import { expect, test } from 'vitest';
import { leaderEpoch } from '../../../../../src/base/model/ids.ts';
import {
  fromRaftFields,
  toRaftFields,
} from '../../../../../src/core/quorum/peers/raft-message-codec.ts';
import type { RaftMessage } from '../../../../../src/core/raft/messages.ts';

// All kinds, against protobufjs, in test/property/peer-frames.test.ts.

const epoch = leaderEpoch(2);
const append: RaftMessage = {
  kind: 'append',
  epoch,
  prev: { index: 4, epoch },
  commitIndex: 3,
  entries: [
    { kind: 'empty', index: 5, epoch },
    { kind: 'command', index: 6, epoch, bytes: Uint8Array.of(1) },
  ],
};

test('entries travel without their index and have it again', () => {
  const fields = toRaftFields(append);
  expect(fields.append!.entries[1]).not.toHaveProperty('index');
  expect(fromRaftFields(fields)).toEqual(append);
});

test('no part is no message', () => {
  expect(fromRaftFields({ vote: undefined })).toBeUndefined();
});

test('an entry of a kind that is not known is refused, not passed over', () => {
  const entry = { kind: 3, epoch, command: new Uint8Array(0), configuration: undefined };
  const fields = { append: { ...append, entries: [entry] } };
  expect(() => fromRaftFields(fields)).toThrow('entry 5 is of kind 3, which is not known');
});
