import { expect, test } from 'vitest';
import { MemberState } from '../../../../src/client/group/member-state.ts';

const assignment = (...indexes) =>
  indexes.map((partition) => ({
    topic: 't',
    topicId: 'i',
    partition,
    committedOffset: 0,
    committedMetadata: '',
  }));

/** Carries out steps as the shell does, until there is none. */
function stepsOf(state) {
  const steps = [];
  for (let step = state.nextStep(); step !== undefined; step = state.nextStep()) {
    const { kind, partitions = [] } = step;
    steps.push(`${kind} ${partitions.map(({ partition }) => partition)}`.trim());
    if (kind === 'end') break;
    if (kind === 'join') state.joined();
    if (kind === 'acquire') state.start(state.hold(partitions, []));
    state.stepDone();
  }
  return steps;
}

/** A member with partitions 0 and 1 that works on a record of partition 1. */
function working() {
  const state = new MemberState({ isManual: false, dropFetched() {} });
  state.loopBegan('in order');
  expect(stepsOf(state)).toEqual(['join']);
  state.assigned(assignment(0, 1));
  expect(stepsOf(state)).toEqual(['acquire 0,1', 'confirm 0,1']);
  const work = { held: state.held.get('t', 1), offsets: [0] };
  work.held.handOut(0);
  expect(state.beginWork(work)).toBe(true);
  return { state, work };
}

test.each([
  [
    'a rebalance',
    (state) => state.assigned(assignment(0, 2)),
    ['release 1', 'acquire 2', 'confirm 0,2'],
  ],
  ['an expulsion', (state) => state.sessionEnded(), ['release 0,1', 'join']],
  ['close', (state) => state.close(), ['leave 0,1', 'end']],
])('%s waits for the work that runs, and lets none begin', (_, happen, steps) => {
  const { state, work } = working();
  work.held.handOut(1);
  happen(state);
  expect(state.beginWork({ ...work, offsets: [1] })).toBe(false);
  expect(stepsOf(state)).toEqual([]);
  state.endWork(work, true);
  expect(stepsOf(state)).toEqual(steps);
});

test('a partition that comes back before it was released is simply read on', () => {
  const { state, work } = working();
  state.assigned(assignment(0));
  state.assigned(assignment(0, 1));
  expect([stepsOf(state), work.held.isPaused]).toEqual([['confirm 0,1'], false]);
});

test('a partition that comes back while it is released begins at the last commit', () => {
  const { state, work } = working();
  state.endWork(work, true);
  state.assigned(assignment(0));
  expect(state.nextStep().kind).toBe('release');
  state.assigned(assignment(0, 1));
  expect(work.held.isPaused).toBe(true);
  work.held.stored = { offset: 1, metadata: '' };
  state.stepDone();
  expect([stepsOf(state), state.held.get('t', 1).position]).toEqual([
    ['acquire 1', 'confirm 0,1'],
    1,
  ]);
});

test('a member rests only after a loop, and joins with the next one', () => {
  const { state, work } = working();
  state.endWork(work, true);
  state.rest();
  expect(stepsOf(state)).toEqual([]);
  state.loopEnded();
  state.rest();
  expect(stepsOf(state)).toEqual(['leave 0,1']);
  state.loopBegan('concurrent');
  expect(stepsOf(state)).toEqual(['join']);
});
