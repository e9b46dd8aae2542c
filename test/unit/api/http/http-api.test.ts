import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { expect, onTestFinished, test, vi } from 'vitest';
import { memoryEnv } from '../../../../src/base/env/memory-env.ts';
import { ANONYMOUS } from '../../../../src/base/model/caller.ts';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { MemoryPool } from '../../../../src/base/model/memory-pool.ts';
import { recordMethods } from '../../../../src/base/rpc/api/record-service.ts';
import type {
  ReadRequest,
  ReadResponse,
} from '../../../../src/base/rpc/generated/varve/records/v1/records.ts';
import { HandlerTable } from '../../../../src/base/rpc/method.ts';
import type { Credentials, ListenOptions } from '../../../../src/base/rpc/transport.ts';
import { silentLogger } from '../../../../src/base/telemetry/logger.ts';
import { openHttpApi } from '../../../../src/server/listeners/http-api-listener.ts';
import { open, post, SERVICE } from '../../../support/http-api.ts';
import { memoryOf, roomyListener } from '../../../support/listen-options.ts';

const EMPTY: ReadResponse = { records: [], cursor: 'c', warnings: [], version: 0, erased: false };
const never = () => new Promise<never>(() => {});
const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 20_000 });
const head = (length: number): string =>
  `POST ${SERVICE}/Read HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\ncontent-length: ${length}\r\n\r\n`;

/** A listener whose `Read` the test answers. After each test, all memory must be back. */
async function serve(
  read: (request: ReadRequest) => Promise<ReadResponse> = async () => EMPTY,
  limits: Partial<ListenOptions> = {},
  trustedProxies: string[] = [],
) {
  const memory = memoryOf(24 * 1024 * 1024);
  const refused: string[] = [];
  const signals: AbortSignal[] = [];
  const callers: Credentials[] = [];
  const table = new HandlerTable();
  table.onCall(recordMethods.read, (request, { signal }) => {
    signals.push(signal);
    return read(request);
  });
  const listener = await openHttpApi(
    { listener: '127.0.0.1:0', allowedHosts: ['Own.test'], trustedProxies },
    { ...roomyListener, memory, onRefused: (limit) => refused.push(limit), ...limits },
    {
      ...memoryEnv(),
      logger: silentLogger,
      handlers: table.unary,
      admit(call) {
        callers.push(call);
        return {
          principal: ANONYMOUS,
          clientId: '',
          host: '',
          whyEnded: () => undefined,
          watch: () => () => {},
        };
      },
    },
  );
  onTestFinished(async () => {
    await listener.close(0);
    await vi.waitUntil(() => memory.usedBytes === 0, { timeout: 20_000 });
  });
  const { url } = listener;
  const raw = (bytes: string) => {
    const socket = connect(Number(new URL(url).port), '127.0.0.1').on('error', () => {});
    socket.write(bytes);
    return socket;
  };
  return { url, listener, memory, refused, signals, callers, raw };
}

test.each([
  ['Reed', {}, 404, 'no such call'],
  ['Read?format=xml', {}, 400, 'one of text, json, base64'],
  ['Read?limit=1', {}, 400, 'put limit into the body'],
  ['Read?key=%ff', {}, 400, 'percent-encoded UTF-8'],
  ['Send', { accept: 'text/event-stream' }, 406, 'only Read'],
  ['Read', { 'content-type': 'text/plain' }, 415, 'curl --json'],
  ['Read', { 'content-type': 'application/json; charset=latin1' }, 415, 'UTF-8'],
  ['Read', { 'content-encoding': 'br' }, 501, 'gzip or identity'],
  ['Read', { 'content-encoding': 'gzip' }, 400, 'not gzip'],
  ['Read', { 'connect-timeout-ms': '1s' }, 400, 'Connect-Timeout-Ms'],
  ['Read', { 'connect-protocol-version': '2' }, 400, 'must be 1'],
  ['Read', { origin: 'http://other.test' }, 403, 'another origin'],
  ['Read', { origin: 'null' }, 403, 'another origin'],
  ['Read', { 'sec-fetch-site': 'same-site' }, 403, 'another origin'],
  ['Read', { origin: 'http://other.test', host: 'other.test' }, 403, 'http.api.allowed.hosts'],
])('%s with %j gets %i', async (call, headers, status, words) => {
  const { url, signals } = await serve();
  expect(await post(url, call, {}, { headers })).toMatchObject({
    status,
    message: expect.stringContaining(words),
  });
  expect(signals).toEqual([]);
});

test('programs may POST under any name; pages and open GETs need an allowed one', async () => {
  const { url } = await serve();
  const status = async (headers: Record<string, string>, body?: object) =>
    (await open(url, 'Read', body, { headers })).destroy().statusCode;
  expect(await status({ host: 'other.test' }, {})).toBe(200);
  expect(await status({ host: 'own.test', origin: 'https://own.test' }, {})).toBe(200);
  expect(await status({ host: 'other.test' })).toBe(403);
  expect(await status({ host: 'other.test', authorization: 'Bearer ignored' })).toBe(403);
  expect(await status({ host: 'own.test:80' })).toBe(200);
  expect(await status({ host: 'localhost:1' })).toBe(200);
  expect((await post(url, 'Send')).status).toBe(405);
});

test.each([
  [[], '127.0.0.1', false],
  [['127.0.0.1'], '192.0.2.2', true],
])('with the proxies %j the caller is %s', async (proxies, host, isEncrypted) => {
  const { url, callers } = await serve(undefined, {}, proxies);
  const headers = {
    'x-forwarded-for': '192.0.2.1, 192.0.2.2',
    'x-forwarded-proto': 'https',
    'varve-client-id': 'shop',
  };
  await post(url, 'Read', {}, { headers });
  expect(callers).toMatchObject([
    { peer: expect.stringContaining(`${host}:`), connection: { isEncrypted }, clientId: 'shop' },
  ]);
});

test.for([
  [{}, undefined],
  [{ 'x-forwarded-for': '192.0.2.7' }, 'gzip'],
])(
  'a caller on this machine with the headers %o gets the encoding %s',
  async ([given, encoding]) => {
    const { url } = await serve(async () => ({ ...EMPTY, cursor: 'c'.repeat(5_000) }));
    const response = await open(
      url,
      'Read',
      {},
      { headers: { 'accept-encoding': 'gzip', ...given } },
    );
    await once(response.resume(), 'end');
    expect(response.headers['content-encoding']).toBe(encoding);
  },
);

test('a large body is refused, be it announced, chunked or packed', async () => {
  const { url } = await serve(undefined, { maxMessageBytes: 1000 });
  const statuses = async (body: string) => [
    (await post(url, 'Read', body)).status,
    (await post(url, 'Read', body, { headers: { 'transfer-encoding': 'chunked' } })).status,
    (await post(url, 'Read', gzipSync(body), { headers: { 'content-encoding': 'gzip' } })).status,
  ];
  expect(await statuses('{}'.padEnd(1000))).toEqual([200, 200, 200]);
  expect(await statuses('{}'.padEnd(1001))).toEqual([413, 413, 413]);
});

test('a client without keep-alive can send all of a refused body, and then read why', async () => {
  const { raw } = await serve();
  const socket = raw(head(30e6).replace('HTTP/1.1', 'HTTP/1.0'));
  expect(await new Promise((resolve) => socket.write(Buffer.alloc(30e6), resolve))).toBeFalsy();
  expect(await text(socket)).toContain(' 413 ');
});

test('without memory, a caller is told to repeat, and so is an EventSource', async () => {
  const { url, memory } = await serve();
  // This leaves only the room of answers.
  memory.hold(0.875 * memory.limitBytes);
  expect(await post(url, 'Read', {})).toMatchObject({ status: 503, code: 'unavailable' });
  const events = await open(url, 'Read');
  expect(events.statusCode).toBe(200);
  expect(await text(events)).toContain('event: error\ndata: {"code":"unavailable"');
  memory.give(0.875 * memory.limitBytes);
});

test('a body is charged as it arrives, until its caller goes', async () => {
  const { raw, memory } = await serve();
  const socket = raw(head(9e6) + ' '.repeat(1e6));
  await eventually(() => memory.usedBytes).toBeGreaterThan(1e6);
  expect(memory.usedBytes).toBeLessThan(3e6);
  socket.destroy();
  await eventually(() => memory.usedBytes).toBe(0);
});

const LARGE = '{}'.padEnd(500_000);
/** More than half of the memory. */
const SHORT_BYTES = 12.5 * 1024 * 1024;

test('a burst of large bodies arrives in turn, and none is refused', async () => {
  const { url, memory, refused } = await serve();
  // Memory is short, and what is left takes one request, but not the bodies of all.
  memory.hold(SHORT_BYTES);
  onTestFinished(() => memory.give(SHORT_BYTES));
  const answers = await Promise.all(Array.from({ length: 30 }, () => post(url, 'Read', LARGE)));
  expect(answers.map(({ status }) => status)).toEqual(Array(30).fill(200));
  expect([refused, memory.unread.usedBytes()]).toEqual([[], 0]);
});

test('a sender that stops loses its turn', async () => {
  const { url, raw, memory } = await serve(undefined, { messageTimeoutMs: 600_000 });
  memory.hold(SHORT_BYTES);
  onTestFinished(() => memory.give(SHORT_BYTES));
  raw(head(9e6) + ' '.repeat(20_000));
  await eventually(() => memory.usedBytes).toBeGreaterThan(SHORT_BYTES + 40_000);
  const large = post(url, 'Read', LARGE, { headers: { 'transfer-encoding': 'chunked' } });
  expect([(await post(url, 'Read', {})).status, (await large).status]).toEqual([200, 200]);
});

test('bodies that cannot wait are told to repeat', async () => {
  const memory = memoryOf(24 * 1024 * 1024);
  const unread = new MemoryPool(1);
  Object.assign(memory, { unread }).hold(SHORT_BYTES);
  const { url } = await serve(never, { memory });
  const answers = [post(url, 'Read', LARGE), post(url, 'Read', LARGE)];
  expect(await Promise.any(answers)).toMatchObject({
    status: 503,
    message: expect.stringContaining('did not get its turn'),
  });
  expect(unread.usedBytes()).toBe(0);
});

test('silence and slow headers end their connection', async () => {
  const { raw, listener } = await serve(undefined, { handshakeTimeoutMs: 50 });
  await Promise.all([text(raw('')), text(raw('POST /'))]);
  await eventually(() => listener.connectionCount).toBe(0);
});

test('a slow body ends its connection', async () => {
  const { raw } = await serve(undefined, { messageTimeoutMs: 50 });
  expect(await text(raw(`${head(2)}{`))).toMatch(/ 408 .*grpc.message.timeout.ms/s);
});

test('a deadline ends the call, and so does a caller that goes, also if it has pipelined', async () => {
  const { url, raw, signals, refused } = await serve(never, { maxStreamsPerConnection: 3 });
  const socket = raw(`${head(2)}{}`.repeat(3));
  await eventually(() => signals.length).toBe(3);
  socket.destroy();
  const headers = { 'connect-timeout-ms': '50' };
  expect(await post(url, 'Read', {}, { headers })).toMatchObject({
    status: 504,
    code: 'deadline_exceeded',
  });
  await eventually(() => signals.every(({ aborted }) => aborted)).toBe(true);
  raw(`${head(2)}{}`.repeat(9));
  await eventually(() => refused).toEqual(['grpc.connection.max.streams']);
});

test.each([
  [[], ['max.connections.per.ip', 'max.connections.per.ip']],
  [['127.0.0.1'], ['max.connections']],
])('with the proxies %j, connections meet %j', async (proxies, limits) => {
  const { raw, refused } = await serve(
    never,
    { maxConnections: 2, maxConnectionsPerAddress: 1 },
    proxies,
  );
  for (let count = 0; count < 3; count++) raw('');
  await eventually(() => refused).toEqual(limits);
});

test('an unexpected error keeps its text to itself', async () => {
  const { url } = await serve(() => Promise.reject(new Error('secret')));
  expect(await post(url, 'Read', {})).toMatchObject({
    status: 500,
    message: expect.not.stringContaining('secret'),
  });
});

test('events begin at once, stay alive, and end with an error', async () => {
  const asked: string[] = [];
  const script = ['a', 'a', 'b', Errors.NETWORK_EXCEPTION];
  const { url } = await serve(async ({ cursor, waitMs }) => {
    asked.push(`${cursor} ${waitMs}`);
    const next = script.shift()!;
    if (typeof next !== 'string') throw new ApiError(next);
    return { ...EMPTY, cursor: next };
  });
  const events = await open(url, 'Read?cursor=old', undefined, {
    headers: { 'last-event-id': 'a' },
  });
  expect(events.headers['x-accel-buffering']).toBe('no');
  expect((await text(events)).replace(/\{.*/g, '…').split('\n\n')).toEqual([
    'retry: 1000\nid: a\ndata: …',
    ':',
    'id: b\ndata: …',
    'event: error\ndata: …',
    '',
  ]);
  expect(asked).toEqual(['a 0', 'a 15000', 'a 15000', 'b 15000']);
});

test('a stream whose client does not read stops reading, and is cut', async () => {
  const { raw, refused, signals } = await serve(
    async ({ cursor }) => ({ ...EMPTY, cursor: `${cursor}x`, warnings: ['w'.repeat(500_000)] }),
    { stalledReaderMs: 400 },
  );
  raw(`GET ${SERVICE}/Read HTTP/1.1\r\nhost: localhost\r\n\r\n`);
  await eventually(() => refused).toEqual(['grpc.stalled.reader.ms']);
  expect(signals[0]!.aborted).toBe(true);
});

test('a stop ends streams and idle connections, and lets calls finish', async () => {
  const response = Promise.withResolvers<ReadResponse>();
  const { url, listener, signals, raw } = await serve(() => response.promise);
  await once(raw(''), 'connect');
  const [call, events] = [text(raw(`${head(2)}{}`)), open(url, 'Read').then(text)];
  await eventually(() => signals.length).toBe(2);
  const closed = listener.close(600_000);
  expect(await events).toContain('shutting down');
  response.resolve(EMPTY);
  expect(await call).toMatch(/200 OK.*Connection: close/s);
  await closed;
  expect(signals.filter(({ aborted }) => aborted)).toHaveLength(1);
});
