import { expect, test } from 'vitest';
import { Compression } from '../../../../../src/base/codec/compression.ts';
import { nodeCaller } from '../../../../../src/base/model/caller.ts';
import { backupMethods } from '../../../../../src/base/rpc/api/services.ts';
import { encodeMetadataRecord } from '../../../../../src/core/metadata/metadata-record-codec.ts';
import { BatchBuilder } from '../../../../../src/core/records/batch-builder.ts';
import { backupWorld } from '../../backup/backup-world.ts';

function batchAt(offset: number, more: object = {}): Uint8Array {
  const builder = new BatchBuilder({ compression: Compression.none, ...more });
  builder.append({ key: null, value: new Uint8Array(1), timestampMs: 0 });
  return builder.build(offset);
}

async function setUp() {
  const world = await backupWorld();
  const { cluster } = world.depsOf(world.client);
  await world.run(cluster.snapshot());
  const call = (name: keyof typeof backupMethods, fields: object) => {
    const { request } = backupMethods[name];
    const whole = { ...request.decode(new Uint8Array(0)), ...fields };
    return world.run(cluster.call(1, backupMethods[name] as never, whole));
  };
  const topic = { name: 'r', source: 's', partitionCount: 1, replicationFactor: 1 };
  const placeOf = ({ topicId }: { topicId: string }) => ({
    topicId,
    partition: 0,
    leaderEpoch: -1,
  });
  const place = placeOf((await call('beginRestore', topic)) as never);
  return { world, call, topic, place, live: placeOf(await world.cluster.addTopic('t')) };
}

test('only sound batches without a producer that continue a running restore are stored', async () => {
  const { world, call, place, live } = await setUp();
  const append = (batches: Uint8Array, to = place) =>
    call('restoreBatches', { place: to, batches });
  await expect(append(batchAt(0), live)).rejects.toThrow('topic t is not being restored');
  const producer = { id: 1, epoch: 0, baseSequence: 0 };
  await expect(append(batchAt(0, { producer }))).rejects.toThrow('must name no producer');
  await expect(append(batchAt(0).fill(9, -1))).rejects.toThrow('checksum');
  await expect(append(batchAt(0).subarray(0, -1))).rejects.toThrow('a batch claims');
  for (const [offset, endOffset] of [
    [1, 0],
    [0, 1],
    [0, 1],
  ] as const)
    expect(await append(batchAt(offset))).toEqual({ endOffset, awaitsUploads: false });
  await call('finishRestore', { topicIds: [place.topicId] });
  await expect(append(batchAt(1))).rejects.toThrow('topic r is not being restored');
  expect(world.cluster.errors).toEqual([]);
});

test('wrong requests are refused by name', async () => {
  const { world, call, topic, place, live } = await setUp();
  const removal = encodeMetadataRecord({ type: 'remove-topic', topicId: live.topicId as never });
  for (const [name, fields, text] of [
    ['beginRestore', { ...topic, source: 'other' }, 'exists'],
    [
      'beginRestore',
      { ...topic, name: 'x', origins: [{ topicId: '?', ends: [] }] },
      'an origin needs',
    ],
    ['finishRestore', { topicIds: [live.topicId] }, 'no restore has made'],
    ['restoreMetadata', { records: [removal] }, 'remove-topic cannot be restored'],
    ['restoreMetadata', { records: [Uint8Array.of(0, 99, 0, 1)] }, 'a newer version'],
    ['restoreBatches', { place: { ...place, partition: 7 } }, 'has no partition 7'],
    // An import and a standby read their closed topics.
    ['readBatches', { place, endOffset: 1 }, 'are not within r-0'],
    ['readBatches', { place: live, endOffset: 1 }, 'are not within t-0'],
    ['findEnds', { partitions: [{ copiedTo: 0 }] }, 'names no partition'],
    ['findEnds', { cutId: 'unknown' }, 'has restarted since the cut'],
    ['takeCut', { cutId: 'x'.repeat(65) }, '1 to 64 characters'],
    ['takeCut', { cutId: 'x', brokers: [{ nodeId: 1 }, { nodeId: 1 }] }, 'only once'],
    ['takeCut', { cutId: 'x', brokers: [{ nodeId: 9 }] }, 'broker 9 is not known'],
    ['noteBackup', { timeMs: -1 }, 'cannot be of the time'],
  ] as const)
    await expect(call(name, fields)).rejects.toThrow(text);
  expect(world.cluster.errors).toEqual([]);
});

test.for([true, false])(
  'a consumer gets no offset of a topic until its restore ends (ignoresTransactions: %s)',
  async (ignoresTransactions) => {
    const { world, call, place } = await setUp();
    const broker = world.cluster.servers.node(1).server!.broker.api.as(nodeCaller);
    await world.run(broker.findCoordinator('g'));
    const fetch = () =>
      world.run(broker.fetchStableOffsets('g', { topics: ['r', 't'], ignoresTransactions }));
    expect(await fetch()).toEqual([{ partition: { topic: 'r', partition: 0 }, isPending: true }]);
    await call('finishRestore', { topicIds: [place.topicId] });
    expect(await fetch()).toEqual([]);
  },
);
