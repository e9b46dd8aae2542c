/**
 * A program that cancels one call and begins another whenever the peer resets a stream, as a
 * look-up of leaders does. It runs in a process of its own, because a fault aborts Node.
 */
import { once } from 'node:events';
import { constants, createServer } from 'node:http2';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { GrpcChannel } from '../../src/base/rpc/grpc/grpc-channel.ts';

const STREAMS = 3;
const ignore = () => {};
const waiting = [];
const server = createServer().on('stream', (stream, headers) => {
  stream.on('error', ignore).resume();
  if (headers[':path'] !== '/Test/Reset') return;
  stream.respond({}, { waitForTrailers: true });
  if (waiting.push(stream) < STREAMS) return;
  setTimeout(() => {
    for (const one of waiting.splice(0)) one.close(constants.NGHTTP2_CANCEL);
  }, 10);
});
await once(server.listen(0, '127.0.0.1'), 'listening');

const channel = new GrpcChannel(
  `127.0.0.1:${server.address().port}`,
  { maxMessageBytes: 1_000 },
  { ...nodeEnv(), reportUnexpected: console.error },
);
const call = (signal?: AbortSignal) =>
  channel.unary('/Test/Wait', Buffer.alloc(1), { timeoutMs: 60_000, signal }).catch(ignore);

/** The fault needs a write that is due when the resets arrive. */
function keepWriting(): void {
  void call();
  setImmediate(keepWriting);
}
keepWriting();

let lookUp = new AbortController();
async function lookUpAfterReset(): Promise<void> {
  await new Promise((onClose) =>
    channel.stream('/Test/Reset', { onMessage: ignore, onEnd: ignore, onDrain: ignore, onClose }),
  );
  lookUp.abort();
  lookUp = new AbortController();
  void call(lookUp.signal);
}
for (let round = 0; round < 20; round++)
  await Promise.all(Array.from({ length: STREAMS }, lookUpAfterReset));
process.stdout.write('alive', () => process.exit());
