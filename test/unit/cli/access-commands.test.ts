import { afterAll, expect, test } from 'vitest';
import { memoryEnv } from '../../../src/base/env/memory-env.ts';
import { connect } from '../../../src/client/main.ts';
import { startBroker } from '../../../src/testing/main.ts';
import { varve } from './run-varve.ts';

const broker = await startBroker({ topics: { orders: 1 }, users: { ann: 'secret' } });
afterAll(() => broker.close());

const as =
  (variables: object, options = {}) =>
  (line: string, input = '') =>
    varve(line.split(' '), {
      variables: { VARVE_BROKERS: broker.address, ...variables },
      connect,
      input,
      ...options,
    });
const asUser = (username: string, password: string) =>
  as({ VARVE_USERNAME: username, VARVE_PASSWORD: password });
const admin = asUser(broker.adminAuth.username, broker.adminAuth.password);

test('a refusal names the command that mends it', async () => {
  await admin('user create shop --password-stdin', 'pass word\r\n');
  const shop = asUser('shop', 'pass word');
  const refused = await shop('topic create mine');
  expect(refused.code).toBe(4);
  const command = /run: varve (.*)\n/.exec(refused.stderr)![1];
  expect(command).toBe('acl grant shop --operation Create --topic mine');
  await admin(command);
  expect((await shop('topic create mine')).code).toBe(0);
  await admin('user delete shop');
  expect(await shop('topic list')).toMatchObject({
    code: 4,
    stderr: expect.stringContaining('password is wrong'),
  });
});

test('a role is granted, listed, explained and revoked', async () => {
  const ann = asUser('ann', 'secret');
  const role = 'ann --consumer ord* --group g';
  const table = [
    'PRINCIPAL  PERMISSION  OPERATION  RESOURCE  NAME  HOST',
    'User:ann   allow       Describe   topic     ord*  *',
    'User:ann   allow       Read       topic     ord*  *\n',
  ];
  await admin(`acl grant ${role}`);
  expect((await admin('acl list ann --topic orders')).stdout).toBe(table.join('\n'));
  expect((await ann('acl explain --operation read --topic orders')).stdout).toMatch(
    /^allowed: this ACL allows Read/,
  );
  expect((await ann('acl explain bob --operation read --topic orders')).stderr).toContain(
    'Describe on the cluster',
  );
  expect(JSON.parse((await admin(`acl revoke ${role} --json`)).stdout)).toHaveLength(3);
  expect((await admin(`acl revoke ${role}`)).code).toBe(3);
  expect(await admin('acl explain ann --operation Read --topic orders')).toMatchObject({
    code: 4,
    stdout: 'denied: no ACL allows User:ann Read on topic "orders"\n',
  });
});

test('revoking all rights lifts no denial, unless it says so', async () => {
  await admin('acl grant CN=intern --group a');
  await admin('acl grant CN=intern --group b --deny');
  const revoked = async (options: string) => {
    const { stdout, stderr } = await admin(`acl revoke CN=intern ${options} --json`);
    return [JSON.parse(stdout).map(({ permission }) => permission), stderr];
  };
  expect(await revoked('--all')).toEqual([['allow'], expect.stringContaining('--all --deny')]);
  await admin('acl grant CN=intern --group a');
  expect(await revoked('--all --deny')).toEqual([['deny'], '']);
  expect(await revoked('--all')).toEqual([['allow'], '']);
});

test('a generated password works from a file, until it is changed', async () => {
  const password = (await admin('user create job --generate')).stdout.trim();
  const env = memoryEnv();
  await (await env.files.open('/job', 'create')).write(0, [
    Buffer.from(`username: job\npassword: "${password}"`),
  ]);
  const job = as({ VARVE_USERNAME: 'ann', VARVE_PASSWORD: 'secret' }, { env });
  expect((await job('user whoami --credentials /job')).stdout).toBe(
    'User:job from 127.0.0.1; access.mode is enforce\n',
  );
  await admin('user password job --generate');
  expect((await job('user whoami --credentials /job')).code).toBe(4);
});

test('quotas are set, listed and removed', async () => {
  await admin('quota set --user * --produce 10MiB --mutations 500.5');
  await admin('quota set --ip ::ffff:10.0.0.1 --connections 5');
  expect((await admin('quota list')).stdout.split('\n').slice(1, 3)).toEqual([
    '*     -          -         10 MiB   -            500.5            -',
    '-     -          10.0.0.1  -        -                -            5',
  ]);
  await admin('quota set --user * --produce none --mutations none');
  expect(JSON.parse((await admin('quota list --json')).stdout)).toEqual([
    { ip: '10.0.0.1', connectionCreationRate: 5 },
  ]);
});

test.each([
  ['user create x', '', 2, 'either --password-stdin or --generate'],
  ['user create x --password hunter2', '', 2, 'unknown option'],
  ['user create x --password-stdin', '', 2, 'one line'],
  ['user create x --password-stdin', 'hunter2\nmore\n', 2, 'one line'],
  ['user create x --password-stdin', 'x'.repeat(100_000), 2, 'one line'],
  ['user create ann --password-stdin', 'hunter2', 6, 'exists'],
  ['user create a:b --password-stdin', 'hunter2', 4, 'no colon'],
  ['user password nobody --password-stdin', 'hunter2', 3, 'there is no user'],
  ['user delete nobody', '', 3, 'there is no user'],
  ['acl grant ann', '', 2, 'names no right'],
  ['acl grant ann --topic t', '', 2, 'needs an operation'],
  ['acl grant ann --admin --host office', '', 4, 'IP address'],
  ['acl revoke ann --all --producer t', '', 2, 'no other option'],
  ['acl explain --operation Read', '', 2, 'exactly one'],
  ['quota set --user a', '', 2, 'give --produce'],
  ['quota set --user a --produce 10MB', '', 2, 'such as 10MiB'],
  ['quota set --produce 10', '', 4, 'a quota is for'],
])('%s exits with an error (%#)', async (line, input, code, part) => {
  const { stderr, ...rest } = await admin(line, input);
  expect(stderr).toContain(part);
  expect(stderr).not.toContain('hunter2');
  expect(rest).toEqual({ code, stdout: '' });
});

test.each([
  [{}, 4, 'needs a login'],
  [{ VARVE_USERNAME: 'ann' }, 2, 'VARVE_PASSWORD'],
  [
    { VARVE_USERNAME: 'ann', VARVE_PASSWORD: 'hunter2', VARVE_TOKEN: 'hunter2' },
    2,
    'or else VARVE_TOKEN',
  ],
  [{ VARVE_TOKEN: 'hunter2' }, 4, 'takes no tokens'],
  [{ VARVE_CREDENTIALS: '/nowhere' }, 1, '/nowhere'],
])('credentials %j fail', async (variables, code, part) => {
  const finished = await as(variables)('topic list');
  expect(finished).toMatchObject({ code, stderr: expect.stringContaining(part) });
  expect(finished.stderr).not.toContain('hunter2');
});

test('whoever sees only some topics gets no verdict on the cluster, and a note on the lag', async () => {
  await admin('user create ops --password-stdin', 'secret');
  const ops = asUser('ops', 'secret');
  await admin('acl grant ops --operation Describe --cluster --group *');
  expect(await ops('cluster health')).toMatchObject({ code: 4, stdout: '' });
  expect((await ops('group describe g')).stderr).toContain('leaves out topics');
  await admin('acl grant ops --operation Describe --topic *');
  expect((await ops('cluster health')).stdout).toBe((await admin('cluster health')).stdout);
  expect((await ops('group describe g')).stderr).not.toContain('leaves out topics');
});

test('to revoke the wrong role warns, and a reader who sends hears its own name', async () => {
  await admin('user create mixed --password-stdin', 'secret');
  await admin('acl grant mixed --consumer orders');
  expect((await asUser('mixed', 'secret')('produce orders', 'x')).stderr).toContain(
    'varve acl grant mixed --producer <topic>',
  );
  expect((await admin('acl revoke mixed --producer orders')).stderr).toContain('only some');
});

test.for(['--password=hush', '--token=hush', '--brokers ann:hush@localhost:1'])(
  'the refusal of %s does not repeat the secret',
  async (option) => {
    const { code, stderr } = await admin(`topic list ${option}`);
    expect([code, stderr]).toEqual([2, expect.not.stringContaining('hush')]);
  },
);

test('a denial for a misspelt user gets a note', async () => {
  const noteOf = async (user) => (await admin(`acl grant ${user} --group barred --deny`)).stderr;
  expect((await admin('acl grant anne --group g')).stderr).toBe('');
  expect(await noteOf('anne')).toBe('note: no user with a password is named anne\n');
  expect([await noteOf('ann'), await noteOf('CN=app')]).toEqual(['', '']);
});

test.each([
  ['--producer a,b', 'matches no topic'],
  ['--consumer a/*', 'matches no topic'],
  ['--consumer *.events', '* stands for itself'],
  ['--group a*b', '* stands for itself'],
  ['--operation Write --group g', 'no call needs Write on a group'],
  ['--operation Read --cluster', 'no call needs Read on a cluster'],
])('a grant of %s gets one warning', async (options, part) => {
  const { code, stderr } = await admin(`acl grant CN=odd ${options}`);
  expect([code, ...stderr.trim().split('\n')]).toEqual([0, expect.stringContaining(part)]);
});

test.each(['CN=denied --consumer *.pii', 'CN=denied --group a*b', 'guest.* --admin'])(
  'a denial for %s is refused',
  async (options) => {
    const { code, stderr } = await admin(`acl grant ${options} --deny`);
    expect([code, stderr]).toEqual([4, expect.stringContaining('* stands for itself')]);
    expect((await admin('acl list CN=denied')).stdout).not.toContain('deny');
  },
);

test('a denial for a super user is refused', async () => {
  const { username } = broker.adminAuth;
  const { code, stderr } = await admin(`acl grant ${username} --admin --deny --yes`);
  expect([code, stderr]).toEqual([4, expect.stringContaining('remove it from super.users')]);
  expect((await admin(`acl list ${username}`)).stdout).not.toContain('deny');
});

test('a * within the name of a user gets a warning', async () => {
  expect((await admin('acl grant guest.* --group g')).stderr).toContain('* stands for itself');
  expect((await admin('acl grant CN=*.example.com --group g')).stderr).toBe('');
});

test('grants that can match get no warning', async () => {
  const options = '--admin --producer .* --consumer * --group a/b --transactional-id t*';
  expect((await admin(`acl grant CN=fine ${options}`)).stderr).toBe('');
});

test('a new user has the denials of a deleted one, but not its grants', async () => {
  await admin('user create leaver --generate');
  await admin('acl grant leaver --group allowed');
  await admin('acl grant leaver --group denied --deny');
  await admin('user password leaver --generate');
  const names = async () =>
    JSON.parse((await admin('acl list leaver --json')).stdout)
      .map(({ name }) => name)
      .sort();
  expect(await names()).toEqual(['allowed', 'denied']);
  await admin('user delete leaver');
  await admin('user create leaver --generate');
  expect(await names()).toEqual(['denied']);
});

test('a user deletes itself only with --yes', async () => {
  await admin('user create boss --password-stdin', 'secret');
  await admin('acl grant boss --admin');
  const boss = asUser('boss', 'secret');
  expect(await boss('user delete User:boss')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--yes'),
  });
  expect((await admin('user list')).stdout).toContain('boss');
  await boss('user delete boss --yes');
  expect((await admin('user list')).stdout).not.toContain('boss');
});

test('topic describe asks only for the settings that the user may see', async () => {
  await admin('user create viewer --password-stdin', 'secret');
  await admin('acl grant viewer --consumer orders');
  const describe = () => asUser('viewer', 'secret')('topic describe orders --json');
  expect(await describe()).toMatchObject({ code: 0, stderr: expect.stringMatching(/^note: /) });
  await admin('acl grant viewer --operation DescribeConfigs --topic orders');
  const { stdout, stderr } = await describe();
  expect([stdout, stderr]).toEqual([expect.stringContaining('retention.ms'), '']);
});

test('a prefix of transactional ids is granted, and shows only its transactions', async () => {
  await admin('user create till --password-stdin', 'secret');
  const till = asUser('till', 'secret');
  expect((await till('transaction abort till-1')).stderr).toMatch(
    /varve acl grant till .*--transactional-id till-1\n/,
  );
  await admin('acl grant till --transactional-id till-*');
  await using client = await connect({ brokers: [broker.address], auth: broker.adminAuth });
  const record = { topic: 'orders', value: 'v' };
  for (const transactionalId of ['till-1', 'other'])
    await client.producer({ transactionalId }).transaction((tx) => tx.send(record));
  const { code, stdout } = await till('transaction list --all');
  expect([code, stdout.includes('till-1'), stdout.includes('other')]).toEqual([0, true, false]);
  expect((await till('transaction abort till-1')).code).toBe(0);
  expect((await till('transaction abort other')).code).toBe(4);
});

test('blank lines around a piped password are ignored', async () => {
  await admin('user create blank --password-stdin', '\nsecret\n\n');
  expect((await asUser('blank', 'secret')('topic list')).code).toBe(0);
});
