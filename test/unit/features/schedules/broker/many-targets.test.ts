import { expect, test, vi } from 'vitest';
import { SCHEDULED_TOPIC } from '../../../../../src/core/metadata/image.ts';
import { ScheduleLog } from '../../../../../src/features/schedules/broker/shard-log.ts';
import { named, scheduleWorld } from '../../../../support/schedule-world.ts';

const MIB = 1024 ** 2;

/** One record of `bytes` for each partition, all due in ten seconds. */
async function campaign(partitions, bytes, settings = {}) {
  const world = await scheduleWorld({ partitions, settings });
  const { run, producer, cluster } = world;
  const { services } = cluster.servers.node(1).server.broker;
  const record = { topic: 't', value: 'x'.repeat(bytes), at: services.clock.wallMs() + 10_000 };
  await run(
    Promise.all(
      named('', partitions).map((_, partition) => producer.schedule({ ...record, partition })),
    ),
  );
  const delivered = async () =>
    (await Array.fromAsync(named('', partitions), (_, at) => cluster.values('t', at))).flat();
  return { ...world, services, delivered, shard: services.replicas.partition(SCHEDULED_TOPIC, 0) };
}

test.for([100, 2_000])('targets share the reads of records with %i bytes', async (bytes) => {
  const { delivered, pass, shard } = await campaign(60, bytes);
  const reads = vi.spyOn(shard, 'readForFollower');
  await pass(12_000);
  expect(await delivered()).toHaveLength(60);
  expect(reads.mock.calls.length).toBeLessThan(10);
});

test('targets that are slow get only so many bytes at a time', async () => {
  const { delivered, pass, services } = await campaign(24, 900_000, {
    'schedule.memory.bytes': '4MiB',
  });
  const { promise: isBack, resolve } = Promise.withResolvers();
  const appendOwn = services.produce.appendOwn.bind(services.produce);
  let bytes = 0;
  vi.spyOn(services.produce, 'appendOwn').mockImplementation(async (item, options) => {
    bytes += item.records.length;
    await isBack;
    return appendOwn(item, options);
  });
  await pass(13_000);
  expect(Math.floor(bytes / MIB)).toBe(16);
  resolve();
  await pass(5_000);
  expect(await delivered()).toHaveLength(24);
});

test('a slow disk is not asked for the large records of more than one round', async () => {
  const { delivered, pass } = await campaign(6, 600_000);
  const { promise: isBack, resolve } = Promise.withResolvers();
  const { valuesAt } = ScheduleLog.prototype;
  const asked = vi.spyOn(ScheduleLog.prototype, 'valuesAt').mockImplementation(function (...all) {
    return isBack.then(() => valuesAt.apply(this, all));
  });
  await pass(20_000);
  expect(asked).toHaveBeenCalledTimes(1);
  resolve();
  await pass(5_000);
  expect(await delivered()).toHaveLength(6);
});
