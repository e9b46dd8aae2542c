import { expect, test } from 'vitest';
import { Backlog } from '../../../../../src/base/rpc/memory/backlog.ts';
import { brokerWorld } from '../../../../support/client-world.ts';
import { memoryOf } from '../../../../support/listen-options.ts';

const MB = 1e6;

async function world(limitBytes: number) {
  const { env, pass } = await brokerWorld();
  const memory = memoryOf(limitBytes, env.timers);
  const ended: string[] = [];
  /** The first letter of its name is its owner. */
  const backlog = (kind, name: string, bytes: number) => {
    const end = () => ended.push(name);
    const made = new Backlog(memory, kind, () => [name[0]], end);
    made.add(bytes);
    made.enforce();
    return made;
  };
  return { memory, pass, ended, backlog };
}

test('reads stop first, then requests that run, and then bytes that arrive', () => {
  const memory = memoryOf(80);
  expect([memory.tryTake(50), memory.mayRead(0), memory.mayRead(1)]).toEqual([true, true, false]);
  expect([11, 10].map((bytes) => memory.tryTake(bytes))).toEqual([false, true]);
  expect([11, 10].map((bytes) => memory.tryHold(bytes))).toEqual([false, true]);
  memory.give(70);
  expect(() => memory.give(1)).toThrow('only what was taken is given back');
});

test('a request that is larger than the whole limit runs alone', () => {
  const memory = memoryOf(100);
  expect([memory.tryTake(500), memory.tryTake(1)]).toEqual([true, false]);
});

test('the line serves keys round-robin, and passes those that cannot begin', async () => {
  const { memory, pass } = await world(80);
  const told: string[] = [];
  const wait = (name: string, bytes: number, maxMs?: number) =>
    memory.wait({
      key: name[0],
      maxMs,
      tryBegin: () => memory.tryTake(bytes),
      proceed: (hasBegun) => told.push(hasBegun ? name : `${name} gives up`),
    });
  memory.hold(60);
  wait('x', 50, 1_000);
  for (const name of ['a1', 'a2', 'a3', 'b1']) wait(name, 10);
  wait('gone', 1)();
  memory.give(30);
  await pass(1);
  expect(told.splice(0)).toEqual(['a1', 'b1', 'a2']);
  await pass(1_000);
  expect(told).toEqual(['x gives up']);
});

test('the owner of most loses its oldest, also for the response of another', async () => {
  const { ended, backlog } = await world(160 * MB);
  backlog('unsent', 'a1', 20 * MB);
  for (const name of ['b1', 'b2', 'b3', 'b4', 'b5', 'b6']) backlog('unsent', name, 20 * MB);
  backlog('unsent', 'c1', 20 * MB);
  expect(ended).toEqual(['b1', 'b2']);
});

test('one response may be larger than the part for responses, and not than the whole', async () => {
  const { ended, backlog } = await world(80 * MB);
  backlog('unsent', 'a1', 70 * MB);
  backlog('unsent', 'b1', MB);
  expect(ended).toEqual([]);
  backlog('unread', 'c1', 10 * MB);
  expect(ended).toEqual(['a1']);
});

test('clients that read nothing leave room for writers, and soon for readers', async () => {
  const { memory, backlog, ended, pass } = await world(80 * MB);
  const slow = backlog('unsent', 'slow', 0);
  for (let at = 0; at < 200; at++) backlog('unsent', `${at % 9} ${at}`, MB);
  slow.add(MB);
  expect([memory.mayRead(MB), memory.tryTake(8 * MB)]).toEqual([false, true]);
  memory.give(8 * MB);
  for (let second = 0; second < 7; second++, await pass(1_000)) slow.add(-1);
  expect([memory.mayRead(MB), ended.includes('slow')]).toEqual([true, false]);
});

test.for([
  ['one program', () => 'a'],
  ['many programs', (at) => `${at}`],
])('slow readers of %s all get a message while memory stays short', async ([, ownerOf]) => {
  const { memory, pass } = await world(80 * MB);
  memory.hold(41 * MB);
  /** Each needs 8 s, and begins again when its call is ended. */
  const left = new Map<Backlog, number>();
  const begin = (at: number): void => {
    const again = () => left.delete(backlog) && memory.timers.after(100, () => begin(at));
    const backlog = new Backlog(memory, 'unsent', () => [ownerOf(at)], again);
    left.set(backlog, 8);
    backlog.add(MB);
    backlog.enforce();
  };
  for (let at = 0; at < 30; at++) begin(at);
  let finished = 0;
  for (let second = 0; second < 60; second++, await pass(1_000))
    for (const [backlog, seconds] of left) {
      if (seconds > 0) left.set(backlog, seconds - 1);
      else if (left.delete(backlog) && ++finished) backlog.close();
    }
  expect(finished).toBe(30);
});

test('a slow reader outlasts a crowd of frozen ones', async () => {
  const { memory, backlog, ended, pass } = await world(80 * MB);
  memory.hold(41 * MB);
  backlog('unsent', 'slow', 2 * MB);
  for (let second = 0; second < 30; second++, await pass(1_000))
    for (const at of [1, 2, 3]) backlog('unsent', `frozen ${at}`, MB);
  expect(new Set(ended)).toEqual(new Set(['frozen 1', 'frozen 2', 'frozen 3']));
});

test('backlogs of every kind and size stay within the limit beside full requests', async () => {
  const { memory, backlog } = await world(80 * MB);
  for (let at = 0; at < 500; at++) {
    memory.tryHold(MB / 5);
    backlog(at % 2 ? 'unread' : 'unsent', `${at % 7}`, (1 + (at % 11)) * MB);
    expect(memory.usedBytes).toBeLessThanOrEqual(memory.limitBytes);
  }
});

test('unread requests give way to bytes that arrive', async () => {
  const { memory, backlog, ended, pass } = await world(80 * MB);
  backlog('unread', 'a', 20 * MB);
  expect(memory.tryHold(70 * MB)).toBe(true);
  await pass(1);
  expect([ended, memory.usedBytes]).toEqual([['a'], 70 * MB]);
});

test('unread requests do not make memory short', async () => {
  const { memory, backlog } = await world(80 * MB);
  memory.hold(40 * MB);
  backlog('unread', 'a', 20 * MB);
  expect(memory.isShort).toBe(false);
  memory.hold(1);
  expect(memory.isShort).toBe(true);
});
