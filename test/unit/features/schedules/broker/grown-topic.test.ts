import { expect, test } from 'vitest';
import { partitionForKey } from '../../../../../src/client/producer/partitioner.ts';
import { topicByName } from '../../../../../src/core/metadata/image.ts';
import { grownWorld, KEYS, STRINGS } from '../../../../support/grown-topic.ts';

/** The topic `u` has two partitions. */
async function scheduling() {
  const world = await grownWorld([1]);
  const { client, admin, run, cluster } = world;
  await run(admin.createTopic({ name: 'u', partitionCount: 2 }));
  const producer = client.producer(STRINGS);
  const read = () =>
    run(Array.fromAsync(client.consumer({ ...STRINGS, topics: ['u'], until: 'end' })));
  return {
    ...world,
    read,
    schedule: (records) =>
      run(Promise.all(records.map((each) => producer.schedule({ topic: 'u', ...each })))),
    grow: (totalCount, options = {}) =>
      admin.createPartitions([{ name: 'u', totalCount }], options),
    /** The records that are not in the partition which their key had when they arrived. */
    async misplaced() {
      const { image } = cluster.servers.node(1).server.broker.services.replicas;
      const { growths, partitions } = topicByName(image, 'u');
      return (await read()).filter(({ key, partition, offset }) => {
        const next = growths.find(({ ends }) => offset < ends[partition]);
        return partition !== partitionForKey(key, next?.ends.length ?? partitions.length);
      });
    },
  };
}

test('scheduled and repeating records follow their keys, so a growth needs no confirmation', async () => {
  const { schedule, grow, run, pass, admin, read, misplaced } = await scheduling();
  await schedule(KEYS.map((key) => ({ key, id: key, value: 'once', delayMs: 5_000 })));
  await schedule(KEYS.map((key) => ({ key, id: `${key} again`, value: 'tick', everyMs: 5_000 })));
  await run(grow(7));
  await pass(200);
  const { schedules } = await run(admin.listSchedules('u'));
  expect(schedules).toHaveLength(2 * KEYS.length);
  for (const { id, partition } of schedules)
    expect(partition).toBe(partitionForKey(id.split(' ')[0], 7));
  await pass(12_000);
  const byValue = Object.groupBy(await read(), ({ value }) => value);
  expect(byValue.once.map(({ key }) => key).sort()).toEqual(KEYS.toSorted());
  expect(byValue.tick.length).toBeGreaterThanOrEqual(2 * KEYS.length);
  expect(await misplaced()).toEqual([]);
});

test('records that are on their way during a growth arrive once, where their keys are then', async () => {
  const { schedule, grow, run, pass, read, misplaced } = await scheduling();
  const records = Array.from({ length: 3_000 }, (_, at) => ({
    key: KEYS[at % KEYS.length],
    value: `${at}`,
    delayMs: 2_000 + at,
  }));
  await schedule(records);
  await pass(2_000);
  for (let count = 3; count < 20; count++) {
    await run(grow(count));
    await pass(100 + count);
  }
  await pass(5_000);
  const values = (await read()).map(({ value }) => Number(value)).sort((a, b) => a - b);
  expect(values).toEqual([...records.keys()]);
  expect(await misplaced()).toEqual([]);
});

test('a record keeps the partition that its caller has named, beside others that follow their keys', async () => {
  const { schedule, grow, run, pass, read, failure } = await scheduling();
  const fixed = KEYS.map((key) => ({ key, value: 'fixed', partition: partitionForKey(key, 2) }));
  const free = KEYS.map((key) => ({ key, value: 'free' }));
  await schedule([...fixed, ...free].map((each) => ({ ...each, delayMs: 5_000 })));
  expect(await failure(grow(7))).toMatchObject({ reason: 'unconfirmed' });
  await run(grow(7, { force: true }));
  await pass(8_000);
  const seen = await read();
  expect(seen).toHaveLength(2 * KEYS.length);
  for (const { key, value, partition } of seen)
    expect(partition).toBe(partitionForKey(key, value === 'fixed' ? 2 : 7));
});
