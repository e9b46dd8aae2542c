import { expect, test } from 'vitest';
import { outcomesOf } from '../../../../src/client/admin/failed-items.ts';
import { clientWorld } from '../../../support/client-world.ts';

test('no method of the admin throws synchronously, whatever it is given', async () => {
  const { client, run } = await clientWorld();
  const methods = Object.values(client.admin());
  expect(methods.length).toBeGreaterThan(60);
  await run(Promise.allSettled(methods.map((method) => method(null, null, null))));
  for (const call of [
    () => client.admin().recreatePartition({ topic: '', partition: 0 }),
    () => client.admin().deleteGroupOffsets('billing', ['']),
  ])
    await expect(call()).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
});

test('an unknown option is refused', async () => {
  const { client } = await clientWorld();
  for (const call of ['listTopics', 'listQueues', 'listUsers'])
    await expect(client.admin()[call]({ timeout: 1 })).rejects.toThrow(
      `\`${call}\` has no \`timeout\`; it has signal, timeoutMs`,
    );
});

test('`ifNotExists` accepts a topic as it is, and hides no other error', async () => {
  const { client, run } = await clientWorld();
  const admin = client.admin();
  const first = await run(admin.createTopic({ name: 'old', partitionCount: 2 }));
  const topics = ['new', 'old', 'a b'].map((name) => ({ name, partitionCount: 3 }));
  expect(await run(outcomesOf(admin.createTopics(topics, { ifNotExists: true })))).toMatchObject([
    { name: 'new', partitionCount: 3, error: undefined },
    { ...first, error: undefined },
    { error: { code: 'INVALID_TOPIC_EXCEPTION' } },
  ]);
  await expect(run(admin.createTopic({ name: 'old' }))).rejects.toMatchObject({
    code: 'TOPIC_ALREADY_EXISTS',
  });
  await expect(admin.createTopic({ name: 'old' }, { ifNotExists: 'no' })).rejects.toThrow(
    'true or false',
  );
});

test('a call that changes a list rejects if an item fails, and not if it is already as asked', async () => {
  const { client, run } = await clientWorld();
  const admin = client.admin();
  await run(admin.createTopics([{ name: 'a' }, { name: 'b', partitionCount: 2 }]));
  const changes = ['-1', 'a week'].map((value, at) => ({
    name: 'ab'[at],
    set: { 'retention.ms': value },
  }));
  await expect(run(admin.alterConfigs(changes))).rejects.toMatchObject({
    code: 'INVALID_CONFIG',
    message: expect.stringContaining('1 of 2 items'),
    outcomes: [
      { name: 'a', error: undefined },
      { name: 'b', error: { code: 'INVALID_CONFIG' } },
    ],
  });
  const place = { topic: 'none', partition: 0 };
  for (const call of [
    () => admin.createTopics([{ name: 'c', configs: { 'retension.ms': 1 } }]),
    () => admin.createPartitions([{ name: 'b', totalCount: 1 }]),
    () => admin.deleteRecords([{ topic: 'a', partition: 0, beforeOffset: 9 }]),
    () => admin.reassignPartitions({ partitions: [{ ...place, replicaIds: [1] }] }),
    () => admin.resetGroupOffsets('g', [{ topic: 'a', to: { offset: 9 } }]),
  ])
    await expect(run(call())).rejects.toHaveProperty('outcomes.0.error.code');
  const asAsked = [
    await run(admin.createTopics([{ name: 'a' }])),
    await run(admin.createPartitions([{ name: 'b', totalCount: 2 }])),
    await run(admin.deleteTopics(['none'])),
  ];
  expect(asAsked.map(([{ error }]) => error.code)).toEqual([
    'TOPIC_ALREADY_EXISTS',
    'INVALID_PARTITIONS',
    'UNKNOWN_TOPIC_OR_PARTITION',
  ]);
});
