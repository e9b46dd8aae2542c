import { expect, test } from 'vitest';
import { consoleWorld } from '../console-world.ts';

test('a grant hints at users and topics that do not exist', async () => {
  const { make, preview } = await consoleWorld();
  await make('setBrokerSetting', { name: 'access.mode', value: 'audit' });
  await make('createUser', { user: 'bob', password: 'p' });
  const hints = async (user: string, consumer: string[]) =>
    (await preview('grant', { user, consumer, group: ['new'] })).warnings;
  expect(await hints('bob', ['t', 't*', '*'])).toEqual([]);
  expect(await hints('*', ['t'])).toEqual([]);
  expect(await hints('bop', ['u', 'v*'])).toEqual([
    expect.stringContaining('No user "bop"'),
    expect.stringContaining('is named "u"'),
    expect.stringContaining('begins with "v"'),
  ]);
});

test('a preview names the unit of a rate', async () => {
  const { preview } = await consoleWorld();
  const { table } = await preview('setQuota', { user: 'bob', producerByteRate: 30 });
  expect(table![1]).toEqual(['Bytes in', 'none', '30 (30 bytes a second)']);
  const limit = { name: 'reassignment.throttled.rate', value: '2048' };
  expect((await preview('setBrokerSetting', limit)).summary).toContain('2048 (2 KiB a second)');
});
