import { describe, expect, it } from 'vitest';
import { CorruptError } from '../../../../../src/base/codec/reader.ts';
import { leaderEpoch, offset, topicId } from '../../../../../src/base/model/ids.ts';
import {
  decodeCheckpoints,
  encodeCheckpoints,
  type LogCheckpoint,
} from '../../../../../src/core/log/format/checkpoints.ts';
import { NO_JOURNAL } from '../../../../../src/core/log/format/journal-format.ts';

const checkpoint = (topic: string, partition: number): LogCheckpoint => ({
  topicPartition: { topic, partition },
  topicId: topicId('AAAAAAAAAAAAAAAAAAAAAQ'),
  logStartOffset: offset(5),
  endOffset: offset(2 ** 40),
  segmentBase: offset(2 ** 39),
  position: 2 ** 31 - 1,
  finishedBefore: offset(2 ** 39),
  claimedTimes: [],
  uncheckedBefore: offset(0),
  highWatermark: offset(0),
  firstDirtyOffset: offset(70),
  tombstonesFrom: offset(60),
  index: { offsetEntries: 3, offsetCrc: 0xffff_ffff, timeEntries: 2, timeCrc: 1 },
  isClean: partition === 1,
  segmentCount: 7,
  totalBytes: 2 ** 45,
  epochs: [
    { epoch: leaderEpoch(0), startOffset: offset(5) },
    { epoch: leaderEpoch(9), startOffset: offset(100) },
  ],
});

describe('durable marks', () => {
  it('are read as they were written', () => {
    const checkpoints = [checkpoint('a', 0), checkpoint('orders.eu', 1)];
    const point = { part: 3, position: 2 ** 33, parts: [3, 4] };
    const { logs, journal } = decodeCheckpoints(encodeCheckpoints(checkpoints, point));
    expect([...logs.keys()]).toEqual(['a-0', 'orders.eu-1']);
    expect([...logs.values()]).toEqual(checkpoints);
    expect(journal).toEqual(point);
    expect(decodeCheckpoints(encodeCheckpoints([], NO_JOURNAL)).logs.size).toBe(0);
  });

  it('are not believed with any bit flipped or any byte missing', () => {
    const bytes = encodeCheckpoints([checkpoint('a', 0)], NO_JOURNAL);
    for (let at = 0; at < bytes.length; at++) {
      const flipped = bytes.slice();
      flipped[at]! ^= 16;
      expect(() => decodeCheckpoints(flipped)).toThrow(CorruptError);
      expect(() => decodeCheckpoints(bytes.subarray(0, at))).toThrow(CorruptError);
    }
  });
});
