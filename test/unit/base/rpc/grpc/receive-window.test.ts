import { once } from 'node:events';
import http2 from 'node:http2';
import { afterEach, expect, test } from 'vitest';
import { startDelayProxy } from '../../../../../bench/run/delay-proxy.ts';
import { ApiError, Errors } from '../../../../../src/base/model/errors.ts';
import { ReceiveWindow } from '../../../../../src/base/rpc/grpc/receive-window.ts';
import { until } from '../../../../support/cluster-processes.ts';
import { memoryOf } from '../../../../support/listen-options.ts';
import { freePort } from '../../../../support/ports.ts';
import { connectOptions, handlers, listenOptions, Recorder, STREAM } from '../transport-world.ts';
import { closeOpened, echo, opened, openGrpc } from './grpc-world.ts';

afterEach(closeOpened);

const MIB = 1024 * 1024;

test.for([
  { samples: [0.2], mib: 2 },
  { samples: [80, 0.2], mib: 4 },
  { samples: [15, 90], mib: 8 },
  { samples: [900, 900, 900], mib: 16 },
])(
  'round trips of $samples ms give a window of $mib MiB, and the pings end',
  ({ samples, mib }) => {
    const seen = { pings: 0, stream: 0, connection: 0 };
    const session = {
      ping: (done) => done(null, samples[seen.pings++]),
      settings: ({ initialWindowSize }, done) =>
        done(Object.assign(seen, { stream: initialWindowSize })),
      setLocalWindowSize: (connection) => Object.assign(seen, { connection }),
    };
    const window = new ReceiveWindow(session, 2 * MIB);
    window.arrived(1_000);
    expect(seen.pings).toBe(0);
    for (let count = 0; count < 100; count++) window.arrived(MIB);
    expect(seen).toEqual({ pings: samples.length, stream: mib * MIB, connection: mib * MIB });
  },
);

test('a destroyed connection is neither resized nor pinged, which would throw', async () => {
  const { listener } = await openGrpc();
  const session = http2.connect(`http://${listener.address}`);
  await once(session, 'remoteSettings');
  session.destroy();
  const window = new ReceiveWindow(session, 2 * MIB);
  window.arrived(2 * MIB);
  expect(window.roundTripMs()).toBe(0);
});

test('a connection has a small window until one of its calls is admitted', async () => {
  const { transport } = await openGrpc();
  const admit = ({ authorization }) => {
    if (authorization === undefined) throw new ApiError(Errors.SASL_AUTHENTICATION_FAILED);
  };
  const service = { ...handlers({ streams: [], contexts: [] }), admit };
  const listener = await transport.listen('127.0.0.1:0', service, listenOptions);
  const session = http2.connect(`http://${listener.address}`);
  opened.push({ close: () => listener.close(0) }, { close: async () => session.destroy() });
  const call = { ':method': 'POST', ':path': STREAM, 'content-type': 'application/grpc' };
  await once(session.request(call), 'response');
  expect(session.remoteSettings.initialWindowSize).toBe(65_535);
  session.request({ ...call, authorization: 'Basic eA==' });
  expect((await once(session, 'remoteSettings'))[0].initialWindowSize).toBe(2 * MIB);
});

/** A stream with a round trip of 50 ms. */
async function distant() {
  const memory = memoryOf(96 * MIB);
  const { transport, listener, streams } = await openGrpc({ memory });
  const from = { host: '127.0.0.1', port: await freePort() };
  const to = { host: from.host, port: Number(listener.address.split(':')[1]) };
  const proxy = await startDelayProxy([{ from, to, roundTripMs: 50 }]);
  const channel = transport.connect(`${from.host}:${from.port}`, connectOptions);
  opened.push({ close: () => proxy[Symbol.asyncDispose]() }, channel);
  const client = new Recorder();
  const stream = channel.stream(STREAM, client);
  await until('the stream is open', () => streams.length > 0);
  return { pool: memory.unread, channel, streams, client, stream, server: streams[0]! };
}

function send(stream, mib: number, sent = () => {}): void {
  for (let count = 0; count < mib; count++) stream.sendPieces([new Uint8Array(MIB)], sent);
}

/** Leaves so little that it is used up before a window can shrink. The result undoes it. */
function nearlyFill(pool): () => void {
  const holders = [];
  while (pool.freeBytes > MIB / 8) {
    holders.push({ evict: expect.unreachable });
    pool.reserve(holders.at(-1), [`small owner ${holders.length}`], MIB / 32);
  }
  return () => holders.map((holder) => pool.release(holder));
}

test('what a distant client sends to a paused call is charged, and a full pool ends the call', async () => {
  const { pool, client, stream, server } = await distant();
  send(stream, 30);
  await until('the window is wide', () => server.messages.length === 30);
  expect(server.context.roundTripMs!()).toBeGreaterThan(0);

  server.stream.pause();
  send(stream, 7);
  await until('the pool is charged', () => pool.usedBytes() > 3 * MIB);
  server.stream.resume();
  await until('all is read', () => server.messages.length === 37);
  expect(pool.size).toBe(0);

  server.stream.pause();
  const release = nearlyFill(pool);
  send(stream, 16);
  await until('the pool has filled', () => client.closes.length > 0 || pool.freeBytes < 0);
  expect(pool.freeBytes).toBeGreaterThanOrEqual(0);
  expect((await client.closed()).errorCode).toBe(Errors.BROKER_OVERLOADED.code);
  release();
  expect(pool.usedBytes()).toBe(0);
});

test('a connection that has overfilled the pool gets the usual window, and its other calls go on', async () => {
  const { pool, channel, streams, stream, server } = await distant();
  send(stream, 30);
  await until('the window is wide', () => server.messages.length === 30);
  const evicted = new Recorder();
  const second = channel.stream(STREAM, evicted);
  await until('the stream is open', () => streams.length === 2);
  streams[1]!.stream.pause();
  const release = nearlyFill(pool);
  send(second, 16);
  await until('the call has ended', () => evicted.closes.length > 0);
  release();
  send(stream, 10);
  await until('all is read', () => server.messages.length === 40);

  server.stream.pause();
  send(stream, 7);
  for (let count = 0; count < 8; count++) await echo(channel);
  expect(pool.usedBytes()).toBeLessThan(3 * MIB);
});

test('a distant server may send more than the usual window ahead', async () => {
  const { client, stream, server } = await distant();
  send(server.stream, 30);
  await until('the window is wide', () => client.messages.length === 30);
  stream.pause();
  let sent = 0;
  for (let count = 1; count <= 8; count++) {
    send(server.stream, 1, () => sent++);
    await until('the message has left', () => sent === count);
  }
  expect(client.messages).toHaveLength(30);
});
