import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { Compression } from '../../../../../src/base/codec/compression.ts';
import { BatchBuilder } from '../../../../../src/core/records/batch-builder.ts';
import { BatchView } from '../../../../../src/core/records/batch-view.ts';
import { RecordWalk } from '../../../../../src/features/queues/broker/record-walk.ts';

/** A small slice is decompressed into the pool of buffers of Node. */
const CHUNK_BYTES = 65 * 1024;
/** At most, for the slices of a batch in the first test. */
const PACKED_BYTES = 5_000;

function batchOf(baseOffset, count) {
  const builder = new BatchBuilder({ compression: Compression.gzip });
  for (let at = 0; at < count; at++) {
    const value = Buffer.from(`${baseOffset + at}`.padEnd(1_000));
    builder.append({ key: null, value, headers: [], timestampMs: 1 });
  }
  const bytes = builder.build();
  new BatchView(bytes, 0).assignOffset(baseOffset, 0);
  return bytes;
}

test.for([1, 2_500, 80_000, 1e6])('walks with room for %i bytes give each record once', (room) => {
  // Offsets 103 to 109 have no records.
  const batches = [batchOf(0, 3), batchOf(3, 100), batchOf(110, 20)];
  const seen = [];
  let mostBytes = 0;
  for (let from = 0; from < 130;) {
    const walk = new RecordWalk(batches, 0, 130);
    const seek = (offset) => walk.seek(offset, { batchBytes: room });
    for (let at = seek(from); at !== undefined; at = seek(at.offset + 1)) {
      seen.push([at.offset, Number(Buffer.from(at.value))]);
      mostBytes = Math.max(mostBytes, at.value.buffer.byteLength - CHUNK_BYTES, walk.heldBytes);
    }
    from = walk.nextOffset;
  }
  const offsets = [...Array(130).keys()].filter((at) => at < 103 || at >= 110);
  expect(seen).toEqual(offsets.map((at) => [at, at]));
  expect(mostBytes).toBeLessThan(room + 1_020 + PACKED_BYTES);
});

/** How many walks it takes to pass a batch with little room, and the most that one holds. */
function passOnce(batch, count) {
  let [walks, mostBytes] = [0, 0];
  for (let from = 0; from < count; walks++) {
    const walk = new RecordWalk([batch], 0, count);
    for (; walk.seek(from, { batchBytes: 256 * 1024 })?.offset === from; from++)
      mostBytes = Math.max(mostBytes, walk.heldBytes);
    expect(walk.nextOffset).toBe(from);
  }
  return { walks, mostBytes };
}

test('a batch of many times the room is decompressed once', () => {
  const { walks, mostBytes } = passOnce(batchOf(0, 8_000), 8_000);
  expect(walks).toBe(1);
  expect(mostBytes).toBeLessThan(400_000);
});

test('slices that compress far worse than their batch end the walk early', () => {
  const builder = new BatchBuilder({ compression: Compression.zstd });
  const value = randomBytes(300_000);
  for (let at = 0; at < 20; at++) builder.append({ key: null, value, timestampMs: 1 });
  const { walks, mostBytes } = passOnce(builder.build(), 20);
  expect(walks).toBeGreaterThan(1);
  expect(mostBytes).toBeLessThan(1_600_000);
});
