import { PassThrough } from 'node:stream';
import { expect, onTestFinished } from 'vitest';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { Interrupted } from '../../src/cli/exit-code.ts';
import { connect } from '../../src/client/main.ts';
import { startBroker } from '../../src/testing/main.ts';
import { Captured, varve } from '../unit/cli/run-varve.ts';
import { KafkaProxy } from './kafka-proxy.ts';

const QUICK_COMPACTION = { 'log.cleaner.backoff.ms': 20, 'log.retention.check.interval.ms': 20 };
const PATIENTLY = { timeout: 30_000, interval: 20 };

/** Settings with which a broker compacts all but the last batch at once. */
export const COMPACTED = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': 0,
  'segment.ms': 1,
};

/** Which read of the groups' offsets a finish writes to Varve. The plan, a trial and a look come before. */
export const COMMITTED_READ = 4;

export const eventually = (read) => expect.poll(read, PATIENTLY);

/** A broker whose Kafka listener plays Kafka behind a proxy, and one to import into. */
export async function importWorld(
  topics = { t: { partitionCount: 1 } },
  sourceOptions = {},
  targetOptions = {},
) {
  const settings = { ...QUICK_COMPACTION, 'auto.create.topics.enable': false };
  const source = await startBroker({ settings, kafka: '127.0.0.1:0', ...sourceOptions });
  const target = await startBroker({ settings, ...targetOptions });
  const proxy = await KafkaProxy.before(source.kafkaAddress);
  const running = [];
  onTestFinished(async () => {
    await Promise.all(running.map((run) => run.stop()));
    proxy[Symbol.dispose]();
    await Promise.all([source.close(), target.close()]);
  });
  const auth = sourceOptions.users && { auth: source.adminAuth };
  const [kafka, client] = [await source.connect(auth), await target.connect()];
  for (const [name, spec] of Object.entries(topics))
    await kafka.admin().createTopic({ name, ...spec });
  const producer = kafka.producer();

  /** Runs `varve kafka import LINE` beside the test. */
  const start = (line: string) => {
    const [stderr, input, stopped] = [new Captured(), new PassThrough(), new AbortController()];
    const places = ['--bootstrap-server', proxy.address, '--brokers', target.address];
    const options = { env: nodeEnv(), connect, stderr, input, signal: stopped.signal };
    const ended = varve(['kafka', 'import', ...places, ...line.split(' ')], options);
    const failed = ended.then(({ stderr: text }) => Promise.reject(new Error(`ended: ${text}`)));
    failed.catch(() => {});
    const run = {
      ended,
      input,
      stderr,
      says: (text: string) => Promise.race([stderr.until(text), failed]),
      stop() {
        stopped.abort(new Interrupted('SIGINT'));
        return ended;
      },
    };
    running.push(run);
    return run;
  };

  return {
    source,
    target,
    proxy,
    kafka,
    client,
    start,
    run: (line: string) => start(line).ended,
    /** Copies what Kafka has now, and stops. */
    async copy(names = 't') {
      const run = start(names);
      await run.says('has caught up');
      await run.stop();
    },
    async finish(line = 't') {
      const result = await start(`${line} --finish --yes`).ended;
      expect(result).toMatchObject({ code: 0 });
      return result;
    },
    /** Each record is `key=value` or, for a tombstone, `key`, and a batch of its own. */
    async send(...records: string[]) {
      for (const [key, value = null] of records.map((each) => each.split('=')))
        await producer.send({ topic: 't', partition: 0, key, value });
    },
    isClosed: async (name = 't') => (await client.admin().describeTopic(name)).restore.isRunning,
    async expectEqual(topic = 't') {
      const records = await recordsOf(kafka, topic);
      expect(await recordsOf(client, topic)).toEqual(records);
      return records;
    },
  };
}

export async function recordsOf(client, topic = 't') {
  const all = { topics: [topic], from: 'earliest', until: 'end', key: 'string', value: 'string' };
  const records = [];
  for await (const { partition, offset, key, value, timestampMs, headers } of client.consumer(all))
    records.push({ partition, offset, key, value, timestampMs, headers });
  return records.sort((a, b) => a.partition - b.partition || a.offset - b.offset);
}

/** The partitions of a response to Fetch. */
export const fetched = (response) => response.responses.flatMap(({ partitions }) => partitions);
