import { describe, expect, test } from 'vitest';
import { partitionForKey } from '../../../../src/client/producer/partitioner.ts';
import { topicByName } from '../../../../src/core/metadata/image.ts';
import { grownWorld, KEYS, STRINGS } from '../../../support/grown-topic.ts';

const ofTopic = { topics: ['t'], ...STRINGS };

describe.each([[[3, 6]], [[3, 4]], [[1, 2, 3, 5]]])('a topic that grew by %j', (counts) => {
  test('gives a consumer each key in order', async () => {
    const { client, run, expectOrder } = await grownWorld(counts);
    expectOrder(await run(Array.fromAsync(client.consumer({ ...ofTopic, until: 'end' }))));
  });

  test('gives a replay each key in order, whatever the timestamps say, also after a seek', async () => {
    const { client, run, expectOrder, take } = await grownWorld(counts);
    const replay = client.replay('t', STRINGS);
    expectOrder(await take(replay));
    for (let partition = 0; partition < counts.at(-1); partition++)
      await run(replay.seek({ topic: 't', partition, offset: 0 }));
    expectOrder(await take(replay));
  });

  test('gives the members of a new group each key in order', async () => {
    const { newClient, sleep, until, expectOrder } = await grownWorld(counts);
    const seen = [];
    for (const ms of [1, 5, 20]) {
      const member = (await newClient()).consumer({ ...ofTopic, group: 'g' });
      void member.run({ concurrency: 4 }, (record) => sleep(ms).then(() => seen.push(record)));
    }
    await until(seen);
    expectOrder(seen);
  });

  test('gives the results of a pipeline each key in order', async () => {
    const { client, admin, run, take, expectOrder } = await grownWorld(counts);
    await run(admin.createTopic({ name: 'out' }));
    void client.pipeline({ ...ofTopic, group: 'g' }, ({ key, value }, out) =>
      out.send({ topic: 'out', key, value }),
    );
    expectOrder(await take(client.consumer({ ...STRINGS, topics: ['out'], from: 'earliest' })));
  });

  test('gives the workers of a new ordered queue each key in order', async () => {
    const { client, admin, run, sleep, until, expectOrder } = await grownWorld(counts);
    await run(admin.createQueue('q', { topics: ['t'], order: 'key' }));
    const seen = [];
    void client
      .queue('q', STRINGS)
      .run({ concurrency: 8 }, (job) => sleep(3).then(() => seen.push(job)));
    await until(seen);
    expectOrder(seen);
  });
});

test('a group that lags while the topic grows under load keeps each key in order', async () => {
  const world = await grownWorld([3]);
  const { client, admin, run, sleep, send, until, expectOrder } = world;
  const seen = [];
  const member = client.consumer({ ...ofTopic, group: 'g', prefetchBytes: 4096 });
  void member.run({ concurrency: 2 }, (record) => sleep(5).then(() => seen.push(record)));
  await world.pass(500);
  const sending = (async () => {
    for (let round = 0; round < 30; round++) await Promise.race([send(), sleep(1)]);
  })();
  await run(sleep(5).then(() => admin.createPartitions([{ name: 't', totalCount: 5 }])));
  await run(sending);
  await until(seen);
  expectOrder(seen);
});

test.each([undefined, 'g'])(
  'a reader that is busy learns of a growth in time (group %s)',
  async (group) => {
    const { newClient, admin, run, pass, send, until, expectOrder } = await grownWorld([3]);
    const seen = [];
    const busy = Promise.withResolvers();
    const consumer = (await newClient()).consumer({
      ...ofTopic,
      from: 'earliest',
      ...(group && { group }),
    });
    void (async () => {
      for await (const record of consumer) if (seen.push(record) === 1) await busy.promise;
    })();
    await pass(5_000);
    for (const totalCount of [4, 5]) {
      await run(admin.createPartitions([{ name: 't', totalCount }]));
      await run(send());
    }
    busy.resolve();
    await until(seen);
    expectOrder(seen);
  },
);

test('a batch that waits for its transaction while the topic grows is routed again', async () => {
  const { client, admin, cluster, run, pass } = await grownWorld([1]);
  for (const delayMs of [0, 2, 4, 6, 8, 10]) {
    const topic = `after-${delayMs}`;
    await run(admin.createTopic({ name: topic, partitionCount: 2 }));
    await pass(200);
    const producer = client.producer({ ...STRINGS, transactionalId: topic });
    let isGrown = false;
    const sending = (async () => {
      while (!isGrown)
        await producer.transaction((tx) =>
          tx.sendBatch(KEYS.map((key) => ({ topic, key, value: '' }))),
        );
    })();
    await pass(50 + delayMs);
    await run(admin.createPartitions([{ name: topic, totalCount: 3 }]));
    await pass(120);
    isGrown = true;
    await run(sending);
    const { image } = cluster.servers.node(1).server.broker.services.replicas;
    const [{ ends }] = topicByName(image, topic).growths;
    const seen = await run(
      Array.fromAsync(client.consumer({ ...STRINGS, topics: [topic], until: 'end' })),
    );
    const isMisplaced = ({ key, partition, offset }) =>
      partition !== partitionForKey(key, offset < ends[partition] ? 2 : 3);
    expect(seen.filter(isMisplaced)).toEqual([]);
  }
});

test('a producer that knows fewer partitions schedules a key for its new one', async () => {
  const { client, newClient, run, pass } = await grownWorld([2]);
  await run((await newClient()).admin().createPartitions([{ name: 't', totalCount: 3 }]));
  await pass(1_000);
  const producer = client.producer(STRINGS);
  const records = KEYS.map((key) => ({ topic: 't', key, value: 'due', delayMs: 10 }));
  await run(Promise.all(records.map((record) => producer.schedule(record))));
  await pass(3_000);
  const seen = await run(Array.fromAsync(client.consumer({ ...ofTopic, until: 'end' })));
  const due = seen.filter(({ value }) => value === 'due');
  expect(new Map(due.map(({ key, partition }) => [key, partition]))).toEqual(
    new Map(KEYS.map((key) => [key, partitionForKey(key, 3)])),
  );
});

test('aborted records and markers before a growth hold no reader up', async () => {
  const { client, admin, run, send, take, until, expectOrder, failure } = await grownWorld([2]);
  const producer = client.producer({ ...STRINGS, transactionalId: 'x' });
  const aborted = producer.transaction(async (tx) => {
    await tx.sendBatch(KEYS.map((key) => ({ topic: 't', key, value: 'aborted' })));
    await admin.createPartitions([{ name: 't', totalCount: 3 }]);
    throw new Error('no');
  });
  expect((await failure(aborted)).message).toBe('no');
  await run(send());
  expectOrder(await take(client.replay('t', STRINGS)));
  const seen = [];
  void client.consumer({ ...ofTopic, group: 'g' }).run({}, (record) => void seen.push(record));
  await until(seen);
  expectOrder(seen);
});

test('a reader waits for no partition that it does not read, or is past the growth in', async () => {
  const { client, admin, run, pass, send } = await grownWorld([2, 4]);
  const added = client.consumer({ topics: [{ topic: 't', partition: 3 }], until: 'end' });
  const { length } = await run(Array.fromAsync(added));
  expect(length).toBeGreaterThan(0);

  await run(admin.createQueue('q', { topics: ['t'], order: 'key', from: 'latest' }));
  const seen = [];
  const note = ({ key }) => void seen.push(key);
  void client.consumer({ ...ofTopic, group: 'g', from: 'latest' }).run({}, note);
  void client.queue('q', STRINGS).run({}, note);
  await pass(2_000);
  await run(send());
  await pass(2_000);
  expect(seen.sort()).toEqual([...KEYS, ...KEYS].sort());
});

test('a paused partition holds newer records back until it is resumed', async () => {
  const { client, pass, until, expectOrder } = await grownWorld([2, 4]);
  const consumer = client.consumer({ ...ofTopic, from: 'earliest' });
  const first = [{ topic: 't', partition: 0 }];
  consumer.pause(first);
  const seen = [];
  void (async () => {
    for await (const record of consumer) seen.push(record);
  })();
  await pass(1_000);
  consumer.resume(first);
  await until(seen);
  expectOrder(seen);
});

test.each(['manual', 'auto'])(
  'members that hold their commits (%s) do not wait for each other for ever',
  async (commit) => {
    const { newClient, pass, send, run, admin, until, expectOrder } = await grownWorld([2]);
    const seen = [];
    for (const _ of [1, 2]) {
      const member = (await newClient()).consumer({ ...ofTopic, group: 'g', commit });
      void (async () => {
        for await (const record of member) {
          if (commit === 'auto' && record.value === '18') member.begin(record);
          seen.push(record);
        }
      })();
    }
    await pass(10_000);
    await run(send());
    await run(admin.createPartitions([{ name: 't', totalCount: 5 }]));
    await run(send());
    await until(seen);
    expectOrder(seen);
  },
);

test('a new queue runs on a grown topic whose older records are gone', async () => {
  const { client, admin, run, pass, send } = await grownWorld([2, 4]);
  const all = [0, 1, 2, 3].map((partition) => ({ topic: 't', partition, beforeOffset: -1 }));
  await run(admin.deleteRecords(all));
  await run(admin.createQueue('q', { topics: ['t'], order: 'key' }));
  const seen = [];
  void client.queue('q', STRINGS).run({}, ({ key }) => void seen.push(key));
  await pass(1_000);
  await run(send());
  await pass(5_000);
  expect(seen.sort()).toEqual(KEYS.toSorted());
});

test('a reader says that it waits for a partition without a leader, and goes on after it', async () => {
  const world = await grownWorld([2, 4], { replicationFactor: 1 });
  const { client, cluster, pass, warnings, until, expectOrder } = world;
  await cluster.move('t', 0, 3);
  for (const partition of [1, 2, 3]) await cluster.move('t', partition, 1);
  await cluster.killNode(3);
  const seen = [];
  void (async () => {
    for await (const record of client.consumer({ ...ofTopic, from: 'earliest' })) seen.push(record);
  })();
  await pass(30_000);
  expect(new Set(seen.map(({ partition }) => partition))).toEqual(new Set([1]));
  expect(warnings().filter((text) => text.includes('newer records wait'))).toHaveLength(1);
  await cluster.startNode(3);
  await until(seen);
  expectOrder(seen);
});

test('a partition that has lost its records holds no reader up', async () => {
  const { client, admin, cluster, run, pass } = await grownWorld([2, 4], { replicationFactor: 1 });
  await cluster.move('t', 0, 3);
  for (const partition of [1, 2, 3]) await cluster.move('t', partition, 1);
  await cluster.killNode(3);
  await pass(10_000);
  await run(admin.recreatePartition({ topic: 't', partition: 0 }));
  const seen = new Set();
  void (async () => {
    for await (const { partition } of client.consumer({ ...ofTopic, from: 'earliest' }))
      seen.add(partition);
  })();
  await pass(10_000);
  expect(seen).toEqual(new Set([1, 2, 3]));
});

test('in a queue, a job that fails holds up only its own key after a growth', async () => {
  const { client, admin, run, pass, until, expectOrder } = await grownWorld([3, 4]);
  await run(admin.createQueue('q', { topics: ['t'], order: 'key' }));
  const seen = [];
  let failing = KEYS.slice(0, 8);
  void client.queue('q', STRINGS).run({ concurrency: 8 }, (job) => {
    if (failing.includes(job.key) && job.value === '1') return job.postpone({ delayMs: 500 });
    seen.push(job);
  });
  await pass(20_000);
  const lastOf = new Map(seen.map(({ key, value }) => [key, value]));
  expect(KEYS.filter((key) => lastOf.get(key) === '0')).toEqual(failing);
  expect(new Set(lastOf.values()).size).toBe(2);
  failing = [];
  await until(seen);
  expectOrder(seen);
});

test('compaction is refused, also with force, while records from before a growth are left', async () => {
  const { admin, run, failure } = await grownWorld([2, 4]);
  const compact = () =>
    admin.alterConfigs([{ name: 't', set: { 'cleanup.policy': 'compact' } }], { force: true });
  expect((await failure(compact())).message).toMatch(/from before it got more partitions/);
  await run(
    admin.deleteRecords([0, 1].map((partition) => ({ topic: 't', partition, beforeOffset: -1 }))),
  );
  await run(compact());
});
