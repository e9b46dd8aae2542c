import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { createFileRegistry, type DescMethodUnary, fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { Code } from '@connectrpc/connect';
import { compressionGzip, createConnectTransport } from '@connectrpc/connect-node';
import { EventSource } from 'eventsource';
import { expect, onTestFinished, test } from 'vitest';
import { recordMethods } from '../../src/base/rpc/api/record-service.ts';
import { silentLogger } from '../../src/base/telemetry/logger.ts';
import { startBroker, startCluster } from '../../src/testing/main.ts';
import { issue } from '../support/certificates.ts';
import { root } from '../support/examples.ts';
import { open, post, SERVICE } from '../support/http-api.ts';
import { freePort } from '../support/ports.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { tokenIssuer } from '../support/token-issuer.ts';

const run = promisify(execFile);
const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 30_000 });
const usual = { httpApi: true, topics: { orders: 1 }, logger: silentLogger };
const topic = 'orders';

function newFolder(): string {
  const folder = new TemporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  return folder.path;
}

function fileWith(content: string): string {
  const path = join(newFolder(), 'file');
  writeFileSync(path, content);
  return path;
}

test.each([false, true])(
  "Connect's client makes all calls; binary: %s",
  async (useBinaryFormat) => {
    await using broker = await startBroker({ ...usual, topics: { orders: 1, accounts: 'events' } });
    await using client = await broker.connect();
    await client.admin().createQueue('jobs', { topics: [topic] });
    const { stdout } = await run(
      process.execPath,
      ['node_modules/@bufbuild/buf/bin/buf', 'build', 'proto', '-o', '-'],
      { cwd: root, encoding: 'buffer' },
    );
    const service = createFileRegistry(fromBinary(FileDescriptorSetSchema, stdout)).getService(
      SERVICE.slice(1),
    )!;
    const transport = createConnectTransport({
      baseUrl: broker.httpApiUrl,
      httpVersion: '1.1',
      useBinaryFormat,
      sendCompression: compressionGzip,
      jsonOptions: { ignoreUnknownFields: false },
    });
    const proxied = { 'x-forwarded-for': '192.0.2.7' };
    const call = (name: string, request: object) =>
      transport.unary(service.method[name] as DescMethodUnary, undefined, 30_000, proxied, request);
    // The client decodes protobuf into buffers, and JSON into plain arrays.
    const bytes = (all: number[]) => (useBinaryFormat ? Buffer.from(all) : Uint8Array.from(all));
    const key = bytes([255, 0]);
    const record = {
      key,
      value: bytes(Array(9000).fill(200)),
      headers: [{ key: 'h', value: key }],
    };
    expect((await call('send', { topic, records: [record] })).message).toMatchObject({
      positions: [{ offset: 0n }],
    });
    const read = await call('read', { topic });
    expect(read.header.get('content-encoding')).toBe('gzip');
    expect(read.message).toMatchObject({ records: [record] });
    const member = { group: 'g', topics: [topic], waitMs: 20_000 };
    const { cursor } = (await call('consume', member)).message;
    expect((await call('consume', { ...member, cursor })).message).toMatchObject({
      records: [record],
    });
    expect((await call('take', { queue: 'jobs', waitMs: 20_000 })).message).toMatchObject({
      jobs: [record],
    });
    const append = { topic: 'accounts', key, values: [key, key], expectedVersion: -1n };
    expect((await call('append', { ...append, id: 'a' })).message).toMatchObject({ version: 1n });
    await expect(call('append', { ...append, id: 'b' })).rejects.toMatchObject({
      code: Code.Aborted,
    });
    await expect(call('read', { topic: 'none' })).rejects.toMatchObject({ code: Code.NotFound });
    await expect(
      call('send', { topic, records: [{ value: new Uint8Array(17e6) }] }),
    ).rejects.toMatchObject({ code: Code.ResourceExhausted });
  },
);

test('it is off by default, and never on the port of metrics', async () => {
  await using plain = await startBroker();
  expect(plain.httpApiUrl).toBe('');
  const address = `127.0.0.1:${await freePort()}`;
  await using broker = await startBroker({ ...usual, settings: { 'http.listener': address } });
  const send = { topic, records: [{ value: 'abcd' }] };
  expect((await post(`http://${address}`, 'Send', send)).status).toBe(404);
  await post(broker.httpApiUrl, 'Send', send);
  expect((await post(broker.httpApiUrl, 'Read?format=base64', { topic })).records).toMatchObject([
    { value: btoa('abcd') },
  ]);
});

test.each(['waitMs=-1', 'cursor=x', 'fromLatest=yes'])(
  'events with %s do not begin',
  async (field) => {
    await using broker = await startBroker(usual);
    expect((await open(broker.httpApiUrl, `Read?topic=orders&${field}`)).statusCode).toBe(400);
  },
);

test('an EventSource gets each record once while its node and the others are killed', async () => {
  await using cluster = await startCluster({ ...usual, topics: { orders: 3 } });
  const urls = cluster.httpApiUrls;
  await using client = await cluster.connect();
  const producer = client.producer();
  await producer.send({ topic, value: '-1' });
  const source = new EventSource(
    `${urls[0]}${SERVICE}/Read?topic=orders&fromLatest=true&limit=7&format=json`,
  );
  onTestFinished(() => source.close());
  const got: number[] = [];
  source.onmessage = ({ data }) => {
    for (const { value } of JSON.parse(data).records) got.push(value);
  };
  await once(source, 'message');
  const sent: number[] = [];
  // The first kill comes before any record, so only the first event's id marks the position.
  for (const id of [1, 2, 3, 1]) {
    await cluster.kill(id);
    await Promise.all(
      Array.from({ length: 30 }, (_, key) => {
        sent.push(sent.length);
        return producer.send({ topic, key: `${key}`, value: `${sent.at(-1)}` });
      }),
    );
    await cluster.restart(id);
    await eventually(() => got.toSorted((a, b) => a - b)).toEqual(sent);
  }
});

test('passwords and tokens log in, rights count, and the end of a login ends its stream', async () => {
  const issuer = tokenIssuer();
  const audit = fileWith('');
  await using broker = await startBroker({
    ...usual,
    dataDir: newFolder(),
    users: { ann: 'a long password' },
    grants: [{ user: 'ann', consumer: topic, group: 'g' }],
    settings: {
      ...issuer.settings(pathToFileURL(fileWith(issuer.keys)).href),
      'access.audit.file': audit,
      'http.api.trusted.proxies': '127.0.0.1',
    },
  });
  const url = broker.httpApiUrl;
  const auth = 'ann:a long password';
  const status = async (options: object) => (await post(url, 'Read', { topic }, options)).status;
  const bearer = (ms: number) => ({
    headers: { authorization: `Bearer ${issuer.token('bob', Date.now() + ms)}` },
  });
  expect(await post(url, 'Read', { topic }, { auth: 'ann:wrong' })).toMatchObject({
    status: 401,
    headers: { 'www-authenticate': 'Bearer realm="varve"' },
  });
  expect(await status({})).toBe(401);
  expect(await status({ auth })).toBe(200);
  expect(await status(bearer(600_000))).toBe(403);
  expect(await status(bearer(-600_000))).toBe(401);
  expect((await post(url, 'Read?topic=orders', undefined, bearer(600_000))).status).toBe(403);

  const proxied = (scheme: string) => ({
    auth,
    headers: { 'x-forwarded-for': '192.0.2.7', 'x-forwarded-proto': scheme },
  });
  expect(await status(proxied('http'))).toBe(401);
  expect((await post(url, 'Send', { topic, records: [{}] }, proxied('https'))).status).toBe(403);
  const lines = () =>
    readFileSync(audit, 'utf8')
      .split('\n')
      .filter((line) => line.includes('192.0.2.7'))
      .join();
  await eventually(lines).toMatch(/"listener":"http".*Write/i);

  const events = await open(url, 'Read?topic=orders', undefined, {
    auth,
    headers: { host: 'any.test' },
  });
  await using admin = await broker.connect({ auth: broker.adminAuth });
  await admin.admin().deleteUser('ann');
  expect(await text(events)).toMatch(/event: error\ndata: \{"code":"unauthenticated"/);
});

test("a gRPC call has the address that a trusted proxy tells, and not the caller's word", async () => {
  const audit = fileWith('');
  await using broker = await startBroker({
    ...usual,
    dataDir: newFolder(),
    users: { ann: 'a long password' },
    settings: { 'access.audit.file': audit, 'grpc.trusted.proxies': '127.0.0.1' },
  });
  const session = connectHttp2(`http://${broker.address}`);
  onTestFinished(() => session.destroy());
  const request = recordMethods.send.request.encode({ topic, records: [], id: '' });
  const status = async (hops: string[], scheme: string) => {
    const stream = session.request({
      ':method': 'POST',
      ':path': recordMethods.send.path,
      'content-type': 'application/grpc',
      authorization: `Basic ${btoa('ann:a long password')}`,
      'x-forwarded-for': hops,
      'x-forwarded-proto': scheme,
    });
    stream.resume().end(Buffer.from([0, 0, 0, 0, request.length, ...request]));
    return Number((await once(stream, 'response'))[0]['grpc-status']);
  };
  expect(await status(['nonsense'], 'https')).toBe(Code.InvalidArgument);
  expect(await status(['192.0.2.7'], 'http')).toBe(Code.Unauthenticated);
  expect(await status(['192.0.2.66', '192.0.2.8'], 'https')).toBe(Code.PermissionDenied);
  await eventually(() => readFileSync(audit, 'utf8')).toMatch(/192\.0\.2\.8.*Write/i);
  expect(readFileSync(audit, 'utf8')).not.toContain('192.0.2.66');
});

const authority = issue({ subject: ['CN=ca'], isAuthority: true });
const ofNode = issue({
  subject: ['CN=node'],
  by: authority,
  uses: ['server'],
  names: ['127.0.0.1'],
});
const trusting = { ca: authority.cert };
const showing = ({ cert, key }: typeof ofNode) => ({ ...trusting, cert, key });
const ann = showing(issue({ subject: ['CN=ann'], by: authority }));
const forged = showing(issue({ subject: ['CN=ann'] }));

async function startWithTls(settings: Record<string, string>) {
  const broker = await startBroker({
    ...usual,
    topics: {},
    dataDir: newFolder(),
    settings: {
      'grpc.tls.cert.file': fileWith(ofNode.cert),
      'grpc.tls.key.file': fileWith(ofNode.key),
      'grpc.tls.client.ca.file': fileWith(authority.cert),
      ...settings,
    },
  });
  onTestFinished(() => broker.close());
  const { port } = new URL(broker.httpApiUrl);
  // Who gets in learns that the request names no topic.
  return (options: object, scheme = 'https') =>
    post(`${scheme}://127.0.0.1:${port}`, 'Read', {}, options).then(
      ({ code }) => code,
      () => 'cut',
    );
}

test("gRPC's demand for client certificates holds", async () => {
  const code = await startWithTls({});
  expect(await code(ann)).toBe('invalid_argument');
  expect([await code(trusting), await code(forged), await code({}, 'http')]).toEqual([
    'cut',
    'cut',
    'cut',
  ]);
});

test('while TLS is optional, both kinds of connection are served', async () => {
  const code = await startWithTls({ 'grpc.tls.mode': 'optional' });
  expect([await code(ann), await code({}, 'http')]).toEqual([
    'invalid_argument',
    'invalid_argument',
  ]);
});

test.each(['http.api.listener', 'grpc.listener'])(
  'with %s beyond loopback, it needs TLS and a login',
  async (key) => {
    const settings = { [key]: '0.0.0.0:0', 'grpc.advertised.listener': '127.0.0.1:1' };
    await expect(startBroker({ settings })).rejects.toThrow(new RegExp(`${key}.*neither TLS`));
    const secured = { ...settings, 'grpc.tls.client.auth': 'requested' };
    const direct = await startWithTls(secured);
    expect(await direct(ann)).toBe('invalid_argument');
    for (const options of [trusting, forged]) expect(await direct(options)).toBe('unauthenticated');
    const code = await startWithTls({ ...secured, 'http.api.trusted.proxies': '127.0.0.1' });
    for (const options of [ann, { ...ann, headers: { 'x-forwarded-for': '192.0.2.7' } }])
      expect(await code(options)).toBe('unauthenticated');
  },
);

test('Send drops a duplicate until its window is skipped', async () => {
  await using broker = await startBroker(usual);
  await using client = await broker.connect();
  await client.admin().createTopic({ name: 'hooks', configs: { 'deduplication.window.ms': '1h' } });
  const request = { topic: 'hooks', records: [{ key: 'k', value: 'v', deduplicationId: 'a' }] };
  const send = async () => (await post(broker.httpApiUrl, 'Send', request)).positions[0].duplicate;
  expect([await send(), await send()]).toEqual([false, true]);
  await broker.skip(3_600_000);
  expect([await send(), await send()]).toEqual([false, true]);
});
