import { expect, test } from 'vitest';
import { ItemStream } from '../../../src/grpc/item-stream.ts';

test('a large request begins 64 items in each turn, and answers each once', async () => {
  const [turns, begun, answered] = [[], [], []];
  const service = {
    ...{ concurrency: Number.POSITIVE_INFINITY, bytesOf: () => 1, sizeOf: () => 1 },
    ...{ itemsOf: (items) => items, responseOf: (answers) => answers },
    run: async (item) => begun.push(item) - 1,
  };
  const stream = { send: (answers) => answered.push(...answers) > 0 };
  const broker = { quotas: { charge: () => 0 } };
  const parts = { broker, timers: { nextTurn: (fn) => turns.push(fn) }, maxUnansweredBytes: 1_000 };
  const items = Array.from({ length: 150 }, (_, item) => item);
  new ItemStream(service, stream, parts).onMessage(items);
  for (const count of [64, 128, 150]) {
    await new Promise(setImmediate);
    expect(begun).toHaveLength(count);
    for (const turn of turns.splice(0)) turn();
  }
  expect(answered).toEqual(items);
});
