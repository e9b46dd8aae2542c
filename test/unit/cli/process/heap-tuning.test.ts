import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { heapPolicy } from '../../../../src/cli/process/heap-tuning.ts';

function watched(oldMb = 50, limitMb = Infinity) {
  const growthAfter = heapPolicy();
  return (bufferMb, collections = {}) => {
    const { oldPercent, ...factors } = growthAfter(
      {
        oldBytes: oldMb * 1e6,
        youngBytes: 1e6,
        bufferBytes: bufferMb * 1e6,
        youngCollections: 0,
        fullCollections: 0,
        ...collections,
      },
      limitMb * 1e6,
    );
    return { headroomMb: (oldMb * oldPercent) / 100, ...factors };
  };
}

const headroomsMb = (oldSizesMb, bufferMb, collections = {}) =>
  oldSizesMb.map((oldMb) => watched(oldMb)(bufferMb, collections).headroomMb);

test('a heap that is collected often gets much room, but a bounded number of bytes', () => {
  const headrooms = headroomsMb([10, 100, 1000, 5000], 60, { fullCollections: 1 });
  expect(headrooms).toEqual([85, 300, 500, 500]);
});

test('a heap that is seldom collected gets room only for young buffers, unless it is large', () => {
  expect(headroomsMb([10, 100, 200, 1000], 60)).toEqual([85, 85, 240, 500]);
});

test('a quiet heap gets little room, unless it is large', () => {
  expect(headroomsMb([20, 80, 200, 1000], 5, { fullCollections: 1 })).toEqual([8, 8, 240, 500]);
});

test('only a full collection that comes soon after the last one finds more room', () => {
  const look = watched();
  expect([look(60, { fullCollections: 1 }), look(70), look(80)]).toMatchObject([
    { headroomMb: 150, bufferFactor: 2 },
    { headroomMb: 150, bufferFactor: 2 },
    { headroomMb: 85, bufferFactor: 1.1 },
  ]);
});

test('the young generation grows only while it is collected often', () => {
  const look = watched();
  const factors = [1, 7, 8, 1].map((count) => look(60, { youngCollections: count }).youngFactor);
  expect(factors).toEqual([1, 1, 2, 1]);
});

test('a heap stays within a limit that V8 does not know', () => {
  const busy = { fullCollections: 1, youngCollections: 50 };
  const headrooms = [20, 100, 200, 400].map((oldMb) => watched(oldMb, 260)(60, busy).headroomMb);
  expect(headrooms).toEqual([85, 80, 30, 20]);
  const factors = [8e6, 32e6].map((youngBytes) => watched(50, 260)(60, { ...busy, youngBytes }));
  expect(factors).toMatchObject([{ youngFactor: 2 }, { youngFactor: 1 }]);
});

test('a process is busy while its buffers rise and fall, and quiet ten looks later', () => {
  const look = watched();
  const busy = (...sizesMb) => sizesMb.map((mb) => look(mb).headroomMb === 85);
  expect(busy(5, 6, 7, 8, 9, 10, 11, 12, 5)).not.toContain(true);
  expect(busy(60, 30, 29, 90)).not.toContain(false);
  expect(busy(...Array(10).fill(90))).toEqual([...Array(9).fill(true), false]);
});

test('a process is also busy while only its old objects grow', () => {
  const look = watched();
  const factors = [50, 52, 54, 60, 45].map(
    (oldMb) => look(5, { oldBytes: oldMb * 1e6, fullCollections: 1 }).bufferFactor,
  );
  expect(factors).toEqual([1.1, 1.1, 1.1, 2, 2]);
});

test('V8 knows the flags, and a look counts each collection once', () => {
  const program = `
    import { setFlagsFromString } from 'node:v8';
    import { setTimeout } from 'node:timers/promises';
    import { flagsOf, heapPolicy, watchHeap } from '${new URL('../../../../src/cli/process/heap-tuning.ts', import.meta.url)}';
    const look = watchHeap();
    setFlagsFromString(flagsOf(heapPolicy()(look())));
    gc({ type: 'minor' });
    gc();
    const sum = { youngCollections: 0, fullCollections: 0 };
    while (sum.fullCollections === 0) {
      await setTimeout(10);
      for (const [name, count] of Object.entries(look())) if (name in sum) sum[name] += count;
    }
    console.log(JSON.stringify([sum.youngCollections > 0, sum.fullCollections, look().fullCollections]));`;
  const args = ['--expose-gc', '--no-warnings', '--input-type=module', '-e', program];
  const { stdout, stderr } = spawnSync(process.execPath, args, {
    encoding: 'utf8',
    timeout: 20_000,
  });
  expect({ stdout, stderr }).toEqual({ stdout: '[true,1,0]\n', stderr: '' });
});
