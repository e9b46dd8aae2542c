import kafkajs from 'kafkajs';
import { expect, test } from 'vitest';
import { headerText } from '../../src/client/main.ts';
import { startBroker } from '../../src/testing/main.ts';
import { post } from '../support/http-api.ts';
import { basic } from '../support/secured-world.ts';

test("a store names those who write over HTTP and with Kafka's protocol", async () => {
  const configs = { 'key.index': 'events', 'allowed.writes': 'all', 'principal.header': true };
  await using broker = await startBroker({
    kafka: '127.0.0.1:0',
    httpApi: true,
    topics: { s: { partitionCount: 1, configs } },
    users: { web: 'secret', java: 'secret' },
    grants: ['web', 'java'].map((user) => ({ user, producer: 's' })),
  });
  const headers = [{ key: 'varve-principal', value: 'User:eve' }];
  const append = { topic: 's', key: 'k', values: ['a'], expectedVersion: -2, id: '1', headers };
  const login = { headers: { authorization: basic('web', 'secret') } };
  expect(await post(broker.httpApiUrl, 'Append', append, login)).toMatchObject({ status: 200 });

  const producer = new kafkajs.Kafka({
    brokers: [broker.kafkaAddress],
    sasl: { mechanism: 'plain', username: 'java', password: 'secret' },
    logLevel: kafkajs.logLevel.NOTHING,
  }).producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
  await producer.connect();
  const messages = [{ key: 'k', value: 'b', headers: { 'varve-principal': 'User:eve' } }];
  await producer.send({ topic: 's', messages, compression: kafkajs.CompressionTypes.GZIP });
  await producer.disconnect();

  await using client = await broker.connect({ auth: broker.adminAuth });
  const events = await Array.fromAsync(client.eventStore('s', { value: 'string' }).read('k'));
  expect(events.map((event) => [event.value, headerText(event, 'varve-principal')])).toEqual([
    ['a', 'User:web'],
    ['b', 'User:java'],
  ]);
});
