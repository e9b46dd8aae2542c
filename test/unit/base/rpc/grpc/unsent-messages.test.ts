import { once } from 'node:events';
import * as http2 from 'node:http2';
import { connect, createServer } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { SendQueue, UnsentMessages } from '../../../../../src/base/rpc/grpc/unsent-messages.ts';
import type { RequestMemory } from '../../../../../src/base/rpc/memory/request-memory.ts';
import type { ListenOptions } from '../../../../../src/base/rpc/transport.ts';
import { memoryOf } from '../../../../support/listen-options.ts';
import { bytes, type ServerSide, STREAM, unaryPath, until } from '../transport-world.ts';
import { closeOpened, echo, hurried, type Opened, opened, openGrpc } from './grpc-world.ts';

afterEach(closeOpened);

const KIB = 1024;
const MIB = 1024 * KIB;

interface Refusing extends Opened {
  readonly refused: string[];
  readonly memory: RequestMemory;
}

async function openRefusing(options: Partial<ListenOptions> = {}): Promise<Refusing> {
  const refused: string[] = [];
  const memory = memoryOf(10 * MIB);
  const onRefused = (limit: string): unknown => refused.push(limit);
  // A call that fails waits for so long for its client to take what it was sent.
  const ownTimers = hurried(5_000);
  const world = await openGrpc({ memory, onRefused, ...options }, { ownTimers });
  return { ...world, refused, memory };
}

/** A call on a connection of its own, whose client takes nothing until it opens the window. */
function openCall(world: Opened, path: string, windowBytes = 0): http2.ClientHttp2Stream {
  const session = http2.connect(`http://${world.listener.address}`, {
    settings: { initialWindowSize: windowBytes },
  });
  session.on('error', () => {});
  opened.push({ close: async () => session.destroy() });
  const request = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  request.on('error', () => {});
  return request;
}

async function openStream(world: Opened, windowBytes = 0): Promise<ServerSide> {
  const count = world.streams.length;
  openCall(world, STREAM, windowBytes).resume();
  await until(() => world.streams.length > count);
  return world.streams.at(-1)!;
}

const send = (side: ServerSide, messages: number, messageBytes: number): void => {
  for (let i = 0; i < messages; i++) side.stream.send(new Uint8Array(messageBytes));
};

describe('what waits to be sent', () => {
  test('is freed with the connection of a client that reads nothing at all', async () => {
    const memory = memoryOf(8 * MIB);
    const world = await openGrpc({ memory }, { ownTimers: hurried(2_000) });
    const [host, port] = world.listener.address.split(':');
    const proxy = createServer((client) => {
      const upstream = connect(Number(port), host).on('error', () => {});
      client.on('error', () => {}).pipe(upstream.pause());
      opened.push({ close: async () => void [client, upstream].map((each) => each.destroy()) });
    }).listen(0, '127.0.0.1');
    opened.push({ close: async () => void proxy.close() });
    await once(proxy, 'listening');
    const listener = { address: `127.0.0.1:${proxy.address().port}` };
    send(await openStream({ ...world, listener }), 13, MIB);
    // Not `until`: a slower limit would close the connection in the end, too.
    await expect.poll(() => world.listener.connectionCount, { timeout: 4_000 }).toBe(0);
  });

  test('ends the oldest calls when all of it is too much, however little each has', async () => {
    const world = await openRefusing();
    const tiny = await openStream(world);
    send(tiny, 1, 10);
    const others: ServerSide[] = [];
    // None of them has so much that it is asked to wait.
    for (let i = 0; i < 8; i++) others.push(await openStream(world));
    for (const other of others) send(other, 10, 128 * KIB);
    for (const other of others.slice(0, 2))
      expect((await other.closed()).errorCode).toBe(Errors.BROKER_OVERLOADED.code);
    expect([tiny, ...others.slice(2)].flatMap(({ closes }) => closes)).toEqual([]);
    expect(world.refused).toEqual(['queued.max.request.bytes', 'queued.max.request.bytes']);
    expect(world.memory.usedBytes).toBeLessThan(8 * MIB);
    expect(world.unexpected).toEqual([]);
  });

  test('does not end a call that sends much and is read', async () => {
    const world = await openRefusing();
    const read = await openStream(world, 1024 * MIB);
    const stuck = await openStream(world);
    send(stuck, 1, MIB);
    for (let i = 0; i < 40; i++) {
      send(read, 1, 512 * KIB);
      await until(() => world.memory.usedBytes < 2 * MIB);
    }
    expect([...read.closes, ...stuck.closes]).toEqual([]);
  });

  test('ends its call by name when the client does not take it, however little it is', async () => {
    const world = await openRefusing({ stalledReaderMs: 100 });
    const stuck = await openStream(world);
    const idle = await openStream(world);
    send(stuck, 1, 10);
    const status = await stuck.closed();
    expect(status.errorCode).toBe(Errors.SLOW_READER.code);
    expect(status.message).toContain('grpc.stalled.reader.ms');
    // Who has nothing to take may be idle.
    expect(idle.closes).toEqual([]);
    expect(world.refused).toEqual(['grpc.stalled.reader.ms']);
    // What the idle call itself takes.
    expect(world.memory.usedBytes).toBe(16 * KIB);
  });

  test('counts also when it is the answer of a unary call', async () => {
    const world = await openRefusing({ stalledReaderMs: 100 });
    const request = openCall(world, unaryPath('Large'), 10);
    request.end(Buffer.alloc(5));
    await until(() => world.memory.usedBytes > MIB);
    await until(() => request.closed);
    expect(world.refused).toEqual(['grpc.stalled.reader.ms']);
    await until(() => world.memory.usedBytes === 0);
    expect(await echo(world.connect())).toEqual(bytes(1));
    expect(world.unexpected).toEqual([]);
  });

  test('leaves room for requests, however many unary answers a program does not read', async () => {
    const world = await openRefusing();
    const requests = Array.from({ length: 10 }, () => openCall(world, unaryPath('Large'), 10));
    for (const request of requests) request.end(Buffer.alloc(5));
    await Promise.all(requests.map((request) => once(request, 'response')));
    expect(world.memory.usedBytes).toBeLessThan(8.5 * MIB);
    expect(world.refused).toContain('queued.max.request.bytes');
    expect(await echo(world.connect())).toEqual(bytes(1));
    expect(world.unexpected).toEqual([]);
  });

  test('is reported once, when it has left or its call has ended', () => {
    const limits = { memory: memoryOf(MIB), stalledReaderMs: 100, onRefused() {} };
    const sendQueue = new SendQueue(
      { peer: '', fail() {}, destroy() {} },
      new UnsentMessages(limits),
    );
    const told: string[] = [];
    sendQueue.whenLeft(() => told.push('left'));
    sendQueue.send(1, (left) => {
      told.push('sent');
      left();
    });
    sendQueue.send(1, (left) => left());
    sendQueue.whenLeft(() => told.push('ended'));
    sendQueue.close();
    sendQueue.whenLeft(() => told.push('too late'));
    expect(told).toEqual(['sent', 'left', 'ended', 'too late']);
  });

  test('is not charged any more when its call has ended', () => {
    const memory = memoryOf(MIB);
    const unsent = new UnsentMessages({ memory, stalledReaderMs: 100, onRefused: () => {} });
    const call = { peer: '', fail() {}, destroy() {} };
    const sendQueue = new SendQueue(call, unsent);
    const left: (() => void)[] = [];
    const keep = (callback: () => void): unknown => left.push(callback);
    for (const size of [3, 4]) sendQueue.send(size, keep);
    left[0]!();
    expect(memory.usedBytes).toBe(4);
    sendQueue.close();
    sendQueue.send(5, keep);
    expect([memory.usedBytes, left.length]).toEqual([0, 3]);
    for (const callback of left.slice(1)) callback();
    expect(memory.usedBytes).toBe(0);
  });
});
