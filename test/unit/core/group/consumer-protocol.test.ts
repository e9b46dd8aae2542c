import { expect, test } from 'vitest';
import { ByteWriter } from '../../../../src/base/codec/writer.ts';
import { writeString } from '../../../../src/core/coordinator/record-strings.ts';
import {
  assignedPartitions,
  subscribedTopics,
} from '../../../../src/core/group/consumer-protocol.ts';

const bytesOf = (write) => {
  const out = new ByteWriter();
  write(out);
  return out.toBytes();
};

const subscription = bytesOf((out) => {
  out.int16(3);
  out.int32(2);
  writeString(out, 'orders');
  writeString(out, 'käufe');
  out.int32(-1);
});

const assignment = bytesOf((out) => {
  out.int16(1);
  out.int32(2);
  writeString(out, 'orders');
  out.int32(2);
  out.int32(0);
  out.int32(5);
  writeString(out, 'käufe');
  out.int32(1);
  out.int32(3);
  out.int32(-1);
});

test('what a member subscribes to and is assigned is read, whatever its version adds', () => {
  expect(subscribedTopics(subscription)).toEqual(['orders', 'käufe']);
  expect(assignedPartitions(assignment)).toEqual([
    { topic: 'orders', partition: 0 },
    { topic: 'orders', partition: 5 },
    { topic: 'käufe', partition: 3 },
  ]);
});

test('bytes that are cut or claim too much are none', () => {
  for (let length = 0; length < assignment.length - 4; length++) {
    expect(assignedPartitions(assignment.subarray(0, length)), `${length} bytes`).toBeNull();
  }
  const greedy = Buffer.from([0, 0, 0x7f, 0xff, 0xff, 0xff, 0, 0]);
  expect([subscribedTopics(greedy), assignedPartitions(greedy)]).toEqual([null, null]);
});
