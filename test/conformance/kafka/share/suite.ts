import { deepStrictEqual, match, ok, strictEqual } from 'node:assert/strict';
import { partitionOfKey } from '../../../../src/core/coordinator/shard-topic.ts';
import type { Suite } from '../../check.ts';
import { ShareScene } from './share-scene.ts';
import type { ShareClient } from './share-worker.ts';

type Check = (scene: ShareScene) => Promise<void>;

const EARLIEST = { 'share.auto.offset.reset': 'earliest' };

const numbers = (from: number, count: number): string[] =>
  Array.from({ length: count }, (_, n) => `${from + n}`);

const valuesOf = (lines: readonly string[], word: string): string[] =>
  lines.filter((line) => line.startsWith(`${word} `)).map((line) => line.slice(word.length + 1));

async function outcomes(scene: ShareScene, client: ShareClient): Promise<void> {
  const name = `outcomes-${client}`;
  const deadLetters = `${name}-dead`;
  await scene.prepare(name, {
    ...EARLIEST,
    'share.record.lock.duration.ms': 2_000,
    'share.delivery.count.limit': 3,
    'errors.deadletterqueue.topic.name': deadLetters,
  });
  await scene.send(name, 'accept', 'release', 'reject', 'poison');
  await using worker = await scene.worker(client, name);
  await worker.prints('got poison 3');
  await worker.prints('confirmed release');
  await worker.until('two are dead', async () => (await scene.deadLetters(deadLetters)).length > 1);
  const renewed = client === 'confluent-kafka' ? [] : ['renew'];
  for (const value of [...renewed, 'stall']) {
    await scene.send(name, value);
    await worker.prints(`confirmed ${value}`);
  }
  await worker.stop();
  const once = ['accept', 'poison', 'reject', 'release', 'stall', ...renewed].map(
    (value) => `${value} 1`,
  );
  // franz-go fetches ahead, so the second lock of `stall` may expire as well.
  const got = valuesOf(worker.lines, 'got').filter((each) => each !== 'stall 3');
  deepStrictEqual(got.sort(), [...once, 'poison 2', 'poison 3', 'release 2', 'stall 2'].sort());
  ok(
    worker.lines.includes('unconfirmed stall'),
    'an accept after the lock had expired was confirmed',
  );
  deepStrictEqual(await scene.deadLetters(deadLetters), ['poison 3', 'reject 1']);
  ok(await scene.isIdle(name));
}

async function killedConsumer(scene: ShareScene, client: ShareClient): Promise<void> {
  const name = `killed-${client}`;
  await scene.prepare(name, { ...EARLIEST, 'share.record.lock.duration.ms': 3_600_000 });
  await scene.send(name, 'hang');
  {
    await using killed = await scene.worker(client, name);
    await killed.prints('got hang 1');
  }
  await using worker = await scene.worker(client, name);
  await worker.prints('confirmed hang');
  deepStrictEqual(valuesOf(worker.lines, 'got'), ['hang 2']);
}

async function besideOwnWorker(scene: ShareScene): Promise<void> {
  const name = 'mixed';
  const admin = scene.client.admin();
  await admin.createTopic({ name, partitionCount: 3 });
  await admin.createQueue(name, { topics: [name] });
  await scene.send(name, 'reject');
  await using java = await scene.worker('Java', name, `__redrive.${name}`);
  await java.until('a dead letter is redriven', async () => (await admin.redrive(name)) > 0);
  await java.until('it comes again', () => valuesOf(java.lines, 'got').length === 2);
  await java.until('it is dead again', () => scene.isIdle(name));

  const own: string[] = [];
  const queue = scene.client.queue(name, { value: 'string' });
  const ended = queue.run({ concurrency: 4 }, (job) => void own.push(job.value!));
  const ofJava = (): string[] => valuesOf(java.lines, 'confirmed');
  let sent = 0;
  await java.until('each has done 500 jobs', async () => {
    await scene.send(name, ...numbers(sent, 200));
    sent += 200;
    return Math.min(own.length, ofJava().length) >= 500;
  });
  await java.until('all are done', () => own.length + ofJava().length >= sent);
  await queue.close();
  await ended;
  await java.stop();
  deepStrictEqual([...own, ...ofJava()].sort(), numbers(0, sent).sort());
}

async function killedBroker(scene: ShareScene): Promise<void> {
  const name = 'failover';
  await scene.prepare(name, EARLIEST);
  await using java = await scene.worker('Java', name);
  await using go = await scene.worker('franz-go', name);
  const confirmed = (): string[][] => [java, go].map(({ lines }) => valuesOf(lines, 'confirmed'));
  let sent = 0;
  const feed = (): Promise<void> => {
    const before = confirmed();
    return java.until('each has done 1,000 more jobs', async () => {
      await scene.send(name, ...numbers(sent, 300));
      sent += 300;
      return confirmed().every(({ length }, at) => length >= before[at]!.length + 1_000);
    });
  };
  await feed();
  // This broker leads a partition of the topic, too.
  const { partitions } = await scene.client.admin().describeTopic('__consumer_offsets');
  await scene.send(name, ...numbers(sent, 3_000));
  sent += 3_000;
  const [settled, marks] = [new Set(confirmed().flat()), [java.lines.length, go.lines.length]];
  await scene.cluster.node(partitions[partitionOfKey(name, partitions.length)]!.leaderId!).kill();
  await feed();
  await go.until('all jobs are finished', () => scene.isIdle(name));
  await Promise.all([java.stop(), go.stop()]);
  const gotIn = (lines: readonly string[]): string[] =>
    valuesOf(lines, 'got').map((each) => each.split(' ')[0]!);
  const later = gotIn([...java.lines.slice(marks[0]), ...go.lines.slice(marks[1])]);
  deepStrictEqual(
    later.filter((value) => settled.has(value)),
    [],
  );
  strictEqual(
    new Set(confirmed().flat()).size,
    confirmed().flat().length,
    'a job was confirmed twice',
  );
  const got = new Set(gotIn([...java.lines, ...go.lines]));
  strictEqual(got.size, sent);
  deepStrictEqual(await scene.deadLetters(`${name}.dead-letters`), []);
}

async function tool(scene: ShareScene): Promise<void> {
  const name = 'managed';
  const run = (...args: string[]) =>
    scene.tools.run('kafka-share-groups', '--group', name, ...args);
  await scene.client.admin().createTopic({ name, partitionCount: 3 });
  await scene.send(name, ...numbers(0, 6));
  await scene.tools.run(
    'kafka-configs',
    '--group',
    name,
    '--alter',
    '--add-config',
    'share.heartbeat.interval.ms=500',
  );
  {
    await using worker = await scene.worker('franz-go', name);
    await worker.until('the group exists', async () =>
      (await scene.client.admin().listQueues()).some((queue) => queue.name === name),
    );
    await scene.send(name, 'new');
    await worker.prints('confirmed new');
    deepStrictEqual(valuesOf(worker.lines, 'got'), ['new 1']);
    match(
      await run('--describe', '--members', '--verbose'),
      /managed +\S+ +\S+ +kgo .*managed:0,1,2/,
    );
    match(await run('--describe', '--state'), /managed +\S+ +\(\d\) +Stable +1/);
    await worker.stop();
  }
  match(await scene.tools.run('kafka-share-groups', '--list', '--state'), /^managed +Empty/m);
  await run('--reset-offsets', '--topic', `${name}:0`, '--to-earliest', '--execute');
  match(await run('--describe'), /managed +0 +0 +3\s+managed +managed +1 +2 +0/);
  match(await run('--delete-offsets', '--topic', name), /managed +Successful/);
  deepStrictEqual((await scene.client.admin().describeQueue(name)).topics, []);
  match(await run('--delete'), /was successful/);
  ok((await scene.client.admin().listQueues()).every((queue) => queue.name !== name));
}

/** It has the defaults of Java's client: it acknowledges implicitly, and asks for whole batches. */
async function consoleConsumer(scene: ShareScene): Promise<void> {
  const name = 'console';
  await scene.prepare(name, EARLIEST);
  await using producer = scene.client.producer({ key: 'string', value: 'string' });
  const timestampMs = Date.now();
  await producer.send({ topic: name, key: 'k', value: 'v', headers: { h: 'x' }, timestampMs });
  const printed = await scene.tools.run(
    'kafka-console-share-consumer',
    ...['--group', name, '--topic', name, '--max-messages', '1'],
    ...['timestamp', 'key', 'headers', 'delivery'].flatMap((part) => [
      '--formatter-property',
      `print.${part}=true`,
    ]),
  );
  match(printed, new RegExp(`^CreateTime:${timestampMs}\tDelivery:1\th:x\tk\tv$`, 'm'));
  ok(await scene.isIdle(name));
}

const checksOf = (client: ShareClient): Record<string, Check> => ({
  [`${client}: outcomes, delivery counts, dead letters, and locks that are renewed or expire`]: (
    scene,
  ) => outcomes(scene, client),
  [`${client}: the records of a killed consumer go to the next at once`]: (scene) =>
    killedConsumer(scene, client),
});

export const shareSuite: Suite<ShareScene> = {
  name: 'share groups, one broker',
  prepare: () => ShareScene.start([1]),
  checks: {
    ...checksOf('Java'),
    ...checksOf('franz-go'),
    ...checksOf('confluent-kafka'),
    'Java and our own worker share a queue, and Java gets redriven jobs': besideOwnWorker,
    'kafka-console-share-consumer prints a record with all its parts': consoleConsumer,
  },
};

export const shareClusterSuite: Suite<ShareScene> = {
  name: 'share groups, three brokers',
  prepare: () => ShareScene.start([1, 2, 3]),
  checks: {
    ...checksOf('Java'),
    ...checksOf('franz-go'),
    'Java and our own worker share a queue, and Java gets redriven jobs': besideOwnWorker,
    'kafka-share-groups lists, describes, resets and deletes a group that began at the end': tool,
    'Java and franz-go go on when their coordinator is killed, and no confirmed job returns':
      killedBroker,
  },
};
