/**
 * A program whose listener sheds a call whenever the peer resets another, as a broker does that is
 * out of memory and hands work on. It runs in a process of its own, because a fault aborts Node.
 */
import { once } from 'node:events';
import { connect } from 'node:http2';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { openGrpcListener } from '../../src/base/rpc/grpc/grpc-listener.ts';
import { memoryOf } from './listen-options.ts';

const STREAMS = 3;
/** Half of it must hold the calls that stay open. */
const TOO_MUCH = 4 * 1024 * 1024;
const ignore = () => {};
const events = { onMessage: ignore, onEnd: ignore, onDrain: ignore, onClose: ignore };
const victims = [];
let busy;
function shed(): void {
  busy.send(Buffer.alloc(1));
  victims.pop()?.send(Buffer.alloc(TOO_MUCH));
  busy.send(Buffer.alloc(1));
}
const handlers = {
  Busy(stream) {
    busy = stream;
    return { onMessage: () => stream.send(Buffer.alloc(1)) };
  },
  Victim: (stream) => void victims.push(stream),
  Reset: () => ({ onClose: () => queueMicrotask(shed) }),
};
const streams = new Map(
  Object.entries(handlers).map(([name, open]) => [
    `/Test/${name}`,
    (stream) => {
      stream.send(Buffer.alloc(1));
      return { ...events, ...open(stream) };
    },
  ]),
);
const memory = memoryOf(TOO_MUCH / 2);
const { address } = await openGrpcListener(
  `127.0.0.1:${process.argv[2]}`,
  { unary: new Map(), streams },
  {
    maxMessageBytes: 1_000,
    maxStreamsPerConnection: 1_000,
    maxConnections: 100,
    maxConnectionsPerAddress: 100,
    handshakeTimeoutMs: 60_000,
    connectionIdleMs: 60_000,
    messageTimeoutMs: 60_000,
    stalledReaderMs: 60_000,
    memory,
    onRefused: ignore,
  },
  { ...nodeEnv(), reportUnexpected: console.error },
);

/** The fault needs a write that is due when the resets arrive. */
function keepWriting(): void {
  busy?.send(Buffer.alloc(1));
  setImmediate(keepWriting);
}
keepWriting();

const session = connect(`http://${address}`);
async function open(name: string) {
  const headers = {
    ':method': 'POST',
    ':path': `/Test/${name}`,
    'content-type': 'application/grpc',
  };
  const stream = session.request(headers, { waitForTrailers: true }).on('error', ignore);
  await once(stream, 'data');
  return stream;
}
const several = (name: string) => Promise.all(Array.from({ length: STREAMS }, () => open(name)));

for (let round = 0; round < 60; round++) {
  const [writer, resets, cut] = await Promise.all([
    open('Busy'),
    several('Reset'),
    several('Victim'),
  ]);
  if (round % 2) writer.write(Buffer.alloc(5));
  for (const stream of resets) stream.close([8, 2, 0][round % 3]);
  await Promise.all(cut.map((stream) => new Promise((resolve) => stream.on('close', resolve))));
}
process.stdout.write('alive', () => process.exit());
