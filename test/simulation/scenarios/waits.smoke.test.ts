import { expect, test } from 'vitest';
import { openClient } from '../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';
import { varve } from '../../unit/cli/run-varve.ts';

// What an operator sees of partitions that wait for a witness.

/** Node 1 is elected for all of `t`, and waits for node 2. Node 3 is stale, and node 4 votes. */
async function waiting({ partitionCount = 1, isDeleted = false } = {}) {
  const cluster = await ServerCluster.started(1, [4]);
  const start = async (...ids) => {
    await cluster.run(Promise.all(ids.map((id) => cluster.start(id))));
    await cluster.pass(3_000);
  };
  await start(1, 2, 3);
  const { env } = cluster.clients;
  const connect = () =>
    openClient({ brokers: [`${hostOf(4)}:9095`] }, { env, transport: cluster.transport });
  const command = (line) => cluster.run(varve(line.split(' '), { env, connect }));
  await command(`topic create t --partitions ${partitionCount}`);
  await command('broker drain 4');
  await command('config unset cordoned.log.dirs --node 4');
  if (isDeleted) await command('topic delete t');
  for (const id of [3, 2, 1]) {
    cluster.crash(id, 'power');
    await cluster.pass(3_000);
  }
  await start(1, 3);
  return { cluster, command, start };
}

const GIVES_UP = /warning: this can give up the replica of t-0 on node 2/;

test('each change that can give up the awaited replica warns, and no other does', async () => {
  const { cluster, command } = await waiting();
  await command('topic create other --partitions 1');
  for (const [line, warns] of [
    ['partition reassign t 0 1,3,4 --dry-run', true],
    ['partition reassign t 0 1,2,4 --dry-run', false],
    ['broker drain 2 --dry-run', true],
    ['topic alter t --replication-factor 1 --dry-run', true],
    ['topic alter t --config min.insync.replicas=1 --dry-run', true],
    ['topic alter t --config unclean.leader.election.enable=true --dry-run', true],
    ['topic alter t --config retention.ms=1h --dry-run', false],
    ['topic alter other --config min.insync.replicas=1 --dry-run', false],
    ['config set min.insync.replicas=1 --dry-run', true],
    ['broker replace 2 --yes', true],
    ['broker replace 2', false],
  ]) {
    const { code, stderr } = await command(line);
    expect.soft([line, code, GIVES_UP.test(stderr)], stderr).toEqual([line, 0, warns]);
    await cluster.pass(500);
  }
});

test('the awaited broker is neither removed nor emptied by a rebalance', async () => {
  const { command } = await waiting();
  expect((await command('broker remove 2')).code).toBe(4);
  expect((await command('cluster rebalance --no-wait')).code).not.toBe(0);
});

test('a replacement is refused also if the command cannot ask the elected node', async () => {
  const { cluster, command } = await waiting();
  cluster.wires.cut('clients', hostOf(1));
  expect(await command('broker replace 2')).toMatchObject({
    code: 4,
    stderr: expect.stringMatching(GIVES_UP),
  });
});

test('the wait of a deleted topic is named until it ends', async () => {
  const { command, start } = await waiting({ isDeleted: true });
  expect(await command('cluster health')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/warning: t~\S+-0: .*deleted.* node 2.*varve topic undelete/),
  });
  for (const line of ['broker drain 2', 'config set min.insync.replicas=1'])
    expect((await command(`${line} --dry-run`)).stderr).toMatch(/replica of t~\S+-0 on node 2/);
  await start(2);
  expect((await command('cluster health')).stderr).not.toContain('deleted');
});

test('tables mark each waiting leader, also beyond those that a problem lists', async () => {
  const { command, start } = await waiting({ partitionCount: 101 });
  const lines = ['cluster health', 'partition describe', 'topic describe t'];
  for (const line of lines) {
    expect((await command(line)).stdout.match(/ 1\(waiting\) /g), line).toHaveLength(101);
    expect((await command(`${line} --json`)).stdout).toMatch(/"leaderId":1,.*"awaitedIds":\[2\]/);
  }
  await start(2);
  for (const line of lines) expect((await command(line)).stdout).not.toContain('waiting');
});
