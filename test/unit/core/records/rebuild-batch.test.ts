import { expect, test } from 'vitest';
import { Compression } from '../../../../src/base/codec/compression.ts';
import { leaderEpoch, offset, producerId } from '../../../../src/base/model/ids.ts';
import { BatchBuilder } from '../../../../src/core/records/batch-builder.ts';
import { BatchView } from '../../../../src/core/records/batch-view.ts';
import {
  emptiedBatch,
  emptyBatch,
  rebuildBatch,
} from '../../../../src/core/records/rebuild-batch.ts';
import { RecordCursor, recordsOf } from '../../../../src/core/records/record-cursor.ts';
import { readRecordTimes } from '../../../../src/core/records/record-times.ts';

const producer = { id: producerId(7), epoch: 2, baseSequence: 40 };
/** Not UTF-8 in its last byte. */
const header = { key: 'trace', value: Uint8Array.of(1, 255) };

/** Five records at offsets 100 to 104, at times 1000 to 1004. */
function stored(compression: Compression): BatchView {
  const builder = new BatchBuilder({ compression, producer });
  for (let at = 0; at < 5; at++) {
    const value = at === 3 ? null : Buffer.from(`value ${at}`.repeat(20));
    builder.append({
      key: Buffer.from(`k${at}`),
      value,
      headers: [header],
      timestampMs: 1000 + at,
    });
  }
  const batch = new BatchView(builder.build().slice(), 0);
  batch.assignOffset(offset(100), leaderEpoch(6));
  return batch;
}

function read(batch: BatchView) {
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: 1e6 });
  const found = [];
  while (cursor.advance()) {
    const { offset: at, timestamp, key, value, headers } = cursor;
    found.push({ at, timestamp, key: `${Buffer.from(key!)}`, value, headers });
  }
  return found;
}

const kept = (batch: BatchView, deleteHorizonMs: number) => ({
  records: recordsOf(batch, 1e6),
  isKept: [false, true, false, true, false],
  latestMs: 1003,
  deleteHorizonMs,
});

test.each(Object.values(Compression))('records that stay are as they were, codec %i', (codec) => {
  const before = stored(codec);
  const after = new BatchView(rebuildBatch(before, kept(before, -1)), 0);
  expect(after.isCrcValid()).toBe(true);
  expect(read(after)).toEqual([read(before)[1], read(before)[3]]);
  expect(after).toMatchObject({
    baseOffset: 100,
    lastOffset: 104,
    leaderEpoch: 6,
    compression: codec,
    recordCount: 2,
    producerId: 7,
    producerEpoch: 2,
    baseSequence: 40,
    lastSequence: 44,
    maxTimestamp: 1003,
    deleteHorizonMs: -1,
  });
});

test('a delete horizon changes no time of a record, and can be set anew', () => {
  const before = stored(0);
  const first = new BatchView(rebuildBatch(before, kept(before, 1.8e12)), 0);
  expect(first.deleteHorizonMs).toBe(1.8e12);
  expect(read(first)).toEqual([read(before)[1], read(before)[3]]);
  expect(readRecordTimes(first)).toEqual({ earliestMs: 1001, latestMs: 1003 });
  const again = { ...kept(first, 1.9e12), isKept: [false, true] };
  const second = new BatchView(rebuildBatch(first, again), 0);
  expect(second.deleteHorizonMs).toBe(1.9e12);
  expect(read(second)).toEqual([read(before)[3]]);
});

test('records with the time of the append keep it', () => {
  const before = stored(0);
  before.setLogAppendTime(5000);
  const after = new BatchView(rebuildBatch(before, kept(before, 9000)), 0);
  expect(read(after).map(({ timestamp }) => timestamp)).toEqual([5000, 5000]);
  expect(after.deleteHorizonMs).toBe(9000);
});

test('a batch whose times are too far from a horizon gets none', () => {
  const before = stored(0);
  const far = { ...kept(before, 1.8e12), latestMs: 2 ** 52 };
  expect(new BatchView(rebuildBatch(before, far), 0).deleteHorizonMs).toBe(-1);
});

test('an emptied batch still says which batch of its producer it was', () => {
  const after = new BatchView(emptiedBatch(stored(Compression.gzip)), 0);
  expect(after.isCrcValid()).toBe(true);
  expect(read(after)).toEqual([]);
  expect(after).toMatchObject({
    baseOffset: 100,
    lastOffset: 104,
    leaderEpoch: 6,
    recordCount: 0,
    sizeInBytes: 61,
    producerId: 7,
    producerEpoch: 2,
    baseSequence: 40,
    lastSequence: 44,
  });
});

test('an empty batch covers up to 2^31 offsets', () => {
  const range = { baseOffset: offset(9), lastOffset: offset(9 + 2 ** 31 - 1) };
  const batch = new BatchView(emptyBatch({ ...range, leaderEpoch: leaderEpoch(3) }), 0);
  expect(batch.isCrcValid()).toBe(true);
  expect(batch).toMatchObject({ ...range, leaderEpoch: 3, recordCount: 0, hasProducer: false });
});
