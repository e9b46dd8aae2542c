import { expect, test } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { transactionWorld } from '../../client/transaction/transaction-world.ts';
import { varve } from '../run-varve.ts';

async function world() {
  const made = await transactionWorld(2);
  const { run, env, wire, cluster } = made;
  const connect = () => openClient({ brokers: cluster.addresses }, { env, transport: wire });
  const cli = (line: string) => run(varve(line.split(' '), { env, connect }));
  return { ...made, cli };
}

test('an open transaction is listed, described, seen in offsets and health, and aborted', async () => {
  const { cli, leaveOpen, send, pass, values } = await world();
  await send([0], 'out');
  const end = await leaveOpen('never');
  await send([2], 'out');
  await pass(10_000);
  expect((await cli('transaction list')).stdout).toMatch(/\nslow +Ongoing +10s +60s +1 +\d+ +1\n$/);
  expect((await cli('transaction describe slow')).stdout).toMatch(
    /^slow: Ongoing.*\nout +0 +1\n$/s,
  );
  expect((await cli('offsets out')).stdout).toMatch(/STABLE\n +0 +0 +3 +1\n +1 +0 +0 +0\n$/);
  expect((await cli('partition describe out')).stdout).toMatch(/STABLE\nout .* 1\nout .* -\n$/);
  expect(await cli('cluster health')).toMatchObject({
    stdout: expect.stringContaining('the oldest open transaction is slow in out-0, open for 10s'),
    stderr: '',
  });
  const { producerId } = JSON.parse((await cli('transaction describe slow --json')).stdout);
  expect(
    await cli(`transaction abort --topic out --partition 0 --producer-id ${producerId}`),
  ).toMatchObject({ code: 4, stderr: expect.stringContaining('knows it as "slow"') });
  expect(await values()).toEqual([0]);

  expect((await cli('transaction abort slow')).stdout).toBe('aborted the transaction of slow\n');
  expect(await end(true)).not.toBe('committed');
  expect(await values()).toEqual([0, 2]);
  expect((await cli('transaction abort slow')).stdout).toContain('no transaction to abort');
  expect((await cli('transaction list')).stdout).not.toContain('slow');
  expect((await cli('transaction list --all')).stdout).toContain('slow');
  expect((await cli('offsets out')).stdout).not.toContain('STABLE');
});

test('readers are told when an open transaction hides records', async () => {
  const { cli, leaveOpen, send, pass } = await world();
  await send([0], 'out');
  await cli('consume out --group g --max-records 1');
  const end = await leaveOpen('late', 'out', { transactionTimeoutMs: 120_000 });
  await pass(2_000);
  expect((await cli('group describe g')).stderr).toContain('newer records of out-0');
  expect((await cli('consume out --until-end')).stderr).toContain(
    'an open transaction keeps out-0',
  );
  expect((await cli('consume out --until-end --partition 1')).stderr).toBe('');
  await end(true);
  await pass(500);
  expect((await cli('group describe g')).stderr).toBe('');
  expect((await cli('consume out --last 1 --until-end')).stdout).toBe('"late"\n');
});

test('a hanging transaction is found, and the printed command frees the readers', async () => {
  const { cli, leaveOpen, send, cluster, values } = await world();
  await leaveOpen('never');
  await send([2], 'out');
  await cluster.removeTopic('__transaction_state');
  const health = await cli('cluster health --json');
  expect(health).toMatchObject({ code: 0, stderr: expect.stringContaining('an overdue') });
  expect(JSON.parse(health.stdout).oldestTransaction).toMatchObject({
    transactionalId: null,
    partition: 'out-0',
    isOverdue: true,
  });
  const { stdout } = await cli('transaction list');
  expect(stdout).toMatch(/\nout +0 +hanging/);
  const command = /varve (.*)\n$/.exec(stdout)![1]!;
  expect((await cli(command)).stdout).toContain('in out-0 from offset 0 on');
  expect(await values()).toEqual([2]);
  expect(await cli(command)).toMatchObject({
    code: 4,
    stderr: expect.stringContaining('has no open transaction in out-0'),
  });
});

test('a wrong id or form is named', async () => {
  const { cli } = await world();
  expect(await cli('transaction describe nobody')).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('"nobody"'),
  });
  for (const rest of ['', ' a --partition 0', ' --topic out --partition 0'])
    expect(await cli(`transaction abort${rest}`)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('give either'),
    });
});

test('a replay to the end fails rather than leave out records behind an open transaction', async () => {
  const { cli, leaveOpen, send } = await world();
  const end = await leaveOpen('late', 'out', { transactionTimeoutMs: 120_000 });
  await send([0], 'out');
  const held = await cli('replay out --until-end');
  expect(held.stderr).toContain('an open transaction keeps out-0');
  expect(held.code).not.toBe(0);
  await end(true);
  expect(await cli('replay out --until-end')).toMatchObject({ code: 0, stdout: '"late"\n0\n' });
});
