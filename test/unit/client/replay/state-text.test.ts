import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { revive, StateWriter } from '../../../../src/client/replay/state-text.ts';

function reloaded(state) {
  const writer = new StateWriter();
  const json = JSON.parse([...writer.chunks(state)].join(''));
  return writer.hasTags ? revive(json) : json;
}

test('any state of plain data, Maps, Sets, Dates, BigInts and bytes is loaded as it was', async () => {
  const anything = fc.anything({
    withMap: true,
    withSet: true,
    withBigInt: true,
    withTypedArray: true,
    withNullPrototype: true,
    maxDepth: 4,
    key: fc.constantFrom('a', '1', '$varve', 'value', '__proto__', 'constructor', 'toJSON'),
    values: [
      ...[fc.double(), fc.string({ unit: 'binary' }), fc.date({ noInvalidDate: true })],
      fc.constantFrom(null, undefined, true, /a/gi, Buffer.from('é'), new ArrayBuffer(2)),
    ],
  });
  await fc.assert(
    fc.property(anything, (state) => {
      // Unlike `toStrictEqual`, this tells a key named `constructor` from a class.
      expect(reloaded(state)).toSatisfy((loaded) => isDeepStrictEqual(loaded, state));
    }),
    { numRuns: 500 },
  );
});

test('what would be loaded differently is refused by its place', () => {
  const pages = new Map([['home', [new URL('http://localhost/')]]]);
  expect(() => reloaded({ pages })).toThrow('state.pages.get("home")[0] is of class URL');
  expect(() => reloaded({ 'a b': () => 1 })).toThrow('state["a b"] is a function');
  expect(() => reloaded({ price: { toJSON: () => '12' } })).toThrow('state.price.toJSON is a');
});

test('what cannot be saved is refused by its place', () => {
  const cycle = { list: [] };
  cycle.list.push(1, cycle);
  expect(() => reloaded(cycle)).toThrow('state.list[1] contains itself');
  expect(() => reloaded({ seen: new WeakSet() })).toThrow('state.seen is a WeakSet');
});

test('the deepest state that can be saved can be loaded', () => {
  let state = 0n;
  for (let depth = 0; depth < 4_000; depth++) state = { next: state };
  expect(reloaded(state)).toHaveProperty('next');
  expect(() => reloaded([state])).toThrow('has more than 4000 levels');
});

test.each([
  ['fake timers', () => vi.useFakeTimers()],
  ['a set time', () => vi.setSystemTime(5)],
])('a Date stays a Date under %s', (_, fake) => {
  fake();
  try {
    expect(reloaded([new Date(7)])).toEqual([new Date(7)]);
  } finally {
    vi.useRealTimers();
  }
});

test('an object in two places is loaded as one', () => {
  const [ann, since, tags] = [{ visits: 1n }, new Date(7), new Set([undefined, /a/])];
  const state = reloaded({
    tags,
    byId: new Map([
      [1, { since, tags }],
      [2, ann],
    ]),
    again: [ann, since, tags],
  });
  expect(state.again).toEqual([ann, since, tags]);
  expect(state.again[0]).toBe(state.byId.get(2));
  expect(state.again[1]).toBe(state.byId.get(1).since);
  expect(state.again[2]).toBe(state.tags);
});
