import { afterAll, expect, test } from 'vitest';
import { memoryEnv } from '../../../../../src/base/env/memory-env.ts';
import { Interrupted } from '../../../../../src/cli/exit-code.ts';
import { HeldTimers } from '../../../../support/held-timers.ts';
import { varveAtBroker } from '../../at-broker.ts';
import { Captured, varve } from '../../run-varve.ts';

const SLOW = { timeout: 20_000 };

const { broker, run } = await varveAtBroker();
const client = await broker.connect();
afterAll(() => client.close());
await run(['topic', 'create', 'orders', '--partitions', '2']);
await run(['topic', 'create', 'empty', '--partitions', '1']);
await run(['produce', 'orders', '--partition', '0'], { input: 'a\nb\nc\n' });
await run(['produce', 'orders', '--partition', '1'], { input: 'd\n' });

test('a group is shown with its members and how far each partition is behind', async () => {
  await run(['group', 'reset', 'g', '--topic', 'orders:0', '--to', '1']);
  // Its first periodic commit would store where it begins in orders-1, whose lag would then be
  // known.
  const silent = { commit: 'manual', commitIntervalMs: 3_600_000 } as const;
  const consumer = client.consumer({ group: 'g', topics: ['orders', 'empty'], ...silent });
  for await (const _ of consumer) break;
  const { code, stdout } = await run(['group', 'describe', 'g']);
  expect(code).toBe(0);
  const [member] = /varve-[\w-]{22}/.exec(stdout);
  const lines = stdout.split('\n');
  expect(lines.slice(0, 6)).toEqual([
    'g: Stable, lag 3',
    'TOPIC   PARTITION  OFFSET  END  LAG  MEMBER',
    `empty           0       -    0    0  ${member}`,
    `orders          0       1    3    2  ${member}`,
    `orders          1       -    1    1  ${member}`,
    'MEMBER                        CLIENT  HOST             READS',
  ]);
  expect(lines[6]).toMatch(
    new RegExp(
      `^${member}  varve   127\\.0\\.0\\.1:\\d+ +(orders:0,1 empty:0|empty:0 orders:0,1)$`,
    ),
  );
  const json = JSON.parse((await run(['group', 'describe', 'g', '--json'])).stdout);
  expect(json).toMatchObject({ groupId: 'g', state: 'Stable', type: 'consumer', lag: 3 });
  expect(json.members).toMatchObject([{ memberId: member, partitions: { length: 3 } }]);
  expect(json.partitions.slice(1)).toEqual([
    {
      topic: 'orders',
      topicId: expect.any(String),
      partition: 0,
      offset: 1,
      endOffset: 3,
      lag: 2,
      memberId: member,
      metadata: '',
      committedMs: expect.any(Number),
    },
    {
      topic: 'orders',
      topicId: expect.any(String),
      partition: 1,
      offset: null,
      endOffset: 1,
      lag: 1,
      memberId: member,
      metadata: '',
      committedMs: null,
    },
  ]);
  await consumer.close();
  expect((await run(['group', 'describe', 'g'])).stdout).toMatch(/ -\nno members\n\nevents since/);
});

test('the events of a group name the application, and who has reset it or added partitions', async () => {
  await run(['topic', 'create', 'bills', '--partitions', '1']);
  const named = await broker.connect({ clientId: 'billing' });
  await named.admin().resetGroupOffsets('told', [{ topic: 'bills', to: 'earliest' }]);
  const assigned = Promise.withResolvers();
  const member = named.consumer({ group: 'told', topics: ['bills'], onAssigned: assigned.resolve });
  const running = member.run(() => {});
  await assigned.promise;
  await named.close();
  await running;
  await run(['topic', 'alter', 'bills', '--partitions', '2', '--yes']);
  const { stdout } = await run(['group', 'describe', 'told']);
  const asked = 'reason: User:ANONYMOUS at 127.0.0.1 asked for it';
  const lines = stdout.split('\n\n')[1].replaceAll(/\d{4}-\S+Z|-[\w-]{22}/g, '');
  expect(lines.trimEnd().split('\n').slice(1).toSorted()).toEqual([
    `  1 offset was reset (bills-0: none -> 0); ${asked}, as client billing`,
    '  a rebalance began; reason: member billing joined',
    expect.stringMatching('^  a rebalance ended; '),
    `  member billing joined; ${asked}, as client billing`,
    `  member billing left; ${asked}, as client billing`,
    `  topic bills got more partitions (partitions: 1 -> 2); ${asked}`,
  ]);
  const { history } = JSON.parse((await run(['group', 'describe', 'told', '--json'])).stdout);
  expect(history.events[0]).toMatchObject({ kind: 'offsets-reset', changes: [{ after: '0' }] });
  expect(await client.admin().describeGroup('told')).not.toHaveProperty('history');
});

test('the clientId of connect names the members of pipelines, unless a member has its own', async () => {
  const named = await broker.connect({ clientId: 'billing' });
  void named.pipeline({ group: 'piped', topics: ['empty'] }, () => []);
  void named.consumer({ group: 'own', topics: ['empty'], clientId: 'other' }).run(() => {});
  const membersOf = (group) => async () => (await client.admin().describeGroup(group)).members;
  const memberId = expect.stringMatching(/^billing-/);
  await expect.poll(membersOf('piped'), SLOW).toMatchObject([{ memberId, clientId: 'billing' }]);
  await expect.poll(membersOf('own'), SLOW).toMatchObject([{ clientId: 'other' }]);
  await named.close();
});

test('a group that is not there is not found', async () => {
  const { code, stdout, stderr } = await run(['group', 'describe', 'no']);
  expect({ code, stdout }).toEqual({ code: 3, stdout: '' });
  expect(stderr).toContain('there is no group "no"');
});

test('--watch shows it again and again until a signal', async () => {
  let looks = 0;
  const group = { groupId: 'g', type: 'classic', members: [], partitions: [] };
  const admin = {
    describeGroup: async () => ({ ...group, state: `look ${++looks}` }),
    explainAccess: async () => ({ mode: 'off' }),
  };
  const timers = new HeldTimers(2_000);
  const stdout = new Captured();
  const controller = new AbortController();
  const finished = varve(['group', 'describe', 'g', '--watch'], {
    connect: async () => ({ admin: () => admin, close: async () => {} }),
    signal: controller.signal,
    stdout,
    env: { ...memoryEnv(), timers },
  });
  for (const look of [1, 2, 3]) {
    await stdout.until(`g: look ${look}, lag 0\n`);
    while (timers.waiting === 0) await new Promise(setImmediate);
    expect(looks).toBe(look);
    timers.fire();
  }
  controller.abort(new Interrupted('SIGINT'));
  expect((await finished).code).toBe(130);
});
