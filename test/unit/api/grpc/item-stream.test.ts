import { expect, test } from 'vitest';
import { ItemStream, OWN_BYTES } from '../../../../src/api/grpc/item-stream.ts';
import { appendService, readService } from '../../../../src/api/grpc/key-services.ts';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { memoryOf } from '../../../support/listen-options.ts';

test('a large request begins 64 items in each turn, and answers each once', async () => {
  const [turns, begun, answered] = [[], [], []];
  const service = {
    concurrency: Number.POSITIVE_INFINITY,
    bytesOf: () => 1,
    runningBytesOf: () => 1,
    sizeOf: () => 1,
    itemsOf: (items) => items,
    responseOf: (responses) => responses,
    run: async (item) => begun.push(item) - 1,
  };
  const stream = { send: (responses) => answered.push(...responses) > 0 };
  const broker = { quotas: { charge: () => 0 }, memory: memoryOf(1e8) };
  const deps = {
    broker,
    caller: {},
    timers: { nextTurn: (fn) => turns.push(fn) },
    maxUnansweredBytes: 1_000,
  };
  const items = Array.from({ length: 150 }, (_, item) => item);
  new ItemStream(service, stream, deps).onMessage(items);
  for (const count of [64, 128, 150]) {
    await new Promise(setImmediate);
    expect(begun).toHaveLength(count);
    for (const turn of turns.splice(0)) turn();
  }
  expect(answered).toEqual(items);
});

test('an item that has not begun when its login ends is refused', async () => {
  const [turns, answered] = [[], []];
  const service = {
    concurrency: 1,
    bytesOf: () => 1,
    runningBytesOf: () => 1,
    sizeOf: () => 1,
    itemsOf: (items) => items,
    responseOf: (responses) => responses,
    run: async () => 'done',
    refused: () => 'refused',
  };
  const stream = {
    send: (responses) => answered.push(...responses) > 0,
    end() {},
    fail() {},
    pause() {},
  };
  const broker = { quotas: { charge: () => 0 }, memory: memoryOf(1e8) };
  const deps = {
    broker,
    caller: {},
    timers: { nextTurn: (fn) => turns.push(fn) },
    maxUnansweredBytes: 1_000,
  };
  const items = new ItemStream(service, stream, deps);
  items.onMessage([1, 2, 3]);
  items.shutdown(new ApiError(Errors.SASL_AUTHENTICATION_FAILED));
  await new Promise(setImmediate);
  for (const turn of turns.splice(0)) turn();
  expect(answered.sort()).toEqual(['done', 'refused', 'refused']);
});

/** Streams of one node whose items run until the test finishes them. */
function crowd(limitBytes: number, itemBytes = 1_000) {
  const memory = memoryOf(limitBytes);
  const [turns, running] = [[], []];
  let streams = 0;
  const service = {
    concurrency: Number.POSITIVE_INFINITY,
    bytesOf: () => itemBytes,
    runningBytesOf: () => 5_000,
    sizeOf: () => 1,
    itemsOf: (count) => Array(count).fill({}),
    responseOf: (responses) => responses,
    run: () => new Promise((resolve) => running.push(() => resolve('done'))),
    refused: (_, { error }) => error.name,
  };
  const broker = { quotas: { charge: () => 0 }, refusals: { note() {} }, memory };
  const deps = {
    broker,
    timers: { nextTurn: (fn) => turns.push(fn) },
    maxUnansweredBytes: 1e9,
  };
  const settle = async () => {
    do {
      for (const turn of turns.splice(0)) turn();
      await new Promise(setImmediate);
    } while (turns.length > 0);
  };
  return {
    memory,
    running,
    settle,
    open(count: number) {
      const seen = { done: 0, BROKER_OVERLOADED: 0, isPaused: false };
      const stream = new ItemStream(
        service,
        {
          send: (responses) => responses.map((each) => seen[each]++).length > 0,
          pause: () => Object.assign(seen, { isPaused: true }),
          resume: () => Object.assign(seen, { isPaused: false }),
        },
        { ...deps, caller: { principal: 'User:ANONYMOUS', clientId: `${++streams}` } },
      );
      stream.onMessage(count);
      return { stream, seen };
    },
    async finishAll() {
      for (await settle(); running.length > 0; await settle())
        for (const finish of running.splice(0)) finish();
    },
  };
}

test('the items of all streams stay within the memory of the node, and a late stream gets some', async () => {
  const { open, settle, finishAll, running, memory } = crowd(5.3e6);
  const streams = Array.from({ length: 20 }, () => open(1_500));
  const late = open(10);
  await settle();
  const refused = streams.reduce((sum, { seen }) => sum + seen.BROKER_OVERLOADED, 0);
  expect(30_000 - refused).toBeLessThan(2_000 + 20 * 17);
  expect(running.length).toBeLessThan(400 + 21 * 4);
  expect(streams.every(({ seen }) => seen.isPaused)).toBe(true);
  await finishAll();
  expect(late.seen).toEqual({ done: 10, BROKER_OVERLOADED: 0, isPaused: false });
  for (const { seen } of streams)
    expect([seen.done + seen.BROKER_OVERLOADED, seen.isPaused]).toEqual([1_500, false]);
  expect([memory.usedBytes, memory.queued.size]).toEqual([0, 0]);
});

test('a first item of any size is taken only while the pool is not used up', async () => {
  const { open, finishAll } = crowd(5.3e6, 1.5e6);
  const streams = Array.from({ length: 10 }, () => open(1));
  await finishAll();
  expect(streams.map(({ seen }) => seen.done)).toEqual([1, 1, ...Array(8).fill(0)]);
});

test('the objects of events and headers count, and any read can run within the own share of its stream', () => {
  const event = { key: new Uint8Array(1), headers: [{ key: 'type' }] };
  const append = { records: Array(4_000).fill(event), conditions: [] };
  expect(appendService({}).bytesOf(append)).toBeGreaterThan(2e6);
  expect(readService({}).runningBytesOf({ limit: 1e9 })).toBeLessThanOrEqual(OWN_BYTES);
});

test('a stream that closes gives back the memory of its items', async () => {
  const { open, settle, finishAll, memory } = crowd(5.3e6);
  const { stream } = open(900);
  await settle();
  stream.onClose();
  await finishAll();
  expect([memory.usedBytes, memory.queued.size]).toEqual([0, 0]);
});
