import { expect, test } from 'vitest';
import { groupMethods } from '../../../../../src/base/rpc/api/services.ts';

test('a commit keeps whether it has a leader epoch, also the first one', () => {
  const { request } = groupMethods.resetOffsets;
  const offset = { topic: 'käufe', partition: 1, offset: 2 ** 40, metadata: 'π' };
  const offsets = [{ ...offset, leaderEpoch: 0 }, offset];
  const decoded = request.decode(request.encode({ groupId: 'g', offsets }));
  expect(decoded).toEqual({ groupId: 'g', offsets });
  expect(decoded.offsets[1]!.leaderEpoch).toBeUndefined();
});
