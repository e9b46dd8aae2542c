import { expect, test } from 'vitest';
import { transactionPeerMethods } from '../../../../../src/core/broker/peers/peer-services.ts';
import { MARKERS_A_CALL } from '../../../../../src/core/broker/transactions/marker-sender.ts';
import { MAX_PARTITIONS } from '../../../../../src/core/transaction/transaction-rules.ts';

const { enlist, writeMarkers } = transactionPeerMethods;
const place = (partition: number) => ({ topicId: 'i'.repeat(22), partition });
const producer = { producerId: 2 ** 40, producerEpoch: 30_000 };
const received = ({ request }, message) => request.decode(request.encode(message));

test.each([1, 249])(
  'a broker takes all partitions of a transaction in one call, with names of length %i',
  (length) => {
    const topic = 't'.repeat(length);
    const partitions = Array.from({ length: MAX_PARTITIONS }, (_, at) => ({ topic, ...place(at) }));
    const asked = { transactionalId: 'x'.repeat(1_024), ...producer, adds: true, partitions };
    expect(received(enlist, asked).partitions).toHaveLength(MAX_PARTITIONS);
  },
);

test('a broker takes as many markers as a coordinator sends in one call', () => {
  const decision = { leaderEpoch: 9, commit: true, coordinatorEpoch: 9, decisionOffset: 2 ** 40 };
  const markers = Array.from({ length: MARKERS_A_CALL }, (_, at) => ({
    ...place(at),
    ...producer,
    ...decision,
  }));
  expect(received(writeMarkers, { markers })).toEqual({ markers });
});
