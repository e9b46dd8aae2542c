import { afterEach, describe, expect, test } from 'vitest';
import type { Timers } from '../../../../../src/base/env/ports.ts';
import { ApiError, Errors } from '../../../../../src/base/model/errors.ts';
import { GrpcChannel } from '../../../../../src/base/rpc/grpc/grpc-channel.ts';
import { GrpcTransport } from '../../../../../src/base/rpc/grpc/grpc-transport.ts';
import { HandlerTable } from '../../../../../src/base/rpc/method.ts';
import { CallMultiplexer } from '../../../../../src/base/rpc/multiplex/call-multiplexer.ts';
import {
  decodeFrame,
  encodeFrame,
  FrameKind,
} from '../../../../../src/base/rpc/multiplex/frames.ts';
import { streamPathOf } from '../../../../../src/base/rpc/multiplex/frequent-calls.ts';
import {
  type CallContext,
  type CallOptions,
  type Channel,
  type ListenOptions,
  RpcCode,
} from '../../../../../src/base/rpc/transport.ts';
import { memoryOf } from '../../../../support/listen-options.ts';
import { clock, closeOpened, opened, timers } from '../grpc/grpc-world.ts';
import {
  bytes,
  connectOptions,
  failure,
  listenOptions,
  options,
  Recorder,
  until,
} from '../transport-world.ts';

const PATH = '/varve.v1.TransactionService/EndTransaction';
const RARE = '/varve.v1.TransactionService/ListTransactions';
const RELAY = '/varve.internal.relay.Relay/Call';
/** The first byte of a request tells the handler what to do. */
const [ECHO, WAIT, REFUSE, BREAK] = [1, 2, 3, 4];

afterEach(closeOpened);

async function open(limits: Partial<ListenOptions> = {}) {
  const released = Promise.withResolvers<void>();
  const memory = memoryOf(1 << 23);
  const world = {
    memory,
    contexts: [] as CallContext[],
    unexpected: [] as unknown[],
    /** What the channel below was asked for. */
    unaryCalls: 0,
    streams: [] as { isReady: boolean; isClosed: boolean; responses: number }[],
    token: 'first',
    revoked: '',
    /** The streams are refused, as by a proxy that does not know them. */
    refusesStreams: false,
    release: released.resolve,
  };
  const table = new HandlerTable();
  table.admit = ({ authorization = '' }) => {
    if (authorization === world.revoked) throw new ApiError(Errors.LOGIN_EXPIRED);
    const watch = () => () => {};
    return { principal: authorization, clientId: '', host: '', whyEnded: () => undefined, watch };
  };
  for (const path of [PATH, RARE, RELAY])
    table.unary.set(path, async (request, context) => {
      world.contexts.push(context);
      if (request[0] === WAIT) await released.promise;
      if (request[0] === REFUSE) throw new ApiError(Errors.PRODUCER_FENCED, 'by “b” \ud800');
      if (request[0] === BREAK) throw new Error('secret');
      return request;
    });
  const reportUnexpected = (error: unknown) => void world.unexpected.push(error);
  const transport = new GrpcTransport({ onUnexpectedError: reportUnexpected }, { clock, timers });
  const listener = await transport.listen('127.0.0.1:0', table, {
    ...listenOptions,
    memory,
    ...limits,
  });
  const settings = { ...connectOptions, headers: () => ({ authorization: world.token }) };
  const plain = new GrpcChannel(listener.address, settings, { clock, timers, reportUnexpected });
  const watched: Channel = {
    unary(...call) {
      world.unaryCalls++;
      return plain.unary(...call);
    },
    stream(path, events, routing) {
      const state = { isReady: false, isClosed: false, responses: -1 };
      world.streams.push(state);
      const noting = {
        ...events,
        onMessage(message: Uint8Array) {
          state.isReady = true;
          state.responses++;
          events.onMessage(message);
        },
        onClose(status: Parameters<typeof events.onClose>[0]) {
          state.isClosed = true;
          events.onClose(status);
        },
      };
      return plain.stream(world.refusesStreams ? `${path}Unknown` : path, noting, routing);
    },
    close: () => plain.close(),
  };
  // The test says when a tick or a deadline of the client is due.
  const due = new Map<() => void, number>();
  const manual: Timers = {
    nextTurn: timers.nextTurn,
    after(ms, fn) {
      due.set(fn, ms);
      return { cancel: () => void due.delete(fn), unref() {} };
    },
  };
  const fire = (ms: number): void => {
    for (const [fn, each] of [...due]) if (each === ms && due.delete(fn)) fn();
  };
  const channel = new CallMultiplexer(watched, settings, manual);
  opened.push({ close: () => listener.close(0) }, channel);
  const ask = (what: number, more: Partial<CallOptions> = {}, path = PATH) =>
    channel.unary(path, bytes(what), { ...options, ...more });
  /** Afterwards calls go over a stream, and the counts begin anew. */
  const warmUp = async (more: Partial<CallOptions> = {}, path = PATH): Promise<void> => {
    await ask(ECHO, more, path);
    await ask(ECHO, more, path);
    await until(() => world.streams.at(-1)!.isReady || world.streams.at(-1)!.isClosed);
    world.unaryCalls = 0;
    world.contexts.length = 0;
  };
  const tick = () => fire(1_000);
  return Object.assign(world, { listener, plain, channel, due, ask, warmUp, fire, tick });
}

async function ready(limits: Partial<ListenOptions> = {}) {
  const world = await open(limits);
  await world.warmUp();
  return world;
}

describe('a frequent call', () => {
  test('shares a stream from the third on, and a slow one holds up no other', async () => {
    const world = await ready();
    const slow = world.ask(WAIT);
    expect(await world.ask(ECHO)).toEqual(bytes(ECHO));
    expect(await world.channel.unary(PATH, bytes(), options)).toEqual(bytes());
    world.release();
    expect(await slow).toEqual(bytes(WAIT));
    expect([world.unaryCalls, world.streams.length]).toEqual([0, 1]);
    expect(world.contexts.map(({ signal }) => signal.aborted)).toEqual([false, false, false]);
  });

  test('shares a message with those of the same moment, and waits for none of them', async () => {
    const world = await ready({ maxStreamsPerConnection: 1_000 });
    const slow = world.ask(WAIT);
    const refused = failure(world.ask(REFUSE));
    const requests = Array.from({ length: 100 }, (_, n) => bytes(ECHO, n));
    const responses = requests.map((request) => world.channel.unary(PATH, request, options));
    expect(await Promise.all(responses)).toEqual(requests);
    expect((await refused).errorCode).toBe(Errors.PRODUCER_FENCED.code);
    expect([world.unaryCalls, world.streams[0]!.responses < 5]).toEqual([0, true]);
    world.release();
    expect(await slow).toEqual(bytes(WAIT));
  });

  test('shares none that the lowest limit of a listener would refuse', async () => {
    const world = await ready({ maxMessageBytes: 64 * 1024 });
    const request = new Uint8Array(15_000);
    const responses = Array.from({ length: 9 }, () => world.channel.unary(PATH, request, options));
    expect([(await Promise.all(responses)).length, world.unaryCalls]).toEqual([9, 0]);
  });

  test('stays unary if it is large, and so does a rare one', async () => {
    const world = await ready();
    await world.channel.unary(PATH, new Uint8Array(40_000), options);
    for (let i = 0; i < 3; i++) await world.ask(ECHO, {}, RARE);
    for (let i = 0; i < 3; i++) await world.ask(ECHO, { relayedMethod: RARE }, RELAY);
    expect([world.unaryCalls, world.streams.length]).toEqual([7, 1]);
    const foreign = new Recorder();
    world.plain.stream(streamPathOf(RARE), foreign);
    expect((await foreign.closed()).code).toBe(RpcCode.UNIMPLEMENTED);
  });

  test('names its node and its own caller, and counts against the memory of its path', async () => {
    const memory = memoryOf(1 << 20);
    const ofRelay = { ...listenOptions, memory };
    const world = await open({
      limitsOf: (path) => (path.includes('relay') ? ofRelay : undefined),
    });
    const relayed = { relayedMethod: PATH, nodeId: 7 };
    await world.warmUp({ ...relayed, onBehalfOf: 'a' }, RELAY);
    void world.ask(WAIT, { ...relayed, onBehalfOf: 'b' }, RELAY).catch(() => {});
    await world.ask(ECHO, relayed, RELAY);
    expect(world.contexts).toMatchObject([
      { nodeId: '7', onBehalfOf: 'b' },
      { nodeId: '7', onBehalfOf: undefined },
    ]);
    expect([world.unaryCalls, world.memory.usedBytes]).toEqual([0, 0]);
    await world.ask(ECHO, { ...relayed, nodeId: 8 }, RELAY);
    expect(world.contexts.at(-1)!.nodeId).toBe('8');
  });

  test('brings the same errors as a unary one', async () => {
    const world = await ready();
    for (const what of [REFUSE, BREAK])
      expect(await failure(world.ask(what))).toEqual(await failure(world.ask(what, {}, RARE)));
    expect(world.unexpected).toEqual([new Error('secret'), new Error('secret')]);
    expect(world.unaryCalls).toBe(2);
  });

  test('ends when its caller aborts, and the handler learns of it', async () => {
    const world = await ready();
    const abort = new AbortController();
    const failed = failure(world.ask(WAIT, { signal: abort.signal }));
    await until(() => world.contexts.length > 0);
    abort.abort();
    expect(await failed).toEqual({ code: RpcCode.CANCELLED, message: 'the caller gave up' });
    await world.ask(ECHO);
    expect([world.contexts[0]!.signal.aborted, world.unaryCalls]).toEqual([true, 0]);
    expect((await failure(world.ask(ECHO, { signal: abort.signal }))).neverSent).toBe(true);
  });

  test('has its deadline on each side, and the stream then ends after its other calls', async () => {
    const world = await ready();
    const other = world.ask(WAIT);
    const late = failure(world.ask(WAIT, { timeoutMs: 19_000 }));
    const onServer = await failure(world.ask(WAIT, { timeoutMs: 1 }));
    expect(onServer).toEqual({ code: RpcCode.DEADLINE_EXCEEDED, message: 'no answer within 1 ms' });
    expect(world.contexts.map(({ signal }) => signal.aborted)).toEqual([false, false, true]);
    world.fire(19_000);
    expect(await late).toMatchObject({ code: RpcCode.DEADLINE_EXCEEDED });
    await until(() => world.contexts[1]!.signal.aborted);
    world.release();
    expect(await other).toEqual(bytes(WAIT));
    await until(() => world.streams[0]!.isClosed);
  });

  test('is admitted by itself, and under the newest token', async () => {
    const world = await ready();
    const running = world.ask(WAIT);
    await until(() => world.contexts.length > 0);
    world.token = 'second';
    await world.warmUp();
    await world.ask(ECHO);
    world.revoked = 'second';
    expect((await failure(world.ask(ECHO))).errorCode).toBe(Errors.LOGIN_EXPIRED.code);
    expect(world.contexts.map(({ admission }) => admission!.principal)).toEqual(['second']);
    expect(world.unaryCalls).toBe(0);
    world.release();
    expect(await running).toEqual(bytes(WAIT));
  });

  test('is charged until its handler has ended, and refused as a unary call without memory', async () => {
    const world = await ready();
    const { memory } = world;
    await until(() => memory.usedBytes === 16 * 1024);
    const abort = new AbortController();
    const request = new Uint8Array(1_000).fill(WAIT);
    const failed = failure(
      world.channel.unary(PATH, request, { ...options, signal: abort.signal }),
    );
    await until(() => world.contexts.length > 0);
    const reserved = memory.usedBytes;
    expect(world.contexts[0]!.lowerReserve!(0)).toBe(memory.usedBytes - 16 * 1024);
    expect(memory.usedBytes).toBeLessThan(reserved - 10_000);
    abort.abort();
    await failed;
    await until(() => world.contexts[0]!.signal.aborted);
    expect(memory.usedBytes).toBeGreaterThan(17 * 1024);
    world.release();
    await until(() => memory.usedBytes === 16 * 1024);
    // What is left fits the frame, but not the call.
    memory.hold(0.875 * memory.limitBytes - memory.usedBytes - 2_000);
    expect((await failure(world.ask(ECHO))).errorCode).toBe(Errors.BROKER_OVERLOADED.code);
    expect([world.contexts.length, world.streams[0]!.isClosed]).toEqual([1, false]);
  });

  test('beyond the limit of its connection becomes a unary call, which its caller can end', async () => {
    const world = await ready({ maxStreamsPerConnection: 10 });
    const responses = Array.from({ length: 12 }, () => world.ask(WAIT));
    const late = failure(world.ask(WAIT, { timeoutMs: 19_000 }));
    await until(() => world.contexts.length === 13);
    expect(world.unaryCalls).toBe(3);
    world.fire(19_000);
    expect((await late).code).toBe(RpcCode.DEADLINE_EXCEEDED);
    await until(() => world.contexts.some(({ signal }) => signal.aborted));
    world.release();
    await Promise.all(responses);
    expect(world.contexts).toHaveLength(13);
  });

  test('that is open when its channel closes is CANCELLED, and no timer stays', async () => {
    const world = await ready();
    const failed = failure(world.ask(WAIT));
    await until(() => world.contexts.length > 0);
    await world.channel.close();
    expect(await failed).toEqual({ code: RpcCode.CANCELLED, message: 'the channel was closed' });
    expect((await failure(world.ask(ECHO))).neverSent).toBe(true);
    await until(() => world.contexts[0]!.signal.aborted);
    expect(world.due.size).toBe(0);
  });
});

describe('a listener that closes', () => {
  test('answers the calls that it has begun, begins no others, and waits for no idle stream', async () => {
    const world = await ready();
    const begun = world.ask(WAIT);
    await until(() => world.contexts.length > 0);
    const closing = world.listener.close(3_600_000);
    expect((await failure(world.ask(ECHO))).code).toBe(RpcCode.UNAVAILABLE);
    world.release();
    expect(await begun).toEqual(bytes(WAIT));
    await closing;
    expect([world.contexts.length, world.unaryCalls, world.memory.usedBytes]).toEqual([1, 1, 0]);
  });

  test('has the client repeat a call that crosses the end of the stream', async () => {
    const world = await ready();
    const closing = world.listener.close(3_600_000);
    await failure(world.ask(ECHO));
    await closing;
    expect([world.contexts.length, world.unaryCalls]).toEqual([0, 1]);
  });

  test('leaves open whether a call that it cuts has had an effect', async () => {
    const world = await ready();
    const failed = failure(world.ask(WAIT));
    await until(() => world.contexts.length > 0);
    await world.listener.close(0);
    expect(await failed).toEqual({ code: RpcCode.UNAVAILABLE, message: expect.any(String) });
    expect([world.contexts[0]!.signal.aborted, world.unaryCalls]).toEqual([true, 0]);
  });
});

describe('the stream', () => {
  test('ends after a tick without a call, and after ten ticks with calls', async () => {
    const world = await ready();
    world.tick();
    world.tick();
    await until(() => world.streams[0]!.isClosed);
    await world.warmUp();
    for (let i = 0; i < 10; i++) {
      await world.ask(ECHO);
      world.tick();
    }
    expect(world.unaryCalls).toBe(0);
    await until(() => world.streams[1]!.isClosed);
    expect(world.due.size).toBe(0);
  });

  test('that is refused costs no call, and is tried again only later', async () => {
    const world = await open();
    world.refusesStreams = true;
    await world.warmUp();
    for (let i = 0; i < 10; i++) {
      expect(await world.ask(ECHO)).toEqual(bytes(ECHO));
      world.tick();
    }
    expect([world.unaryCalls, world.streams.length]).toEqual([10, 1]);
    world.refusesStreams = false;
    await world.warmUp();
    await world.ask(ECHO);
    expect(world.unaryCalls).toBe(0);
  });

  const call = (id: number, message = bytes(WAIT)) =>
    encodeFrame({ id, kind: FrameKind.open, message, timeoutMs: 20_000 });

  test.each([
    ['bytes that are no frame', bytes(0xff)],
    ['an id that was used', call(1)],
    ['a batch that is cut short', encodeFrame({ kind: FrameKind.batch, message: bytes(9, 1) })],
    ['a batch of 65 frames', encodeFrame({ kind: FrameKind.batch, message: new Uint8Array(65) })],
  ])('ends for %s', async (_, frame) => {
    const refused: string[] = [];
    const world = await open({ onRefused: (limit) => refused.push(limit) });
    const client = new Recorder();
    const stream = world.plain.stream(streamPathOf(PATH), client);
    stream.send(call(1));
    stream.send(frame);
    expect((await client.closed()).errorCode).toBe(Errors.INVALID_REQUEST.code);
    expect([refused, world.unexpected]).toEqual([['malformed request'], []]);
  });

  test('is not read while its client leaves the answers unread', async () => {
    const world = await open({ memory: memoryOf(1 << 30) });
    const client = new Recorder();
    const stream = world.plain.stream(streamPathOf(PATH), client);
    await until(() => client.messages.length > 0);
    stream.pause();
    let sent = 0;
    // The client's own sending comes to a halt only if the server has stopped reading.
    for (let isRead = true; isRead && sent < 2_000;) {
      stream.send(call(++sent, new Uint8Array(32_000)));
      await world.ask(ECHO, {}, RARE);
      isRead = world.contexts.length > 2 * sent - 20;
    }
    expect(sent).toBeLessThan(1_000);
    stream.resume();
    await until(() => client.messages.length === 1 + sent);
    expect(decodeFrame(client.messages.at(-1)!).id).toBe(sent);
  }, 60_000);
});
