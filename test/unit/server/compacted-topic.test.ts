import { expect, test } from 'vitest';
import { openClient } from '../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';

/** A cluster that compacts at once whatever is there. */
async function compacting() {
  const cluster = new ServerCluster(21, [1]);
  const settings = { 'log.cleaner.backoff.ms': '100' };
  await cluster.run(cluster.start(1, settings));
  const { env } = cluster.clients;
  const brokers = [`${hostOf(1)}:9095`];
  const client = await cluster.run(openClient({ brokers }, { env, transport: cluster.transport }));
  const configs = {
    'cleanup.policy': 'compact',
    'max.compaction.lag.ms': '1',
    'delete.retention.ms': '1000',
    'min.cleanable.dirty.ratio': '0',
  };
  const topic = { name: 't', partitionCount: 1, replicationFactor: 1, configs };
  await cluster.run(client.admin().createTopics([topic]));
  const producer = client.producer({ key: 'string', value: 'string' });
  const send = (key: string | null, value: string | null) =>
    cluster.run(producer.send({ topic: 't', key, value }));
  const read = () =>
    cluster.run(
      (async () => {
        const options = { topics: ['t'], from: 'earliest', until: 'end' } as const;
        const found: string[] = [];
        const consumer = client.consumer({ ...options, key: 'string', value: 'string' });
        for await (const { offset, key, value } of consumer)
          found.push(`${offset}:${key}=${value}`);
        return found;
      })(),
    );
  return { cluster, send, read };
}

test('a reader gets the newest record of each key, and comes to the end', async () => {
  const { cluster, send, read } = await compacting();
  for (let at = 0; at < 9; at++) await send(`k${at % 3}`, `${at}`);
  await cluster.pass(3000);
  expect(await read()).toEqual(['6:k0=6', '7:k1=7', '8:k2=8']);
  await send('k0', null);
  await send('k1', null);
  await cluster.pass(3000);
  await send('k3', 'last');
  await cluster.pass(3000);
  expect((await read()).filter((record) => !record.endsWith('=null'))).toEqual([
    ...['8:k2=8', '11:k3=last'],
  ]);
});

test('a record without a key is refused, and the refusal names the setting', async () => {
  const { send } = await compacting();
  await expect(send(null, 'x')).rejects.toMatchObject({
    code: 'INVALID_RECORD',
    message: expect.stringContaining('cleanup.policy'),
  });
});
