import { expect, test } from 'vitest';
import { nodeId } from '../../../../../src/base/model/ids.ts';
import {
  type Channel,
  type MessageStream,
  RpcCode,
  type StreamEvents,
} from '../../../../../src/base/rpc/transport.ts';
import {
  exchangeMethod,
  PROTOCOL_VERSION,
} from '../../../../../src/core/quorum/peers/peer-frames.ts';
import { PeerStream } from '../../../../../src/core/quorum/peers/peer-stream.ts';
import { Scheduler } from '../../../../simulation/env/scheduler.ts';
import { SimulatedMachine } from '../../../../simulation/env/simulated-env.ts';
import { SimulatedRandom } from '../../../../simulation/env/simulated-random.ts';

// What it does for a link is in peer-link.test.ts.

const hello = {
  protocolVersion: PROTOCOL_VERSION,
  newestLevel: 9,
  clusterId: 'c',
  address: '',
  processId: '',
  log: undefined,
  settings: [],
  entries: [],
  from: { id: nodeId(1), directoryId: 'one' },
  to: { id: nodeId(2), directoryId: 'two' },
};

function openStream() {
  const scheduler = new Scheduler(new SimulatedRandom(1));
  const { env } = new SimulatedMachine({ seed: 1, name: 'here', scheduler });
  let events: StreamEvents | undefined;
  let isClosed = false;
  const sent: number[] = [];
  const stream: MessageStream = {
    send: (message) => sent.push(message.length) > 0,
    sendPieces: () => true,
    pause() {},
    resume() {},
    end() {},
    fail() {},
  };
  const channel: Channel = {
    unary: () => Promise.reject(new Error('there is none')),
    stream: (_path, own) => {
      events = own;
      return stream;
    },
    close: async () => {
      isClosed = true;
    },
  };
  const told: string[] = [];
  const peerStream = new PeerStream(channel, hello, {
    timers: env.timers,
    checkIntervalMs: 100,
    events: {
      accepted: () => told.push('accepted'),
      proved: () => told.push('proved'),
      refused: ({ detail }) => told.push(`refused ${detail}`),
      drained: () => told.push('drained'),
      ended: ({ message }) => told.push(`ended: ${message}`),
    },
  });
  const respond = (refusal = 0, detail = ''): void => {
    const receivedBytes = sent.reduce((sum, bytes) => sum + bytes, 0);
    events!.onMessage(exchangeMethod.response.encode({ refusal, detail, receivedBytes }));
  };
  const closed = (): boolean => isClosed;
  return { scheduler, peerStream, sent, told, respond, closed, events: events! };
}

test('a peer that does not answer the hello is given up', async () => {
  const { scheduler, told, closed } = openStream();
  await scheduler.run(10_000);
  expect(told).toEqual(['ended: the peer has not answered for too long']);
  expect(closed()).toBe(true);
});

test('a quiet stream costs one ping in three checks, and stays', async () => {
  const { scheduler, told, respond, sent } = openStream();
  respond();
  for (let look = 0; look < 20; look++) {
    const before = sent.length;
    await scheduler.run(() => sent.length > before);
    respond();
  }
  expect(scheduler.nowMs).toBeGreaterThanOrEqual(20 * 300);
  // The peer lets another process take the place of one that is silent for four checks.
  expect(scheduler.nowMs).toBeLessThan(20 * 350);
  expect(sent).toHaveLength(21);
  expect(told).toEqual(['accepted', ...Array.from({ length: 20 }, () => 'proved')]);
});

test('after the end it tells nothing more, whatever comes', async () => {
  const { scheduler, told, respond, events, peerStream, sent } = openStream();
  respond();
  events.onClose({ code: RpcCode.UNAVAILABLE, message: 'gone' });
  respond();
  respond(2, 'late');
  events.onEnd();
  events.onClose({ code: RpcCode.OK, message: '' });
  peerStream.send(Uint8Array.of(1));
  await scheduler.run(10_000);
  expect(told).toEqual(['accepted', 'ended: gone']);
  expect(sent).toHaveLength(1);
});

test('a refusal ends it without an end', () => {
  const { told, respond, events, closed } = openStream();
  respond(3, 'not me');
  events.onEnd();
  expect(told).toEqual(['refused not me']);
  expect(closed()).toBe(true);
});
