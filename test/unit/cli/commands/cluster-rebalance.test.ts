import { expect, test } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { delay } from '../../../../src/env/abortable.ts';
import { clientWorld } from '../../../support/client-world.ts';
import { varve } from '../run-varve.ts';
// A command is loaded when it first runs, and the scheduler does not wait for that.
import '../../../../src/cli/commands/broker-drain.ts';
import '../../../../src/cli/commands/cluster-rebalance.ts';

/** Three brokers with the topic `t`, and as many new ones as asked for. */
async function world(partitionCount: number, added: number) {
  const made = await clientWorld({ nodes: 3 });
  const { run, env, wire, cluster, client } = made;
  const admin = client.admin();
  await run(admin.createTopic({ name: 't', partitionCount, replicationFactor: 3 }));
  for (let id = 4; id < 4 + added; id++) await cluster.startNode(id);
  const connect = () => openClient({ brokers: cluster.addresses }, { env, transport: wire });
  const cli = (line: string) => run(varve(line.split(' '), { env, connect }));
  const partitions = async () => (await run(admin.describeTopic('t'))).partitions;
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
  return { ...made, admin, cli, partitions, loads, fill };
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

test('a rate slows the moves, which can be cancelled, or followed again with another rate', async () => {
  const { cli, pass, fill, partitions, loads } = await world(4, 1);
  await fill();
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
