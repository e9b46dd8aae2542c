import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../src/base/model/features.ts';
import { varveAtBroker } from './at-broker.ts';

const { broker, run } = await varveAtBroker();
await run(['topic', 'create', 't', '--partitions', '2']);

const json = async (...args) => {
  const { code, stdout, stderr } = await run([...args, '--json']);
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  return JSON.parse(stdout);
};

test('brokers are listed with what they hold', async () => {
  const { stdout } = await run(['broker', 'list']);
  const [head, row] = stdout.trimEnd().split('\n');
  expect(head).toMatch(/^BROKER +ADDRESS +STATE +REPLICAS +LEADS +RACK +VERSION +LEVEL$/);
  expect(row).toMatch(/^ +1 +\S+ +in service +2 +2 +- +[\d.]+ +\d+ of \d+$/);
  expect(row).toContain(` ${NEWEST_LEVEL} of ${NEWEST_LEVEL}`);
  expect(await json('broker', 'list')).toMatchObject([
    { nodeId: 1, address: broker.address, inService: true, replicas: 2, leads: 2 },
  ]);
});

test('partitions are shown, and only those that move if that is asked for', async () => {
  const { stdout } = await run(['partition', 'describe', 't']);
  expect(stdout.split('\n')[1]).toMatch(/^t +0 +1 +1 +1 *$/);
  expect(await json('partition', 'describe')).toHaveLength(2);
  expect(await json('partition', 'describe', '--moving')).toEqual([]);
});

test('a partition that has nowhere to go stays, with a reason', async () => {
  const drain = await run(['broker', 'drain', '1']);
  expect(drain.code).toBe(4);
  expect(drain.stderr).toContain('t-0 cannot leave broker 1');
  const move = await run(['partition', 'reassign', 't', '0', '7']);
  expect(move.stderr).toContain('there is no broker 7');
  const cancel = await run(['partition', 'reassign', 't', '0', '--cancel']);
  expect(cancel.stderr).toContain('t-0 is not being moved');
  const remove = await run(['broker', 'remove', '1']);
  expect(remove.stderr).toContain('broker 1 is in service; stop it first');
  const more = await run(['topic', 'alter', 't', '--replication-factor', '3']);
  expect(more.stderr).toContain('topic "t" cannot have 3 replicas: there is 1 broker in service');
  expect((await run(['partition', 'reassign', 't', '0'])).code).toBe(2);
  expect((await run(['partition', 'reassign', 't', '0', 'one'])).code).toBe(2);
});

test('a move to where a partition is ends at once, and so does an election that is not needed', async () => {
  const moved = await run(['partition', 'reassign', 't', '0', '1']);
  expect(moved).toMatchObject({ code: 0, stdout: 't-0 moves to 1\n' });
  for (const args of [['t', '0'], ['t'], []]) {
    const elected = await run(['partition', 'elect', ...args]);
    expect(elected).toMatchObject({
      code: 0,
      stdout: 'all have the leader that they should have\n',
    });
  }
});
