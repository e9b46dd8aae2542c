import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { FirstBatches } from '../../../../../src/core/broker/produce/first-batches.ts';
import { produceRequest } from '../../../../support/kafka-caller.ts';
import { ConnectionWorld } from '../../../api/kafka/connection-world.ts';
import { keyedBatch } from '../../log/log-world.ts';

const RETRY = 'error 19';
const SMALL = ['k', 'x'.repeat(200)];
const LARGE = ['k', 'x'.repeat(2000)];

/** Producer 7 has sent its first batch before the broker knew the topic. */
async function afterRefusal(configs = {}, settings = {}) {
  const connection = await ConnectionWorld.open(settings);
  const send = async (
    sequences: number[],
    { id = 7, epoch = 0, records = [SMALL], ...rest } = {},
  ) => {
    const outcomes = [];
    for (const baseSequence of sequences) {
      const batch = keyedBatch(records, { ...rest, producer: { id, epoch, baseSequence } });
      const { responses } = await connection.ask('Produce', 9, produceRequest('t', 0, batch));
      const { errorCode, baseOffset } = responses[0].partitionResponses[0];
      outcomes.push(errorCode === 0 ? baseOffset : `error ${errorCode}`);
    }
    return outcomes;
  };
  expect(await send([0])).toEqual(['error 3']);
  await connection.world.createTopic('t', 1, configs);
  return { send, world: connection.world };
}

test.for(['producer', 'gzip'])('no batch overtakes a refused first one: %s', async (type) => {
  const { send } = await afterRefusal({ 'compression.type': type });
  expect(await send([0], { id: 8 })).toEqual([0]);
  expect(await send([1, 2, 1, 0, 1, 2])).toEqual([RETRY, RETRY, RETRY, 1, 2, 3]);
});

test('a forgotten producer gets no refusal', async () => {
  const { send, world } = await afterRefusal(
    {},
    { 'producer.id.expiration.ms': '1000', 'log.retention.check.interval.ms': '1000' },
  );
  await send([0]);
  await world.pass(5_000);
  expect(await send([5])).toEqual([1]);
});

test('no batch of a forgotten producer overtakes one that was refused for memory', () => {
  const firsts = new FirstBatches({ monotonicMs: () => 0 });
  const partition = { log: { hasProducer: () => false } };
  const place = { topic: 't', partition: 0, producerId: 7, producerEpoch: 0 };
  const batch = (baseSequence) => ({ ...place, baseSequence });
  const waiting = () => [5, 6, 7].filter((at) => firsts.wouldOvertake(partition, batch(at)));
  for (const at of [5, 6]) firsts.settled(batch(at), Errors.BROKER_OVERLOADED);
  expect(waiting()).toEqual([6, 7]);
  firsts.settled(batch(5), Errors.MESSAGE_TOO_LARGE);
  expect(waiting()).toEqual([]);
});

test('other producers and epochs do not wait', async () => {
  const { send } = await afterRefusal();
  expect(await send([4], { id: 8 })).toEqual([0]);
  expect(await send([4], { epoch: 1 })).toEqual([1]);
});

test('a producer that gives up its first batch can go on', async () => {
  const { send, world } = await afterRefusal();
  expect(await send([1])).toEqual([RETRY]);
  await world.pass(30_000);
  expect(await send([2])).toEqual([0]);
});

test.for([
  ['an invalid timestamp', { records: [SMALL], timestampMs: 2 ** 50 }, 'error 32'],
  ['a record that is too large', { records: [LARGE] }, 'error 10'],
  ['a batch that is too large', { records: [LARGE, LARGE] }, 'error 10'],
])('no batch waits after a final refusal: %s', async ([, first, error]) => {
  const { send } = await afterRefusal({ 'max.message.bytes': '1024' });
  expect(await send([0], first)).toEqual([error]);
  expect(await send([first.records.length])).toEqual([0]);
});
