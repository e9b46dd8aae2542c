// A program, as the fault that it guards against is an endless loop in Node's native code.
import { once } from 'node:events';
import * as http2 from 'node:http2';
import * as net from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { resetCall } from '../../../../../src/base/rpc/grpc/grpc-internals.ts';

const WINDOW = 2 ** 30;
const server = http2.createServer({ maxSessionMemory: 1_000 }).listen(0, '127.0.0.1');
await once(server, 'listening');
// The client reads through a proxy, which can stop reading.
const upstream = net.connect(server.address().port, '127.0.0.1');
const proxy = net.createServer((socket) => {
  socket.pipe(upstream);
  upstream.on('data', (bytes) => socket.write(bytes));
});
await once(proxy.listen(0, '127.0.0.1'), 'listening');
const client = http2.connect(`http://127.0.0.1:${proxy.address().port}`, {
  settings: { initialWindowSize: WINDOW },
  maxSessionMemory: 1_000,
});
await once(client, 'connect');
client.setLocalWindowSize(WINDOW);

async function call() {
  const request = client.request({ ':method': 'POST' }).end().resume();
  const [stream] = await once(server, 'stream');
  await once(stream.resume(), 'end');
  stream.respond({ ':status': 200 }, { waitForTrailers: true });
  await once(request, 'response');
  return { request, stream };
}

const [large, small] = [await call(), await call()];
upstream.pause();
large.stream.write(Buffer.alloc(32 * 1024 ** 2));
await nextTurn();
await nextTurn();
small.stream.write(Buffer.alloc(100));
resetCall({ stream: small.stream });
await nextTurn();
upstream.resume();
await once(small.request, 'close');
console.log(small.request.rstCode);
process.exit();
