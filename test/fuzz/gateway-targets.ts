import { planSend } from '../../src/api/gateway/send-plan.ts';
import { keyCursor, memberCursor, sendId, topicCursor } from '../../src/api/gateway/tokens.ts';
import { crc32c } from '../../src/base/codec/crc32c.ts';
import { CorruptError } from '../../src/base/codec/reader.ts';
import { ApiError } from '../../src/base/model/errors.ts';
import { recordMethods } from '../../src/base/rpc/api/record-service.ts';
import type { Target } from './target.ts';

const fields = {
  user: 7,
  leaseMs: 60_000,
  topic: 2 ** 31,
  partitions: 6,
  producerId: 1000,
  serial: 3,
  salt: 2 ** 50,
  node: 2,
  partition: -1,
  key: 9,
  version: 40,
  subject: 5,
  member: 2 ** 40,
  batchBytes: 1_000_000,
};
const value = Buffer.from('value');
const record = {
  key: value,
  value,
  headers: [{ key: 'h', value }],
  timestampMs: 0,
  delayMs: 0,
  atMs: 0,
  scheduleId: '',
};
const records = [
  record,
  { ...record, timestampMs: 2 ** 52, partition: 1 },
  { ...record, delayMs: 5 },
];
const { request } = recordMethods.send;
const terms = {
  partitionCount: 3,
  keyless: 0,
  producerIn: () => ({ id: 1, epoch: 0, baseSequence: 0 }),
  batchBytes: 1_000_000,
  hasId: true,
  nameOf: (index) => `a.${index}`,
  nowMs: 1,
};

export const gatewayTargets: readonly Target[] = [
  ...Object.entries({ sendId, topicCursor, keyCursor, memberCursor }).map(
    ([name, token]): Target => ({
      name: `token ${name}`,
      weight: 1,
      corpus: [[], [0, 300, 2 ** 40]].map((offsets) =>
        Buffer.from(token.write(fields, offsets), 'base64url'),
      ),
      run(bytes) {
        const read = token.read(Buffer.from(bytes).toString('base64url'));
        if (JSON.stringify(token.read(token.write(read, read.offsets))) !== JSON.stringify(read))
          throw new Error('it changes when it is written again');
      },
      refuses: (error) => error instanceof ApiError,
      mend(bytes) {
        if (bytes.length >= 4)
          new DataView(bytes.buffer, bytes.byteOffset).setUint32(0, crc32c(bytes.subarray(4)));
      },
    }),
  ),
  {
    name: 'SendRequest and its batches',
    weight: 1,
    corpus: [request.encode({ topic: 'orders', records, id: '' })],
    run: (bytes) => void planSend(request.decode(bytes), terms),
    refuses: (error) => error instanceof ApiError || error instanceof CorruptError,
  },
];
