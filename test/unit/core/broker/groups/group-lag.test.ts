import { expect, test } from 'vitest';
import { PrometheusMetrics } from '../../../../../src/base/telemetry/prometheus-metrics.ts';
import { openClient } from '../../../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../../../support/server-cluster.ts';

/** Three brokers. Each has the only replica of one partition of `t`, with 10 records. */
async function measuredCluster(settings = {}) {
  const ids = [1, 2, 3];
  const cluster = new ServerCluster(1, ids);
  const metrics = ids.map(() => new PrometheusMetrics({ processMetrics: false }));
  cluster.metricsOf = (id) => metrics[id - 1];
  const all = { 'offsets.topic.num.partitions': '1', 'group.lag.interval.ms': '1000', ...settings };
  await cluster.run(Promise.all(ids.map((id) => cluster.start(id, all))));
  const { clients, transport } = cluster;
  const brokers = [`${hostOf(1)}:9095`];
  const client = await cluster.run(openClient({ brokers }, { env: clients.env, transport }));
  const admin = client.admin();
  await cluster.run(admin.createTopic({ name: 't', partitionCount: 3, replicationFactor: 1 }));
  const producer = client.producer({ value: 'string' });
  const send = (_, at) => producer.send({ topic: 't', partition: at % 3, value: 'v' });
  await cluster.run(Promise.all(Array.from({ length: 30 }, send)));
  const commit = (group, ...offsets) => {
    const resets = offsets.map((offset, partition) => ({ topic: 't', partition, to: { offset } }));
    return cluster.run(admin.resetGroupOffsets(group, resets));
  };
  const lags = async () => {
    await cluster.pass(3_000);
    const text = (await Promise.all(metrics.map((each) => each.expose()))).join('\n');
    const series = /^varve_group_lag{group="(.+)",topic="t",partition="(\d)"} (\d+)$/gm;
    return [...text.matchAll(series)].map(([, group, at, lag]) => `${group}${at}=${lag}`).sort();
  };
  return { cluster, client, admin, commit, lags };
}

test('the coordinator reports the lag in partitions of all brokers, until the group is gone', async () => {
  const { cluster, admin, commit, lags } = await measuredCluster();
  await commit('g', 10, 7, 0);
  expect(await lags()).toEqual(['g0=0', 'g1=3', 'g2=10']);
  await cluster.run(admin.deleteGroup('g'));
  expect(await lags()).toEqual([]);
});

test('beyond the limit of series only the largest lags are reported', async () => {
  const { commit, lags } = await measuredCluster({ 'group.lag.max.series': '2' });
  await commit('g', 9, 2, 8);
  await commit('h', 7, 6, 1);
  expect(await lags()).toEqual(['g1=8', 'h2=9']);
});

test('a dead leader hides only the lag of its own partitions', async () => {
  const { cluster, commit, lags } = await measuredCluster();
  await commit('g', 1, 1, 1);
  const [coordinator] = await cluster.leaders(1, '__consumer_offsets');
  cluster.crash((coordinator % 3) + 1);
  expect(await lags()).toHaveLength(2);
});

test('records that are deleted do not count', async () => {
  const { cluster, admin, commit, lags } = await measuredCluster();
  await commit('g', 1, 1, 1);
  const cuts = [0, 1, 2].map((partition) => ({
    topic: 't',
    partition,
    beforeOffset: 4 + partition,
  }));
  await cluster.run(admin.deleteRecords(cuts));
  expect(await lags()).toEqual(['g0=6', 'g1=5', 'g2=4']);
});

test('markers do not count, in the metric or for the admin', async () => {
  const { cluster, client, admin, commit, lags } = await measuredCluster();
  const producer = client.producer({ transactionalId: 'billing' });
  const records = [0, 1, 2].map((partition) => ({ topic: 't', partition, value: 'v' }));
  for (let n = 0; n < 3; n++)
    await cluster.run(producer.transaction((tx) => tx.sendBatch(records)));
  await cluster.pass(100);
  await commit('g', 15, 10, 9);
  expect(await lags()).toEqual(['g0=0', 'g1=3', 'g2=4']);
  const { partitions } = await cluster.run(admin.describeGroup('g'));
  expect(partitions.map(({ lag }) => lag)).toEqual([0, 3, 4]);
});
