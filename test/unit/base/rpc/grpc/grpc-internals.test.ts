import { execFile } from 'node:child_process';
import { once } from 'node:events';
import * as http2 from 'node:http2';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Client, credentials, Server, ServerCredentials } from '@grpc/grpc-js';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import {
  http2StreamOf,
  maxStreamsOf,
  setUpSessions,
  stopReadingAhead,
  useAssembler,
} from '../../../../../src/base/rpc/grpc/grpc-internals.ts';
import { GRPC_JS_VERSION, installedGrpcJs } from '../../../../../src/base/rpc/grpc/grpc-library.ts';
import { bytes, Recorder, STREAM, until } from '../transport-world.ts';
import { ca, closeOpened, echo, identity, openGrpc } from './grpc-world.ts';

afterEach(closeOpened);

const require = createRequire(import.meta.url);

test('the package allows no other grpc-js than the one that is tested here', () => {
  expect(require('../../../../../package.json').dependencies['@grpc/grpc-js']).toBe(
    GRPC_JS_VERSION,
  );
  expect(installedGrpcJs().Server).toBe(Server);
});

test('another version of grpc-js is refused by name', () => {
  const installed = require('@grpc/grpc-js/package.json');
  installed.version = '1.99.0';
  onTestFinished(() => {
    installed.version = GRPC_JS_VERSION;
  });
  expect(installedGrpcJs).toThrow(
    `only with @grpc/grpc-js ${GRPC_JS_VERSION}, but has found 1.99.0`,
  );
});

test('a server is handed out before it listens, and has the limits', async () => {
  const server = new Server();
  onTestFinished(() => server.forceShutdown());
  const wereListening: boolean[] = [];
  setUpSessions(server, { handshakeTimeoutMs: 20_000 }, (one) => wereListening.push(one.listening));
  const bind = promisify(server.bindAsync.bind(server));
  const port = await bind('127.0.0.1:0', ServerCredentials.createInsecure());
  const session = http2.connect(`http://127.0.0.1:${port}`);
  const [settings] = await once(session, 'remoteSettings');
  session.destroy();
  expect(wereListening).toEqual([false]);
  expect(settings.maxHeaderListSize).toBe(16 * 1024);
});

test("a server's stream sends its headers, and then a message in pieces", async () => {
  const { streams, connect } = await openGrpc();
  const recorder = new Recorder();
  connect().stream(STREAM, recorder);
  await until(() => streams.length > 0);
  streams[0].stream.sendPieces([bytes(1), bytes(2, 3)], () => {});
  await until(() => recorder.messages.length > 0);
  expect(recorder.messages).toEqual([bytes(1, 2, 3)]);
});

test('each handshake asks for the latest certificates', async () => {
  const { connect } = await openGrpc({ tls: identity('server') });
  expect(await echo(connect({ latest: async () => ({ ca }) }))).toEqual(bytes(1));
});

/** A stream of grpc-js's own client. */
function openDuplex(address: string) {
  const client = new Client(address, credentials.createInsecure(), {
    'grpc.enable_retries': 0,
    'grpc.enable_http_proxy': 0,
  });
  const duplex = client
    .makeBidiStreamRequest(STREAM, Buffer.from, Buffer.from)
    .on('error', () => {});
  onTestFinished(() => {
    duplex.cancel();
    client.close();
  });
  return { client, duplex };
}

test('a client leads to its HTTP/2 session once it is connected', async () => {
  const { streams, listener } = await openGrpc({ maxStreamsPerConnection: 7 });
  const { client } = openDuplex(listener.address);
  expect(maxStreamsOf(client)).toBeUndefined();
  await until(() => streams.length > 0);
  expect(maxStreamsOf(client)).toBe(7);
});

test("a client's paused call holds one message", async () => {
  const { duplex } = openDuplex((await openGrpc()).listener.address);
  stopReadingAhead(duplex);
  expect(duplex.readableHighWaterMark).toBe(1);
});

test("a client's call still leads to its HTTP/2 stream and its decoder", async () => {
  const { streams, listener } = await openGrpc();
  const { duplex } = openDuplex(listener.address);
  expect(http2StreamOf(duplex)).toBeUndefined();
  await until(() => streams.length > 0);
  expect(http2StreamOf(duplex)?.sentHeaders[':path']).toBe(STREAM);
  // Nothing takes over in the middle of a message.
  http2StreamOf(duplex).emit('data', Buffer.from([0, 0, 0, 0, 1]));
  expect(useAssembler(duplex)).toBe(false);
  http2StreamOf(duplex).emit('data', Buffer.from([7]));
  expect(useAssembler(duplex)).toBe(true);
  expect(() => http2StreamOf(duplex).emit('data', Buffer.from([0, 1, 0, 0, 0]))).not.toThrow();
  expect((await once(duplex, 'error'))[0].details).toContain(
    `the ${4 * 1024 ** 2} that are accepted`,
  );
});

test('a reset reaches the client if the rest of the response leaves while it waits', async () => {
  const program = join(import.meta.dirname, 'reset-on-busy-socket.ts');
  const limits = { timeout: 15_000, killSignal: 'SIGKILL' };
  const { stdout } = await promisify(execFile)(process.execPath, [program], limits);
  expect(Number(stdout)).toBe(http2.constants.NGHTTP2_CANCEL);
});
