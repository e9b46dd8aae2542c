import { expect, test } from 'vitest';
import { mustAwaitUploads } from '../../../../../src/features/backup/broker/upload-wait.ts';

const segments = [10, 20].map((endOffset) => ({ endOffset, sizeInBytes: 200 * 2 ** 20 }));

const partition = ({ topicId = 'restored', isLed = true, endOffset = 0, ...config }) => ({
  topicId,
  isLed,
  tierPointer: () => ({ endOffset }),
  log: { segments, logStartOffset: 0, config: { isTiered: true, ...config } },
});

test.for([
  ['also waits for its upload', {}, true],
  ['is uploaded', { endOffset: 10 }, false],
  ['has another leader', { isLed: false }, false],
  ['is never uploaded', { isCopyDisabled: true }, false],
  ['is not being restored', { topicId: 'live' }, false],
] as const)('on a disk with space, beside a partition that %s', async ([, other, waits]) => {
  const topics = new Map([['restored', { restore: { isRunning: true } }]]);
  const services = {
    remoteStore: {},
    tiers: { partitions: [partition(other)] },
    logs: { bytesToEvict: async () => 0 },
    replicas: { image: { topics, tiers: { claim: {} } } },
  };
  expect(await mustAwaitUploads(services as never, partition({}) as never)).toBe(waits);
});
