import { once } from 'node:events';
import http2 from 'node:http2';
import { afterEach, expect, test, vi } from 'vitest';
import { Arrival } from '../../../../../src/base/rpc/memory/arrival.ts';
import { brokerWorld } from '../../../../support/client-world.ts';
import { until } from '../../../../support/cluster-processes.ts';
import { memoryOf } from '../../../../support/listen-options.ts';
import { Recorder, STREAM } from '../transport-world.ts';
import { closeOpened, opened, openGrpc } from './grpc-world.ts';

afterEach(closeOpened);

const MIB = 1024 * 1024;

/** A call on a connection of its own, which the test writes itself. */
async function rawCall(address: string) {
  const session = http2.connect(`http://${address}`);
  opened.push({ close: async () => session.destroy() });
  const headers = { ':method': 'POST', ':path': STREAM, 'content-type': 'application/grpc' };
  const call = session.request(headers).on('error', () => {});
  await once(session, 'remoteSettings');
  return {
    call,
    session,
    windowKib: () => Math.round(session.remoteSettings.initialWindowSize / 1024),
  };
}

function frameOf(bytes: number): Buffer {
  const frame = Buffer.alloc(5);
  frame.writeUInt32BE(bytes, 1);
  return frame;
}

test('many large messages at once all arrive, although few fit into the memory', async () => {
  const memory = memoryOf(12 * MIB);
  const { connect, streams } = await openGrpc({ memory });
  const clients = Array.from({ length: 40 }, () => new Recorder());
  const open = clients.map((client) => connect().stream(STREAM, client));
  await until('the streams are open', () => streams.length === 40);
  for (const stream of [...open, ...open]) stream.send(new Uint8Array(MIB));
  const closes = () => clients.flatMap((client) => client.closes);
  const hasAll = ({ messages }) => messages.length === 2;
  await until('all have arrived', () => streams.every(hasAll) || closes().length > 0);
  expect(closes().map(({ message }) => message)).toEqual([]);
  expect(memory.unread.size).toBe(0);
});

test('so do they if their first parts alone would fill it', async () => {
  const { connect, streams } = await openGrpc({ memory: memoryOf(2.25 * MIB) });
  const clients = Array.from({ length: 60 }, () => new Recorder());
  const open = clients.map((client) => connect().stream(STREAM, client));
  await until('the streams are open', () => streams.length === 60);
  for (const stream of open) stream.send(new Uint8Array(200_000));
  const closes = () => clients.flatMap((client) => client.closes);
  const hasAll = ({ messages }) => messages.length === 1;
  await until('all have arrived', () => streams.every(hasAll) || closes().length > 0);
  expect(closes().map(({ message }) => message)).toEqual([]);
});

test('connections share the windows, and a busy one among idle ones gets a whole one', async () => {
  const { listener } = await openGrpc({ memory: memoryOf(64 * MIB) });
  const first = await rawCall(listener.address);
  await until('one connection has the usual window', () => first.windowKib() === 2048);
  const all = [first];
  while (all.length < 16) all.push(await rawCall(listener.address));
  await until('all have their share', () => all.every(({ windowKib }) => windowKib() === 256));
  // A slow round trip widens the window further, and it may be over between two looks.
  const windows = [];
  first.session.on('remoteSettings', () => windows.push(first.windowKib()));
  first.call.write(Buffer.concat([frameOf(MIB), Buffer.alloc(MIB)]));
  await until('the busy one has more', () => windows.some((kib) => kib >= 2048));
  expect(all[1].windowKib()).toBe(256);
  await until('it is idle again', () => first.windowKib() === 256);
});

test('while memory is short, a sender that stops halfway loses its turn', async () => {
  const memory = memoryOf(6 * MIB);
  const { listener, connect, streams } = await openGrpc({ memory });
  memory.tryTake(3.5 * MIB);
  const held = vi.spyOn(memory, 'tryHold');
  const { call } = await rawCall(listener.address);
  call.write(Buffer.concat([frameOf(MIB), Buffer.alloc(10_000)]));
  await until('it has its turn', () => held.mock.calls.some(([bytes]) => bytes === 10_000));
  const stream = connect().stream(STREAM, new Recorder());
  stream.send(new Uint8Array(MIB));
  stream.end();
  await until('the message has arrived', () => streams[1]?.messages.length === 1);
  expect(streams.map(({ messages }) => messages.length)).toEqual([0, 1]);
});

test('senders that trickle hold up an honest one only once, and their timeout runs again', async () => {
  const { env, pass } = await brokerWorld();
  const memory = memoryOf(384 * MIB, env.timers);
  memory.tryTake(200 * MIB);
  const arrival = (_, at = -1) => {
    const it = {
      isStalled: false,
      ownerOf: () => [`user ${at}`],
      stall: () => (it.isStalled = true),
      resume: () => (it.isStalled = false),
    };
    return Object.assign(it, { arrival: new Arrival(memory, it) });
  };
  const [trickling, honest] = [Array.from({ length: 100 }, arrival), arrival()];
  for (let second = 0; second < 9; second++, await pass(1_000)) {
    for (const each of trickling) if (!each.isStalled) each.arrival.ask(16 * MIB - second);
    if (second === 0) honest.arrival.ask(200_000);
  }
  expect([honest, ...trickling].filter(({ isStalled }) => isStalled)).toEqual([]);
});
