import { expect, test } from 'vitest';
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
  expect(await run(admin.createTopics(topics, { ifNotExists: true }))).toMatchObject([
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
