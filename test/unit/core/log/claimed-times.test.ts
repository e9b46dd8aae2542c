import { beforeEach, describe, expect, it } from 'vitest';
import { crc32c } from '../../../../src/base/codec/crc32c.ts';
import { leaderEpoch, offset } from '../../../../src/base/model/ids.ts';
import {
  decodeCheckpoints,
  encodeCheckpoints,
} from '../../../../src/core/log/format/checkpoints.ts';
import { SegmentIndexes } from '../../../../src/core/log/format/segment-indexes.ts';
import { type Finding, verifyFolder } from '../../../../src/core/log/recovery/inspect.ts';
import { BatchBuilder } from '../../../../src/core/records/batch-builder.ts';
import { BatchField, BatchView } from '../../../../src/core/records/batch-view.ts';
import { epoch0, FOLDER, LogWorld, ROOT } from './log-world.ts';

/** The header of these claims the time of the first record as the latest, as some clients do. */
function claimingBatch(timesMs: readonly number[]): Uint8Array {
  const builder = new BatchBuilder({ compression: 0 });
  for (const timestampMs of timesMs) {
    builder.append({ key: null, value: new Uint8Array(100), timestampMs });
  }
  const bytes = builder.build().slice();
  claimFirst(bytes);
  return bytes;
}

function claimFirst(bytes: Uint8Array): void {
  const header = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  header.setBigInt64(BatchField.maxTimestamp, header.getBigInt64(BatchField.baseTimestamp));
  header.setUint32(BatchField.crc, crc32c(bytes.subarray(BatchField.attributes)));
}

const NEW_MS = 1_000_000;
let world: LogWorld;

const retain = async (nowMs = NEW_MS + 500): Promise<number> => {
  world.topicConfig = { ...world.topicConfig, retentionMs: 1000 };
  // Those versions noted no arrivals.
  world.log.arrivals = [];
  await world.run(world.log.applyRetention(nowMs, world.log.flushedOffset));
  return world.log.logStartOffset;
};
const firstFrom = async (timestampMs: number): Promise<number | undefined> =>
  (await world.run(world.log.offsetForTime(timestampMs, world.log.logEndOffset)))?.offset;

beforeEach(async () => {
  world = new LogWorld(8);
  world.topicConfig = { ...world.topicConfig, segmentBytes: 1000, indexIntervalBytes: 100 };
  await world.start();
});

describe('a batch whose header claims that its newest record is old', () => {
  it('is kept and found by the times of its records', async () => {
    for (let i = 0; i < 8; i++) await world.appendDurably(claimingBatch([i, NEW_MS + i]));
    expect(world.log.segmentCount).toBeGreaterThan(2);
    expect(await retain()).toBe(0);
    expect(await firstFrom(NEW_MS)).toBe(1);
    expect(await firstFrom(NEW_MS + 7)).toBe(15);
  });

  it('is so, too, when it comes from a leader that had stored it under an earlier epoch', async () => {
    for (let i = 0; i < 8; i++) {
      const bytes = claimingBatch([i, NEW_MS + i]);
      new BatchView(bytes, 0).assignOffset(world.log.logEndOffset, epoch0);
      expect(world.log.append(bytes, leaderEpoch(1), 'leader-of-old').ok).toBe(true);
      await world.settle();
    }
    expect(await retain()).toBe(0);
    expect(await firstFrom(NEW_MS + 7)).toBe(15);
  });
});

describe('segments of a version that believed such headers', () => {
  /** Makes the files what that version would have written. */
  async function claimAll(): Promise<void> {
    const { files } = world.env;
    const write = async (path: string, bytes: Uint8Array): Promise<void> => {
      const file = await world.run(files.open(path, 'create'));
      await world.run(file.truncate(0));
      await world.run(file.write(0, [bytes]));
      await world.run(file.sync());
      await world.run(file.close());
    };
    let times = {};
    for (const name of await world.names()) {
      if (!name.endsWith('.log')) continue;
      const base = name.slice(0, 20);
      const bytes = await world.run(files.readFile(`${FOLDER}/${name}`));
      const indexes = new SegmentIndexes(offset(Number(base)));
      for (let at = 0; at < bytes.length;) {
        const batch = new BatchView(bytes, at);
        claimFirst(batch.bytes);
        indexes.add(at, batch.lastOffset, batch.maxTimestamp, 100);
        at += batch.sizeInBytes;
      }
      indexes.finish();
      await write(`${FOLDER}/${name}`, bytes);
      await write(`${FOLDER}/${base}.timeindex`, indexes.times.table.bytesFrom(0));
      times = { timeEntries: indexes.times.count, timeCrc: indexes.times.table.crc() };
    }
    const { logs, journal } = decodeCheckpoints(
      await world.run(files.readFile(`${ROOT}/durable-marks`)),
    );
    const checkpoints = [...logs.values()].map((checkpoint) => {
      return {
        ...checkpoint,
        index: { ...checkpoint.index, ...times },
        claimedTimes: null,
        uncheckedBefore: null,
      };
    });
    await write(`${ROOT}/durable-marks`, encodeCheckpoints(checkpoints, journal));
  }

  const claimed = async (): Promise<readonly number[] | null> => {
    const bytes = await world.run(world.env.files.readFile(`${ROOT}/durable-marks`));
    return decodeCheckpoints(bytes).logs.get('orders-0')!.claimedTimes;
  };

  beforeEach(async () => {
    for (let i = 0; i < 8; i++) {
      const builder = new BatchBuilder({ compression: 0 });
      // Three batches a segment, only the first of which has a new record.
      for (const timestampMs of [i, i % 3 === 0 ? NEW_MS + i : i]) {
        builder.append({ key: null, value: new Uint8Array(100), timestampMs });
      }
      await world.appendDurably(builder.build().slice());
    }
    await world.run(world.directory.close());
    await claimAll();
    world.crash('power');
    await world.open();
    expect(world.log.segmentCount).toBe(3);
    // A start waits for none of that.
    expect(world.reports.map(({ message }) => message)).not.toContain('recovering a log');
  });

  it('are kept by the times of their records', async () => {
    expect(await retain()).toBe(0);
    // The active one is closed when its turn comes, and read for the next round.
    expect(await retain(NEW_MS + 5000)).toBe(12);
    await world.settle();
    expect(await retain(NEW_MS + 1006)).toBe(12);
    expect(await retain(NEW_MS + 1007)).toBe(16);
  });

  it('are searched by the times of their records, also those that are active', async () => {
    expect(await firstFrom(NEW_MS)).toBe(1);
    expect(await firstFrom(NEW_MS + 3)).toBe(7);
    expect(await firstFrom(NEW_MS + 6)).toBe(13);
  });

  it('are sound for an inspection, before and after they were searched', async () => {
    const inspect = async (): Promise<Finding[]> => {
      const found: Finding[] = [];
      for await (const finding of verifyFolder(world.env.files, FOLDER)) found.push(finding);
      return found;
    };
    const findings = () => world.run(inspect());
    expect(await findings()).toEqual([]);
    await firstFrom(NEW_MS + 6);
    await world.restartCleanly();
    expect(await claimed()).toEqual([]);
    expect(await findings()).toEqual([]);
  });

  it('are read for that once, whatever happens in between', async () => {
    expect((await claimed())!.length).toBeGreaterThan(1);
    await firstFrom(NEW_MS + 6);
    await world.crashAndOpen('power');
    expect(await firstFrom(NEW_MS + 6)).toBe(13);
    await world.restartCleanly();
    expect(await claimed()).toEqual([]);
    expect(await firstFrom(NEW_MS + 6)).toBe(13);
    expect(await retain()).toBe(0);
  });
});
