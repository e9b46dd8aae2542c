import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/base/model/ids.ts';
import { DiskWatch } from '../../../../../src/core/controller/brokers/disk-watch.ts';
import { replayAll } from '../../../../../src/core/metadata/image.ts';
import { dumpMetadata } from '../../../../../src/features/backup/broker/dump-metadata.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

const LIMITS = { degradedLatencyMs: 200, degradedDetectionMs: 6_000, degradedRecoveryMs: 60_000 };

/** A latency in ms, the state of the space, or no report. */
type Disk = number | 'full' | 'low' | undefined;

function watched() {
  const cluster = ClusterMetadata.formed();
  for (const id of [1, 2, 3, 4, 5]) cluster.register(id, 'i', { isFenced: false });
  const watch = new DiskWatch(LIMITS);
  let { image } = cluster;
  let nowMs = 0;
  /** Returns the flags after the brokers have reported these disks for a while. */
  const after = (seconds: number, ...disks: Disk[]) => {
    for (const endMs = nowMs + seconds * 1_000; nowMs < endMs; nowMs += 250) {
      for (const [at, disk] of disks.entries()) {
        const hasSpace = typeof disk === 'number';
        const report = { latencyMs: hasSpace ? disk : 1, isFull: disk === 'full', hasSpace };
        if (disk !== undefined) watch.reported(nodeId(at + 1), report);
      }
      const before = image;
      const change = watch.review(image, nowMs);
      if (change) image = replayAll(image, [change.record], image.position);
      watch.follow(before, image, nowMs);
    }
    return Object.fromEntries(image.degradedBrokers);
  };
  return { after, image: () => image };
}

test.each<[Disk[], object]>([
  [[1, 1, 201], { 3: 'slow-disk' }],
  [[1, 1, 200], {}],
  [[100, 100, 500], {}],
  [[1, 900, 900], {}],
  [[1, undefined, 900], { 3: 'slow-disk' }],
  [[undefined, undefined, 900], {}],
  [[1, 1, 1, 900, 900], { 4: 'slow-disk' }],
  [['full', 'full', 1], { 1: 'full-disk', 2: 'full-disk' }],
  [['full', 'low', 'low'], {}],
  [['full', undefined, undefined], {}],
])('the disks %j get the flags %j', (disks, flags) => {
  expect(watched().after(30, ...disks)).toEqual(flags);
});

test('a disk that refuses records only now and then is full, unless it gets space', () => {
  const { after } = watched();
  expect([after(1, 1, 1, 'full'), after(5, 1, 1, 1), after(5, 1, 1, 'low')]).toEqual([{}, {}, {}]);
  after(1, 1, 1, 'full');
  expect(after(2, 1, 1, 'low')).toEqual({ 3: 'full-disk' });
});

test('a disk must be slow without a break, and then stay at half the limit', () => {
  const { after } = watched();
  expect([after(5, 1, 1, 900), after(1, 1, 1, 1), after(5, 1, 1, 900)]).toEqual([{}, {}, {}]);
  after(2, 1, 1, 900);
  after(100, 1, 1, 101);
  expect(after(59, 1, 1, 100)).toEqual({ 3: 'slow-disk' });
  expect(after(2, 1, 1, 100)).toEqual({});
});

test('each relapse doubles the recovery time, up to ten minutes', () => {
  const { after } = watched();
  for (const seconds of [60, 120, 240, 480, 600, 600]) {
    after(7, 1, 1, 900);
    expect([after(seconds - 1, 1, 1, 1), after(2, 1, 1, 1)]).toEqual([{ 3: 'slow-disk' }, {}]);
  }
});

test('a disk that has recovered gives its flag to one that has become slow', () => {
  const { after } = watched();
  after(7, 1, 1, 900);
  expect(after(7, 900, 1, 1)).toEqual({ 1: 'slow-disk' });
});

test('a backup gets no flags', () => {
  const { after, image } = watched();
  const before = dumpMetadata(image(), 8);
  after(7, 1, 1, 900);
  expect(dumpMetadata(image(), 8)).toEqual(before);
});
