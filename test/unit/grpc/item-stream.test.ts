import { expect, test } from 'vitest';
import { ItemStream } from '../../../src/grpc/item-stream.ts';
import { ApiError, Errors } from '../../../src/model/errors.ts';

test('a large request begins 64 items in each turn, and answers each once', async () => {
  const [turns, begun, answered] = [[], [], []];
  const service = {
    concurrency: Number.POSITIVE_INFINITY,
    bytesOf: () => 1,
    sizeOf: () => 1,
    itemsOf: (items) => items,
    responseOf: (responses) => responses,
    run: async (item) => begun.push(item) - 1,
  };
  const stream = { send: (responses) => answered.push(...responses) > 0 };
  const broker = { quotas: { charge: () => 0 } };
  const deps = { broker, timers: { nextTurn: (fn) => turns.push(fn) }, maxUnansweredBytes: 1_000 };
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
  const broker = { quotas: { charge: () => 0 } };
  const deps = { broker, timers: { nextTurn: (fn) => turns.push(fn) }, maxUnansweredBytes: 1_000 };
  const items = new ItemStream(service, stream, deps);
  items.onMessage([1, 2, 3]);
  items.shutdown(new ApiError(Errors.SASL_AUTHENTICATION_FAILED));
  await new Promise(setImmediate);
  for (const turn of turns.splice(0)) turn();
  expect(answered.sort()).toEqual(['done', 'refused', 'refused']);
});
