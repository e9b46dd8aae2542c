import { expect, test } from 'vitest';
import { nodeCaller } from '../../../../../src/base/model/caller.ts';
import {
  emptyImage,
  imageRecords,
  replayAll,
  topicByName,
} from '../../../../../src/core/metadata/image.ts';
import {
  decodeMetadataRecord,
  encodeMetadataRecord,
} from '../../../../../src/core/metadata/metadata-record-codec.ts';
import { deletionImpacts } from '../../../../../src/tools/operations/assess-impact.ts';
import { queueWorld } from '../../../../support/queue-world.ts';
import { backupWorld } from '../../../features/backup/backup-world.ts';

const LETTERS = 'q.dead-letters';
const servicesOf = ({ cluster }) => cluster.servers.node(1).server.broker.services;

/** As Kafka's AlterConfigs does. */
async function replace(world, name: string, configs: Record<string, string> = {}) {
  const replacement = Object.entries(configs).map(([key, value]) => ({ key, value }));
  const [{ error }] = await world.run(
    servicesOf(world).controller.alterTopicConfigs([{ name, replacement }], false, nodeCaller),
  );
  expect(error).toBeUndefined();
}

async function settings({ run, admin }, name: string, only?: string) {
  const [{ entries }] = await run(admin.describeConfigs([name]));
  return Object.fromEntries(
    entries
      .filter(({ source }) => source === (only ?? source))
      .map(({ name, value }) => [name, value]),
  );
}

test('replacing all settings keeps the defaults of each kind', async () => {
  const world = await queueWorld();
  await world.run(world.admin.createEventStore('s', { snapshots: true }));
  for (const name of [LETTERS, '__redrive.q', 's', 's.snapshots']) {
    const before = await settings(world, name);
    await replace(world, name, {
      'max.message.bytes': '5000',
      'max.compaction.lag.ms': '700000',
    });
    await replace(world, name);
    expect(await settings(world, name)).toEqual(before);
  }
  await replace(world, LETTERS, { 'retention.ms': '5' });
  expect((await settings(world, LETTERS))['retention.ms']).toBe('5');
  await replace(world, LETTERS);
  const { image } = servicesOf(world).metadata;
  expect(topicByName(image, LETTERS).configs.get('retention.ms')).toBe('-1');
});

test('a store shows what was declared, also in a snapshot, and stays closed through a replacement', async () => {
  const world = await queueWorld();
  const configs = { 'retention.ms': '-1', 'allowed.writes': 'none' };
  await world.run(world.admin.createEventStore('s', { configs }));
  await replace(world, 's', { 'retention.ms': '-1' });
  expect(await settings(world, 's', 'topic')).toEqual({ ...configs, 'key.index': 'events' });
  expect(await settings(world, LETTERS, 'topic')).toEqual({});
  const { image } = servicesOf(world).metadata;
  const records = [...imageRecords(image)].map((each) =>
    decodeMetadataRecord(encodeMetadataRecord(each)),
  );
  const loaded = replayAll(emptyImage, records, image.position);
  for (const name of ['s', LETTERS])
    expect(topicByName(loaded, name)).toEqual(topicByName(image, name));
});

test('dead letters keep their kind without their queue, and under another name', async () => {
  const world = await backupWorld();
  const { run, admin } = world;
  await run(admin.createTopic({ name: 'jobs' }));
  await run(admin.createQueue('q', { topics: ['jobs'] }));
  const before = await settings(world, LETTERS);
  await run(admin.deleteQueue('q', { force: true }));
  await replace(world, LETTERS);
  await world.backUp();
  const other = await world.another();
  for (const target of [world, other]) {
    await target.restore({ topic: LETTERS, as: 'copy' });
    await replace(target, 'copy');
    expect(await settings(target, 'copy')).toEqual(before);
  }
});

test('deleting the dead-letter topic of a queue warns, and its successor keeps records for ever', async () => {
  const world = await queueWorld();
  const { run, admin } = world;
  const impacts = () => run(deletionImpacts({ admin, nowMs: 0 }, [LETTERS], false));
  expect((await impacts())[0].text).toContain('dead letters of queue q');
  await run(admin.deleteTopic(LETTERS));
  expect(world.warnings()).toEqual([expect.stringContaining('dead-letter topic of a queue')]);
  await run(admin.createTopic({ name: LETTERS }));
  expect((await settings(world, LETTERS, 'default'))['retention.ms']).toBe('-1');
  await run(admin.deleteQueue('q', { force: true }));
  expect(await impacts()).toEqual([]);
});

test('a shorter default retention concerns only the topics that follow it', async () => {
  const { run, admin, send, failure } = await queueWorld();
  await run(admin.createEventStore('ledger'));
  await run(admin.createTopic({ name: 'clicks' }));
  await send([1]);
  const { message } = await failure(
    admin.alterBrokerConfigs({ set: { 'log.retention.ms': '1000' } }),
  );
  expect(message).toContain('clicks');
  expect(message).not.toMatch(/ledger|dead-letters/);
});
