import { beforeEach, describe, expect, it } from 'vitest';
import { replaceFile } from '../../../../../src/base/env/replace-file.ts';
import { offset, producerId } from '../../../../../src/base/model/ids.ts';
import { swapName } from '../../../../../src/core/log/format/file-names.ts';
import {
  type Finding,
  readBatches,
  verifyFolder,
} from '../../../../../src/core/log/recovery/inspect.ts';
import { BatchView } from '../../../../../src/core/records/batch-view.ts';
import { buildTransactionMarker } from '../../../../../src/core/records/control-batch.ts';
import { emptyBatch } from '../../../../../src/core/records/rebuild-batch.ts';
import { encodeProducers } from '../../../../support/producer-snapshots.ts';
import { epoch0, FOLDER, LogWorld, makeBatch } from '../log-world.ts';

let world: LogWorld;

const file = (at: number, suffix: string): string => `${String(at).padStart(20, '0')}${suffix}`;

async function collect<T>(all: AsyncIterable<T>, look: (item: T) => unknown): Promise<unknown[]> {
  const found: unknown[] = [];
  const walk = async (): Promise<void> => {
    for await (const item of all) found.push(look(item));
  };
  await world.run(walk());
  return found;
}

const verify = () =>
  collect(verifyFolder(world.env.files, FOLDER), ({ file: name, position }: Finding) => [
    name,
    position,
  ]);

describe('the inspection of a folder', () => {
  beforeEach(async () => {
    world = new LogWorld(8);
    world.topicConfig = { ...world.topicConfig, segmentBytes: 800, indexIntervalBytes: 100 };
    await world.start();
    for (let i = 0; i < 6; i++) {
      await world.appendDurably(makeBatch({ count: 2, valueBytes: 80, timestampMs: 1000 + i }));
    }
    await world.run(world.directory.close());
    expect(await world.names()).toContain(file(6, '.log'));
  });

  it('finds a snapshot that lacks an abort', async () => {
    await world.crashAndOpen('process');
    const producer = { id: producerId(1), epoch: 0, baseSequence: 0 };
    const marker = {
      producerId: producer.id,
      producerEpoch: 0,
      coordinatorEpoch: 0,
      timestampMs: 1,
    };
    for (const batch of [
      makeBatch({ producer, isTransactional: true }),
      buildTransactionMarker({ ...marker, type: 'abort' }),
    ])
      world.log.append(batch, epoch0, 'coordinator');
    await world.run(world.directory.close());
    expect(await verify()).toEqual([]);
    await world.run(
      replaceFile(world.env.files, FOLDER, file(14, '.producers'), encodeProducers(new Set()).own),
    );
    expect(await verify()).toEqual([[file(14, '.producers'), -1]]);
  });

  it('lists all batches with file and position', async () => {
    const size = makeBatch({ count: 2, valueBytes: 80 }).length;
    const found = await collect(readBatches(world.env.files, FOLDER), (item) =>
      'batch' in item ? [item.file, item.position, item.batch.baseOffset] : item,
    );
    expect(found.slice(2, 4)).toEqual([
      [file(0, '.log'), size * 2, 4],
      [file(6, '.log'), 0, 6],
    ]);
    expect(found.length).toBe(6);
  });

  it('finds nothing wrong with a sound folder', async () => {
    expect(await verify()).toEqual([]);
  });

  it('finds damage in every kind of file that has a checksum or can be compared', async () => {
    const harms: [name: string, position: number][] = [
      [file(0, '.log'), 100],
      [file(0, '.index'), 7],
      [file(0, '.timeindex'), 7],
      [file(6, '.snapshot'), 7],
      [file(6, '.producers'), 7],
    ];
    for (const [name, position] of harms) {
      await world.flip(name, position);
      const found = (await verify()) as [string, number][];
      expect(found.map(([where]) => where)).toContain(name);
      await world.flip(name, position);
      expect(await verify()).toEqual([]);
    }
  });

  it('takes zeros at the end of an index for the room that Kafka makes in advance', async () => {
    await world.cutFile(file(6, '.index'), 10_000);
    await world.cutFile(file(6, '.timeindex'), 12_000);
    expect(await verify()).toEqual([]);
  });

  it('takes a compacted segment for those that it was about to replace', async () => {
    const { files } = world.env;
    const [first] = await collect(readBatches(files, FOLDER), (item) =>
      'batch' in item ? item.batch.bytes.slice() : item,
    );
    const { baseOffset, leaderEpoch } = new BatchView(first as Uint8Array, 0);
    const range = { from: baseOffset, to: offset(6) };
    const swap = await world.run(files.open(`${FOLDER}/${swapName(range)}`, 'create'));
    await world.run(
      swap.write(0, [emptyBatch({ baseOffset, lastOffset: offset(5), leaderEpoch })]),
    );
    const found = await collect(readBatches(files, FOLDER), (item) =>
      'batch' in item ? [item.file, item.batch.lastOffset] : item,
    );
    expect(found.slice(0, 2)).toEqual([
      [swapName(range), 5],
      [file(6, '.log'), 7],
    ]);
    expect(await verify()).toEqual([]);
  });
});
