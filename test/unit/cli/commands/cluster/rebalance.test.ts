import { expect, test } from 'vitest';
import { delay } from '../../../../../src/base/env/abortable.ts';
import { ApiError, Errors } from '../../../../../src/base/model/errors.ts';
import { adminMethods } from '../../../../../src/base/rpc/api/services.ts';
import { openClient } from '../../../../../src/client/client.ts';
import { clientWorld } from '../../../../support/client-world.ts';
import { varve } from '../../run-varve.ts';

/** Three brokers with the topic `t`, and as many new ones as asked for. */
async function world(partitionCount: number, added: number) {
  const made = await clientWorld({ nodes: 3 });
  const { run, env, wire, cluster, client } = made;
  const admin = client.admin();
  await run(admin.createTopic({ name: 't', partitionCount, replicationFactor: 3 }));
  for (let id = 4; id < 4 + added; id++) await cluster.startNode(id);
  const connect = () => openClient({ brokers: cluster.addresses }, { env, transport: wire });
  const begin = (line: string) => varve(line.split(' '), { env, connect });
  const cli = (line: string) => run(begin(line));
  // Commands call broker 1. `admin` may call another, which learns of their changes later.
  const partitions = async () =>
    (await cluster.servers.call(1, adminMethods.describeTopics, { names: ['t'] })).topics[0]
      .partitions;
  const count = (ids: number[]) =>
    Object.values(Object.groupBy(ids, String)).map((all) => all.length);
  const loads = async () => ({
    replicas: count((await partitions()).flatMap(({ replicaIds }) => replicaIds)),
    leaders: count((await partitions()).map(({ leaderId }) => leaderId)),
  });
  const fill = async () => {
    const value = Buffer.alloc(50_000);
    const records = Array.from({ length: 10 * partitionCount }, (_, at) => ({
      topic: 't',
      partition: at % partitionCount,
      value,
    }));
    const producer = client.producer({ compression: 'none' });
    for (const record of records) await run(producer.send(record));
  };
  return { ...made, admin, begin, cli, partitions, loads, fill };
}

test('from three brokers to five and back under load, no send fails and all are even', async () => {
  const { cli, client, run, env, loads, cluster } = await world(30, 2);
  const producer = client.producer({ value: 'json' });
  let [sent, isDone] = [0, false];
  const sending = Promise.all(
    [0, 1, 2, 3].map(async () => {
      for (; !isDone; await delay(5, env.timers))
        await producer.send({ topic: 't', partition: sent % 30, value: sent++ });
    }),
  );
  const planned = await cli('cluster rebalance --dry-run');
  expect(planned.stdout).toMatch(/\n4 +- +0 -> 18 +0 -> 6 /);
  expect((await loads()).replicas).toEqual([30, 30, 30]);

  expect(await cli('cluster rebalance')).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('all moves are done'),
  });
  expect(await loads()).toEqual({ replicas: Array(5).fill(18), leaders: Array(5).fill(6) });
  expect(JSON.parse((await cli('cluster rebalance --json')).stdout).moves).toEqual([]);

  for (const line of ['broker drain 5', 'broker drain 4', 'cluster rebalance'])
    expect((await cli(line)).code).toBe(0);
  expect(await loads()).toEqual({ replicas: [30, 30, 30], leaders: [10, 10, 10] });
  isDone = true;
  await run(sending);
  const reader = client.consumer({ topics: ['t'], from: 'earliest', until: 'end', value: 'json' });
  const values = (await run(Array.fromAsync(reader))).map(({ value }) => value);
  expect(sent).toBeGreaterThan(100);
  expect(values.sort((a, b) => a - b)).toEqual([...Array(sent).keys()]);
  expect(cluster.errors).toEqual([]);
});

test('the moves are not called done before their leaders are elected', async () => {
  const { cli, wire } = await world(4, 1);
  wire.onCall = (method) => {
    if (method === 'ElectLeaders') throw new ApiError(Errors.CLUSTER_AUTHORIZATION_FAILED);
  };
  const { code, stdout } = await cli('cluster rebalance');
  expect(code).not.toBe(0);
  expect(stdout).toMatch(/the plan changes .*\n$/);
});

test('a preferred leader that cannot be elected is noted', async () => {
  const { cli, wire, cluster } = await world(4, 1);
  wire.aroundCall = async (method, send) => {
    if (method === 'ElectLeaders') await cluster.servers.node(4).server.close();
    return await send();
  };
  const { code, stderr } = await cli('cluster rebalance');
  expect(stderr).toContain('the preferred leader does not lead yet in 1 partition.');
  expect(code).toBe(0);
});

test('a rate slows the moves, which can be cancelled, or followed again with another rate', async () => {
  const { cli, pass, partitions, loads } = await slowWorld();
  const moving = async () =>
    (await partitions()).filter(({ addingIds }) => addingIds.length > 0).length;
  expect((await cli('cluster rebalance --rate 10KiB --no-wait')).code).toBe(0);
  await pass(20_000);
  expect(await moving()).toBe(3);
  expect((await cli('cluster rebalance --dry-run')).stderr).toContain('still moving: t-');
  expect((await cli('cluster rebalance --cancel')).stdout).toContain('cancelled 3 moves');
  await pass(100);
  expect((await loads()).replicas).toEqual([4, 4, 4]);

  await cli('cluster rebalance --no-wait');
  const { code, stderr } = await cli('cluster rebalance --rate 100KiB');
  expect([code, await loads()]).toEqual([0, { replicas: [3, 3, 3, 3], leaders: [1, 1, 1, 1] }]);
  expect(stderr).toMatch(
    /at most 100 KiB a second.*3 partitions still moving, \d+ records to copy/s,
  );
});

test('partition describe marks automatic moves, and partitions that are pinned', async () => {
  const { cli, pass, partitions } = await slowWorld();
  const described = async () => (await cli('partition describe t')).stdout;
  expect(await described()).not.toContain('PINNED');
  const { replicaIds } = (await partitions())[0];
  expect((await cli(`partition reassign t 0 ${replicaIds}`)).code).toBe(0);
  await cli('config set reassignment.throttled.rate=1KiB cluster.repair=balance');
  await pass(70_000);
  expect(await described()).toMatch(
    /PINNED\nt +0 [^+]* yes\nt +1 .* \+4 -\d \(automatic\) .* no\n/,
  );
});

test('a rate is set also if nothing has to move', async () => {
  const { cli, run, admin } = await world(3, 0);
  const rateAfter = async (line: string) => {
    await cli(line);
    const { entries } = await run(admin.describeBrokerConfigs());
    return entries.find(({ name }) => name === 'reassignment.throttled.rate')?.value;
  };
  expect(await rateAfter('cluster rebalance --rate 5000')).toBe('5000');
  expect(await rateAfter('cluster rebalance --rate 0 --dry-run')).toBe('5000');
  expect(await rateAfter('cluster rebalance --rate 0')).toBe('0');
});

/** Moves to the new broker 4 take about a minute. */
async function slowWorld() {
  const made = await world(4, 1);
  await made.fill();
  await made.run(made.admin.alterBrokerConfigs({ set: { 'reassignment.throttled.rate': 10_000 } }));
  // A leader that has not heard of the rate yet would copy so small a partition in one read.
  await made.pass(100);
  return made;
}

test.each([
  ['cluster rebalance'],
  ['cluster rebalance --no-wait', 'cluster rebalance'],
  ['broker drain 3'],
  ['partition reassign t 0 1,2,4 --wait'],
])('%s: a command that waits fails when its moves are cancelled', async (...lines) => {
  const { begin, cli, run, pass, loads } = await slowWorld();
  for (const line of lines.slice(0, -1)) await cli(line);
  const waiting = begin(lines.at(-1)!);
  await pass(3_000);
  await cli('cluster rebalance --cancel');
  expect(await run(waiting)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('cancelled'),
  });
  expect((await loads()).replicas).toEqual([4, 4, 4]);
});

test('a command that waits says once which dead broker holds up its moves', async () => {
  const { begin, cli, run, pass, cluster, admin } = await slowWorld();
  const waiting = begin('cluster rebalance');
  await pass(3_000);
  await cluster.killNode(4);
  await pass(20_000);
  await cli('cluster rebalance --cancel');
  const told = (await run(waiting)).stderr.match(/is down: start broker 4, or run/g);
  expect(told?.length).toBeLessThan(4);

  await cluster.startNode(4);
  await pass(3_000);
  await run(admin.createTopic({ name: 'one', partitionCount: 1, replicationFactor: 1 }));
  await cli('partition reassign one 0 4 --wait');
  await cluster.killNode(4);
  await pass(3_000);
  const draining = begin('broker drain 4');
  await pass(10_000);
  await cluster.startNode(4);
  expect((await run(draining)).stderr).toContain('the records of one-0: start broker 4');
});

test('a broker is drained only when the replicas of deleted topics have left it, too', async () => {
  const { cli, run, admin, cluster, pass, partitions } = await slowWorld();
  await run(admin.deleteTopic('t'));
  for (const _ of ['begins the moves', 'finds them begun'])
    expect((await cli('broker drain 3 --no-wait')).stdout).toContain('has 4 partitions to move');
  expect((await cli('broker list')).stdout).toMatch(/ 3 .* draining +4 /);
  expect((await cli('cluster rebalance --cancel')).stdout).toContain('cancelled 4 moves');

  const { stdout, stderr } = await cli('broker drain 3');
  expect([stdout, stderr]).toEqual([
    expect.stringContaining('broker 3 holds no partition'),
    expect.stringContaining('varve topic purge'),
  ]);
  await cluster.killNode(3);
  await pass(3_000);
  await run(admin.unregisterBroker(3));
  await run(admin.undeleteTopic('t'));
  expect((await partitions()).map(({ isrIds }) => isrIds.length)).toEqual([3, 3, 3, 3]);
});

test('the rate of moves does not slow a broker that comes back', async () => {
  const { run, admin, cluster, fill, pass, partitions } = await world(2, 0);
  await run(admin.alterBrokerConfigs({ set: { 'reassignment.throttled.rate': 1_000 } }));
  await cluster.killNode(3);
  await fill();
  await cluster.startNode(3);
  await pass(5_000);
  expect((await partitions()).map(({ isrIds }) => isrIds.length)).toEqual([3, 3]);
});

test('a wrong rate, an outdated plan and a dead broker are named, and nothing moves', async () => {
  const { cli, run, failure, admin, cluster, pass, loads } = await world(4, 1);
  expect((await cli('cluster rebalance --rate fast')).stderr).toContain('fast');
  const plan = await run(admin.planRebalance());
  await run(admin.reassignPartitions({ topics: [{ topic: 't', replicationFactor: 2 }] }));
  await pass(1_000);
  expect((await failure(admin.rebalance(plan))).message).toContain('plan again');
  await cluster.killNode(3);
  await pass(3_000);
  expect((await cli('cluster rebalance')).stderr).toContain('broker 3 holds replicas');
  expect((await loads()).replicas).toHaveLength(3);
});
