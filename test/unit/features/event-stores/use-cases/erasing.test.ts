import { expect, test } from 'vitest';
import { BatchBuilder } from '../../../../../src/core/records/batch-builder.ts';
import { accessWorld } from '../../../../support/access-world.ts';
import { fail, queueWorld } from '../../../../support/queue-world.ts';
import { item } from '../../../core/broker/broker-world.ts';

const OPTIONS = { acks: 'all', timeoutMs: 1_000 };
const STORE = { 'key.index': 'events', 'allowed.writes': 'all' };
const key = Buffer.from('ann');

function batch(header: string, compression = 0): Uint8Array {
  const builder = new BatchBuilder({ compression });
  builder.append({ key, value: Buffer.alloc(500), timestampMs: 1 });
  builder.append({ key, value: null, headers: [{ key: header, value: null }], timestampMs: 1 });
  return builder.build().slice();
}

async function produce(as, ...batches: Uint8Array[]): Promise<void> {
  const [result] = await as.produce(
    [item('s', 0, new Uint8Array(Buffer.concat(batches)))],
    OPTIONS,
  );
  if (result.error.code !== 0) throw new Error(result.detail);
}

const ways = {
  'a batch': (as) => produce(as, batch('varve-erase')),
  'a compressed batch behind another': (as) => produce(as, batch('x'), batch('varve-erase', 1)),
  'an append': (as) =>
    as.appendToKeys({
      topic: 's',
      topicId: '',
      partition: 0,
      id: '',
      timeoutMs: 0,
      conditions: [],
      records: [{ key, headers: [{ key: 'varve-erase' }] }],
    }),
  'a restore': (as, topicId) =>
    as.restoreBatches({
      place: { topicId, partition: 0 },
      batches: batch('varve-erase'),
      startOffset: 0,
    }),
};

test.each(Object.keys(ways))('a marker in %s needs Read, and is audited', async (way) => {
  const { world, grant, as } = await accessWorld();
  if (way === 'a restore') {
    const topic = { name: 's', partitionCount: 1, replicationFactor: 1, configs: STORE };
    await world.run(
      world.useCases.beginRestore({
        ...topic,
        source: 'backup',
        origins: [],
        growths: [],
        leaderEpoch: 1,
      }),
    );
    await grant({ user: 'feeder', cluster: true, operation: 'Alter' });
  } else await world.createTopic('s', 1, STORE);
  await grant({ user: 'feeder', producer: 's' });
  const { log } = world.broker.services.replicas.partition('s', 0);
  const erase = () => world.run(ways[way](as('feeder'), log.topicId));
  await expect(erase()).rejects.toThrow('an erase marker needs Write and Read');
  expect(log.logEndOffset).toBe(0);
  await grant({ user: 'feeder', consumer: 's' });
  await erase();
  expect(log.logEndOffset).toBeGreaterThan(0);
  const line = { principal: 'User:feeder', subject: { topic: 's', markers: 1, keys: ['ann'] } };
  expect(world.audited.filter(({ action }) => action === 'erase')).toMatchObject([
    { ...line, outcome: 'TOPIC_AUTHORIZATION_FAILED' },
    { ...line, outcome: 'ok' },
  ]);
});

test.each([
  ['events', 'varve-erased'],
  ['table', 'varve-erase'],
  ['none', 'varve-erase'],
])('with key.index=%s the header %s needs only Write', async (kind, header) => {
  const { world, grant, as } = await accessWorld();
  await world.createTopic('s', 1, { 'key.index': kind, 'allowed.writes': 'all' });
  await grant({ user: 'feeder', producer: 's' });
  await world.run(produce(as('feeder'), batch(header)));
  expect(world.audited.filter(({ action }) => action === 'erase')).toEqual([]);
});

test('no dead letter, scheduled record or transaction brings a marker into a store', async () => {
  const { run, pass, admin, client, cluster, work, failure } = await queueWorld({ attempts: 1 });
  const topic = 'q.dead-letters';
  await cluster.removeTopic(topic);
  await run(admin.createEventStore(topic, { configs: { 'allowed.writes': 'all' } }));
  await run(client.eventStore(topic).append('ann', ['event'], { expected: 'none' }));
  const marker = { topic, key: 'ann', value: null, headers: { 'varve-erase': '' } };
  await failure(client.producer().schedule({ ...marker, delayMs: 1 }));
  await failure(client.producer({ transactionalId: 'x' }).transaction((tx) => tx.send(marker)));
  await run(client.producer().send({ ...marker, topic: 't' }));
  work(fail);
  await pass(10_000);
  expect(await cluster.values(topic)).toEqual(['event']);
  expect(`${(await run(admin.describeQueue('q'))).obstacles}`).toContain('is an erase marker');
});
