import { randomBytes } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { connect, createServer } from 'node:tls';
import { afterEach, expect, test, vi } from 'vitest';
import { StatePool } from '../../../../../src/base/model/state-budget.ts';
import { awaitFirstBytes } from '../../../../../src/base/rpc/tls/first-byte.ts';
import { TlsConnections } from '../../../../../src/base/rpc/tls/tls-connections.ts';
import { until } from '../../../../support/cluster-processes.ts';
import { ca, closeOpened, identity, opened, openGrpc, timers } from '../grpc/grpc-world.ts';
import { Recorder, STREAM } from '../transport-world.ts';

afterEach(closeOpened);

const KIB = 1024;

function budgetOf(limitBytes: number) {
  const pool = new StatePool(limitBytes, (work) => timers.nextTurn(work));
  const refused = [];
  const onRefused = (limit, _peer, detail) => refused.push(`${limit}: ${detail}`);
  const grownKib = () => (pool.bytesByKind().get('buffers') ?? 0) / KIB;
  const tlsConnections = new TlsConnections(pool, timers, onRefused);
  return { pool, refused, onRefused, grownKib, tlsConnections };
}

async function openServer(limitBytes: number) {
  const budget = budgetOf(limitBytes);
  const sockets = [];
  const server = createServer(identity('server'), (socket) =>
    sockets.push(socket.resume().on('error', () => {})),
  );
  const options = { protocol: 'kafka', handshakeTimeoutMs: 20_000, isListening: () => true };
  awaitFirstBytes(server, { ...budget, ...options }, timers);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  opened.push({ close: async () => void server.close() });
  async function dial() {
    const count = sockets.length;
    const client = connect({ host: '127.0.0.1', port: server.address().port, ca });
    opened.push({ close: async () => void client.on('error', () => {}).destroy() });
    await once(client, 'secureConnect');
    await until('the server has it', () => sockets.length > count);
    return client.on('error', () => {});
  }
  return { ...budget, server, sockets, dial };
}

test('a connection is refused when quiet ones fill the budget, until one has closed', async () => {
  const { dial, pool, refused } = await openServer(100 * KIB);
  const [first] = [await dial(), await dial()];
  await expect(dial()).rejects.toThrow();
  expect(refused).toEqual(['state.tls.bytes: 2 TLS connections take all the memory that they may']);
  first.end();
  await until('it has closed', () => pool.heldBytes() === 48 * KIB);
  await dial();
});

test.each(['127.0.0.1', '192.0.2.1'])(
  'a full budget has a small reserve for %s, the own machine',
  (own) => {
    const { tlsConnections } = budgetOf(128 * 100 * KIB);
    let remotePort = 0;
    const admitted = (remoteAddress: string) =>
      Array.from({ length: 200 }, () => {
        const ends = { remoteAddress, remotePort: remotePort++, localAddress: '192.0.2.1' };
        const socket = Object.assign(new EventEmitter(), ends, { bytesRead: 0, destroy() {} });
        opened.push({ close: async () => void socket.emit('close') });
        return tlsConnections.admit(socket, true);
      }).filter(Boolean).length;
    expect([admitted('192.0.2.2'), admitted(own)]).toEqual([128, 2]);
  },
);

test('grown buffers give way, beginning with the connection that has been idle longest', async () => {
  const { dial, grownKib } = await openServer(300 * KIB);
  const clients = [await dial(), await dial(), await dial(), await dial()];
  for (const [at, grown] of [
    [1, 40],
    [0, 80],
  ]) {
    clients[at].resume().write(Buffer.alloc(100_000));
    await expect.poll(grownKib, { timeout: 4_000 }).toBe(grown);
  }
  clients[2].resume().write(Buffer.alloc(100_000));
  await until('one is closed', () => clients.some(({ closed }) => closed));
  expect(clients.map(({ closed }) => closed)).toEqual([false, true, false, false]);
});

test('a socket writes in slices, and all arrives in order before its end', async () => {
  const { dial, server, sockets, grownKib } = await openServer(1024 * KIB);
  const sizes = [];
  // Before the slices are made, so that it sees them.
  server.prependListener('secureConnection', (socket) => {
    const writeMany = socket._writev;
    socket._writev = (chunks, done) => {
      sizes.push(chunks.reduce((sum, { chunk }) => sum + chunk.length, 0));
      writeMany.call(socket, chunks, done);
    };
  });
  const client = await dial();
  const parts = [randomBytes(300_000), 'é'.repeat(50_000), randomBytes(7), randomBytes(32 * KIB)];
  for (const part of parts) sockets[0].write(part);
  sockets[0].end();
  const arrived = Buffer.concat(await client.toArray());
  expect(arrived.equals(Buffer.concat(parts.map((part) => Buffer.from(part))))).toBe(true);
  expect(Math.max(...sizes)).toBe(32 * KIB);
  await until('it has closed', () => grownKib() === 0);
});

test('a write that its client cuts off ends with an error', async () => {
  const { dial, sockets } = await openServer(1024 * KIB);
  const client = await dial();
  const done = vi.fn();
  sockets[0].write(Buffer.alloc(64 * 1024 * KIB), done);
  client.once('data', () => client.destroy());
  await until('the write has ended', () => done.mock.calls.length > 0);
  expect(done.mock.calls).toEqual([[expect.any(Error)]]);
});

test.each([
  [1024 * KIB, 32],
  [1024 ** 3, 1024 + 5 / KIB],
])('with a budget of %i, a gRPC stream writes %i KiB at once', async (limitBytes, kib) => {
  const { tlsConnections, grownKib } = budgetOf(limitBytes);
  const world = await openGrpc({ tls: identity('server'), tlsConnections });
  const client = new Recorder();
  world.connect({ ca }).stream(STREAM, client);
  await until('the stream is open', () => world.streams.length === 1);
  const message = randomBytes(1024 * KIB);
  world.streams[0].stream.send(message);
  world.streams[0].stream.end();
  expect(await client.closed()).toMatchObject({ code: 0 });
  expect(client.messages.map((each) => message.equals(each))).toEqual([true]);
  expect(grownKib()).toBe(kib);
});
