import { expect, test } from 'vitest';
import type { AccessChange } from '../../../../../src/tools/console/api.ts';
import { accessChanges } from '../../../../../src/tools/console/changes/access-changes.ts';
import type { Means } from '../../../../../src/tools/console/changes/change.ts';
import { securedWorld } from '../../../../support/secured-world.ts';

/** Only ann and bob may work on the queue. */
async function twoWorkers() {
  const world = await securedWorld();
  const { run, admin } = world;
  await run(admin.createTopic({ name: 't' }));
  const rights = [{ consumer: 't' }, { operation: 'All', group: 'q', topic: 'q.*' }];
  const ann = await world.user('ann', ...rights);
  await world.user('bob', ...rights);
  await run(ann.admin().createQueue('q', { topics: ['t'] }));
  return world;
}

const TO_READ = { host: '*', operation: 'Read', resource: 'topic', name: 't', pattern: 'literal' };

test.for<[AccessChange, object]>([
  ['deleteUser', { user: 'bob' }],
  ['grant', { user: 'bob', operation: 'Read', topic: ['t'], deny: true }],
  ['revoke', { ...TO_READ, principal: 'User:bob', permission: 'allow' }],
])('%s ends a hold only if its preview has said so', async ([change, input]) => {
  const { run, admin, failure } = await twoWorkers();
  const preview = () => run(accessChanges[change](input, { admin, polling: admin } as Means));
  const harmless = await preview();
  expect(harmless.warnings ?? []).toEqual([]);
  await run(admin.deleteUser('ann'));
  expect(await failure(harmless.apply())).toMatchObject({ reason: 'unconfirmed' });
  const warned = await preview();
  expect(warned.warnings).toEqual([expect.stringContaining('loses the last user')]);
  await run(warned.apply());
  expect(await run(admin.listRetentionHolds())).toEqual([]);
});

test('no preview promises a denial for a super user', async () => {
  const { run, admin } = await securedWorld();
  const input = { user: (await run(admin.describeCaller())).principal, admin: true, deny: true };
  const preview = accessChanges.grant(input, { admin, polling: admin } as Means);
  await expect(run(preview)).rejects.toThrow('is in super.users');
});
