import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { expect, test } from 'vitest';
import { kafkaSettings } from '../../../../src/api/kafka/kafka-config.ts';
import { parseSettings } from '../../../../src/base/config/parse-settings.ts';
import { memoryEnv } from '../../../../src/base/env/memory-env.ts';
import type { Env } from '../../../../src/base/env/ports.ts';
import type { KafkaListenerPlan } from '../../../../src/server/listeners/kafka-listeners.ts';
import { KafkaServer } from '../../../../src/server/listeners/kafka-server.ts';
import { HeldTimers } from '../../../support/held-timers.ts';
import { apiNamed, requestFrame, responseOf } from '../../../support/kafka-requests.ts';
import { RawKafkaClient } from '../../../support/raw-kafka.ts';
import { BrokerWorld } from '../../core/broker/broker-world.ts';

const pem = (name: string): Uint8Array =>
  readFileSync(new URL(`../../../fixtures/tls/${name}`, import.meta.url));
const tls = { cert: pem('server.crt'), key: pem('server.key') };

const planOf = (name: string, more: Partial<KafkaListenerPlan> = {}): KafkaListenerPlan => ({
  name,
  address: '127.0.0.1:0',
  advertised: null,
  isTls: false,
  ...more,
});

async function open(
  plans: readonly KafkaListenerPlan[],
  env: Partial<Env> = {},
  world: BrokerWorld = new BrokerWorld(),
): Promise<KafkaServer> {
  await world.load();
  const config = parseSettings(kafkaSettings, world.settings);
  const deps = { env: { ...memoryEnv(), ...env }, broker: world.broker.api, config };
  const server = await KafkaServer.open(plans, tls, { ...deps, onRefused: () => {} });
  await world.run(world.register('only', { listeners: server.advertised, rack: 'r1' }));
  server.begin();
  return server;
}

const portOf = (address: string): number => Number(address.split(':')[1]);

const request = requestFrame(apiNamed('Metadata'), 1, 3, {
  topics: null,
  allowAutoTopicCreation: false,
});

async function brokersSeenBy(client: RawKafkaClient): Promise<unknown> {
  const frame = await client.ask(request);
  client.socket.destroy();
  return responseOf(apiNamed('Metadata'), 1, frame!)['brokers'];
}

test('clients of each listener are told the address of that listener', async () => {
  const advertised = { host: 'broker.example', port: 29_092 };
  const server = await open([
    planOf('A'),
    planOf('B', { advertised }),
    planOf('C', { isTls: true }),
  ]);
  const [a, b, c] = server.addresses.map(portOf) as [number, number, number];
  const node = { nodeId: 1, rack: 'r1' };
  expect(await brokersSeenBy(new RawKafkaClient(connect(a, '127.0.0.1')))).toEqual([
    { ...node, host: '127.0.0.1', port: a },
  ]);
  expect(await brokersSeenBy(new RawKafkaClient(connect(b, '127.0.0.1')))).toEqual([
    { ...node, ...advertised },
  ]);
  const secure = connectTls({ host: 'localhost', port: c, ca: Buffer.from(pem('ca.crt')) });
  expect(await brokersSeenBy(new RawKafkaClient(secure))).toMatchObject([{ port: c }]);
  await server.close(1000);
});

test('one listener that cannot be opened leaves none open', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await new Promise((resolve) => server.once('listening', resolve));
  const { port: taken } = server.address() as { port: number };
  const free = createServer().listen(0, '127.0.0.1');
  await new Promise((resolve) => free.once('listening', resolve));
  const { port } = free.address() as { port: number };
  await new Promise((resolve) => free.close(resolve));
  const plans = [port, taken].map((each) => planOf(`P${each}`, { address: `127.0.0.1:${each}` }));
  await expect(open(plans)).rejects.toThrow(
    / is in use by another process; choose another one, such as .*, by --set kafka.listeners=/,
  );
  const client = new RawKafkaClient(connect(port, '127.0.0.1'));
  expect(await client.ask(request)).toBeNull();
  server.close();
});

test('closing ends what does nothing at once, and cuts what takes too long', async () => {
  const world = new BrokerWorld();
  const timers = new HeldTimers(300);
  const server = await open([planOf('A')], { timers }, world);
  const port = portOf(server.addresses[0]!);
  const idle = new RawKafkaClient(connect(port, '127.0.0.1'));
  expect(await idle.ask(request)).not.toBeNull();
  const { memory } = world.broker.api;
  expect(memory.usedBytes).toBe(0);
  const waiting = new RawKafkaClient(connect(port, '127.0.0.1'));
  // On the time of the broker, which stands still, this is never answered.
  const unanswered = requestFrame(apiNamed('InitProducerId'), 0, 5, {
    transactionalId: null,
    transactionTimeoutMs: 0,
  });
  waiting.socket.write(unanswered);
  await expect.poll(() => memory.usedBytes).toBeGreaterThan(0);
  const closed = server.close(300);
  await idle.closed();
  expect(waiting.isClosed).toBe(false);
  timers.fire();
  await closed;
  await waiting.closed();
});

test('who connects before the broker is in service waits, and is told of it then', async () => {
  const world = new BrokerWorld();
  await world.load();
  const config = parseSettings(kafkaSettings, world.settings);
  const deps = { env: memoryEnv(), broker: world.broker.api, config, onRefused: () => {} };
  const server = await KafkaServer.open([planOf('A')], undefined, deps);
  const port = portOf(server.addresses[0]!);
  expect(server.advertised).toEqual([
    { name: 'A', host: '127.0.0.1', port, securityProtocol: 'PLAINTEXT' },
  ]);
  const early = new RawKafkaClient(connect(port, '127.0.0.1'));
  const told = brokersSeenBy(early);
  await new Promise((resolve) => setTimeout(resolve, 50));
  await world.run(world.register('only', { listeners: server.advertised }));
  server.begin();
  expect(await told).toMatchObject([{ nodeId: 1, port }]);
  await server.close(0);
});
