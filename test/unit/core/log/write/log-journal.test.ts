import { describe, expect, it } from 'vitest';
import { FileError } from '../../../../../src/base/env/ports.ts';
import { offset } from '../../../../../src/base/model/ids.ts';
import { journalFile, retiredFolder } from '../../../../../src/core/log/format/file-names.ts';
import { readCheckpoints } from '../../../../../src/core/log/write/checkpoint-file.ts';
import { countOpen } from '../count-open.ts';
import { JOURNAL, LogWorld, makeBatch, orders, ROOT, topicPartition } from '../log-world.ts';

async function journaling(config = {}): Promise<LogWorld> {
  const world = new LogWorld(1);
  world.config = { ...world.config, ...JOURNAL, ...config };
  await world.start();
  return world;
}

const sizeOf = (world: LogWorld): Promise<number> => world.sizeOf('00000000000000000000.log');
const { length } = makeBatch();

it('the first batch of a segment goes into the file, those after it into the journal', async () => {
  const world = await journaling();
  await world.appendDurably(makeBatch());
  await world.appendDurably(makeBatch());
  expect(await sizeOf(world)).toBe(length);
  expect(world.log.durableOffset).toBe(2);
});

it('a log of a replicated topic does not use the journal', async () => {
  const world = await journaling();
  world.topicConfig = { ...world.topicConfig, durability: 'replicated' };
  await world.appendDurably(makeBatch());
  await world.appendDurably(makeBatch());
  expect(await sizeOf(world)).toBe(2 * length);
});

it('what follows bytes that are only written goes into the file with them', async () => {
  const world = await journaling();
  world.topicConfig = { ...world.topicConfig, durability: 'replicated' };
  await world.appendDurably(makeBatch());
  world.topicConfig = { ...world.topicConfig, durability: 'durable' };
  await world.appendDurably(makeBatch());
  expect(await sizeOf(world)).toBe(2 * length);
});

it('a segment that is closed is whole, and the next one begins with a file', async () => {
  const world = await journaling();
  await world.appendDurably(makeBatch());
  await world.appendDurably(makeBatch());
  world.log.roll();
  await world.appendDurably(makeBatch());
  expect(await sizeOf(world)).toBe(2 * length);
  expect(await world.sizeOf('00000000000000000002.log')).toBe(length);
});

it('what is cut is in the file before, and void in the journal', async () => {
  const world = await journaling();
  for (let tag = 0; tag < 3; tag++) await world.appendDurably(makeBatch({ tag }));
  await world.run(world.log.truncateTo(offset(1)));
  expect(await sizeOf(world)).toBe(length);
  await world.crashAndOpen('power');
  expect(world.log.logEndOffset).toBe(1);
});

it('a log gives up its file handle while its commit waits for one', async () => {
  const world = new LogWorld(1);
  world.config = { ...world.config, ...JOURNAL };
  const { files } = world.env;
  const count = countOpen(files);
  await world.start();
  await world.appendDurably(makeBatch());
  await world.settle(2000);
  const open = files.open.bind(files);
  files.open = (path, mode) =>
    path.includes('commit-journal') && count.open > 0
      ? Promise.reject(new FileError('EMFILE', path, 'open'))
      : open(path, mode);
  world.append(makeBatch());
  await world.settle(2000);
  expect(world.log.flushedOffset).toBe(2);
});

it('retention takes a record without a timestamp for new while its file lacks it', async () => {
  const world = await journaling();
  world.topicConfig = { ...world.topicConfig, retentionMs: 60_000 };
  await world.appendDurably(makeBatch({ timestampMs: -1 }));
  // Keeps the periodic checks from deleting the first record.
  world.highWatermark = () => 0;
  await world.settle(61_000);
  await world.appendDurably(makeBatch({ timestampMs: -1 }));
  await world.run(world.log.applyRetention(world.env.clock.wallMs(), offset(2)));
  expect(world.log.logStartOffset).toBe(0);
});

describe('a log with a batch that only the journal has', () => {
  async function behind(config = {}): Promise<LogWorld> {
    const world = await journaling({ tailCacheBytes: 10_000_000, ...config });
    world.topicConfig = { ...world.topicConfig, segmentBytes: 10_000_000 };
    for (let tag = 0; tag < 2; tag++) await world.appendDurably(makeBatch({ tag }));
    expect(await sizeOf(world)).toBe(length);
    return world;
  }

  const checkpointed = async (world: LogWorld) =>
    (await world.run(readCheckpoints(world.env.files, ROOT))).logs.get('orders-0')?.position;

  it('uses the journal again after any pause, and loses nothing in a power cut', async () => {
    const world = await behind();
    await world.settle(3_600_000);
    await world.appendDurably(makeBatch());
    expect(await sizeOf(world)).toBe(2 * length);
    await world.crashAndOpen('power');
    expect(await world.readAll()).toHaveLength(3);
  });

  it('writes a large commit to its file', async () => {
    const world = await behind();
    const large = makeBatch({ valueBytes: 140_000 });
    await world.appendDurably(large);
    expect(await sizeOf(world)).toBe(2 * length + large.length);
  });

  it('writes a stream of small appends to its file when they outrun the journal', async () => {
    const world = await behind({ journalCommitMaxBytes: 3 * length });
    world.machine.disk.plan({ operation: 'sync', path: /commit-journal/, delayMs: 500 });
    for (let n = 0; n < 4; n++) {
      world.append(makeBatch());
      await world.settle();
    }
    await world.settle(1000);
    expect(await sizeOf(world)).toBe(6 * length);
  });

  it('writes its file within seconds, and fsyncs it when the part is old', async () => {
    const world = await behind();
    await world.settle(7000);
    expect([await sizeOf(world), await checkpointed(world)]).toEqual([2 * length, length]);
    await world.settle(300_000);
    expect(await checkpointed(world)).toBe(2 * length);
  });

  it('writes its file at once when much is only in the journal', async () => {
    const world = await behind();
    for (let n = 0; n < 3; n++) await world.appendDurably(makeBatch({ valueBytes: 100_000 }));
    await world.settle(100);
    expect(await sizeOf(world)).toBe(world.log.sizeInBytes);
  });

  it.each(['write', 'sync'] as const)('commits while a %s of its file hangs', async (operation) => {
    const world = await behind();
    world.machine.disk.plan({ operation, path: /orders-0.*\.log/, isStuck: true });
    void world.directory.emptyJournal();
    await world.settle(100);
    world.append(makeBatch());
    await world.settle(100);
    expect(world.log.flushedOffset).toBe(3);
    world.machine.disk.clearFaults();
    await world.crashAndOpen('power');
    expect(await world.readAll()).toHaveLength(3);
  });

  it.each(['write', 'sync'] as const)('reports a %s of its file that hangs', async (operation) => {
    const world = await behind();
    world.machine.disk.plan({ operation, path: /orders-0.*\.log/, isStuck: true });
    if (operation === 'sync') void world.directory.emptyJournal();
    await world.settle(30_000);
    expect(world.directory.isStalled).toBe(true);
    expect(world.stalls).not.toEqual([]);
  });

  it('reports an fsync that hangs when it gives up its file handle', async () => {
    const world = await behind();
    await world.settle(7000);
    world.machine.disk.plan({ operation: 'sync', path: /orders-0.*\.log/, isStuck: true });
    void world.log.writer.releaseHandle();
    await world.settle(30_000);
    expect(world.directory.isStalled).toBe(true);
  });

  it('leaves the journal, which frees its space, while the disk is nearly full', async () => {
    const world = await behind({ diskFreeMinBytes: 0 });
    const { faults } = world.machine.disk;
    faults.spaceLeft = world.config.journalBytes;
    await world.run(world.directory.space());
    await world.settle(100);
    const part = await world.run(world.env.files.stat(`${ROOT}/${journalFile(1)}`));
    expect(part).toBeUndefined();
    await world.appendDurably(makeBatch());
    expect(await sizeOf(world)).toBe(3 * length);
    faults.spaceLeft = 3 * world.config.journalBytes;
    await world.run(world.directory.space());
    await world.appendDurably(makeBatch());
    expect(await sizeOf(world)).toBe(3 * length);
  });

  it('commits nothing to the journal behind bytes whose fsync has failed', async () => {
    const world = await behind();
    world.machine.disk.plan({ operation: 'sync', path: /\.log$/, delayMs: 50, code: 'EIO' });
    world.append(makeBatch({ valueBytes: 140_000 }));
    await world.settle(20);
    world.append(makeBatch());
    await world.settle(200);
    expect(world.failures).toMatchObject([{ message: expect.stringContaining('EIO') }]);
    expect(world.log.writer.commitToJournal()).toBe(false);
    expect(world.log.flushedOffset).toBe(2);
  });

  it('keeps that batch in the folder that stays of a damaged log', async () => {
    const world = await behind();
    await world.run(world.directory.delete(topicPartition, orders, true));
    world.crash('power');
    const kept = `${ROOT}/${retiredFolder('orders-0', orders, 'damaged')}`;
    const stat = await world.run(world.env.files.stat(`${kept}/00000000000000000000.log`));
    expect(stat?.size).toBe(2 * length);
  });

  it('is truncated while its file is written and a commit is under way', async () => {
    const world = await behind();
    world.machine.disk.plan({ operation: 'sync', path: /orders-0.*\.log/, delayMs: 200 });
    void world.directory.emptyJournal();
    await world.settle(100);
    world.machine.disk.plan({ operation: 'sync', path: /commit-journal/, delayMs: 500 });
    world.append(makeBatch({ tag: 2 }));
    await world.settle();
    await world.run(world.log.truncateTo(offset(1)));
    await world.settle(1000);
    expect([world.log.flushedOffset, world.log.durableOffset]).toEqual([1, 1]);
    await world.crashAndOpen('power');
    expect(await world.readAll()).toHaveLength(1);
  });
});

it('the journal can be switched off', async () => {
  const world = await journaling({ journalCommitMaxBytes: 0 });
  for (let tag = 0; tag < 3; tag++) await world.appendDurably(makeBatch({ tag }));
  expect(await sizeOf(world)).toBe(3 * length);
});

it.each([
  [1000, ['warn', 'info']],
  [0, []],
])('a short disk is logged if the journal is on (commits of %i bytes)', async (bytes, levels) => {
  const world = await journaling({ diskFreeMinBytes: 0, journalCommitMaxBytes: bytes });
  for (const journals of [1, 1, 4, 4]) {
    world.machine.disk.faults.spaceLeft = journals * world.config.journalBytes;
    await world.run(world.directory.space());
  }
  const lines = world.reports.filter(({ message }) => message.includes('for the commit journal'));
  expect(lines.map(({ level }) => level)).toEqual(levels);
});
