import { expect, test } from 'vitest';
import { varveAtBroker } from '../at-broker.ts';

const { run } = await varveAtBroker();

test('a schedule is created, listed in pages, and cancelled', async () => {
  await run(['topic', 'create', 'reports']);
  const schedule = (command: string, ...args: string[]) =>
    run(['schedule', command, 'reports', ...args]);
  const cron = ['--cron', '30 2 1 1 *', '--time-zone', 'Europe/Berlin'];
  expect(
    (await schedule('create', 'yearly', 'a\x1bb', '--key', 'k', '--header', 'h=1', ...cron)).stdout,
  ).toMatch(
    /^scheduled yearly for reports: 30 2 1 1 \* \(Europe\/Berlin\); the next tick is at \d+-01-01T01:30:00Z\n$/,
  );
  await schedule('create', 'often', '--every', '5m');
  const { stdout } = await schedule('list');
  expect(stdout).toMatch(/^often +\S+Z +every 5 ?m\w* +0 +- +0 +-$/m);
  expect(stdout).not.toContain('\x1b');
  const [cursor] = (await schedule('list', '--limit', '1')).stderr.match(/(?<=--cursor )\S+/);
  expect(JSON.parse((await schedule('list', '--cursor', cursor, '--json')).stdout)).toMatchObject({
    schedules: [{ id: expect.any(String) }],
    cursor: null,
  });
  expect((await schedule('cancel', 'often')).stdout).toBe('cancelled often for reports\n');
  const stderr = 'varve: no scheduled record "often" waits for reports\n';
  expect(await schedule('cancel', 'often')).toMatchObject({ code: 3, stderr });
  expect(JSON.parse((await schedule('list', '--json')).stdout).schedules).toMatchObject([
    { id: 'yearly', key: 'k', value: 'a\x1bb', repeat: { timeZone: 'Europe/Berlin' } },
  ]);
});

test('a list shows --missed latest', async () => {
  await run(['topic', 'create', 'checks']);
  await run(['schedule', 'create', 'checks', 'ping', '--every', '5m', '--missed', 'latest']);
  expect((await run(['schedule', 'list', 'checks'])).stdout).toContain(', latest only');
});

test.each([
  [['--every', '5m', '--missed', 'some'], 'all, latest'],
  [[], 'either --cron or --every'],
  [['--every', '5m', '--cron', '@daily'], 'cannot be used with'],
  [['--cron', '0 0 31 4 *'], 'matches no date'],
])('create refuses %j', async (args, reason) => {
  await run(['topic', 'create', 'wrong']);
  const { code, stderr } = await run(['schedule', 'create', 'wrong', 'id', ...args]);
  expect([code > 0, stderr]).toEqual([true, expect.stringContaining(reason)]);
});

test('rules from other schedulers work, or are refused with the cause', async () => {
  await run(['topic', 'create', 'foreign']);
  const create = (cron: string, zone = 'UTC') =>
    run(['schedule', 'create', 'foreign', 'id', '--cron', cron, '--time-zone', zone]);
  expect((await create('30\t2\t* * *')).stdout).toContain('T02:30:00Z');
  expect(await create('30 2 * * ? *')).toMatchObject({
    stdout: '',
    stderr: expect.stringContaining('EventBridge'),
  });
  expect(await create('30 2 * * *', 'BST')).toMatchObject({
    stdout: '',
    stderr: expect.stringContaining('Europe/London'),
  });
  expect(await create('30 2 * * *', 'IST')).toMatchObject({
    stdout: '',
    stderr: expect.stringContaining('Asia/Kolkata'),
  });
});
