import { expect, test } from 'vitest';
import { Interrupted } from '../../../src/cli/exit-code.ts';
import { openClient } from '../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';
import { Captured, type RunOptions, varve } from './run-varve.ts';

/** Three nodes. Each leads a partition of `t`, which has a record. */
async function world() {
  const cluster = await ServerCluster.started(1);
  const { env } = cluster.clients;
  const connect = () =>
    openClient({ brokers: [`${hostOf(1)}:9095`] }, { env, transport: cluster.transport });
  const run = (line: string, options: RunOptions = {}) =>
    cluster.run(varve(line.split(' '), { env, connect, ...options }));
  const client = await cluster.run(connect());
  const admin = client.admin();
  await cluster.run(admin.createTopic({ name: 't', partitionCount: 3 }));
  const records = [0, 1, 2].map((partition) => ({ topic: 't', partition, value: 'v' }));
  await cluster.run(client.producer().sendBatch(records));
  /** Neither leaves a closed port that would give it away. */
  const loseMajority = () => {
    for (const id of [2, 3]) cluster.node(id).machine.crash('power');
  };
  return { cluster, client, admin, run, loseMajority };
}

test.each(['topic describe t', 'partition describe t'])(
  '%s says from the first moment that the metadata are stale',
  async (line) => {
    const { run, loseMajority } = await world();
    expect((await run(line)).stderr).toBe('');
    loseMajority();
    expect((await run(line)).stderr).toContain('the last known ones');
  },
);

test('the counts of a queue and of topics say that they lack partitions', async () => {
  const { cluster, admin, run, loseMajority } = await world();
  await cluster.run(admin.createQueue('q', { topics: ['t'] }));
  expect((await run('queue describe q')).stdout).toMatch(/^q: 3 waiting/);
  loseMajority();
  expect((await run('queue describe q')).stdout).toMatch(/^q: at least \d waiting/);
  expect((await run('topic list')).stderr).toMatch(/^warning: .* not counted: (.*, )?t\b/);
});

test('a move that cannot end says why, and what its count lacks', async () => {
  const { cluster, client, admin, run, loseMajority } = await world();
  const place = { topic: 't', partition: 0 };
  await cluster.run(admin.reassignPartitions({ partitions: [{ ...place, replicaIds: [2] }] }));
  const producer = client.producer({ compression: 'none' });
  for (let at = 0; at < 40; at++)
    await cluster.run(producer.send({ ...place, value: Buffer.alloc(100_000) }));
  await cluster.run(admin.alterBrokerConfigs({ set: { 'reassignment.throttled.rate': '1KiB' } }));
  const [stderr, stop] = [new Captured(), new AbortController()];
  void stderr.until('records to copy').then(() => {
    loseMajority();
    cluster.clients.env.timers.after(20_000, () => stop.abort(new Interrupted('SIGINT')));
  });
  const moved = await run('partition reassign t 0 2,3 --wait', { stderr, signal: stop.signal });
  expect(moved.stderr).toMatch(
    /still moves, not counting 1 partition for which no leader answers; no controller answers, so no move can end\n$/,
  );
});

test('silent brokers lead nothing, and health begins with the topics of users', async () => {
  const { cluster, admin, run, loseMajority } = await world();
  await cluster.run(admin.createTopic({ name: '__redrive.q', partitionCount: 1 }));
  loseMajority();
  const brokers = JSON.parse((await run('broker list --json')).stdout);
  expect(brokers.slice(1)).toMatchObject([{ leads: 0 }, { leads: 0 }]);
  const { partitions } = JSON.parse((await run('cluster health --json')).stdout);
  expect(partitions.map(({ topic }) => topic)).toEqual(['t', 't', 't', '__redrive.q']);
});
