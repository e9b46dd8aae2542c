import { describe, expect, it, vi } from 'vitest';
import { offset, topicId } from '../../../../../src/base/model/ids.ts';
import { decodeChecked, encodeChecked } from '../../../../../src/core/log/format/checked-file.ts';
import { NO_JOURNAL } from '../../../../../src/core/log/format/journal-format.ts';
import { inspectJournal } from '../../../../../src/core/log/recovery/inspect-journal.ts';
import {
  raisedCheckpoint,
  readJournal,
} from '../../../../../src/core/log/recovery/journal-replay.ts';
import { TORN_TAIL } from '../../../../../src/core/log/recovery/log-recovery.ts';
import { BatchView } from '../../../../../src/core/records/batch-view.ts';
import { epoch0, JOURNAL, LogWorld, makeBatch, ROOT } from '../log-world.ts';

const PART = 'commit-journal.00000000000000000001';
const SEGMENT = '00000000000000000000.log';

/**
 * One batch in the files, three in the journal alone; the checkpoints know up to the first of
 * those.
 */
async function journaled(journalBytes = 1_000_000): Promise<LogWorld> {
  const world = new LogWorld(1);
  world.config = { ...world.config, ...JOURNAL, journalBytes };
  await world.start();
  await world.appendDurably(makeBatch({ tag: 0 }));
  await world.appendDurably(makeBatch({ tag: 1 }));
  await world.settle(1500);
  await world.appendDurably(makeBatch({ tag: 2 }));
  await world.appendDurably(makeBatch({ tag: 3 }));
  return world;
}

const isReportedTorn = ({ reports }: LogWorld): boolean =>
  reports.some(({ message }) => message === TORN_TAIL);

async function change(
  world: LogWorld,
  name: string,
  edit: (bytes: Uint8Array) => Uint8Array,
): Promise<void> {
  const { files } = world.env;
  const bytes = edit(await world.run(files.readFile(`${ROOT}/${name}`)));
  const file = await world.run(files.open(`${ROOT}/${name}`, 'write'));
  await world.run(file.truncate(0));
  await world.run(file.write(0, [bytes]));
  await world.run(file.sync());
  await world.run(file.close());
}

/** Where the end mark of a part begins. */
const endOf = (part: Uint8Array): number => Buffer.from(part).lastIndexOf(Buffer.alloc(4, 0xff));

const rootOf = (world: LogWorld) => world.run(world.env.files.list(ROOT));

describe('a directory with a journal', () => {
  it('brings what is only in the journal into the files when it is opened, and drops the journal', async () => {
    const world = await journaled();
    const size = await world.sizeOf(SEGMENT);
    const { log } = world;
    expect([log.flushedOffset, log.durableOffset]).toEqual([4, 4]);
    await world.crashAndOpen('power');
    expect(world.log.logEndOffset).toBe(4);
    expect(await world.readAll()).toHaveLength(4);
    expect(await world.sizeOf(SEGMENT)).toBe(4 * size);
    expect(await rootOf(world)).not.toContain(PART);
  });

  it('reads what is only in the journal from memory, and keeps it there', async () => {
    const world = await journaled();
    expect(world.config.tailCacheBytes).toBeLessThan(4000);
    for (let tag = 4; tag < 40; tag++) await world.appendDurably(makeBatch({ tag }));
    expect(await world.readAll()).toHaveLength(40);
  });

  it('numbers the parts on, in the next process, too', async () => {
    const world = await journaled();
    await world.crashAndOpen('process');
    await world.appendDurably(makeBatch({ tag: 4 }));
    expect(await rootOf(world)).toContain('commit-journal.00000000000000000002');
  });

  it('keeps no more of other partitions in memory because one is only in the journal', async () => {
    const world = await journaled();
    const id = topicId('BBBBBBBBBBBBBBBBBBBBBQ');
    const hot = world.directory.openLog({ topic: 'hot', partition: 0 }, id, {
      ...world.topicConfig,
      segmentBytes: 2 ** 30,
    });
    const last = async () => {
      await world.machine.scheduler.run(() => hot.flushedOffset === hot.logEndOffset);
      await world.settle(50);
    };
    // More than may be in the journal alone, so that it goes into the files.
    for (let tag = 0; tag < 4; tag++) {
      hot.append(makeBatch({ tag, valueBytes: 300_000 }), epoch0, 'client');
      await last();
    }
    world.machine.disk.plan({ operation: 'read', path: /hot-0.*\.log/, code: 'EIO', times: 5 });
    const read = await world.run(Promise.resolve(hot.read(offset(1), 1, offset(4))));
    expect(read.ok, 'it comes from the disk').toBe(false);
  });

  it('takes appends although more is in the journal than may wait to be written', async () => {
    const world = new LogWorld(1);
    world.config = { ...world.config, ...JOURNAL, unwrittenMaxBytes: 500 };
    await world.start();
    for (let tag = 0; tag < 20; tag++) await world.appendDurably(makeBatch({ tag }));
    expect(await world.readAll()).toHaveLength(20);
  });

  it('is as always after a clean stop', async () => {
    const world = await journaled();
    await world.restartCleanly();
    expect(await rootOf(world)).not.toContain(PART);
    expect(await world.readAll()).toHaveLength(4);
    expect(world.reports.some(({ message }) => message === 'recovering a log')).toBe(false);
  });

  it('does not bring back what was cut off', async () => {
    const world = await journaled();
    await world.run(world.log.truncateTo(world.log.logStartOffset));
    await world.appendDurably(makeBatch({ tag: 9 }));
    await world.crashAndOpen('power');
    expect(world.log.logEndOffset).toBe(1);
    expect(await world.readAll()).toHaveLength(1);
  });

  it('completes a folder that it sets aside', async () => {
    const world = await journaled();
    const size = await world.sizeOf(SEGMENT);
    world.describe = () => 'unknown';
    await world.crashAndOpen('power');
    const stray = (await rootOf(world)).find((name) => name.endsWith('-stray'))!;
    const stat = await world.run(world.env.files.stat(`${ROOT}/${stray}/${SEGMENT}`));
    expect(stat?.size).toBe(4 * size);
  });

  it('stops a partition that lost what the journal builds on', async () => {
    const world = await journaled();
    world.crash('process');
    await world.cutFile(SEGMENT, 10);
    await world.open();
    expect(world.log.corruption).toMatch(/has 10 bytes/);
    // There is no journal any more; what it held is where it belongs, and the checkpoint tells of
    // it.
    await world.crashAndOpen('power');
    expect(world.log.corruption).not.toBeNull();
    expect(await world.sizeOf(SEGMENT)).toBe(4 * makeBatch().length);
  });

  it('stops a partition that lost a segment which the journal continues', async () => {
    const world = await journaled();
    world.crash('process');
    await world.remove(SEGMENT);
    await world.open();
    expect(world.log.corruption).toMatch(/00000\.log is missing/);
    await world.crashAndOpen('power');
    expect(world.log.corruption).not.toBeNull();
  });

  it('misses no deleted segment when the checkpoints are removed', async () => {
    const world = await journaled();
    world.log.roll();
    for (const tag of [4, 5]) await world.appendDurably(makeBatch({ tag }));
    await world.run(world.log.advanceLogStart(offset(4)));
    world.crash('process');
    await world.run(world.env.files.removeFile(`${ROOT}/durable-marks`));
    await world.open();
    expect(world.log.corruption).toBeNull();
    expect([world.log.logStartOffset, world.log.logEndOffset]).toEqual([4, 6]);
  });

  it('knows rot below what was journaled from a torn tail', async () => {
    const world = await journaled();
    const size = await world.sizeOf(SEGMENT);
    world.crash('process');
    await world.run(world.env.files.removeFile(`${ROOT}/durable-marks`));
    await world.flip(SEGMENT, size - 1);
    await world.open();
    expect(world.log.corruption).toMatch(/at byte 0/);
    await world.crashAndOpen('power');
    expect(world.log.corruption).toMatch(/at byte 0/);
  });
});

describe('a damaged journal', () => {
  it('is refused below the mark', async () => {
    const world = await journaled();
    world.crash('process');
    await change(world, PART, (bytes) => bytes.map((byte, at) => (at === 60 ? byte ^ 1 : byte)));
    await expect(world.open()).rejects.toThrow(/commit-journal.* is damaged.*were durable/);
  });

  it('ends at the first frame that is torn, above the mark', async () => {
    const world = await journaled();
    world.crash('process');
    await change(world, PART, (bytes) => bytes.subarray(0, endOf(bytes) - 1));
    await world.open();
    expect(world.log.logEndOffset).toBe(3);
    expect(isReportedTorn(world)).toBe(true);
  });

  it.each<[string, (part: Uint8Array, lastFrame: number) => Uint8Array, number, boolean]>([
    ['its end mark and zeros', (part) => part, 5, false],
    ['fewer zeros', (part) => part.subarray(0, endOf(part) + 9), 5, false],
    ['a whole frame and no end mark', (part, lastFrame) => part.subarray(0, lastFrame), 4, true],
    ['zeros in place of its last frame', (part, lastFrame) => part.fill(0, lastFrame), 4, true],
    ['a byte among its zeros', (part) => part.fill(1, -1), 5, true],
    ['half an end mark', (part) => part.subarray(0, endOf(part) + 4), 5, true],
    [
      'the end mark of another frame',
      (part, at) => part.copyWithin(at, endOf(part)).fill(0, at + 8),
      4,
      true,
    ],
  ])('that ends with %s', async (_, edit, endOffset, isCut) => {
    const world = await journaled();
    const lastFrame = endOf(await world.run(world.env.files.readFile(`${ROOT}/${PART}`)));
    await world.appendDurably(makeBatch({ tag: 4 }));
    world.crash('power');
    await change(world, PART, (part) => edit(part, lastFrame));
    await world.open();
    expect(world.log.logEndOffset).toBe(endOffset);
    expect(isReportedTorn(world)).toBe(isCut);
  });

  it('reports a cut at any byte of the first commits', async () => {
    for (let size = 0, isWhole = false; !isWhole; size++) {
      const world = new LogWorld(1);
      world.config = { ...world.config, ...JOURNAL, checkpointIntervalMs: 3_600_000 };
      await world.start();
      for (const tag of [0, 1, 2]) await world.appendDurably(makeBatch({ tag }));
      world.crash('power');
      await change(world, PART, (part) => {
        isWhole = size === endOf(part) + 8;
        return part.subarray(0, size);
      });
      await world.open();
      expect.soft(isReportedTorn(world), `${size} bytes`).toBe(!isWhole);
    }
  });

  it('needs no end mark if the checkpoints name no part, as in old folders', async () => {
    const world = await journaled();
    world.crash('power');
    await change(world, PART, (part) => part.subarray(0, endOf(part)));
    expect((await world.run(readJournal(world.env.files, ROOT, NO_JOURNAL))).torn).toBeNull();
  });

  it.each([
    ['stays in place', 0, true],
    ['moves on, as a node writes', makeBatch().length, false],
  ])('is torn for a tool only if it stays so: a tear that %s', async (_, earlier, isTorn) => {
    const world = await journaled();
    world.crash('process');
    await change(world, PART, (bytes) => bytes.subarray(0, endOf(bytes) - 1));
    const { files } = world.env;
    const readFile = files.readFile.bind(files);
    let reads = 0;
    vi.spyOn(files, 'readFile').mockImplementation(async (path) => {
      const bytes = await readFile(path);
      return path.endsWith(PART) && reads++ === 0
        ? bytes.subarray(0, bytes.length - 2 * earlier)
        : bytes;
    });
    expect(await world.run(inspectJournal(files, ROOT))).toMatchObject({
      torn: isTorn ? expect.anything() : null,
    });
  });

  it('reports a cut although an empty part follows', async () => {
    const world = await journaled();
    world.crash('process');
    await change(world, PART, (bytes) => bytes.subarray(0, endOf(bytes) - 1));
    await world.run(world.env.files.open(`${ROOT}/${PART.slice(0, -1)}2`, 'create'));
    await world.open();
    expect(isReportedTorn(world)).toBe(true);
  });

  it('is refused if another part follows and knows more of it', async () => {
    const world = await journaled(1500);
    const id = topicId('BBBBBBBBBBBBBBBBBBBBBQ');
    const other = world.directory.openLog({ topic: 'other', partition: 0 }, id, world.topicConfig);
    const append = async (tag: number): Promise<void> => {
      other.append(makeBatch({ tag }), epoch0, 'client');
      await world.machine.scheduler.run(() => other.flushedOffset === other.logEndOffset);
    };
    await append(0);
    // The first part is full then, and the log is not settled before the crash.
    world.machine.disk.plan({ operation: 'write', path: /orders-0.*\.log/, isStuck: true });
    await world.appendDurably(makeBatch({ tag: 4, valueBytes: 800 }));
    await world.settle(100);
    await append(1);
    world.crash('process');
    await world.run(world.env.files.removeFile(`${ROOT}/durable-marks`));
    const [first, second] = (await rootOf(world)).filter((name) => name.startsWith('commit-j'));
    expect(second).toBeDefined();
    await change(world, first!, (bytes) => bytes.subarray(0, endOf(bytes) - 1));
    await expect(world.open()).rejects.toThrow(/the next part knows more of it/);
  });

  it('is found empty where there is none, numbered on from what the marks know', async () => {
    const world = new LogWorld(1);
    await world.start();
    const { files } = world.env;
    const none = await world.run(readJournal(files, ROOT, NO_JOURNAL));
    expect([none.parts, none.nextNumber]).toEqual([[], 1]);
    const later = await world.run(readJournal(files, ROOT, { ...NO_JOURNAL, part: 8 }));
    expect(later.nextNumber).toBe(9);
    const key = { topicId: topicId('AAAAAAAAAAAAAAAAAAAAAQ'), partition: 0 };
    expect(later.writesOf(key)).toEqual([]);
  });
});

describe('a missing journal', () => {
  /** The timer has not written the checkpoints since the journal began. */
  async function withoutJournal(): Promise<LogWorld> {
    const world = new LogWorld(1);
    world.config = { ...world.config, ...JOURNAL, checkpointIntervalMs: 3_600_000 };
    await world.start();
    for (const tag of [0, 1]) await world.appendDurably(makeBatch({ tag }));
    world.crash('power');
    await world.run(world.env.files.removeFile(`${ROOT}/${PART}`));
    return world;
  }

  it('is refused from its first commit on', async () => {
    const world = await withoutJournal();
    await expect(world.open()).rejects.toThrow(`${PART} is missing; it may hold acknowledged`);
  });

  it('is given up when the operator names it, and not for the line of a node before 0.6.0', async () => {
    const world = await withoutJournal();
    await world.run(world.env.files.open(`${ROOT}/cut-tails`, 'create'));
    await change(world, 'cut-tails', () => Buffer.from('*'));
    await expect(world.open()).rejects.toThrow(`write ${PART} into a file cut-tails`);
    await change(world, 'cut-tails', () => Buffer.from(`${PART}\r\n`));
    await world.open();
    expect(world.reports.map(({ message }) => message)).toContainEqual(
      expect.stringContaining('given up: acknowledged records may be lost'),
    );
    expect(world.log.logEndOffset).toBe(1);
    expect(await rootOf(world)).not.toContain('cut-tails');
    await world.crashAndOpen('power');
    expect(world.log.logEndOffset).toBe(1);
  });

  /** The checkpoints as a version writes them that does not know their last bytes. */
  const shorten = (world: LogWorld, byBytes: number): Promise<void> =>
    change(world, 'durable-marks', (bytes) => {
      const view = new DataView(bytes.buffer, bytes.byteOffset);
      const [magic, version] = [view.getUint32(0), view.getInt16(4)];
      const reader = decodeChecked(magic, version, bytes);
      return encodeChecked(magic, version, reader.view(reader.remaining - byBytes));
    });

  it.each([
    ['is no damage if the checkpoints are of a version that removed it early', 33, true],
    ['is refused if the checkpoints are of a version that named one part', 32, false],
  ])('%s', async (_, byBytes, opens) => {
    const world = await journaled();
    world.crash('power');
    await world.run(world.env.files.removeFile(`${ROOT}/${PART}`));
    await shorten(world, byBytes);
    if (opens) await expect(world.open()).resolves.toBeUndefined();
    else await expect(world.open()).rejects.toThrow(`${PART} is missing`);
  });

  it.each([0, 1])('is refused if it is part %i of two', async (lost) => {
    const world = new LogWorld(1);
    const lazy = { journalBytes: 1500, checkpointIntervalMs: 3_600_000 };
    world.config = { ...world.config, ...JOURNAL, ...lazy };
    await world.start();
    await world.appendDurably(makeBatch());
    // The first part is full, and stays.
    world.machine.disk.plan({ operation: 'write', path: /orders-0.*\.log/, isStuck: true });
    await world.appendDurably(makeBatch({ valueBytes: 800 }));
    await world.settle(100);
    await world.appendDurably(makeBatch());
    world.crash('power');
    const parts = (await rootOf(world)).filter((name) => name.startsWith('commit-j'));
    expect(parts).toHaveLength(2);
    await world.run(world.env.files.removeFile(`${ROOT}/${parts[lost]}`));
    await expect(world.open()).rejects.toThrow(`${parts[lost]} is missing`);
  });

  it('is no damage right after the node has removed it', async () => {
    const world = await journaled();
    await world.run(world.directory.emptyJournal());
    expect(await rootOf(world)).not.toContain(PART);
    await world.crashAndOpen('power');
    expect(await world.readAll()).toHaveLength(4);
  });
});

it.for([
  [5, 5],
  [15, 10],
  [20, 10],
  [21, 21],
  [25, 21],
  [31, 31],
])('a damaged log with the high watermark %i vouches for its records up to %i', ([known, safe]) => {
  // Offsets 10 to 19 and 21 to 29 went to the segment alone, in any epoch from 0 to 2.
  const writes = [20, 30].map((at) => {
    const batch = makeBatch({ keys: ['k'] });
    new BatchView(batch, 0).assignOffset(at, 2);
    return { segmentBase: 0, position: 0, bytes: batch.length, chunks: [batch] };
  });
  const checkpoint = {
    endOffset: 10,
    highWatermark: known,
    epochs: [{ epoch: 0, startOffset: 0 }],
  };
  expect(raisedCheckpoint(checkpoint, {}, writes)).toMatchObject({
    endOffset: 31,
    highWatermark: safe,
  });
});
