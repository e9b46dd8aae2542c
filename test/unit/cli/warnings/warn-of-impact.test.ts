import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';
import { Captured, type RunOptions, varve } from '../run-varve.ts';

const DAY_MS = 86_400_000;

/** Three nodes. Topic `t` has 100 records of three days ago, and 50 of now. */
async function world() {
  const cluster = await ServerCluster.started(1);
  const { env } = cluster.clients;
  const connect = () =>
    openClient({ brokers: [`${hostOf(1)}:9095`] }, { env, transport: cluster.transport });
  const run = (line: string, options: RunOptions = {}) =>
    cluster.run(varve(line.split(' '), { env, connect, ...options }));
  const client = await cluster.run(connect());
  const admin = client.admin();
  await cluster.run(admin.createTopic({ name: 't', partitionCount: 1 }));
  const nowMs = Math.floor(env.clock.wallMs());
  const records = Array.from({ length: 150 }, (_, at) => ({
    topic: 't',
    value: 'v',
    timestampMs: at < 100 ? nowMs - 3 * DAY_MS : nowMs,
  }));
  await cluster.run(client.producer().sendBatch(records));
  const retention = async () =>
    (await cluster.run(admin.describeConfigs(['t'], { keys: ['retention.ms'] })))[0].entries.map(
      ({ value }) => Number(value) / DAY_MS,
    );
  return { cluster, client, admin, run, retention };
}

const terminal = () => Object.assign(new Captured(), { isTTY: true });

test('a script shortens a retention only with --yes', async () => {
  const { run, retention } = await world();
  const line = 'topic alter t --config retention.ms=1d';
  const dry = await run(`${line} --dry-run`);
  expect(dry).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(
      /^warning: t will keep records for 1 day instead of 7 days\. .* for good\n$/,
    ),
  });
  expect((await run(line)).code).toBe(4);
  expect(await retention()).toEqual([7]);
  const { code, stdout, stderr } = await run(`${line} --yes --json`);
  expect({ code, stderr }).toEqual({ code: 0, stderr: dry.stderr });
  expect(JSON.parse(stdout)).toEqual({ name: 't', warnings: [expect.any(String)] });
  expect(await retention()).toEqual([1]);
  expect((await run('topic alter t --config retention.ms=30d')).stderr).toBe('');
  expect(await run('topic alter t --unset retention.ms')).toMatchObject({
    code: 4,
    stderr: expect.stringContaining('7 days instead of 30 days'),
  });
});

test.each(['retention.ms=5d', 'durability=replicated'])(
  'a terminal asks before %s',
  async (setting) => {
    const { run } = await world();
    const answering = (answer: string, flags = '') =>
      run(`topic alter t --config ${setting}${flags}`, {
        stderr: terminal(),
        input: Object.assign(Readable.from([answer]), { isTTY: true }),
      });
    expect((await answering('n', ' --dry-run')).stderr).not.toContain('[y/N]');
    expect(await answering('n')).toMatchObject({
      code: 4,
      stderr: expect.stringContaining('[y/N]'),
    });
    expect(await answering('y')).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('[y/N]'),
    });
  },
);

test('a default is weighed for the topics that follow it, also when it is unset', async () => {
  const { cluster, admin, run, retention } = await world();
  await cluster.run(admin.createTopic({ name: 'own', configs: { 'retention.ms': '9d' } }));
  expect((await run('config set log.retention.ms=30d')).stderr).toBe('');
  expect((await run('config set log.retention.ms=2d --dry-run')).stderr).toMatch(
    /^warning: t will keep records for 2 days instead of 30 days/,
  );
  expect((await run('config unset log.retention.ms')).code).toBe(4);
  expect(await retention()).toEqual([30]);
  expect((await run('config unset log.retention.ms --yes')).code).toBe(0);
  expect(await retention()).toEqual([7]);
});

test('a change that is refused warns of nothing, and a dead leader stops no confirmed change', async () => {
  const { cluster, admin, run } = await world();
  const line = 'topic alter t --config retention.ms=7';
  expect((await run(`${line} --config no=1`)).stderr).not.toContain('warning');
  await run('partition reassign t 0 3');
  await cluster.stop(3);
  await cluster.pass(3_000);
  expect((await cluster.run(admin.describeTopic('t'))).partitions[0].leaderId).toBe(-1);
  expect((await run(line)).code).toBe(4);
  expect((await run(`${line} --yes`)).code).toBe(0);
});

test('an undelete shortens the retention only with --yes', async () => {
  const { run, retention } = await world();
  await run('topic delete t');
  const line = 'topic undelete t --config retention.ms=1d';
  expect(await run(line)).toMatchObject({
    code: 4,
    stderr: expect.stringMatching(/^warning: t will keep records for 1 day/),
  });
  expect((await run(`${line} --yes`)).code).toBe(0);
  expect(await retention()).toEqual([1]);
});

test('fewer copies are announced, and health and the list of brokers tell what is left', async () => {
  const { cluster, run } = await world();
  expect((await run('topic alter t --replication-factor 2 --dry-run')).stderr).toContain(
    '2 copies instead of 3',
  );
  expect((await run('partition reassign t 0 2')).stderr).toMatch(
    /^warning: t-0 \(150 records, .*\) will have 1 copy instead of 3/,
  );
  await cluster.pass(1_000);
  expect(await run('cluster health')).toMatchObject({
    code: 0,
    stdout: '1 partition in sync, with 1 warning\n',
  });
  await run('broker drain 2');
  const states = JSON.parse((await run('broker list --json')).stdout).map(({ state }) => state);
  expect(states).toEqual(['in service', 'drained', 'in service']);
});

test('a setting of one broker that does not exist is unset without a warning', async () => {
  const { run } = await world();
  await run('config set log.retention.ms=30d');
  expect(await run('config unset log.retention.ms --node 1')).toMatchObject({
    code: 0,
    stderr: '',
  });
});

test('an unclean election is announced', async () => {
  const { run } = await world();
  expect((await run('partition elect t 0 --unclean', { stderr: terminal() })).stderr).toMatch(
    /^warning: .* lost for good, .* also after a restore, until you reset them. Transactions /,
  );
  expect((await run('partition elect t 0', { stderr: terminal() })).stderr).toBe('');
});

test('deleting a store with events warns, and so does health once its name is taken', async () => {
  const { cluster, client, admin, run } = await world();
  for (const name of ['empty', 's'])
    await cluster.run(admin.createEventStore(name, { snapshots: true }));
  await cluster.run(client.eventStore('s').append('k', ['v'], { expected: 'any' }));
  expect((await run('topic delete t empty')).stderr).toBe('');
  expect(await run('topic delete s')).toMatchObject({
    stdout: 'deleted s, s.snapshots\n',
    stderr: expect.stringMatching(/^warning: s is an event store with up to 1 event\./),
  });
  expect((await run('cluster health')).stderr).toBe('');
  expect(await run('events create s --snapshots')).toMatchObject({
    code: 4,
    stderr: expect.stringMatching(/"varve topic undelete s".*\n.*add --yes/),
  });
  expect((await run('events create s --snapshots --yes')).code).toBe(0);
  expect(await run('cluster health')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/^warning: a history waits to be undeleted: the s in use .*\n$/),
  });
});

test('deleting a queue with unfinished jobs needs --yes', async () => {
  const { cluster, admin, run } = await world();
  await cluster.run(admin.createQueue('busy', { topics: ['t'] }));
  await cluster.run(admin.createQueue('idle', { topics: ['t'], from: 'latest' }));
  expect(await run('queue delete busy')).toMatchObject({
    code: 4,
    stderr: expect.stringContaining('queue busy has 150 unfinished jobs'),
  });
  expect((await run('queue delete busy --yes')).code).toBe(0);
  expect((await run('queue delete idle')).stderr).toBe('');
});

test('commands that print a list add the warnings to each entry', async () => {
  const { cluster, admin, run } = await world();
  await cluster.run(admin.createTopic({ name: 'kept' }));
  expect((await run('topic delete kept --json')).stdout).not.toContain('warnings');
  const electing = await cluster.run(
    openClient(
      { brokers: [`${hostOf(1)}:9095`] },
      { env: cluster.clients.env, transport: cluster.transport },
    ),
  );
  electing.admin().electLeaders = async () => [{ topic: 't', partition: 0, leaderId: 2 }];
  for (const { stdout, stderr } of [
    await run('partition elect t 0 --unclean --json', { connect: async () => electing }),
    await run('topic delete t --purge --json'),
    await run('topic purge kept --json'),
  ])
    expect(JSON.parse(stdout)).toMatchObject([{ warnings: [/^warning: (.*)/.exec(stderr)[1]] }]);
});

test('more partitions under unfinished jobs in key order need --yes', async () => {
  const { cluster, admin, run } = await world();
  await cluster.run(admin.createQueue('q', { topics: ['t'], order: 'key' }));
  const stderr = expect.stringContaining('queue q could run their new jobs before its 150');
  expect(await run('topic alter t --partitions 9 --dry-run')).toMatchObject({ code: 0, stderr });
  expect(await run('topic alter t --partitions 9')).toMatchObject({ code: 4, stderr });
  expect(await run('topic alter t --partitions 9 --yes')).toMatchObject({ code: 0, stderr });
});

test('more partitions need no confirmation for a group that lags, which is a warning', async () => {
  const { cluster, admin, run } = await world();
  await cluster.run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'earliest' }]));
  expect(await run('topic alter t --partitions 9')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('group g, which lags'),
  });
});
