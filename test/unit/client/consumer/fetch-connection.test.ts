import { expect, test } from 'vitest';
import { fetchMethod } from '../../../../src/base/rpc/api/log-service.ts';
import type { FetchRequest } from '../../../../src/base/rpc/generated/varve/v1/log.codec.ts';
import type { Channel, RpcCode, StreamEvents } from '../../../../src/base/rpc/transport.ts';
import { FetchConnection } from '../../../../src/client/consumer/fetch-connection.ts';
import { PrefetchBudget } from '../../../../src/client/consumer/prefetch-budget.ts';

function setUp(totalBytes = 1000, readCommitted = false) {
  const sent: FetchRequest[] = [];
  const fetched: number[] = [];
  let lost = 0;
  let events: StreamEvents | undefined;
  const channel = {
    stream: (_path: string, given: StreamEvents) => {
      events = given;
      return {
        send: (bytes: Uint8Array) => sent.push(fetchMethod.request.decode(bytes)) > 0,
        pause() {},
        resume() {},
        end() {},
        fail: (status: { code: RpcCode; message: string }) => given.onClose(status as never),
      };
    },
  } as unknown as Channel;
  const budget = new PrefetchBudget(totalBytes);
  const connection = new FetchConnection(
    { nodeId: 1, channel, name: '', watch() {}, onClosed: () => lost++ },
    { readCommitted, budget, onFetched: (_, { correlationId }) => fetched.push(correlationId) },
  );
  const position = (partition: number) => ({
    topic: 'orders',
    partition,
    topicId: new Uint8Array(16),
    offset: 7,
    leaderEpoch: 0,
  });
  const receive = (correlationId: number, bytes = 0) =>
    events!.onMessage(
      fetchMethod.response.encode({
        partitions: [1, 2].map((partition) => ({
          topic: 'orders',
          partition,
          correlationId,
          error: undefined,
          highWatermark: 0,
          lastStableOffset: 0,
          logStartOffset: 0,
          records: [new Uint8Array(bytes)],
        })),
      }),
    );
  const granted = () => sent.reduce((sum, { creditBytes }) => sum + creditBytes, 0);
  return { connection, budget, sent, fetched, lost: () => lost, position, receive, granted };
}

test('credit returns as records arrive, in strides', () => {
  const { budget, sent, granted, receive } = setUp(8_000_000);
  budget.grantAll();
  budget.grantAll();
  receive(1, 400_000);
  expect(granted()).toBe(8_000_000);
  receive(1, 200_000);
  expect(granted()).toBe(9_200_000);
  expect(sent).toHaveLength(2);
});

test('a stream that a large batch has overdrawn goes on when the buffer has room', () => {
  const { connection, budget, receive } = setUp(1000);
  budget.grantAll();
  budget.withhold(50_000);
  receive(1, 25_000);
  expect(connection.creditBytes).toBe(-49_000);
  budget.withhold(0);
  expect(connection.creditBytes).toBe(1000);
});

test('every request for positions has a correlation id of its own', () => {
  const { connection, position } = setUp();
  const first = connection.begin([position(0), position(1)]);
  const second = connection.begin([position(0)]);
  expect(first[0]).toBe(first[1]);
  expect(second[0]).toBeGreaterThan(first[0]!);
});

test('very many positions go in several requests', () => {
  const { connection, sent, position } = setUp();
  const ids = connection.begin(Array.from({ length: 2500 }, (_, i) => position(i)));
  expect(sent.map(({ positions }) => positions.length)).toEqual([1000, 1000, 500]);
  expect(new Set(ids).size).toBe(3);
});

test('the isolation level goes with the first request', () => {
  const { budget, sent } = setUp(1000, true);
  budget.grantAll();
  expect(sent[0]!.isolationLevel).toBe(2);
});

test('what comes is passed on, and nothing after the close', () => {
  const { connection, sent, fetched, lost, receive, position } = setUp();
  receive(5);
  expect(fetched).toEqual([5, 5]);
  expect(connection.hasSpoken).toBe(true);
  connection.close();
  expect(lost()).toBe(1);
  sent.length = 0;
  receive(6);
  connection.begin([position(0)]);
  connection.stop(position(0));
  expect([fetched.length, sent.length]).toEqual([2, 0]);
});
