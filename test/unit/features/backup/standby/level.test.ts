import { expect, test } from 'vitest';
import { LOWEST_LEVEL } from '../../../../../src/base/model/features.ts';
import { atLevel, upgrade } from '../../../../support/older-level.ts';
import { backupWorld } from '../backup-world.ts';
import { startFollower } from './two-sites.ts';

const NEEDS = 'needs metadata.version 9, and this cluster is at 8';

test('a cluster below the level of a backup takes only single topics of it', async () => {
  const original = await backupWorld();
  const { run, admin } = original;
  await original.cluster.addTopic('t');
  await run(admin.createQueue('q', { topics: ['t'] }));
  await original.send('t', ['a=waits']);
  // Only level 9 can say that this job outlasts the filter.
  await run(admin.createQueue('q', { topics: ['t'], filter: { key: 'b' } }));
  const { id } = await original.backUp();

  const standby = await atLevel(LOWEST_LEVEL, () => original.another({ seed: 2 }));
  for (const recordsOnly of [false, true])
    await expect(standby.restore({ recordsOnly })).rejects.toThrow(NEEDS);
  const other = await atLevel(LOWEST_LEVEL, () => original.another({ seed: 3 }));
  await other.restore({ topic: 't' });
  expect(await other.cluster.values('t')).toEqual(['waits']);
  const follower = startFollower(standby, standby.client);
  expect(await follower.next().catch(({ message }) => message)).toContain(NEEDS);
  follower.abort();
  await upgrade(standby);
  expect(await startFollower(standby, standby.client).next()).toBe(id);
});
