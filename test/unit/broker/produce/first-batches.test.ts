import { expect, test } from 'vitest';
import { produceRequest } from '../../../support/kafka-caller.ts';
import { ConnectionWorld } from '../../kafka/connection-world.ts';
import { keyedBatch } from '../../log/log-world.ts';

const RETRY = 'error 19';

async function open(configs = {}) {
  const world = await ConnectionWorld.open({}, (world) => world.createTopic('t', 1, configs));
  return async (sequences: number[], { id = 7, epoch = 0 } = {}) => {
    const outcomes = [];
    for (const baseSequence of sequences) {
      const batch = keyedBatch([['k', 'x'.repeat(200)]], { producer: { id, epoch, baseSequence } });
      const { responses } = await world.ask('Produce', 9, produceRequest('t', 0, batch));
      const { errorCode, baseOffset } = responses[0].partitionResponses[0];
      outcomes.push(errorCode === 0 ? baseOffset : `error ${errorCode}`);
    }
    return outcomes;
  };
}

test.for(['producer', 'gzip'])('no batch overtakes a missing first one: %s', async (type) => {
  const send = await open({ 'compression.type': type });
  expect(await send([0], { id: 8 })).toEqual([0]);
  expect(await send([1, 2, 0, 1, 2])).toEqual([RETRY, RETRY, 1, 2, 3]);
});

test.for([
  [5, 6],
  [2 ** 31 - 1, 1],
])('a forgotten producer goes on with its oldest batch, %i', async ([older, newer]) => {
  const send = await open();
  expect(await send([newer, older, newer, older])).toEqual([RETRY, RETRY, RETRY, 0]);
});

test('a new epoch does not wait for a batch of the old one', async () => {
  const send = await open();
  await send([1]);
  expect(await send([4, 4], { epoch: 1 })).toEqual([RETRY, 0]);
});

test('beyond 1,000 waiting producers, one passes unchecked', async () => {
  const send = await open();
  for (let id = 0; id < 1000; id++) await send([1], { id });
  expect(await send([1], { id: 1000 })).toEqual([0]);
  expect(await send([1], { id: 1001 })).toEqual([RETRY]);
});
