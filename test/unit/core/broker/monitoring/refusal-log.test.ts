import { expect, test } from 'vitest';
import { adminMethods, groupMethods } from '../../../../../src/base/rpc/api/services.ts';
import { ApiWorld } from '../../../api/grpc/api-world.ts';
import { ConnectionWorld } from '../../../api/kafka/connection-world.ts';
import { makeBatch } from '../../log/log-world.ts';
import { item } from '../broker-world.ts';

const refusals = ({ lines }) =>
  lines.filter(({ message }) => message === 'a request was refused').map(({ fields }) => fields);

test('a refusal of a Kafka client is logged with who asked for what, at a bounded rate', async () => {
  const kafka = await ConnectionWorld.open();
  const create = (name, configs) =>
    kafka.ask('CreateTopics', 7, {
      topics: [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs }],
      timeoutMs: 1000,
      validateOnly: false,
    });
  await create('good', []);
  const odd = [{ name: 'colour', value: 'red' }];
  for (let count = 0; count < 50; count++) await create('bad', odd);
  await kafka.world.pass(10_000);
  await create('bad', odd);
  const line = {
    request: 'CreateTopics',
    error: 'INVALID_CONFIG',
    subject: 'bad',
    client: 'me at 127.0.0.1',
    detail: expect.stringContaining('colour'),
  };
  expect(refusals(kafka.world)).toEqual([
    { ...line, count: 1 },
    { ...line, count: 50 },
  ]);
});

test('so are refused records, items and calls of gRPC clients, but no redirection', async () => {
  const grpc = await ApiWorld.open();
  await grpc.world.produce([item('t', 0, makeBatch()), item('none', 3, makeBatch())]);
  await grpc.call(adminMethods.deleteTopics, { names: ['gone'] });
  await grpc.call(groupMethods.describeGroup, { groupId: 'elsewhere' }).catch(() => {});
  await grpc.call(groupMethods.findCoordinator, { groupId: 'x'.repeat(2000) }).catch(() => {});
  expect(refusals(grpc.world).map(({ error, subject }) => [error, subject])).toEqual([
    ['UNKNOWN_TOPIC_OR_PARTITION', 'none-3'],
    ['UNKNOWN_TOPIC_OR_PARTITION', 'gone'],
    ['INVALID_GROUP_ID', undefined],
  ]);
});

test('so are refused fetches, of a stream and of a single request', async () => {
  const { world } = await ApiWorld.open();
  const claim = { partition: 0, topicId: new Uint8Array(0), leaderEpoch: -1, maxBytes: 1000 };
  const requests = [0, 7, 8].map((offset) => ({ ...claim, topic: 't', offset }));
  const terms = { minBytes: 1, maxBytes: 1000, maxWaitMs: 0 };
  await world.run(world.useCases.fetchOnce(requests, terms).answered);
  const sink = { send: () => true, end() {}, failed() {} };
  const session = world.useCases.openFetch({ creditBytes: 1000, messageBytes: 1000 }, sink);
  session.begin({ ...claim, topic: 'none', offset: 0, correlationId: 1 });
  await world.pass(10);
  expect(refusals(world).map(({ request, error, subject }) => [request, error, subject])).toEqual([
    ['Fetch', 'OFFSET_OUT_OF_RANGE', 't-0'],
    ['Fetch', 'UNKNOWN_TOPIC_OR_PARTITION', 'none-0'],
  ]);
});
