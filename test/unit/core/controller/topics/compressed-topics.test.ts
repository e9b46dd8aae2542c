import { expect, test, vi } from 'vitest';
import { CompressionQueue } from '../../../../../src/core/broker/produce/compression-queue.ts';
import { topicByName } from '../../../../../src/core/metadata/image.ts';
import { findTopic } from '../../../../../src/tools/operations/stores/store.ts';
import { backupWorld } from '../../../features/backup/backup-world.ts';
import { twoSites } from '../../../features/backup/standby/two-sites.ts';
import { BrokerWorld } from '../../broker/broker-world.ts';

const TYPE = 'compression.type';
const MARK = 'compression.active';
const create = ({ run, admin }, name: string, configs: object = { [TYPE]: 'gzip' }) =>
  run(admin.createTopic({ name, partitionCount: 1, configs }));
const inForce = (world, ...topics: string[]) =>
  topics.map((name) => world.log(name).config.compressionType);

/** Sets the codec without its mark, as it was stored below metadata.version 7. */
function storeWithoutMark(world, { image, runtime }, name: string, value: string) {
  const { topicId } = topicByName(image, name);
  return world.run(
    runtime.write(() => ({ records: [{ type: 'topic-config', topicId, key: TYPE, value }] })),
  );
}

test('an older value stays inert through a standby, a restore and a copy', async () => {
  const { original, standby, sync, promote } = await twoSites();
  const { run, cluster } = original;
  const { metadata } = cluster.servers.node(1).server.broker.services;
  for (const name of ['old', 'altered']) await create(original, name, {});
  await storeWithoutMark(original, metadata, 'old', 'gzip');
  await sync();
  await storeWithoutMark(original, metadata, 'altered', 'lz4');
  await create(original, 'new');
  await sync();
  await promote();
  for (const world of [original, standby])
    expect(inForce(world, 'old', 'altered', 'new')).toEqual(['producer', 'producer', 'gzip']);
  const inherited = async (name) => (await run(findTopic(original, name))).topic.configs;
  expect([await inherited('old'), await inherited('new')]).toEqual([{}, { [TYPE]: 'gzip' }]);

  for (const type of ['zstd', 'producer']) {
    const other = await original.another({ seed: 4 });
    await other.restore({ configs: { [TYPE]: type } });
    expect(inForce(other, 'old', 'new')).toEqual([type, type]);
  }
});

test('only setting the codec changes the mark', async () => {
  const world = await BrokerWorld.open();
  await world.createTopic('t', 1);
  await storeWithoutMark(world, world.broker.services.metadata, 't', 'gzip');
  const mark = () => world.useCases.describeTopicConfigs('t').find(({ name }) => name === MARK);
  const after = async (change) => {
    const changes = [{ name: 't', set: {}, unset: [], ...change }];
    const [{ error }] = await world.run(world.useCases.alterTopicConfigs(changes, false));
    return error?.detail ?? mark().value;
  };
  const replacement = [{ key: TYPE, value: 'gzip' }];
  expect(await after({ set: { 'retention.ms': '5' } })).toBe('false');
  expect(await after({ replacement })).toBe('false');
  expect(await after({ set: { [MARK]: 'true' } })).toContain('read-only');
  expect(await after({ set: { [TYPE]: 'gzip' } })).toBe('true');
  expect(mark()).toMatchObject({ source: 'default', isReadOnly: true });
  expect(await after({ replacement })).toBe('true');
  expect(await after({ unset: [MARK] })).toBe('true');
  expect(await after({ unset: [TYPE] })).toBe('false');
});

test("Varve's producer compresses for the topic, and the leader for a scheduled record", async () => {
  const world = await backupWorld();
  await create(world, 't');
  const queued = vi.spyOn(CompressionQueue.prototype, 'add');
  const record = { topic: 't', value: 'x'.repeat(5000) };
  await world.run(world.producer.send(record));
  await world.run(world.client.producer({ compression: 'lz4' }).send(record));
  expect(queued).toHaveBeenCalledTimes(0);
  await world.run(world.producer.schedule({ ...record, delayMs: 10 }));
  await world.pass(3000);
  expect(queued).toHaveBeenCalledTimes(1);
  queued.mockRestore();
  expect(await world.cluster.values('t')).toEqual(Array(3).fill(record.value));
  expect(world.log('t').sizeInBytes).toBeLessThan(1000);
});
