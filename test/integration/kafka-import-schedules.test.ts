import { setTimeout as sleep } from 'node:timers/promises';
import { Kafka, logLevel } from 'kafkajs';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { crc32c } from '../../src/base/codec/crc32c.ts';
import { Errors } from '../../src/base/model/errors.ts';
import { backupMethods } from '../../src/base/rpc/api/services.ts';
import { splitBatches } from '../../src/core/records/validate-batch.ts';
import { Cluster, StaleError } from '../../src/features/backup/cluster.ts';
import {
  COMMITTED_READ,
  COMPACTED,
  eventually,
  fetched,
  importWorld,
  recordsOf,
} from '../support/import-world.ts';
import { KafkaCaller } from '../support/kafka-caller.ts';

// Orders of events that could give a wrong copy.

afterEach(() => vi.restoreAllMocks());

const place = { topic: 't', partition: 0 };
const keysOf = async (client) => (await recordsOf(client)).map(({ key }) => key);

async function expectRefusal(world, text, ended = world.run('t --finish --yes')) {
  expect(await ended).toMatchObject({
    code: 1,
    stderr: text instanceof RegExp ? expect.stringMatching(text) : expect.stringContaining(text),
  });
  expect(await world.isClosed()).toBe(true);
}

/** Changes each batch that Kafka sends, and gives it a right checksum. */
const changing = (change) => (response) => {
  for (const batch of fetched(response).flatMap(({ records }) => splitBatches(records[0]))) {
    change(batch);
    Buffer.from(batch.source.buffer).writeUInt32BE(
      crc32c(batch.bytes.subarray(21)),
      batch.bytes.byteOffset + 17,
    );
  }
};

/** Holds the responses of an API from the moment that `isDue`, until the result is called. */
function hold(world, name, isDue = () => true) {
  const [reached, released] = [Promise.withResolvers(), Promise.withResolvers()];
  world.proxy.edits[name] = async () => {
    if (!isDue()) return;
    delete world.proxy.edits[name];
    reached.resolve(released.resolve);
    await released.promise;
  };
  return reached.promise;
}

async function deleteAndCompact(world) {
  await world.send('gone');
  await eventually(async () => {
    await world.send('filler=1');
    return await keysOf(world.kafka);
  }).not.toContain('gone');
}

const forgetful = { t: { partitionCount: 1, configs: { ...COMPACTED, 'delete.retention.ms': 1 } } };

test.each([
  ['value', (batch) => batch.bytes.fill(57, batch.sizeInBytes - 2, batch.sizeInBytes - 1)],
  ['time', (batch) => (batch.bytes[34] ^= 1)],
])('a planted %s fails the verification', async (_, change) => {
  const world = await importWorld();
  await world.send('a=1', 'b=2', 'c=3');
  world.proxy.edits.Fetch = changing((batch) => batch.baseOffset === 1 && change(batch));
  await world.copy();
  delete world.proxy.edits.Fetch;
  await expectRefusal(world, 'the verification of t-0 fails at offset 1: the records differ');
  await world.run('t --abandon');
  await world.finish();
  await world.expectEqual();
});

test('an aborted record in the copy fails the verification', async () => {
  const world = await importWorld({
    t: { partitionCount: 1, configs: { 'cleanup.policy': 'compact' } },
  });
  await world.send('a=1');
  const aborting = async (tx) => {
    await tx.send({ ...place, key: 'a', value: null });
    throw new Error('abort');
  };
  await expect(
    world.kafka.producer({ transactionalId: 'p' }).transaction(aborting),
  ).rejects.toThrow('abort');
  await eventually(
    async () => (await world.kafka.admin().listOpenTransactions()).transactions,
  ).toEqual([]);
  world.proxy.edits.Fetch = (response) => {
    for (const each of fetched(response)) each.abortedTransactions = [];
  };
  await world.copy();
  delete world.proxy.edits.Fetch;
  await expectRefusal(world, 'offset 1: Varve has a record where Kafka has no committed one');
});

test('compaction on both sides is no difference', async () => {
  const world = await importWorld({ t: { partitionCount: 1, configs: COMPACTED } });
  const run = world.start('t --finish');
  for (let round = 0; round < 40; round++)
    await world.send(`k${round % 3}=${round}`, `k${round % 7}`, `only${round}=1`);
  run.input.write('yes\n');
  expect(await run.ended).toMatchObject({ code: 0 });
  const stateOf = async (client) =>
    new Map(
      [...new Map((await recordsOf(client)).map((each) => [each.key, each]))].filter(
        ([, { value }]) => value,
      ),
    );
  expect(await stateOf(world.client)).toEqual(await stateOf(world.kafka));
});

test('a tombstone that Kafka removes between two runs fails the verification', async () => {
  const world = await importWorld(forgetful);
  await world.send('gone=1');
  await world.copy();
  await deleteAndCompact(world);
  await expectRefusal(world, 'offset 0: only one side has this record');
});

test('a tombstone that Kafka removes while a run hangs voids its verification', async () => {
  const world = await importWorld(forgetful);
  await world.send('gone=1');
  const run = world.start('t --finish');
  await run.says('enter "yes"');
  const release = await hold(world, 'Metadata');
  await deleteAndCompact(world);
  release();
  run.input.write('yes\n');
  await expectRefusal(world, 'offset 0: only one side has this record', run.ended);
});

test('a group that runs on Varve for an earlier set gets the offsets of the next', async () => {
  const world = await importWorld({ t: { partitionCount: 1 }, earlier: { partitionCount: 1 } });
  await world.send('a=1', 'b=2');
  await world.kafka.admin().resetGroupOffsets('g', [{ ...place, to: { offset: 1 } }]);
  await world.finish('earlier');
  await world.copy();
  const member = (topic) => {
    const consumer = world.client.consumer({ group: 'g', topics: [topic], key: 'string' });
    return { consumer, first: new Promise((resolve) => consumer.run(resolve).catch(() => {})) };
  };
  const earlier = member('earlier');
  // It has looked for its offsets before they were there.
  const early = member('t');
  await eventually(
    async () =>
      (
        await world.client
          .admin()
          .describeGroup('g')
          .catch(() => {})
      )?.members.length,
  ).toBe(2);
  const run = world.start('t --finish --yes');
  await run.says('and would miss their offsets; stop those of g');
  await early.consumer.close();
  expect(await run.ended).toMatchObject({ code: 0 });
  const late = member('t');
  expect(await late.first).toMatchObject({ key: 'b' });
  await Promise.all([earlier, late].map(({ consumer }) => consumer.close()));
});

test('a running copy stops when an unclean election has reused offsets', async () => {
  const world = await importWorld();
  await world.send('a=1');
  const run = world.start('t');
  await run.says('has caught up');
  world.proxy.edits.Fetch = (response, { topics }) => {
    if (topics[0].partitions[0].lastFetchedEpoch >= 0)
      fetched(response)[0].divergingEpoch = { epoch: 0, endOffset: 0 };
  };
  await world.send('b=2');
  await expectRefusal(
    world,
    'unclean election, Kafka has other records in t-0 from offset 0',
    run.ended,
  );
});

test('a copy that is longer than Kafka is not opened', async () => {
  const world = await importWorld();
  await world.send('a=1', 'b=2');
  await world.copy();
  world.proxy.edits.ListOffsets = ({
    topics: [
      {
        partitions: [only],
      },
    ],
  }) => {
    only.offset = Math.min(only.offset, 1);
  };
  await expectRefusal(world, 't-0 ends at offset 1 in Kafka, and its copy at 2');
});

test('a copy that ends inside a batch of Kafka stops', async () => {
  const world = await importWorld();
  await world.send('a=1');
  await world.copy();
  await world.kafka.producer().sendBatch(['b', 'c'].map((value) => ({ ...place, value })));
  world.proxy.edits.Fetch = changing((batch) => batch.assignOffset(0, 0));
  await expectRefusal(world, 'ends at offset 1, inside a batch of Kafka');
});

test('a later run names the records of a forgotten producer', async () => {
  const world = await importWorld();
  await world.send('a=1');
  await world.finish();
  await world.client.producer().send({ ...place, value: 'in Varve' });
  expect(await world.run('t')).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('no record since'),
  });
  await world.send('b=2', 'c=3');
  expect(await world.run('t')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('offsets 1 to 2 of t-0 after the cut-over'),
  });
});

test('retention that overtakes the copy moves its start, with a warning', async () => {
  const world = await importWorld();
  await world.send('a=1');
  await world.copy();
  await world.send('b=2', 'c=3', 'd=4');
  // Between the listing of the offsets and the fetch.
  world.proxy.edits.ListOffsets = (_, { isolationLevel }) =>
    isolationLevel === 1 && world.kafka.admin().deleteRecords([{ ...place, beforeOffset: 3 }]);
  expect((await world.finish()).stderr).toContain('deleted records of t before they were copied');
  expect(await world.expectEqual()).toMatchObject([{ offset: 3 }]);
});

test('a log start that Kafka forgets in a crash does not hold up the verification', async () => {
  const world = await importWorld();
  await world.send('a=1', 'b=2', 'c=3');
  world.proxy.edits.ListOffsets = ({ topics }, request) => {
    if (request.topics[0].partitions[0].timestamp === -2) topics[0].partitions[0].offset = 2;
  };
  await world.copy();
  delete world.proxy.edits.ListOffsets;
  expect((await world.finish()).stderr).toContain('Kafka has deleted records of t, and has them');
  expect(await keysOf(world.client)).toEqual(['c']);
});

test('a topic that is created again in Kafka stops the run, and the next', async () => {
  const world = await importWorld();
  await world.send('a=1');
  const run = world.start('t');
  await run.says('has caught up');
  await world.kafka.admin().deleteTopic('t');
  await world.kafka.admin().createTopic({ name: 't', partitionCount: 1 });
  await expectRefusal(world, 'topic t was created again in Kafka', run.ended);
  expect(await world.run('t')).toMatchObject({
    code: 6,
    stderr: expect.stringContaining('--abandon'),
  });
});

test('two runs at once copy each record once', async () => {
  const world = await importWorld();
  await world.copy();
  const other = world.start('t');
  const run = world.start('t --finish');
  for (let count = 0; count < 60; count++) {
    await world.send(`k=${count}`);
    if (count % 10 === 0) await hold(world, 'Fetch').then((release) => setTimeout(release, 300));
  }
  run.input.write('yes\n');
  expect(await run.ended).toMatchObject({ code: 0 });
  expect(await world.expectEqual()).toHaveLength(60);
  await world.send('late=1');
  expect((await other.ended).code).not.toBe(0);
  expect(await keysOf(world.client)).not.toContain('late');
});

test('a finish that wakes after another has completed rewinds no group', async () => {
  const world = await importWorld();
  await world.send('a=1', 'b=2');
  const reset = (client, to) =>
    client.admin().resetGroupOffsets('g', [{ ...place, to: { offset: to } }]);
  await reset(world.kafka, 1);
  let reads = 0;
  const held = hold(world, 'OffsetFetch', () => ++reads === COMMITTED_READ);
  const hung = world.start('t --finish --yes');
  const release = await held;
  await world.finish();
  await reset(world.client, 2);
  release();
  expect(await hung.ended).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('another command has opened topic t'),
  });
  expect((await world.client.admin().describeGroup('g')).partitions).toMatchObject([{ offset: 2 }]);
});

test('a finish goes on when the import of other topics ends beside it', async () => {
  const world = await importWorld({ t: { partitionCount: 1 }, u: {} });
  await world.kafka.admin().resetGroupOffsets('g', [{ ...place, to: { offset: 0 } }]);
  let reads = 0;
  const held = hold(world, 'OffsetFetch', () => ++reads === COMMITTED_READ);
  const run = world.start('t --finish --yes');
  const release = await held;
  await world.finish('u');
  release();
  expect(await run.ended).toMatchObject({ code: 0 });
});

test('an open transaction is named, and no shorter copy is opened', async () => {
  const world = await importWorld();
  const [sent, end] = [Promise.withResolvers(), Promise.withResolvers()];
  void world.kafka.producer({ transactionalId: 'p' }).transaction(async (tx) => {
    sent.resolve(await tx.send({ ...place, key: 'late', value: '1' }));
    await end.promise;
  });
  await sent.promise;
  const run = world.start('t --finish --yes');
  await run.says('a transaction is open in Kafka in t-0');
  end.resolve();
  expect(await run.ended).toMatchObject({ code: 0 });
  expect(await keysOf(world.client)).toEqual(['late']);
});

test('an offset beyond the end is refused, unless its group is skipped', async () => {
  const world = await importWorld();
  await world.kafka.admin().resetGroupOffsets('g', [{ ...place, to: { offset: 0 } }]);
  world.proxy.edits.OffsetFetch = ({ groups }) => {
    groups[0].topics[0].partitions[0].committedOffset = 7;
  };
  await expectRefusal(world, 'group g has offset 7 in t-0, which ends at 0');
  await world.finish('t --skip-group g');
  expect((await world.client.admin().listGroups()).groups).toEqual([]);
});

test('offsets of a run that was given up do not outlast the cut-over', async () => {
  const world = await importWorld({ t: { partitionCount: 2 } });
  const admin = world.kafka.admin();
  for (const group of ['deleted', 'skipped', 'halved'])
    await admin.resetGroupOffsets(group, [{ topic: 't', to: 'latest' }]);
  const offsets = async () => {
    const { groups } = await world.client.admin().listGroups();
    const all = await Promise.all(groups.map((g) => world.client.admin().describeGroup(g.groupId)));
    return all.flatMap((g) =>
      g.partitions
        .filter(({ offset }) => offset >= 0)
        .map(({ partition }) => `${g.groupId} ${partition}`),
    );
  };
  const run = world.start('t --finish');
  run.input.end();
  await run.ended;
  expect(await offsets()).toHaveLength(6);
  await admin.deleteGroup('deleted');
  await admin.deleteGroupOffsets('halved', [place]);
  await world.finish('t --skip-group skipped');
  expect(await offsets()).toEqual(['halved 1']);
});

test('a closed topic gives and takes no offsets, as the import may still change them', async () => {
  const world = await importWorld(undefined, {}, { kafka: '127.0.0.1:0' });
  await world.send('a=1', 'b=2');
  await world.kafka.admin().resetGroupOffsets('g', [{ ...place, to: { offset: 1 } }]);
  const run = world.start('t --finish');
  await run.says('enter "yes"');
  const caller = new KafkaCaller(world.target.kafkaAddress);
  onTestFinished(() => caller.close());
  const ask = async (api, topic) => {
    const { topics } = await caller.ask(api, 5, {
      groupId: 'g',
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics: [{ name: 't', ...topic }],
    });
    return topics[0].partitions[0];
  };
  const fetch = () => ask('OffsetFetch', { partitionIndexes: [0] });
  const commit = () =>
    ask('OffsetCommit', {
      partitions: [{ partitionIndex: 0, committedOffset: 2, committedMetadata: '' }],
    });
  expect(await fetch()).toMatchObject({ errorCode: Errors.UNSTABLE_OFFSET_COMMIT.code });
  expect(await commit()).toMatchObject({ errorCode: Errors.COORDINATOR_LOAD_IN_PROGRESS.code });
  run.input.write('yes\n');
  await run.ended;
  expect(await fetch()).toMatchObject({ errorCode: 0, committedOffset: 1 });
  expect(await commit()).toMatchObject({ errorCode: 0 });
});

test('a member that subscribes to a closed topic does not make its offsets look absent', async () => {
  const world = await importWorld(undefined, {}, { kafka: '127.0.0.1:0' });
  await world.send('a=1');
  await world.copy();
  await world.client.admin().createTopic({ name: 'u', partitionCount: 1 });
  await world.client.producer().send({ topic: 'u', value: 'open' });
  const consumer = world.client.consumer({ group: 'g', topics: ['t', 'u'], from: 'earliest' });
  const values = [];
  void consumer.run({}, ({ value }) => void values.push(value)).catch(() => {});
  await eventually(() => values).toHaveLength(1);
  const caller = new KafkaCaller(world.target.kafkaAddress);
  onTestFinished(() => caller.close());
  const { topics } = await caller.ask('OffsetFetch', 5, {
    groupId: 'g',
    topics: [{ name: 't', partitionIndexes: [0] }],
  });
  expect(topics[0].partitions).toMatchObject([{ errorCode: Errors.UNSTABLE_OFFSET_COMMIT.code }]);
  await world.finish();
  await eventually(() => values).toHaveLength(2);
  await consumer.close();
});

test('a member that has dropped a closed topic holds the cut-over up until it has given it back', async () => {
  const world = await importWorld(undefined, {}, { kafka: '127.0.0.1:0' });
  await world.send('a=1');
  await world.copy();
  await world.kafka.admin().resetGroupOffsets('g', [{ ...place, to: { offset: 1 } }]);
  const caller = new KafkaCaller(world.target.kafkaAddress);
  onTestFinished(() => caller.close());
  const beat = (fields) =>
    caller.ask('ConsumerGroupHeartbeat', 1, {
      ...{
        groupId: 'g',
        memberId: 'm',
        instanceId: null,
        rackId: null,
        rebalanceTimeoutMs: 60_000,
      },
      ...{ subscribedTopicRegex: null, serverAssignor: null, topicPartitions: null },
      ...fields,
    });
  await world.client
    .admin()
    .describeGroup('g')
    .catch(() => {});
  let joined;
  await eventually(async () => {
    joined = await beat({ memberEpoch: 0, subscribedTopicNames: ['t'], topicPartitions: [] });
    return joined.assignment?.topicPartitions;
  }).toHaveLength(1);
  await beat({ memberEpoch: joined.memberEpoch, subscribedTopicNames: ['other'] });
  const run = world.start('t --finish --yes');
  await run.says('waiting, as members already subscribe');
  await beat({ memberEpoch: -1, subscribedTopicNames: null });
  expect(await run.ended).toMatchObject({ code: 0 });
});

test('a run that opens a topic fails if one that was open has lost records', async () => {
  const world = await importWorld({ t: {}, u: {} });
  await world.finish('t');
  await world.send('a=1');
  expect(await world.run('t u --finish --yes')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Varve lacks these records'),
  });
});

test('a group that Varve refuses is named before the clients stop', async () => {
  const world = await importWorld();
  await world.kafka.admin().resetGroupOffsets('g', [{ ...place, to: { offset: 0 } }]);
  world.proxy.edits.OffsetFetch = ({ groups }) => {
    groups[0].topics[0].partitions[0].metadata = 'x'.repeat(5_000);
  };
  const text = 'raise offset.metadata.max.bytes, or add --skip-group g';
  await expectRefusal(world, text, world.start('t --finish').ended);
});

test('offsets in an open transaction hold up neither the plan nor, if skipped, the cut-over', async () => {
  const world = await importWorld({ t: {}, out: {} });
  const brokers = [world.source.kafkaAddress];
  const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).producer({
    transactionalId: 'service',
  });
  await world.kafka.admin().resetGroupOffsets('g', [{ ...place, to: { offset: 0 } }]);
  await producer.connect();
  const topics = [{ topic: 't', partitions: [{ partition: 0, offset: '0' }] }];
  const transaction = await producer.transaction();
  await transaction.sendOffsets({ consumerGroupId: 'g', topics });
  expect((await world.run('t --dry-run')).stdout).toContain('g: 1 offset');
  await world.finish('t --skip-group g');
  await transaction.abort();
  await producer.disconnect();
});

test('--all names the topics that it leaves behind', async () => {
  const world = await importWorld();
  world.proxy.edits.Metadata = ({ topics }) => {
    if (topics.some(({ name }) => name === 't'))
      topics.push({ ...topics[0], name: '__heartbeat', isInternal: false });
  };
  expect((await world.run('--all --dry-run')).stdout).toContain(
    'topic __heartbeat: Varve reserves',
  );
  const run = world.start('--all --finish');
  await run.says('enter "yes"');
  await world.kafka.admin().createTopic({ name: 'late' });
  run.input.write('yes\n');
  expect(await run.ended).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('late was created in Kafka meanwhile'),
  });
  expect((await world.finish('--all')).stdout).toContain('late is open');
});

test('a batch that no request can hold is refused with its place and the setting', async () => {
  const world = await importWorld(
    { t: {} },
    {},
    { settings: { 'grpc.message.max.bytes': 2 ** 16 } },
  );
  await world.kafka.producer().send({ topic: 't', value: 'x'.repeat(2 ** 17) });
  await expectRefusal(world, /offset 0 of t-0 is too large.*raise grpc.message.max.bytes/);
});

test.each([
  [
    'ListGroups',
    (response) =>
      Object.assign(response, { groups: [], errorCode: Errors.COORDINATOR_LOAD_IN_PROGRESS.code }),
  ],
  [
    'OffsetFetch',
    ({ groups }) =>
      Object.assign(groups[0].topics[0].partitions[0], {
        committedOffset: -1,
        errorCode: Errors.UNSTABLE_OFFSET_COMMIT.code,
      }),
  ],
  [
    'Metadata',
    ({ topics: [{ name, partitions }] }, world) => {
      if (name !== '__consumer_offsets') return;
      partitions[0].leaderId = -1;
      world.proxy.edits.ListGroups = (response) => Object.assign(response, { groups: [] });
    },
  ],
])('an incomplete response to %s loses no group', async (name, spoil) => {
  const world = await importWorld();
  await world.kafka.admin().resetGroupOffsets('g', [{ ...place, to: { offset: 0 } }]);
  const run = world.start('t --finish');
  await run.says('enter "yes"');
  world.proxy.edits[name] = (response) => spoil(response, world);
  run.input.write('yes\n');
  await run.says('the import keeps trying');
  for (const key of Object.keys(world.proxy.edits)) delete world.proxy.edits[key];
  expect(await run.ended).toMatchObject({ code: 0 });
  expect((await world.client.admin().describeGroup('g')).partitions).toMatchObject([{ offset: 0 }]);
});

test.each([
  [16, 1, 'the format from before Kafka 0.11'],
  [65, 0xff, 'is damaged in Kafka at or after offset 0: a batch has a wrong checksum'],
])('byte %i of a batch as %i is refused by name', async (at, byte, text) => {
  const world = await importWorld();
  await world.send('a=1');
  world.proxy.edits.Fetch = (response) => {
    fetched(response)[0].records[0][at] = byte;
  };
  await expectRefusal(world, text);
});

test('a second finish does not rewind a group', async () => {
  const world = await importWorld();
  await world.send('a=1', 'b=2', 'c=3');
  const reset = (offset) =>
    world.kafka.admin().resetGroupOffsets('g', [{ ...place, to: { offset } }]);
  await reset(1);
  let n = 0;
  const held = hold(world, 'OffsetFetch', () => ++n === COMMITTED_READ);
  const a = world.start('t --finish --yes');
  const releaseA = await held;
  await reset(3);
  n = 0;
  const heldB = hold(world, 'OffsetFetch', () => ++n === COMMITTED_READ + 1); // It has written 3, and looks again.
  const b = world.start('t --finish --yes');
  const releaseB = await heldB;
  // Its next read shows that it has tried to write 1.
  const heldAgain = hold(world, 'OffsetFetch');
  releaseA();
  await heldAgain.then(async (release) => {
    releaseB();
    expect(await b.ended).toMatchObject({ code: 0 });
    release();
  });
  await a.ended;
  expect((await world.client.admin().describeGroup('g')).partitions).toMatchObject([{ offset: 3 }]);
});

test('a hung finish beside a second run does not open a revived key', async () => {
  const world = await importWorld(forgetful);
  await world.send('gone=1');
  const run = world.start('t --finish');
  await run.says('enter "yes"');
  const held = hold(world, 'Fetch');
  await world.send('x=1');
  const release = await held;
  await deleteAndCompact(world);
  await world.copy();
  release();
  run.input.write('yes\n');
  const { code } = await run.ended;
  expect(code).toBe(1);
});

test('a small compacted topic is followed while a large one is copied', async () => {
  const world = await importWorld({
    t: { partitionCount: 1, configs: { ...COMPACTED, 'delete.retention.ms': 4_000 } },
    big: { partitionCount: 1 },
  });
  await world.send('gone=1');
  const producer = world.kafka.producer({ compression: 'none' });
  for (let i = 0; i < 15; i++) await producer.send({ topic: 'big', value: 'x'.repeat(100_000) });
  // One batch of each partition in each response, one response a second.
  let fetches = 0;
  world.proxy.edits.Fetch = async (response) => {
    for (const each of fetched(response)) {
      const [first] = splitBatches(each.records[0] ?? new Uint8Array());
      if (first) each.records = [first.bytes];
    }
    if (fetches++ > 0) await sleep(1000);
  };
  const run = world.start('t big');
  await eventually(() => fetches).toBeGreaterThan(1);
  await deleteAndCompact(world);
  delete world.proxy.edits.Fetch;
  await run.says('has caught up');
  await sleep(1000);
  await run.stop();
  const result = await world.run('t big --finish --yes');
  expect(result.code).toBe(0);
});

test('an opening that Varve delays does not open a shorter copy', async () => {
  const world = await importWorld();
  await world.send('a=1');
  let [isDown, tries] = [true, 0];
  const callAny = Cluster.prototype.callAny;
  vi.spyOn(Cluster.prototype, 'callAny').mockImplementation(function (method, request) {
    if (method === backupMethods.finishRestore && request.topicIds.length > 0 && isDown) {
      tries++;
      return Promise.reject(new StaleError('no controller'));
    }
    return callAny.call(this, method, request);
  });
  const run = world.start('t --finish --yes');
  await eventually(() => tries).toBeGreaterThan(0);
  await world.send('b=2', 'c=3');
  await eventually(() => tries).toBeGreaterThan(tries + 1);
  isDown = false;
  expect(await run.ended).toMatchObject({ code: 0 });
  expect(await world.expectEqual()).toHaveLength(3);
});

test('a right copy passes although both sides drop a tombstone during a round', async () => {
  const world = await importWorld({
    t: {
      partitionCount: 1,
      configs: { ...COMPACTED, 'delete.retention.ms': 300, 'min.compaction.lag.ms': 3_600_000 },
    },
  });
  for (const each of ['gone=1', 'gone', 'x=1', 'y=1', 'z=1']) {
    await world.send(each);
    await sleep(20);
  }
  await world.copy();
  // The verifier has Kafka's first batch, and waits for Varve's. The copier goes on meanwhile.
  world.proxy.edits.Fetch = (response) => {
    delete world.proxy.edits.Fetch;
    for (const each of fetched(response)) each.records = [splitBatches(each.records[0])[0].bytes];
  };
  const [reached, released] = [Promise.withResolvers(), Promise.withResolvers()];
  const held = reached.promise;
  const call = Cluster.prototype.call;
  vi.spyOn(Cluster.prototype, 'call').mockImplementation(async function (...all) {
    if (all[1] === backupMethods.readBatches) {
      reached.resolve(released.resolve);
      await released.promise;
    }
    return call.apply(this, all);
  });
  const run = world.start('t --finish --yes');
  const release = await held;
  const set = [{ name: 't', set: { 'min.compaction.lag.ms': '0' } }];
  await world.kafka.admin().alterConfigs(set, { force: true });
  await world.client.admin().alterConfigs(set, { force: true });
  for (let n = 0; n < 40; n++) {
    await world.send(`f${n}=1`);
    await sleep(150);
  }
  release();
  const result = await run.ended;
  expect(result.code).toBe(0);
});
