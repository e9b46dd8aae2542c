import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { Kafka, logLevel } from 'kafkajs';
import { expect, test } from 'vitest';
import { command } from '../support/command.ts';
import { example } from '../support/examples.ts';
import {
  COMMITTED_READ,
  eventually,
  fetched,
  importWorld,
  recordsOf,
} from '../support/import-world.ts';
import { entryOf, finished, LineOutput, TemporaryFolder } from '../support/processes.ts';

const offsetsOf = async (client, group) =>
  (await client.admin().describeGroup(group)).partitions
    .filter(({ offset }) => offset >= 0)
    .map(({ offset }) => offset);

test('topics arrive with their offsets, settings and groups, and Kafka is only read', async () => {
  const configs = {
    'retention.ms': 123_456_789,
    'segment.bytes': 2 ** 24,
    'min.insync.replicas': 1,
  };
  const world = await importWorld({
    t: { partitionCount: 3, configs },
    empty: { partitionCount: 2 },
  });
  const { kafka, client } = world;
  for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
    const producer = kafka.producer({ transactionalId: compression, compression });
    for (const value of ['aborted', 'committed', 'aborted'])
      await producer
        .transaction(async (tx) => {
          const headers = { codec: compression };
          await Promise.all(
            [0, 0, 0, 1, 2].map((partition) => tx.send({ topic: 't', partition, value, headers })),
          );
          if (value === 'aborted') throw new Error('abort');
        })
        .catch(() => {});
  }
  // Inside a batch.
  await kafka.admin().deleteRecords([{ topic: 't', partition: 0, beforeOffset: 5 }]);
  await kafka.admin().resetGroupOffsets('g', [
    { topic: 't', partition: 0, to: { offset: 6 } },
    { topic: 't', partition: 1, to: { offset: 0 } },
  ]);

  const { stdout: plan } = await world.run('--all --dry-run');
  expect(plan).toMatch(/^t +3 +1 .* delete +123456789 +new$/m);
  expect(plan).toContain('g: 2 offsets');
  expect(plan).toContain("min.insync.replicas=1 of t: Varve's default counts");
  expect(await client.admin().listTopics()).toEqual([]);

  await world.copy('--all');
  await expect(
    client.producer({ deliveryTimeoutMs: 500 }).send({ topic: 't', value: 'x' }),
  ).rejects.toThrow('varve kafka import --finish');
  const { stdout } = await world.finish('--all');
  expect(stdout).toContain('t is open; its partitions end at 60, 30, 30');
  const records = await world.expectEqual();
  expect(records.map(({ value }) => value)).toEqual(Array(24).fill('committed'));
  expect((await offsetsOf(client, 'g')).slice(0, 2)).toEqual([6, 0]);
  const [{ entries }] = await client.admin().describeConfigs(['t']);
  const own = Object.fromEntries(
    entries.filter(({ source }) => source === 'topic').map(({ name, value }) => [name, value]),
  );
  expect(own).toMatchObject({
    'retention.ms': '123456789',
    'segment.bytes': `${2 ** 24}`,
    'retention.bytes': '-1',
  });
  expect(own).not.toHaveProperty('min.insync.replicas');
  expect(await client.producer().send({ topic: 't', partition: 0, value: 'x' })).toMatchObject({
    offset: 60,
  });
  expect(
    [...world.proxy.called].filter(
      (name) => !/^(Describe|List|ApiVersions|Metadata|Fetch|OffsetFetch)/.test(name),
    ),
  ).toEqual([]);
});

test('a run follows new records, partitions and settings through cut connections', async () => {
  const world = await importWorld();
  const admin = world.kafka.admin();
  const run = world.start('t --finish');
  await run.says('enter "yes"');
  await world.send('a=1');
  world.proxy.cut();
  await admin.createPartitions([{ name: 't', totalCount: 2 }]);
  await world.kafka.producer().send({ topic: 't', partition: 1, value: 'new' });
  await admin.alterConfigs([{ name: 't', set: { 'retention.ms': -1 } }]);
  run.input.write('\n');
  await run.says('or stop the command');
  expect(await world.isClosed()).toBe(true);
  run.input.write('yes\n');
  expect(await run.ended).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('retention.ms of t is now -1'),
  });
  expect(await world.expectEqual()).toHaveLength(2);
});

test('a later run does not shorten the retention that an earlier one has chosen', async () => {
  const world = await importWorld();
  await world.send('a=1');
  await world.copy('t --config retention.ms=-1');
  expect(await world.run('t --finish --yes')).toMatchObject({ code: 0 });
  const [{ entries }] = await world.client.admin().describeConfigs(['t']);
  expect(entries).toContainEqual(expect.objectContaining({ name: 'retention.ms', value: '-1' }));
});

test('without a yes nothing opens', async () => {
  const world = await importWorld();
  const run = world.start('t --finish');
  run.input.end();
  expect(await run.ended).toMatchObject({ code: 2, stderr: expect.stringContaining('--yes') });
  expect(await world.isClosed()).toBe(true);
});

test('the cut-over waits for the members of groups, and for producers', async () => {
  const world = await importWorld({ t: { partitionCount: 1 }, other: { partitionCount: 1 } });
  await world.send('a=1', 'b=2');
  const clients = new Kafka({ brokers: [world.source.kafkaAddress], logLevel: logLevel.NOTHING });
  const member = async (groupId, topic) => {
    const consumer = clients.consumer({ groupId, maxWaitTimeInMs: 50 });
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run({ eachMessage: async () => {} });
    return consumer;
  };
  const [classic, bystander] = [await member('classic', 't'), await member('bystander', 'other')];
  const modern = world.kafka.consumer({ group: 'modern', topics: ['t'], from: 'earliest' });
  await new Promise((resolve) => modern.run(resolve));
  await eventually(() => offsetsOf(world.kafka, 'classic')).toEqual([2]);
  const run = world.start('t --finish --yes');
  await run.says('groups have members in Kafka: classic, modern;');
  // A record arrives whenever the offsets of the groups are read.
  world.proxy.edits.ListGroups = () => world.send('c=3');
  await Promise.all([classic.disconnect(), modern.close()]);
  await run.says('producers still write to Kafka: t');
  delete world.proxy.edits.ListGroups;
  expect(await run.ended).toMatchObject({ code: 0 });
  await bystander.disconnect();
  await world.expectEqual();
  for (const group of ['classic', 'modern'])
    expect(await offsetsOf(world.client, group)).toEqual(await offsetsOf(world.kafka, group));
});

test('an offset that is committed during the cut-over is not missed', async () => {
  const world = await importWorld();
  await world.send('a=1', 'b=2');
  const reset = (to) =>
    world.kafka.admin().resetGroupOffsets('g', [{ topic: 't', partition: 0, to: { offset: to } }]);
  await reset(1);
  let reads = 0;
  world.proxy.edits.OffsetFetch = () => ++reads === COMMITTED_READ && reset(2);
  await world.finish();
  expect(await offsetsOf(world.client, 'g')).toEqual([2]);
});

test('a partition whose records are all deleted keeps its offset', async () => {
  const world = await importWorld();
  await world.send('a=1', 'b=2');
  await world.kafka.admin().deleteRecords([{ topic: 't', partition: 0, beforeOffset: 2 }]);
  await world.finish();
  const [first] = await world.client
    .admin()
    .listOffsets([{ topic: 't', partition: 0, at: 'earliest' }]);
  expect(first.offset).toBe(2);
});

test('responses that end inside a batch give the same copy', async () => {
  const world = await importWorld();
  await world.send('a=1', 'b=2', 'c=3', 'd=4');
  world.proxy.edits.Fetch = (response) => {
    for (const each of fetched(response)) each.records = [each.records[0].subarray(0, 100)];
  };
  await world.finish();
  expect(await world.expectEqual()).toHaveLength(4);
});

test('abandoning deletes only unfinished copies', async () => {
  const world = await importWorld({ t: {}, u: {}, v: {} });
  await world.finish('u');
  await world.copy('t v');
  expect(await world.run('t u --abandon')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('topic u is no unfinished import'),
  });
  expect(await world.run('--all --abandon')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^deleted the copies of t, v; stop any consumer/),
  });
  expect((await world.client.admin().listTopics()).map(({ name }) => name)).toEqual(['u']);
});

test.each([
  ['nope', 'Kafka has no topic nope'],
  ['__consumer_offsets', 'Varve reserves the names that begin with __'],
  ['t --all', 'name the topics, or give --all'],
  ['t --config retention.mss=1', 'retention.mss'],
  ['t --config cleanup.policy=compact', 'cannot be verified'],
  ['t --replication-factor 3', 'needs 3 replicas'],
  ['taken', 'topic taken exists in Varve'],
  ['t --bootstrap-server 127.0.0.1:1', 'Kafka at 127.0.0.1:1 does not answer'],
])('%s is refused before anything is made', async (line, text) => {
  const world = await importWorld({ t: {}, taken: {} });
  await world.client.admin().createTopic({ name: 'taken' });
  const { code, stderr } = await world.run(line);
  expect([code > 0, stderr]).toEqual([true, expect.stringContaining(text)]);
  expect(await world.client.admin().listTopics()).toHaveLength(1);
});

test('a Kafka before 3.1 is refused by name', async () => {
  const world = await importWorld();
  world.proxy.edits.ApiVersions = ({ apiKeys }) => {
    apiKeys.find(({ apiKey }) => apiKey === 1).maxVersion = 12;
  };
  expect((await world.run('t')).stderr).toContain('needs Kafka 3.1');
  expect(await world.client.admin().listTopics()).toEqual([]);
});

test('topics that do not fit on the disks are refused', async () => {
  using folder = new TemporaryFolder();
  const world = await importWorld(undefined, {}, { dataDir: folder.path });
  world.proxy.edits.DescribeLogDirs = ({ results }) => {
    results[0].topics[0].partitions[0].partitionSize = 2 ** 50;
  };
  expect(await world.run('t')).toMatchObject({
    code: 4,
    stderr: expect.stringContaining('the disks are too small'),
  });
  await world.finish('t --force');
  await world.target.close();
});

test.each(['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'])(
  '%s logs in again when its login ends, and no password shows',
  async (mechanism) => {
    using folder = new TemporaryFolder();
    const password = 'a "long" password';
    const world = await importWorld(undefined, {
      users: { 'mo,ver=': password },
      grants: [{ user: 'mo,ver=', operation: ['Read', 'DescribeConfigs'], topic: 't' }],
      settings: { 'connections.max.reauth.ms': 400 },
    });
    const from = (secret) => {
      const module = mechanism === 'PLAIN' ? 'plain.PlainLoginModule' : 'scram.ScramLoginModule';
      const jaas = `org.apache.kafka.common.security.${module} required username="mo,ver=" password='${secret}';`;
      writeFileSync(
        `${folder.path}/client.properties`,
        `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=${mechanism}\nsasl.jaas.config=${jaas}\n`,
      );
      return `t --from ${folder.path}/client.properties`;
    };
    const { stderr: refusal } = await world.run(from('a wrong one'));
    expect(refusal).toContain('SASL_AUTHENTICATION_FAILED');
    expect(refusal).not.toContain('a wrong one');
    expect((await world.run('t')).stderr).toContain('security.protocol');
    await world.send('a=1');
    let logins = 0;
    world.proxy.edits.SaslHandshake = () => logins++;
    const { stdout, stderr } = await world.finish(`${from(password)} --force --keep-access-mode`);
    expect(logins).toBeGreaterThan(1);
    expect(stdout).toContain('disks: not checked');
    expect(stdout + stderr).not.toContain('long');
    expect(await recordsOf(world.client)).toHaveLength(1);
  },
);

test('an import hides no group, and opens no protected topic to everybody', async () => {
  using folder = new TemporaryFolder();
  const world = await importWorld(undefined, {
    users: { mover: 'secret' },
    grants: [{ user: 'mover', operation: ['Read', 'DescribeConfigs'], topic: 't' }],
  });
  await world.send('a=1');
  await world.kafka.admin().resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]);
  const jaas = `org.apache.kafka.common.security.plain.PlainLoginModule required username="mover" password="secret";`;
  writeFileSync(
    `${folder.path}/client.properties`,
    `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=${jaas}\n`,
  );
  const line = `t --from ${folder.path}/client.properties`;
  const expectRefusal = async (options: string, text: string) => {
    const result = await world.run(`${line} --finish --yes ${options}`);
    expect.soft(result).toMatchObject({ code: 4, stderr: expect.stringContaining(text) });
    expect.soft(await world.client.admin().listTopics()).toEqual([]);
  };
  await expectRefusal('--keep-access-mode', 'Describe on the cluster');
  await expectRefusal('--force', '--keep-access-mode');
  await world.kafka
    .admin()
    .grant({ user: 'mover', operation: 'Describe', cluster: true, group: '*' });
  await expectRefusal('--force', '--keep-access-mode');
  expect((await world.finish(`${line} --keep-access-mode`)).stdout).toContain('offsets: g');
});

test('the printed ACLs give Varve the same rights, with prefixes and denials', async () => {
  using folder = new TemporaryFolder();
  const grants = [
    { user: 'alice', consumer: 'shop.*', group: 'billing' },
    { user: 'alice', operation: 'Read', topic: 'shop.secret*', deny: true, host: '10.0.0.1' },
    { user: 'User:CN=billing,O=Shop', operation: 'All', cluster: true, transactionalId: '*' },
  ];
  const world = await importWorld({});
  for (const each of [world.kafka, world.client])
    await each.admin().alterBrokerConfigs({ set: { 'access.mode': 'audit' } });
  await world.kafka.admin().grant(grants);
  const { stdout } = await command(['kafka', 'acls', '--bootstrap-server', world.proxy.address]);
  writeFileSync(`${folder.path}/acls.yaml`, stdout);
  expect(
    await command(['apply', `${folder.path}/acls.yaml`, '--brokers', world.target.address]),
  ).toMatchObject({ code: 0 });
  const [ofKafka, ofVarve] = await Promise.all(
    [world.kafka, world.client].map((each) => each.admin().listAcls()),
  );
  expect([ofVarve.length, ofVarve]).toEqual([6, ofKafka]);
});

test('the commands of the manual move two topics, and its program brings later records back', async () => {
  using folder = new TemporaryFolder();
  const world = await importWorld({ orders: { partitionCount: 2 }, payments: {} });
  const send = (client, value) =>
    client.producer().send({ topic: 'orders', partition: 1, key: 'k', value, headers: { a: 'b' } });
  await send(world.kafka, 'before');
  for (const each of [world.kafka, world.client])
    await each.admin().alterBrokerConfigs({ set: { 'access.mode': 'audit' } });
  await world.kafka.admin().grant({ user: 'alice', consumer: 'orders' });
  writeFileSync(`${folder.path}/client.properties`, `bootstrap.servers=${world.proxy.address}`);
  const env = { ...process.env, VARVE_BROKERS: world.target.address };
  const shell = (script) =>
    spawn(
      'sh',
      [
        '-ec',
        script
          .replace(/^varve kafka import.*/gm, '$& --keep-access-mode')
          .replace(/^varve/gm, `"${process.execPath}" "${entryOf('cli')}"`)
          .replace(/^(?=.*import)/, 'exec '),
      ],
      { cwd: folder.path, env },
    );
  const succeeds = async (child) => expect(await finished(child)).toMatchObject({ code: 0 });
  await succeeds(shell(example('src/manual/operating/move-from-kafka.md', 'Read the plan')));
  await succeeds(shell(example('src/manual/operating/move-from-kafka.md', 'Prepare the clients')));
  const copying = shell(example('src/manual/operating/move-from-kafka.md', 'Copy'));
  await new LineOutput(copying.stderr).reached(1);
  copying.kill('SIGINT');
  expect(await finished(copying)).toMatchObject({ code: 130 });
  await succeeds(shell(example('src/manual/operating/move-from-kafka.md', 'Give up')));
  expect(await world.client.admin().listTopics()).toEqual([]);
  const finishing = shell(example('src/manual/operating/move-from-kafka.md', 'Cut over'));
  // The input stays open, as that of a terminal does.
  finishing.stdin.write('yes\n');
  await succeeds(finishing);

  await send(world.client, 'after');
  const program = example('src/manual/operating/move-from-kafka.md', 'Go back')
    .replace('varve/client', entryOf('client'))
    .replace("'kafkajs'", `'${import.meta.resolve('kafkajs')}'`)
    .replace('127.0.0.1:9095', world.target.address)
    .replace('kafka-1:9092', world.source.kafkaAddress);
  writeFileSync(`${folder.path}/back.mts`, program);
  await succeeds(spawn(process.execPath, [`${folder.path}/back.mts`]));
  expect(await world.expectEqual('orders')).toHaveLength(2);
});
