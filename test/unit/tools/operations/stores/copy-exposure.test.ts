import { expect, test } from 'vitest';
import { exposureOfCopy } from '../../../../../src/tools/operations/stores/copy-exposure.ts';
import { planCopy } from '../../../../../src/tools/operations/stores/copy-store.ts';
import { securedWorld } from '../../../../support/secured-world.ts';

test('a copy names the users who would lose a denial, or says that it cannot tell', async () => {
  const { run, root, admin, grant, user } = await securedWorld();
  await run(admin.createEventStore('shop.wallets'));
  const depsOf = (client) => ({ client, signal: new AbortController().signal, warn() {} });
  const plan = await run(planCopy(depsOf(root), 'shop.wallets', { name: 'shop.wallets-2' }));
  const exposure = (client = root) => run(exposureOfCopy(depsOf(client), plan));
  const analyst = await user('analyst', { consumer: 'shop.*' });
  expect(await exposure()).toBeUndefined();
  await grant('analyst', { consumer: 'shop.wallets', deny: true });
  expect(await exposure()).toMatch('User:analyst could read shop.wallets-2');
  expect(await exposure(analyst)).toMatch('you may not list them');
  await grant('analyst', { consumer: 'shop.wallets-2', deny: true });
  expect(await exposure()).toBeUndefined();
});
