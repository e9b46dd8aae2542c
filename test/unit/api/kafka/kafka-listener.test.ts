import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { afterEach, expect, test, vi } from 'vitest';
import { kafkaSettings } from '../../../../src/api/kafka/kafka-config.ts';
import { KafkaConnections } from '../../../../src/api/kafka/kafka-connections.ts';
import { KafkaListener, type ListenerTls } from '../../../../src/api/kafka/kafka-listener.ts';
import { parseSettings } from '../../../../src/base/config/parse-settings.ts';
import { memoryEnv } from '../../../../src/base/env/memory-env.ts';
import { apiNamed, requestFrame, responseOf } from '../../../support/kafka-requests.ts';
import { RawKafkaClient } from '../../../support/raw-kafka.ts';
import { BrokerWorld } from '../../core/broker/broker-world.ts';

const pem = (name: string): Uint8Array =>
  readFileSync(new URL(`../../../fixtures/tls/${name}`, import.meta.url));
const serverTls = { cert: pem('server.crt'), key: pem('server.key') };
const ca = pem('ca.crt');

const opened: Opened[] = [];
afterEach(async () => {
  for (const { listener, clients } of opened.splice(0)) {
    for (const { socket } of clients) socket.destroy();
    listener.destroy();
    await listener.close();
  }
});

class Opened {
  readonly env = memoryEnv();
  readonly world: BrokerWorld;
  readonly connections: KafkaConnections;
  listener!: KafkaListener;
  readonly refused: string[] = [];
  readonly clients: RawKafkaClient[] = [];

  constructor(world: BrokerWorld) {
    this.world = world;
    const onRefused = (reason: string) => this.refused.push(reason);
    this.connections = new KafkaConnections({ ...this.env, onRefused });
  }

  async listen(tls?: ListenerTls, address = '127.0.0.1:0', needsSasl = false): Promise<void> {
    const { world, connections, refused } = this;
    const endpoints = () => [{ nodeId: 1, ...this.listener.address, rack: '' }];
    const config = parseSettings(kafkaSettings, world.settings);
    this.listener = await KafkaListener.listen(
      address,
      connections,
      { broker: world.broker.api, config, endpoints, needsSasl },
      {
        ...(tls === undefined ? {} : { tls }),
        onRefused: (reason, peer, detail) =>
          refused.push([`${reason} of ${peer}`, detail ?? []].flat().join(': ')),
      },
    );
    opened.push(this);
  }

  plain(): RawKafkaClient {
    return this.#client(connect(this.listener.address.port, '127.0.0.1'));
  }

  secure(name?: string): RawKafkaClient {
    const identity =
      name === undefined ? {} : { cert: pem(`${name}.crt`), key: pem(`${name}.key`) };
    const { port } = this.listener.address;
    return this.#client(
      connectTls({ host: '127.0.0.1', servername: 'localhost', port, ca, ...identity } as never),
    );
  }

  #client(socket: ReturnType<typeof connect>): RawKafkaClient {
    const client = new RawKafkaClient(socket);
    this.clients.push(client);
    return client;
  }
}

async function open(settings: { [key: string]: string } = {}, tls?: ListenerTls): Promise<Opened> {
  const one = new Opened(await BrokerWorld.open(settings));
  await one.listen(tls);
  return one;
}

const request = requestFrame(apiNamed('Metadata'), 1, 3, {
  topics: null,
  allowAutoTopicCreation: false,
});

const isServed = async (client: RawKafkaClient, port: number): Promise<void> =>
  isResponse(await client.ask(request), port);

function isResponse(frame: Buffer | null, port: number): void {
  expect(responseOf(apiNamed('Metadata'), 1, frame!)).toMatchObject({
    brokers: [{ host: '127.0.0.1', port }],
  });
}

test.each(['plain', 'secure'])('what a paused %s socket reads ahead is charged', async (kind) => {
  const self = await open({}, kind === 'secure' ? serverTls : undefined);
  const { memory } = self.world.broker.api;
  const client = self[kind]();
  await isServed(client, self.listener.address.port);
  memory.hold(0.875 * memory.limitBytes);
  const frame = Buffer.alloc(1024 ** 2);
  frame.writeInt32BE(frame.length - 4);
  client.socket.write(frame);
  await vi.waitFor(() => expect(memory.unread.usedBytes()).toBeGreaterThan(64 * 1024), 20_000);
});

test.each(['plain', 'secure'])(
  'after a turn of reading, %s sockets wait for the next',
  async (kind) => {
    const tls = kind === 'secure' ? serverTls : undefined;
    const self = await open({ 'queued.max.request.bytes': '1MiB' }, tls);
    const { port } = self.listener.address;
    const [large, small] = [self[kind](), self[kind]()];
    await isServed(small, port);
    // While memory is short, the next turn waits for a timer.
    self.world.broker.api.memory.hold(600 * 1024);
    const padded = Buffer.concat([request, Buffer.alloc(140 * 1024)]);
    padded.writeInt32BE(padded.length - 4);
    await isServed(large, port);
    const after = vi.spyOn(self.env.timers, 'after').mockReturnValue({ cancel() {} });
    await large.ask(padded);
    const served = isServed(small, port).then(() => 'served');
    expect(await Promise.race([served, sleep(200, 'waits')])).toBe('waits');
    after.mock.calls.find(([ms]) => ms === 50)[1]();
    await served;
  },
);

test('a burst that is many times the memory waits in the kernel, and no client is cut off', async () => {
  const self = await open({ 'queued.max.request.bytes': '4MiB' });
  const { port } = self.listener.address;
  const clients = Array.from({ length: 200 }, () => self.plain());
  await Promise.all(clients.map((client) => isServed(client, port)));
  const padded = Buffer.concat([request, Buffer.alloc(20 * 1024)]);
  padded.writeInt32BE(padded.length - 4);
  const three = Buffer.concat([padded, padded, padded]);
  await Promise.all(clients.map((client) => client.ask(three)));
  expect(self.refused).toEqual([]);
});

test('clients are answered in frames of their own, however they cut theirs', async () => {
  const self = await open();
  const { listener } = self;
  const client = self.plain();
  await isServed(client, listener.address.port);
  for (const byte of request) client.socket.write(Buffer.of(byte));
  expect(await client.next()).not.toBeNull();
  client.socket.write(Buffer.concat([request, request, request]));
  for (let at = 0; at < 3; at++) expect((await client.next())?.readInt32BE(4)).toBe(3);
  expect(listener.text).toBe(`127.0.0.1:${listener.address.port}`);
});

test('a client that has gone is forgotten, and gives its memory back', async () => {
  const self = await open();
  const { connections } = self;
  const client = self.plain();
  await isServed(client, self.listener.address.port);
  client.socket.write(request.subarray(0, 10));
  expect(connections.size).toBe(1);
  client.socket.resetAndDestroy();
  await expect.poll(() => connections.size).toBe(0);
  expect(self.world.broker.api.memory.usedBytes).toBe(0);
});

test('a client that resets its connection before its address is known is not served', async () => {
  const self = await open();
  const connected = vi.spyOn(self.connections, 'connected');
  const { port } = self.listener.address;
  // This process does not accept the connection while it waits for the other one.
  const client = `const s = net.connect(${port}, '127.0.0.1', () => s.write('x', () => s.resetAndDestroy()))`;
  execFileSync(process.execPath, ['-e', client]);
  await isServed(self.plain(), port);
  expect(connected.mock.calls.map(([, host]) => host)).toEqual(['127.0.0.1']);
});

test('connections that are too many are closed as they come, and others may follow', async () => {
  for (const [key, limit] of [
    ['kafka.max.connections', 'kafka.max.connections'],
    ['kafka.max.connections.per.ip', 'kafka.max.connections.per.ip'],
  ] as const) {
    const self = await open({ [key]: '2' });
    const { refused } = self;
    const { port } = self.listener.address;
    const clients = [self.plain(), self.plain()];
    for (const client of clients) await isServed(client, port);
    await self.plain().closed();
    expect(refused).toEqual([`${limit} of 127.0.0.1`]);
    clients[0]!.socket.destroy();
    await expect.poll(() => self.connections.size).toBe(1);
    await isServed(self.plain(), port);
  }
});

test('what a connection is ended for is reported', async () => {
  const self = await open();
  const { refused } = self;
  expect(await self.plain().ask(Buffer.alloc(4, 0xff))).toBeNull();
  expect(refused).toEqual(['malformed request']);
});

test('with a certificate it speaks TLS, and nothing else', async () => {
  const self = await open({}, serverTls);
  await isServed(self.secure(), self.listener.address.port);
  const plain = self.plain();
  expect((await plain.ask(request)) ?? Buffer.alloc(0)).not.toContain('127.0.0.1');
  await plain.closed();
  await isServed(self.secure(), self.listener.address.port);
});

test('with an authority every client shows a certificate of it', async () => {
  const self = await open({}, { ...serverTls, ca });
  const { port } = self.listener.address;
  await isServed(self.secure('client'), port);
  expect(await self.secure().ask(request)).toBeNull();
  expect(await self.secure('stranger').ask(request)).toBeNull();
  expect(self.connections.size).toBe(1);
  // An operator is told why they could not come in.
  await expect
    .poll(() => self.refused)
    .toEqual([
      'TLS handshake of 127.0.0.1: peer did not return a certificate',
      'TLS handshake of unknown: UNABLE_TO_VERIFY_LEAF_SIGNATURE',
    ]);
});

test('connections are limited also while they shake hands', async () => {
  const self = await open({ 'kafka.max.connections': '1' }, serverTls);
  const { refused } = self;
  const silent = self.plain();
  await new Promise((resolve) => silent.socket.once('connect', resolve));
  await self.secure().closed();
  expect(refused).toHaveLength(1);
  silent.socket.destroy();
  await expect
    .poll(async () => (await self.secure().ask(request)) !== null, { timeout: 10_000 })
    .toBe(true);
});

test('an address that is taken is refused', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await new Promise((resolve) => server.once('listening', resolve));
  const { port } = server.address() as { port: number };
  const one = new Opened(await BrokerWorld.open());
  await expect(one.listen(undefined, `127.0.0.1:${port}`)).rejects.toThrow('EADDRINUSE');
  server.close();
});

test('closing lets no one in, and lets those that are there finish', async () => {
  const self = await open();
  const { listener, connections } = self;
  await self.world.createTopic('t');
  const { port } = listener.address;
  const client = self.plain();
  await isServed(client, port);
  const fetch = requestFrame(apiNamed('Fetch'), 4, 8, {
    replicaId: -1,
    maxWaitMs: 1000,
    minBytes: 1,
    maxBytes: 100,
    isolationLevel: 0,
    topics: [
      {
        topic: 't',
        partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 100 }],
      },
    ],
  });
  client.socket.write(Buffer.concat([fetch, request]));
  // It has begun: what comes behind it waits.
  await expect.poll(() => self.world.broker.api.memory.usedBytes).toBeGreaterThan(0);
  connections.stop();
  const closing = listener.close();
  expect(await self.plain().ask(request)).toBeNull();
  await self.world.pass(2000);
  expect((await client.next())?.readInt32BE(4)).toBe(8);
  // Behind it, brokers are still told where they listen.
  isResponse(await client.next(), port);
  await closing;
  expect([client.isClosed || (await client.next()) === null, connections.size]).toEqual([true, 0]);
});

test('a SASL listener asks for no certificate, although there is an authority', async () => {
  const self = new Opened(await BrokerWorld.open());
  await self.listen({ ...serverTls, ca }, undefined, true);
  const handshake = requestFrame(apiNamed('SaslHandshake'), 1, 1, { mechanism: 'PLAIN' });
  expect(await self.secure().ask(handshake)).not.toBeNull();
  expect(await self.secure('client').ask(request)).toBeNull();
});

test('a client certificate gives its principal', async () => {
  const self = await open({}, { ...serverTls, ca });
  const as = vi.spyOn(self.world.broker.api, 'as');
  await self.secure('client').ask(request);
  expect(as.mock.calls).toMatchObject([[{ principal: 'User:CN=varve test client' }]]);
});

test('a connection over its quota is closed before the TLS handshake', async () => {
  const self = await open({}, serverTls);
  vi.spyOn(self.world.broker.api.quotas, 'charge').mockReturnValue(1);
  const client = self.secure();
  await client.closed();
  expect([client.socket.bytesRead, self.refused]).toEqual([0, ['connection_creation_rate']]);
});
