import { expect, test } from 'vitest';
import { produceMethod } from '../../../../src/base/rpc/api/log-service.ts';
import type {
  ProducedPartition,
  ProduceRequest,
} from '../../../../src/base/rpc/generated/varve/v1/log.codec.ts';
import {
  type Channel,
  RpcCode,
  type RpcStatus,
  type StreamEvents,
} from '../../../../src/base/rpc/transport.ts';
import { BrokerStreams } from '../../../../src/client/cluster/broker-streams.ts';
import { FenceWatch } from '../../../../src/client/cluster/fence-watch.ts';
import { BatchMemory } from '../../../../src/client/producer/batch-memory.ts';
import { PartitionQueue } from '../../../../src/client/producer/partition-queue.ts';
import {
  ProduceConnection,
  type ProduceEntry,
} from '../../../../src/client/producer/produce-connection.ts';
import { ProducerBatch } from '../../../../src/client/producer/producer-batch.ts';
import { simulatedEnv } from '../../../simulation/env/simulated-env.ts';

const queueSettings = { isIdempotent: false, lingerMs: 0, deliveryTimeoutMs: 1000, maxInFlight: 5 };

function setUp() {
  const { env, scheduler } = simulatedEnv({ seed: 1 });
  const sent: ProduceRequest[] = [];
  const answered: (readonly ProduceEntry[])[] = [];
  const lost: { entries: readonly ProduceEntry[]; status: RpcStatus }[] = [];
  const state = { freeCapacity: 0, keepsUp: true, ended: false };
  let events: StreamEvents | undefined;
  const channel = {
    stream: (_path: string, given: StreamEvents) => {
      events = given;
      return {
        sendPieces: ([bytes]) => {
          sent.push(produceMethod.request.decode(bytes));
          return state.keepsUp;
        },
        pause() {},
        resume() {},
        end: () => {
          state.ended = true;
        },
        fail: (status: RpcStatus) => env.timers.nextTurn(() => given.onClose(status)),
      };
    },
  } as unknown as Channel;
  const settings = { acks: 1 as const, maxInFlight: 3, requestTimeoutMs: 1000 };
  const fenceWatch = new FenceWatch({ timers: env.timers, nodeIds: () => [1] });
  const streams = new BrokerStreams<ProduceConnection>(env.clock, {
    channels: { channelOf: () => channel, streamName: () => 'stream', fenceWatch },
    onLost: ({ unanswered: entries }, _, status) => lost.push({ entries, status }),
  });
  const connection = streams.open(
    1,
    (link) =>
      new ProduceConnection(link, settings, env, {
        onResponse: (entries) => answered.push(entries),
        onWritable: () => state.freeCapacity++,
      }),
  ) as ProduceConnection;
  const queue = new PartitionQueue('orders', 0, queueSettings);
  const entry = (bytes = 10): ProduceEntry => {
    const place = { topic: 'orders', partition: 0, createdMs: 0, serial: 0 };
    const batch = new ProducerBatch(place, 0, {
      compression: 0,
      memory: new BatchMemory(0),
      onSettled() {},
      onSplit() {},
    });
    batch.append({ key: null, value: new Uint8Array(bytes), timestampMs: 0 });
    return { queue, batch, topicId: new Uint8Array(0) };
  };
  const respond = (correlationId: number, creditBytes = 0, partitions: ProducedPartition[] = []) =>
    events!.onMessage(produceMethod.response.encode({ correlationId, creditBytes, partitions }));
  return {
    connection,
    sent,
    answered,
    lost,
    state,
    entry,
    respond,
    scheduler,
    events: () => events!,
  };
}

const stored: ProducedPartition = {
  topic: 'orders',
  partition: 0,
  error: undefined,
  baseOffset: 0,
  logAppendTimeMs: -1,
  logStartOffset: 0,
  leaderId: -1,
  leaderEpoch: -1,
};

test('nothing is sent before the broker has granted credit', () => {
  const { connection, respond, state } = setUp();
  expect(connection.canSend(1, 10)).toBe(false);
  respond(0, 1000);
  expect(connection.canSend(1, 10)).toBe(true);
  expect(state.freeCapacity).toBe(1);
});

test('credit is spent by sending and comes back with answers', () => {
  const { connection, sent, answered, entry, respond } = setUp();
  respond(0, 1000);
  const first = entry(700);
  connection.send([first]);
  expect(connection.canSend(1, 500)).toBe(false);
  expect(connection.canSend(1, 100)).toBe(true);
  expect(sent[0]).toMatchObject({ correlationId: 1, acks: 1, timeoutMs: 1000 });
  respond(1, sent[0]!.partitions[0]!.records.length, [stored]);
  expect(answered).toEqual([[first]]);
  expect(connection.canSend(1, 1000)).toBe(true);
});

test('a batch larger than all credit goes alone when nothing is unanswered', () => {
  const { connection, entry, respond } = setUp();
  respond(0, 100);
  expect(connection.canSend(1, 5000)).toBe(true);
  expect(connection.canSend(2, 5000)).toBe(false);
  connection.send([entry(5000)]);
  expect(connection.canSend(1, 10)).toBe(false);
});

test('only so many requests are unanswered, and none while the stream does not keep up', () => {
  const { connection, entry, respond, state, events } = setUp();
  respond(0, 100_000);
  for (let i = 0; i < 3; i++) connection.send([entry()]);
  expect(connection.canSend(1, 10)).toBe(false);
  state.keepsUp = false;
  for (const id of [1, 2, 3]) respond(id, 0, [stored]);
  connection.send([entry()]);
  expect(connection.canSend(1, 10)).toBe(false);
  events().onDrain();
  expect(connection.canSend(1, 10)).toBe(true);
});

test.each([
  ['an unknown correlation id', 9, [stored]],
  ['another partition', 1, [{ ...stored, partition: 4 }]],
  ['too few partitions', 1, []],
] as const)('an answer with %s ends the stream', async (_name, id, partitions) => {
  const { connection, answered, lost, entry, respond, scheduler } = setUp();
  respond(0, 1000);
  const one = entry();
  connection.send([one]);
  respond(id, 0, [...partitions]);
  await scheduler.run(10);
  expect(answered).toEqual([]);
  expect(lost.map(({ entries, status }) => [entries, status.code])).toEqual([
    [[one], RpcCode.INTERNAL],
  ]);
});

test('an answer that does not come ends the stream, and all that is unanswered is told', async () => {
  const { connection, lost, entry, respond, scheduler } = setUp();
  respond(0, 10_000);
  const [first, second] = [entry(), entry()];
  connection.send([first]);
  await scheduler.run(3000);
  connection.send([second]);
  await scheduler.run(5990);
  expect(lost).toEqual([]);
  await scheduler.run(6200);
  expect(lost).toHaveLength(1);
  expect(lost[0]!.entries).toEqual([first, second]);
  expect(lost[0]!.status.code).toBe(RpcCode.DEADLINE_EXCEEDED);
});

test('a broker that never speaks is given up, one that answers is not', async () => {
  const silent = setUp();
  await silent.scheduler.run(7000);
  expect(silent.lost).toHaveLength(1);
  const lively = setUp();
  lively.respond(0, 10_000);
  lively.connection.send([lively.entry()]);
  await lively.scheduler.run(5000);
  lively.respond(1, 0, [stored]);
  await lively.scheduler.run(60_000);
  expect(lively.lost).toEqual([]);
});

test('the close ends an idle stream in order, and waits for its end', async () => {
  const { connection, respond, state, events, lost } = setUp();
  respond(0, 1000);
  const closed = connection.close();
  expect([state.ended, lost]).toEqual([true, []]);
  events().onClose({ code: RpcCode.OK, message: '' });
  await closed;
});

test('the close does not wait for a broker that owes a response', async () => {
  const { connection, entry, respond, state, scheduler, lost } = setUp();
  respond(0, 1000);
  connection.send([entry()]);
  await scheduler.complete(connection.close());
  expect([state.ended, lost[0]!.status.code]).toEqual([false, RpcCode.CANCELLED]);
});
