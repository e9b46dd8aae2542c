import { expect, test } from 'vitest';
import { PrometheusMetrics } from '../../../../../src/base/telemetry/prometheus-metrics.ts';
import { openClient } from '../../../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../../../support/server-cluster.ts';

test('the metrics follow open, ending and ended transactions', async () => {
  const cluster = new ServerCluster(1, [1]);
  const metrics = new PrometheusMetrics({ processMetrics: false });
  cluster.metricsOf = (id) =>
    id === 1 ? metrics : new PrometheusMetrics({ processMetrics: false });
  const settings = { 'offsets.topic.num.partitions': '1' };
  await cluster.run(cluster.start(1, settings));
  const deps = { env: cluster.clients.env, transport: cluster.transport };
  const client = await cluster.run(openClient({ brokers: [`${hostOf(1)}:9095`] }, deps));
  const admin = client.admin();
  await cluster.run(admin.createTopic({ name: 't' }));
  const read = async () => {
    const series = /^varve_transaction_(?:ends_total{outcome=")?(\w+)\S* (\S+)$/gm;
    const found = [...(await metrics.expose()).matchAll(series)];
    return Object.fromEntries(found.map(([, name, value]) => [name, Math.floor(+value)]));
  };
  const begin = (transactionalId: string, topic = 't') => {
    const producer = client.producer({ transactionalId, transactionTimeoutMs: 20_000 });
    const work = (tx) => tx.send({ topic, value: 'v' }).then(() => new Promise(() => {}));
    producer.transaction(work).catch(() => {});
    return cluster.pass(1_500);
  };
  const producer = client.producer({ transactionalId: 'quick' });
  await cluster.run(producer.transaction((tx) => tx.send({ topic: 't', value: 'v' })));
  await begin('late');
  await begin('stopped');
  expect(await read()).toMatchObject({ open: 2, ending: 0, oldest_open_seconds: 2, committed: 1 });
  await cluster.run(admin.abortTransaction('stopped'));
  await cluster.pass(20_000);
  expect(await read()).toEqual({
    open: 0,
    ending: 0,
    oldest_open_seconds: 0,
    max_timeout_seconds: 900,
    committed: 1,
    aborted: 1,
    timed_out: 1,
  });

  await cluster.run(cluster.start(2, settings));
  const partitions = [{ topic: 't', partition: 0, replicaIds: [2] }];
  await cluster.run(admin.reassignPartitions({ partitions }));
  await cluster.pass(5_000);
  await begin('stuck');
  cluster.crash(2);
  await cluster.run(admin.abortTransaction('stuck'));
  await cluster.pass(5_000);
  expect(await read()).toMatchObject({ open: 0, ending: 1 });
});
