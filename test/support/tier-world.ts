import { noMetrics } from '../../src/base/telemetry/no-metrics.ts';
import { openClient } from '../../src/client/client.ts';
import { UNTIL_READABLE_END } from '../../src/client/consumer/consumer-options.ts';
import { SimulatedBucket } from '../simulation/env/simulated-bucket.ts';
import { type LogLine, recordingLogger } from './recording-logger.ts';
import { hostOf, ServerCluster } from './server-cluster.ts';

export const TIER_SETTINGS = {
  'remote.log.manager.task.interval.ms': '100',
  'remote.storage.delete.delay.ms': '4s',
  'log.retention.check.interval.ms': '1s',
  'log.cleaner.backoff.ms': '500ms',
  'offsets.topic.num.partitions': '1',
};

/** All that is uploaded leaves the disks. */
export const TIERED = {
  'remote.storage.enable': 'true',
  'segment.bytes': '16KiB',
  'local.retention.bytes': '0',
};

/** Two sweeps have run after so long. */
export const SWEPT_MS = 20_000;

export const padded = (text: unknown): string => `${text}`.padEnd(1_000, ' ');

/** Voters on virtual time with a bucket, and the topic `t`, whose one partition is on all. */
export async function tierWorld({
  nodes = 1,
  configs = {},
  settings = {},
  seed = 1,
  metrics = noMetrics,
} = {}) {
  const ids = Array.from({ length: nodes }, (_, at) => at + 1);
  const servers = new ServerCluster(seed, ids);
  const bucket = new SimulatedBucket();
  servers.bucket = bucket;
  servers.metricsOf = () => metrics;
  const run = <T>(promise: Promise<T>) => servers.run(promise);
  const pass = (ms: number) => servers.pass(ms);
  const alone = nodes === 1 ? { 'controller.quorum.voters': '' } : {};
  const start = (...started: number[]) =>
    run(
      Promise.all(
        started.map((id) => servers.start(id, { ...alone, ...TIER_SETTINGS, ...settings })),
      ),
    );
  await start(...ids);
  const clientLog: LogLine[] = [];
  const brokers = ids.map((id) => `${hostOf(id)}:9095`);
  const client = await run(
    openClient(
      { brokers, logger: recordingLogger(clientLog) },
      { env: servers.clients.env, transport: servers.transport },
    ),
  );
  const admin = client.admin();
  await run(
    admin.createTopic({ name: 't', partitionCount: 1, configs: { ...TIERED, ...configs } }),
  );
  await pass(500);
  const producer = client.producer({ key: 'string', value: 'string' });
  const services = (id = 1) => servers.node(id).server!.broker!.services;
  const replica = (id = 1, topic = 't') => services(id).replicas.partition(topic, 0)!;
  let sent = 0;
  return {
    ...{ servers, bucket, run, pass, start, client, clientLog, admin, producer, services, replica },
    leaderId: () => ids.find((id) => servers.node(id).server && replica(id).isLed)!,

    /** Sends the next numbers in records of 1 kB, and lets them move. */
    async fill(count: number, more = (_n: number) => ({})) {
      for (const end = sent + count; sent < end; sent++)
        await run(producer.send({ topic: 't', value: padded(sent), ...more(sent) }));
      await pass(2_500);
    },

    /** The values of a topic, without their padding. It lets no time pass. */
    async replay(topic = 't', options = {}) {
      const consumer = client.consumer({
        topics: [topic],
        from: 'earliest',
        ...UNTIL_READABLE_END,
        value: 'string',
        ...options,
      });
      const records = await Array.fromAsync(consumer);
      await consumer.close();
      return records.map(({ value }) => value?.trim());
    },

    objectsWith: (text: string) =>
      bucket.names().filter((name) => Buffer.from(bucket.objects.get(name)!.bytes).includes(text)),

    jumpWall(ms: number) {
      for (const { machine } of servers.nodes.values()) machine.clock.jumpWall(ms);
    },
  };
}

export const numbers = (from: number, to: number): string[] =>
  Array.from({ length: to - from }, (_, at) => `${from + at}`);
