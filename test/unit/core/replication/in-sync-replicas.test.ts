import { expect, test } from 'vitest';
import { brokerEpoch, nodeId, offset } from '../../../../src/base/model/ids.ts';
import { InSyncReplicas } from '../../../../src/core/replication/in-sync-replicas.ts';

const nodes = (...ids: number[]) => ids.map(nodeId);

/** What the leader, node 1, knows of its replicas 1 to 3. */
class Known {
  partitionEpoch = 0;
  readonly inSync: InSyncReplicas;
  readonly view = {
    highWatermark: offset(0),
    epochStartOffset: offset(0),
    logStartOffset: offset(0),
    canJoin: () => true,
  };

  constructor(isr: number[], minInSync = 2) {
    this.inSync = new InSyncReplicas(nodeId(1), this.sets(isr, minInSync));
  }

  sets(isr: number[], minInSync = 2) {
    const { partitionEpoch } = this;
    return { replicas: nodes(1, 2, 3), isr: nodes(...isr), partitionEpoch, minInSync };
  }

  commit(isr: number[]) {
    this.partitionEpoch++;
    this.inSync.committed(this.sets(isr));
  }

  report(id: number, flushed: number, { start = 0, epoch = 1 } = {}) {
    this.inSync.report(nodeId(id), {
      brokerEpoch: brokerEpoch(epoch),
      flushedOffset: offset(flushed),
      logStartOffset: offset(start),
    });
  }

  watermark(own: number, current = 0) {
    return this.inSync.highWatermark(offset(current), offset(own));
  }

  wanted(view: object = {}) {
    return this.inSync.wanted({ ...this.view, ...view })?.followers.map(({ nodeId: id }) => id);
  }
}

test('the high watermark is the lowest flushed offset in sync; who is not in sync holds up nothing', () => {
  const known = new Known([1, 2]);
  known.report(2, 7);
  known.report(3, 1);
  expect(known.watermark(9)).toBe(7);
  expect(known.watermark(5)).toBe(5);
});

test('the high watermark stays while a replica in sync has not been heard of, or is behind', () => {
  const known = new Known([1, 2, 3]);
  known.report(2, 7);
  expect(known.watermark(9, 4)).toBe(4);
  known.report(3, 2);
  expect(known.watermark(9, 4)).toBe(4);
});

test('too few replicas in sync make nothing safe, at an append and after it', () => {
  const known = new Known([1, 2]);
  known.report(2, 7);
  expect(known.inSync.hasMinInSync).toBe(true);
  known.commit([1]);
  expect(known.inSync.hasMinInSync).toBe(false);
  expect(known.watermark(9)).toBe(0);
});

test('a replica joins when it has all that was ever safe, which may be more than the leader knows', () => {
  const known = new Known([1, 2]);
  known.report(3, 5);
  expect(known.wanted({ highWatermark: offset(5) })).toEqual([2, 3]);
  expect(known.wanted({ highWatermark: offset(6) })).toBeUndefined();
  expect(known.wanted({ highWatermark: offset(5), epochStartOffset: offset(6) })).toBeUndefined();
  expect(known.wanted({ canJoin: () => false })).toBeUndefined();
});

test('a replica joins without the records that were deleted', () => {
  const known = new Known([1, 2]);
  known.report(3, 9, { start: 3 });
  expect(known.wanted({ logStartOffset: offset(4) })).toBeUndefined();
  known.report(3, 9, { start: 4 });
  expect(known.wanted({ logStartOffset: offset(4) })).toEqual([2, 3]);
});

test('a replica that may have joined counts until the metadata say that it has not', () => {
  const known = new Known([1, 2]);
  known.report(2, 9);
  known.report(3, 5);
  const proposal = known.inSync.wanted(known.view)!;
  known.inSync.propose(proposal);
  expect(known.watermark(9), 'the answer is under way').toBe(5);
  known.inSync.uncertain(proposal);
  known.inSync.refused(proposal);
  expect(known.watermark(9), 'nobody knows what became of it').toBe(5);
  known.commit([1, 2]);
  expect(known.watermark(9)).toBe(9);
});

test('a refused proposal counts no more, and may be made again', () => {
  const known = new Known([1, 2]);
  known.report(2, 9);
  known.report(3, 5);
  const proposal = known.inSync.wanted(known.view)!;
  known.inSync.propose(proposal);
  known.inSync.refused(proposal);
  expect(known.watermark(9)).toBe(9);
  expect(known.wanted()).toEqual([2, 3]);
});

test('nothing is proposed after a change until the metadata tell of it', () => {
  const known = new Known([1, 2]);
  known.report(3, 5);
  const proposal = known.inSync.wanted(known.view)!;
  known.inSync.propose(proposal);
  known.inSync.outdated(proposal);
  expect(known.wanted()).toBeUndefined();
  known.commit([1, 2]);
  expect(known.wanted()).toEqual([2, 3]);
});

test('who has not reached for too long what the log had then is to leave', () => {
  const known = new Known([1, 2, 3]);
  const look = (ms: number, end: number, hasStoodStill = false) =>
    known.inSync.checkLag(ms, offset(end), 1_000, hasStoodStill);
  known.report(2, 10);
  known.report(3, 10);
  look(0, 20);
  known.report(2, 20);
  look(900, 30);
  expect(known.wanted()).toBeUndefined();
  look(1_100, 30);
  expect(known.wanted(), 'node 2 has got the 20 of the first look').toEqual([2]);
  known.report(3, 30);
  look(1_200, 40);
  expect(known.wanted()).toBeUndefined();
});

test('a leader that stood still itself does not take its followers for slow', () => {
  const known = new Known([1, 2]);
  known.report(2, 10);
  known.inSync.checkLag(0, offset(20), 1_000, false);
  known.inSync.checkLag(9_000, offset(20), 1_000, true);
  expect(known.wanted()).toBeUndefined();
  known.inSync.checkLag(10_100, offset(20), 1_000, false);
  expect(known.wanted()).toEqual([]);
});

test('deleted records are gone when no replica that may lead next has them', () => {
  const known = new Known([1, 2]);
  const lowest = () => known.inSync.lowestLogStart(offset(9));
  expect(lowest(), 'node 2 has not told').toBe(0);
  known.report(2, 20, { start: 9 });
  expect(lowest()).toBe(9);
  known.report(3, 20, { start: 4 });
  known.inSync.propose(known.inSync.wanted(known.view)!);
  expect(lowest(), 'node 3 may be in sync').toBe(4);
  known.commit([1]);
  expect(lowest(), 'node 2 was in sync before, and may lead next').toBe(0);
});

test('a stalled follower does not join again only because the high watermark stands still', () => {
  const known = new Known([1, 2]);
  known.report(2, 7);
  for (const nowMs of [0, 2_000]) known.inSync.checkLag(nowMs, offset(9), 1_000, false);
  expect(known.wanted({ highWatermark: 7 })).toEqual([]);
  known.commit([1]);
  expect(known.wanted({ highWatermark: 7 })).toBeUndefined();
  known.report(2, 8);
  expect(known.wanted({ highWatermark: 7 })).toEqual([2]);
});
