import { expect, test, vi } from 'vitest';
import { Compression, codecOfTopic } from '../../../../../src/base/codec/compression.ts';
import { xxhash32 } from '../../../../../src/base/codec/xxhash32.ts';
import { BatchView } from '../../../../../src/core/records/batch-view.ts';
import { withPayload } from '../../../../../src/core/records/rebuild-batch.ts';
import { recordsOf } from '../../../../../src/core/records/record-cursor.ts';
import { splitBatches } from '../../../../../src/core/records/validate-batch.ts';
import { batchOf } from '../../../../support/kafka-caller.ts';
import { keyedBatch, makeBatch } from '../../log/log-world.ts';
import { BrokerWorld, item, told } from '../broker-world.ts';

const { none, gzip, lz4 } = Compression;
const batch = (compression = none, bytes = 2000, baseSequence = undefined) =>
  keyedBatch([['k', 'x'.repeat(bytes)]], {
    compression,
    producer: baseSequence === undefined ? undefined : { id: 7, epoch: 0, baseSequence },
  });

async function open(type: string, configs = {}, settings = {}) {
  const world = await BrokerWorld.open({ 'log.retention.ms': '-1', ...settings });
  await world.createTopic('t', 8, { 'compression.type': type, ...configs });
  const { compressor } = world.machine.env;
  const { compress } = compressor;
  const spy = vi.spyOn(compressor, 'compress');
  const begin = (records, { partition = 0, timeoutMs = 30_000 } = {}) =>
    world.useCases.produce([item('t', partition, records)], { acks: 'all', timeoutMs });
  const outcomes = async (...begun) => told((await world.run(Promise.all(begun))).flat());
  const stored = async () => {
    const partition = world.broker.services.replicas.partition('t', 0);
    const read = await world.run(Promise.resolve(partition.readForFollower(0, 1 << 26)));
    return splitBatches(Buffer.concat(read.batches));
  };
  return {
    world,
    spy,
    begin,
    outcomes,
    stored,
    send: (...batches) => outcomes(...batches.map((each) => begin(each))),
    codecs: async () => (await stored()).map(({ compression }) => compression),
    /** Holds the next compressions until the result is called. */
    hold(count = 1) {
      const { promise, resolve } = Promise.withResolvers<void>();
      for (let i = 0; i < count; i++)
        spy.mockImplementationOnce((...given) => promise.then(() => compress(...given)));
      return resolve;
    },
  };
}

test.for(['uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'])(
  'every codec is stored as %s',
  async (type) => {
    const { send, stored } = await open(type);
    const all = Object.values(Compression).map((codec) => batch(codec));
    expect(await send(Buffer.concat(all))).toEqual(['0 NONE']);
    const content = (each) => Buffer.from(recordsOf(each, 1e6)).toString('hex');
    expect((await stored()).map((each) => [each.compression, content(each)])).toEqual(
      all.map(() => [codecOfTopic(type), content(new BatchView(batch(), 0))]),
    );
  },
);

test('no batch overtakes a slow one, even after the setting is removed, and a retry is stored once', async () => {
  const { world, begin, outcomes, hold, codecs } = await open('gzip');
  const release = hold();
  const begun = [
    begin(batch(none, 2000, 0)),
    begin(batch(gzip, 2000, 1)),
    begin(batch(none, 2000, 0)),
  ];
  expect(await outcomes(begin(batch(), { partition: 1 }))).toEqual(['0 NONE']);
  await world.run(
    world.useCases.alterTopicConfigs([{ name: 't', set: {}, unset: ['compression.type'] }], false),
  );
  begun.push(begin(batch(lz4, 2000, 2)));
  release();
  expect(await outcomes(...begun)).toEqual(['0 NONE', '1 NONE', '0 NONE', '2 NONE']);
  expect(await codecs()).toEqual([gzip, gzip, lz4]);
});

test('damaged and oversized batches are refused as on any topic', async () => {
  const { send } = await open('gzip', { 'max.message.bytes': '3000' });
  const damaged = batch();
  damaged[500] ^= 1;
  expect(await send(damaged, new Uint8Array(5), batch(none, 3000), batch())).toEqual([
    '-1 CORRUPT_MESSAGE',
    '-1 CORRUPT_MESSAGE',
    '-1 MESSAGE_TOO_LARGE',
    '0 NONE',
  ]);
});

test('a batch stays as it is if it would not fit, not shrink, or take too much memory', async () => {
  const plain = await open('uncompressed', { 'max.message.bytes': '3000' });
  await plain.send(batch(gzip, 3000), Buffer.concat([batch(gzip), batch(gzip)]));
  expect(await plain.codecs()).toEqual([gzip, none, gzip]);
  const packed = await open('zstd');
  await packed.send(makeBatch({ valueBytes: 1 }), batch(gzip, 16 << 20));
  expect(await packed.codecs()).toEqual([none, gzip]);
});

test('growth counts against the memory of requests', async () => {
  const { world, send, codecs } = await open('uncompressed');
  const { memory } = world.broker.services;
  const others = memory.runningBytes - 150_000;
  memory.tryTake(others);
  await send(batch(gzip, 100_000), batch(gzip, 100_000));
  expect(await codecs()).toEqual([none, gzip]);
  expect(memory.usedBytes).toBe(others);
});

test('four partitions are compressed at a time', async () => {
  const { world, begin, outcomes, hold, spy } = await open('gzip');
  const release = hold(8);
  const begun = Array.from({ length: 8 }, (_, partition) => begin(batch(), { partition }));
  await world.pass(100);
  expect(spy).toHaveBeenCalledTimes(4);
  release();
  expect(await outcomes(...begun)).toEqual(begun.map(() => '0 NONE'));
});

// A log takes any first sequence, so it would not notice that a producer's first batch is missing.
test('a batch keeps its place after its timeout', async () => {
  const { world, begin, outcomes, hold, stored } = await open('gzip');
  const release = hold();
  const begun = [begin(batch(none, 2000, 0), { timeoutMs: 100 }), begin(batch(none, 2000, 1))];
  await world.pass(200);
  release();
  await outcomes(...begun);
  expect((await stored()).map(({ baseSequence }) => baseSequence)).toEqual([0, 1]);
  expect(await outcomes(begin(batch(none, 2000, 0)))).toEqual(['0 NONE']);
});

test('a batch that has waited half of its timeout is stored as sent', async () => {
  const { world, begin, outcomes, hold, codecs } = await open('gzip');
  const release = hold();
  const begun = [begin(batch()), begin(batch(), { timeoutMs: 1000 }), begin(batch())];
  await world.pass(600);
  release();
  expect(await outcomes(...begun)).toEqual(['0 NONE', '1 NONE', '2 NONE']);
  expect(await codecs()).toEqual([gzip, none, gzip]);
});

test('a batch is not appended to a new topic of the same name', async () => {
  const { world, begin, outcomes, hold, send } = await open('gzip');
  const release = hold();
  const orphan = begin(batch());
  await world.run(world.useCases.deleteTopics([{ name: 't' }]));
  await world.createTopic('t');
  release();
  expect(await outcomes(orphan)).toEqual(['-1 NOT_LEADER_OR_FOLLOWER']);
  expect(await send(batch())).toEqual(['0 NONE']);
});

test('a batch keeps its place if its compression fails', async () => {
  const { send, spy, codecs } = await open('gzip');
  spy.mockRejectedValueOnce(new Error('no memory'));
  expect(await send(batch(none, 2000, 0), batch(none, 2000, 1))).toEqual(['0 NONE', '1 NONE']);
  expect(await codecs()).toEqual([none, gzip]);
});

test("a node's default has no effect", async () => {
  const { world, send, codecs } = await open('lz4', {}, { 'compression.type': 'gzip' });
  await world.run(
    world.useCases.alterTopicConfigs([{ name: 't', set: {}, unset: ['compression.type'] }], false),
  );
  await send(batch());
  expect(await codecs()).toEqual([none]);
});

test('the log checks a converted batch without decompressing it again', async () => {
  const { send, spy } = await open('gzip', { 'cleanup.policy': 'compact' });
  spy.mockResolvedValue(Buffer.from('not gzip'));
  const keyless = batchOf('x'.repeat(2000), 1000);
  expect(await send(batch(), batch(lz4), keyless)).toEqual([
    '0 NONE',
    '1 NONE',
    '-1 INVALID_RECORD',
  ]);
});

test.for(['producer', 'lz4'])(
  'linked lz4 blocks become independent on a %s topic',
  async (type) => {
    const { send, stored } = await open(type);
    const sound = new BatchView(batch(lz4), 0);
    const linked = sound.payload.slice();
    linked[4] &= ~0x20;
    linked[6] = xxhash32(linked.subarray(4, 6)) >>> 8;
    expect(await send(withPayload(sound, lz4, linked))).toEqual(['0 NONE']);
    expect((await stored())[0].payload).toEqual(sound.payload);
  },
);

test.for(['producer', 'zstd'])('bytes after a zstd frame are dropped: %s', async (type) => {
  const { send, stored } = await open(type);
  const sound = new BatchView(batch(Compression.zstd), 0);
  const padded = Buffer.concat([sound.payload, Buffer.alloc(16)]);
  expect(await send(withPayload(sound, Compression.zstd, padded))).toEqual(['0 NONE']);
  expect((await stored())[0].payload).toEqual(sound.payload);
});
