import { expect, test } from 'vitest';
import { RecordWalk } from '../../../../src/broker/queues/record-walk.ts';
import { Compression } from '../../../../src/codec/compression.ts';
import { BatchBuilder } from '../../../../src/records/batch-builder.ts';
import { BatchView } from '../../../../src/records/batch-view.ts';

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
      mostBytes = Math.max(mostBytes, at.value.buffer.byteLength, walk.heldBytes);
    }
    from = walk.nextOffset;
  }
  const offsets = [...Array(130).keys()].filter((at) => at < 103 || at >= 110);
  expect(seen).toEqual(offsets.map((at) => [at, at]));
  expect(mostBytes).toBeLessThan(room + 1_020);
});
