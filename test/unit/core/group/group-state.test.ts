import { expect, test } from 'vitest';
import {
  emptyGroupState,
  groupIds,
  offsetsOf,
  replayGroupRecord,
} from '../../../../src/core/group/group-state.ts';

test('an offset is kept with all its fields, and its group goes with the last one', () => {
  const partition = { topic: 't', partition: 0 };
  const committed = {
    offset: 9,
    leaderEpoch: 1,
    metadata: 'm',
    committedMs: 7,
    expiresMs: 8,
    topicId: null,
  };
  const record = { type: 'offset', groupId: 'g', partition } as const;
  const state = replayGroupRecord(emptyGroupState, { ...record, committed });
  expect([...offsetsOf(state, 'g').values()]).toEqual([{ partition, ...committed }]);
  expect([...groupIds(state)]).toEqual(['g']);
  expect([...groupIds(replayGroupRecord(state, { ...record, committed: null }))]).toEqual([]);
});
