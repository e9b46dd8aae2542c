import { execFile } from 'node:child_process';
import * as http2 from 'node:http2';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ServerInterceptingCallInterface } from '@grpc/grpc-js';
import { Client, credentials, Server } from '@grpc/grpc-js';
import { afterEach, expect, test } from 'vitest';
import {
  http2StreamOf,
  replaceDecoder,
  resetCall,
  sendMessage,
  setUpSessions,
  useAssembler,
} from '../../../../src/rpc/grpc/grpc-internals.ts';
import { STREAM, until } from '../transport-world.ts';
import { closeOpened, openGrpc } from './grpc-world.ts';

afterEach(closeOpened);

test('the package allows no other grpc-js than the one that is tested here', () => {
  const require = createRequire(import.meta.url);
  const { version } = require('@grpc/grpc-js/package.json');
  expect(require('../../../../package.json').dependencies['@grpc/grpc-js']).toBe(version);
});

test('what grpc-js has inside is still there', async () => {
  expect(setUpSessions(new Server(), 1000, () => {})).toBe(true);
  const { streams, unexpected, listener } = await openGrpc();
  const session = http2.connect(`http://${listener.address}`);
  session.request({ ':method': 'POST', ':path': STREAM, 'content-type': 'application/grpc' });
  await until(() => streams.length > 0);
  session.destroy();
  expect(unexpected).toEqual([]);
});

test('what is not there is not touched', () => {
  expect(setUpSessions({} as Server, 1000, () => {})).toBe(false);
  const call = {} as ServerInterceptingCallInterface;
  expect(replaceDecoder(call, { write: () => [] })).toBe(false);
  expect(http2StreamOf(call)).toBeUndefined();
  expect(useAssembler(call)).toBe(false);
  expect(resetCall(call)).toBe(false);
  expect(sendMessage(call, [], () => {})).toBe(false);
  expect(call).toEqual({});
});

test("a client's call still leads to its HTTP/2 stream and its decoder", async () => {
  const { streams, listener } = await openGrpc();
  const client = new Client(listener.address, credentials.createInsecure(), {
    'grpc.enable_retries': 0,
    'grpc.enable_http_proxy': 0,
  });
  const duplex = client
    .makeBidiStreamRequest(STREAM, Buffer.from, Buffer.from)
    .on('error', () => {});
  await until(() => streams.length > 0);
  expect(http2StreamOf(duplex)?.sentHeaders[':path']).toBe(STREAM);
  // Nothing takes over in the middle of a message.
  http2StreamOf(duplex).emit('data', Buffer.from([0, 0, 0, 0, 1]));
  expect(useAssembler(duplex)).toBe(false);
  http2StreamOf(duplex).emit('data', Buffer.from([7]));
  expect(useAssembler(duplex)).toBe(true);
  duplex.cancel();
  client.close();
});

test('a reset reaches the client if the rest of the response leaves while it waits', async () => {
  const program = join(import.meta.dirname, 'reset-on-busy-socket.ts');
  const limits = { timeout: 15_000, killSignal: 'SIGKILL' };
  const { stdout } = await promisify(execFile)(process.execPath, [program], limits);
  expect(Number(stdout)).toBe(http2.constants.NGHTTP2_CANCEL);
});
