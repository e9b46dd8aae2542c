import { expect, test } from 'vitest';
import { appliedState } from '../../../src/client/applied-state.ts';

const applied = (state, apply) => appliedState(state, apply(state), state);

test.each([
  [[], (list) => list.push(1)],
  [{ count: 0 }, (state) => state.count++],
  [new Set([1]), (set) => set.delete(1)],
  [{ byId: new Map() }, (state) => state.byId.set(1, 2)],
])('what a change in place returns by the way does not replace the state %j', (state, apply) => {
  expect(() => applied(state, apply)).toThrow('return the new state, or nothing');
});

test.each([
  [0, (count) => count + 1, 1],
  [null, () => true, true],
  [{ isOpen: true }, () => null, null],
  [new Map(), (map) => map.set(1, 2), new Map([[1, 2]])],
  [new Set(), (set) => new Set([...set, 1]), new Set([1])],
])('the state %j may be replaced', (state, apply, next) => {
  expect(applied(state, apply)).toEqual(next);
});
