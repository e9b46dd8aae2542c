import { describe, expect, it } from 'vitest';
import { leaderEpoch, offset, producerId } from '../../../../../src/base/model/ids.ts';
import {
  checkFollowedBatches,
  checkLedBatches,
} from '../../../../../src/core/log/write/append-check.ts';
import { BatchView } from '../../../../../src/core/records/batch-view.ts';
import { buildTransactionMarker } from '../../../../../src/core/records/control-batch.ts';
import { keyedBatch, makeBatch, smallTopic } from '../log-world.ts';

const config = { ...smallTopic, messageTimestampBeforeMaxMs: 50, messageTimestampAfterMaxMs: 10 };
const batchAt = (timestampMs: number): BatchView => new BatchView(makeBatch({ timestampMs }), 0);

const marker = (): BatchView =>
  new BatchView(
    buildTransactionMarker({
      type: 'commit',
      producerId: producerId(1),
      producerEpoch: 0,
      coordinatorEpoch: 1,
      timestampMs: 1000,
    }),
    0,
  );

describe('the check of batches that are led', () => {
  const errorOf = (batch: BatchView, origin: 'client' | 'coordinator' = 'client') =>
    checkLedBatches([batch], config, origin, 1000)?.error.name ?? null;

  it('wants timestamps within the bounds of the topic', () => {
    expect([949, 950, 1010, 1011].map((time) => errorOf(batchAt(time)))).toEqual([
      'INVALID_TIMESTAMP',
      null,
      null,
      'INVALID_TIMESTAMP',
    ]);
  });

  it('lets coordinators write markers, which must be readable', () => {
    expect(errorOf(marker())).toBe('INVALID_RECORD');
    expect(errorOf(marker(), 'coordinator')).toBe(null);
    const damaged = marker();
    damaged.bytes[75]! ^= 1;
    expect(errorOf(damaged, 'coordinator')).toBe('CORRUPT_MESSAGE');
  });

  it('wants a key for each record of a compacted topic', () => {
    const compacted = { ...config, cleanupPolicy: ['delete', 'compact'] } as const;
    const refusal = (batch: BatchView) => checkLedBatches([batch], compacted, 'coordinator', 1000);
    expect(
      refusal(
        new BatchView(
          keyedBatch([
            ['a', '1'],
            ['', null],
          ]),
          0,
        ),
      ),
    ).toBe(null);
    expect(refusal(marker())).toBe(null);
    expect(refusal(batchAt(1000))).toMatchObject({
      error: { name: 'INVALID_RECORD' },
      detail: expect.stringContaining('cleanup.policy'),
    });
  });
});

describe('the check of batches that are followed', () => {
  const placed = (baseOffset: number, epoch: number): BatchView => {
    const batch = new BatchView(makeBatch({ count: 2 }), 0);
    batch.assignOffset(offset(baseOffset), leaderEpoch(epoch));
    return batch;
  };
  const errorOf = (...batches: BatchView[]) =>
    checkFollowedBatches(batches, offset(10), leaderEpoch(3))?.error.name ?? null;

  it('wants them to follow each other and the log, in offset and epoch', () => {
    expect(errorOf(placed(10, 3), placed(12, 4))).toBe(null);
    expect(errorOf(placed(11, 3))).toBe('OFFSET_OUT_OF_RANGE');
    expect(errorOf(placed(10, 3), placed(10, 3))).toBe('OFFSET_OUT_OF_RANGE');
    expect(errorOf(placed(10, 2))).toBe('OFFSET_OUT_OF_RANGE');
    expect(errorOf(placed(10, 4), placed(12, 3))).toBe('OFFSET_OUT_OF_RANGE');
  });

  it('wants their checksums to be right', () => {
    const damaged = placed(10, 3);
    damaged.bytes[70]! ^= 1;
    expect(errorOf(damaged)).toBe('CORRUPT_MESSAGE');
  });
});
