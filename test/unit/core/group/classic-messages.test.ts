import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import {
  refusedJoin,
  refusedSync,
  unknownGroup,
} from '../../../../src/core/group/classic-messages.ts';

test('who is refused hears why, and nothing that looks like a part in the group', () => {
  expect(refusedJoin(Errors.FENCED_INSTANCE_ID, 'm')).toMatchObject({
    error: Errors.FENCED_INSTANCE_ID,
    memberId: 'm',
    generation: -1,
    leaderId: '',
    members: [],
  });
  expect(refusedSync(Errors.ILLEGAL_GENERATION).assignment).toHaveLength(0);
});

test('a group that nobody knows is dead, unless somebody else may know it', () => {
  expect(unknownGroup('g')).toMatchObject({ error: Errors.NONE, groupId: 'g', state: 'Dead' });
  expect(unknownGroup('g', Errors.NOT_COORDINATOR)).toMatchObject({
    error: Errors.NOT_COORDINATOR,
    state: '',
  });
});
