import { expect, test } from 'vitest';
import { startBroker, startCluster } from '../../../src/testing/main.ts';
import { TemporaryFolder } from '../../support/processes.ts';

const options = {
  topics: { orders: 1 },
  users: { shop: 'secret' },
  grants: [{ user: 'shop', producer: 'orders' }],
};
const auth = { username: 'shop', password: 'secret' };

test('a cluster keeps a revocation over the restart of each node', async () => {
  await using cluster = await startCluster(options);
  await using shop = await cluster.connect({ auth });
  await using root = await cluster.connect({ auth: cluster.adminAuth });
  const send = () => shop.producer({ value: 'string' }).send({ topic: 'orders', value: 'x' });
  await send();
  await root.admin().revoke(options.grants);
  for (const id of [1, 2, 3]) await cluster.restart(id);
  await expect(send()).rejects.toMatchObject({ code: 'TOPIC_AUTHORIZATION_FAILED' });
});

test('a broker on a folder that it has used takes the passwords of this start', async () => {
  using folder = new TemporaryFolder();
  await (await startBroker({ ...options, users: { shop: 'old' }, dataDir: folder.path })).close();
  await using broker = await startBroker({ ...options, dataDir: folder.path });
  await using shop = await broker.connect({ auth });
  expect((await shop.admin().listTopics()).map(({ name }) => name)).toEqual(['orders']);
});

test.each([
  [{ users: ['shop'] }, 'users must map'],
  [{ users: { 'test-admin': 'x' } }, 'is taken'],
  [{ grants: [{ user: 'shop', produce: 'orders' }] }, 'no field "produce"'],
])('%j is refused', async (wrong, part) => {
  await expect(startBroker(wrong)).rejects.toThrow(part);
});
