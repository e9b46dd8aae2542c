import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, test } from 'vitest';
import { GrpcTransport } from '../../../../../src/base/rpc/grpc/grpc-transport.ts';
import { until } from '../../../../support/cluster-processes.ts';
import { connectOptions, Recorder, STREAM } from '../transport-world.ts';
import { clock, closeOpened, echo, opened, openGrpc, timers } from './grpc-world.ts';

afterEach(closeOpened);

/** A stream through a NAT, in a process whose wall clock the test moves. */
async function behindNat() {
  const { listener, streams } = await openGrpc();
  const sockets: Socket[] = [];
  const nat = createServer((near) => {
    const far = connect(Number(listener.address.split(':')[1]), '127.0.0.1');
    for (const socket of [near, far]) sockets.push(socket.on('error', () => {}));
    near.pipe(far).pipe(near);
  }).listen(0, '127.0.0.1');
  await once(nat, 'listening');
  let frozenMs = 0;
  const ownClock = { monotonicMs: () => clock.monotonicMs(), wallMs: () => Date.now() + frozenMs };
  const transport = new GrpcTransport(
    { onUnexpectedError: expect.unreachable },
    { clock: ownClock, timers },
  );
  const channel = transport.connect(`127.0.0.1:${nat.address().port}`, connectOptions);
  const close = async () => {
    for (const socket of sockets) socket.destroy();
    nat.close();
  };
  opened.push({ close }, channel);
  const client = new Recorder();
  const stream = channel.stream(STREAM, client);
  await until('the stream is open', () => streams.length === 1);
  await echo(channel);
  return {
    channel,
    client,
    stream,
    freeze: () => (frozenMs += 600_000),
    forgetConnections: () => sockets.map((socket) => socket.unpipe()),
  };
}

// Without the check, only the keepalive would end the stream, after 30 s and more.
test('after a freeze, a connection that has died silently is replaced', {
  timeout: 20_000,
}, async () => {
  const { channel, client, stream, freeze, forgetConnections } = await behindNat();
  forgetConnections();
  freeze();
  stream.send(new Uint8Array(1));
  await client.closed();
  // The first call may still meet the old connection.
  await expect.poll(() => echo(channel)).toBeInstanceOf(Uint8Array);
});

test('after a freeze, a living connection stays', async () => {
  const { channel, client, stream, freeze } = await behindNat();
  freeze();
  stream.send(new Uint8Array(1));
  await sleep(1_300);
  await echo(channel);
  expect(client.closes).toEqual([]);
});
