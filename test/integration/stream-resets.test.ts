import { execFile } from 'node:child_process';
import { once } from 'node:events';
import http2 from 'node:http2';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { GrpcChannel } from '../../src/base/rpc/grpc/grpc-channel.ts';
import { GrpcTransport } from '../../src/base/rpc/grpc/grpc-transport.ts';
import { RpcCode } from '../../src/base/rpc/transport.ts';
import { connect } from '../../src/client/main.ts';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';
import { roomyListener } from '../support/listen-options.ts';
import { freePort } from '../support/ports.ts';

/** An HTTP/2 proxy that resets the first call of each method. */
async function resettingProxy(port: number, target: string): Promise<Set<string>> {
  const upstream = http2.connect(`http://${target}`).on('error', () => {});
  const reset = new Set<string>();
  const proxy = http2.createServer().on('stream', (down, headers) => {
    const method = headers[':path'].split('/').at(-1);
    down.on('error', () => {});
    if (method !== 'GetCapabilities' && !reset.has(method)) {
      reset.add(method);
      return down.destroy(new Error('reset'));
    }
    const up = upstream.request(headers).on('error', () => {});
    let trailers = {};
    down.on('close', () => up.close(http2.constants.NGHTTP2_CANCEL)).pipe(up);
    down.on('wantTrailers', () => down.sendTrailers(trailers));
    up.on('trailers', (got) => {
      trailers = got;
    });
    up.on('response', (got) => {
      if (down.destroyed) return;
      down.respond(got, 'grpc-status' in got ? { endStream: true } : { waitForTrailers: true });
      if (!('grpc-status' in got)) up.pipe(down);
    });
  });
  await once(proxy.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    upstream.destroy();
    proxy.close();
  });
  return reset;
}

test('every kind of call and stream goes on after a proxy has reset it', async () => {
  const port = await freePort();
  const front = `127.0.0.1:${port}`;
  await using cluster = ClusterProcesses.alone('--set', `grpc.advertised.listener=${front}`);
  const address = `127.0.0.1:${await freePort()}`;
  cluster.node(1).address = address;
  await cluster.start(1);
  const reset = await resettingProxy(port, address);
  await using client = await connect({ brokers: [front] });
  const admin = client.admin();
  await admin.createTopic({ name: 'mail' });
  await admin.createQueue('mailers', { topics: ['mail'] });
  await admin.createEventStore('accounts');
  const accounts = client.eventStore('accounts');
  await accounts.append('ann', [Buffer.from('opened')], { expected: 'none' });
  expect(await Array.fromAsync(accounts.read('ann'))).toHaveLength(1);
  await client.producer().send({ topic: 'mail', value: 'hello' });
  const readers = [
    client.consumer({ group: 'g', topics: ['mail'], from: 'earliest' }),
    client.queue('mailers'),
  ];
  let seen = 0;
  await Promise.race([
    ...readers.map((reader) => reader.run(() => void seen++)),
    until('both have the record', () => seen === 2),
  ]);
  expect([...reset]).toEqual(
    expect.arrayContaining(['CreateTopics', 'Produce', 'Fetch', 'Join', 'Work']),
  );
});

test('a process survives if it cancels a call because of a reset', async () => {
  const program = `${import.meta.dirname}/../support/cancel-on-reset.ts`;
  expect((await promisify(execFile)(process.execPath, [program])).stdout).toBe('alive');
});

test.each([200, 503])(
  'a stream closes if a proxy ends an answer %i without a reset',
  async (status) => {
    const proxy = http2.createServer().on('stream', (stream) => {
      stream.on('error', () => {}).resume();
      stream.respond({ ':status': status });
      stream.end();
    });
    const port = await freePort();
    await once(proxy.listen(port, '127.0.0.1'), 'listening');
    const env = { ...nodeEnv(), reportUnexpected: console.error };
    const channel = new GrpcChannel(`127.0.0.1:${port}`, { maxMessageBytes: 1_000 }, env);
    onTestFinished(async () => {
      await channel.close();
      proxy.close();
    });
    const closed = new Promise((onClose) =>
      channel.stream('/Test/Wait', { onMessage() {}, onEnd() {}, onDrain() {}, onClose }),
    );
    expect(await closed).toMatchObject({ code: RpcCode.UNAVAILABLE });
  },
);

test('a listener survives if it sheds a call because of a reset', async () => {
  const args = [`${import.meta.dirname}/../support/shed-on-reset.ts`, `${await freePort()}`];
  expect((await promisify(execFile)(process.execPath, args)).stdout).toBe('alive');
});

test('a slow reader that sends after the normal end of a stream gets every message', async () => {
  const transport = new GrpcTransport({ onUnexpectedError: console.error }, nodeEnv());
  const quiet = { onMessage() {}, onEnd() {}, onDrain() {}, onClose() {} };
  const ended = Promise.withResolvers();
  const respond = (stream) => {
    for (let n = 0; n < 40; n++) stream.send(Buffer.alloc(30_000));
    stream.end();
    return { ...quiet, onClose: ended.resolve };
  };
  const service = {
    unary: new Map([['/Test/Echo', async (bytes) => bytes]]),
    streams: new Map([['/Test/Read', respond]]),
  };
  const listener = await transport.listen('127.0.0.1:0', service, roomyListener);
  const channel = transport.connect(listener.address, { maxMessageBytes: 100_000 });
  onTestFinished(() => channel.close().then(() => listener.close(0)));
  const roundTrip = () => channel.unary('/Test/Echo', Buffer.of(1), { timeoutMs: 30_000 });
  const closed = Promise.withResolvers();
  let count = 0;
  const onMessage = () => ++count === 1 && stream.pause();
  const stream = channel.stream('/Test/Read', { ...quiet, onMessage, onClose: closed.resolve });
  await ended.promise.then(roundTrip);
  stream.send(Buffer.of(1));
  await roundTrip();
  stream.resume();
  expect(await closed.promise).toMatchObject({ code: RpcCode.OK });
  expect(count).toBe(40);
});
