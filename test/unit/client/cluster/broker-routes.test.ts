import { expect, test } from 'vitest';
import type { Channel, ConnectOptions } from '../../../../src/base/rpc/transport.ts';
import type { ClientOptions } from '../../../../src/client/api/client.ts';
import { openClient } from '../../../../src/client/client.ts';
import { warningLogger } from '../../../../src/client/warnings.ts';
import { brokerWorld } from '../../../support/client-world.ts';
import { passwordOf, securedWorld } from '../../../support/secured-world.ts';
import { hostOf } from '../../../support/server-cluster.ts';

const BALANCER = 'balancer:1';
const toEach = [0, 1, 2].map((partition) => ({ topic: 't', partition, value: 'x' }));

/** A client that reaches only a balancer. That gives new connections to the node `entry`. */
async function outside(
  { cluster, env, run }: Awaited<ReturnType<typeof brokerWorld>>,
  options: Partial<ClientOptions> = {},
) {
  const balancer = {
    entry: 3,
    dropsHeader: false,
    addresses: [BALANCER],
    open: new Set<Channel>(),
  };
  const warnings: string[] = [];
  const connect = (address: string, settings: ConnectOptions): Channel => {
    const to = balancer.addresses.includes(address)
      ? `${hostOf(balancer.entry)}:9095`
      : 'nowhere:1';
    const channel = cluster.servers.transport.connect(to, settings);
    balancer.open.add(channel);
    return {
      unary: (path, request, limits) =>
        channel.unary(
          path,
          request,
          balancer.dropsHeader ? { ...limits, nodeId: undefined } : limits,
        ),
      stream: (path, events, routing) =>
        channel.stream(path, events, balancer.dropsHeader ? {} : routing),
      close() {
        balancer.open.delete(channel);
        return channel.close();
      },
    };
  };
  const logger = warningLogger((line) => warnings.push(line));
  const client = await run(
    openClient(
      { brokers: [BALANCER], loadBalanced: true, logger, ...options },
      { env, transport: { connect } },
    ),
  );
  return { client, balancer, warnings };
}

async function setUp(options: Partial<ClientOptions> = {}) {
  const world = await brokerWorld({ nodes: 3 });
  await world.cluster.addTopic('t', 3);
  return { ...world, ...(await outside(world, options)) };
}

test('without the option, errors name the unreachable address and the option', async () => {
  const { client, failure } = await setUp({ loadBalanced: false });
  const { message } = await failure(
    client.producer({ deliveryTimeoutMs: 10_000 }).send(toEach[1]!),
  );
  expect(message).toMatch(/not delivered.*broker 2 at 127.0.0.2:9095.*`loadBalanced`/);
});

test('a worker that reaches only some brokers warns once', async () => {
  const { client, run, pass, warnings, balancer, cluster } = await setUp({ loadBalanced: false });
  balancer.addresses.push(cluster.addresses[2]!);
  await run(client.admin().createQueue('q', { topics: ['t'] }));
  void client.queue('q').run(() => {});
  await pass(25_000);
  expect(warnings).toEqual([expect.stringContaining('`loadBalanced`')]);
});

test('advertised addresses that all lead to a balancer need no option', async () => {
  const { client, run, balancer, cluster } = await setUp({ loadBalanced: false });
  balancer.addresses.push(...cluster.addresses);
  await run(client.producer().sendBatch(toEach));
  expect(await cluster.values('t', 0)).toEqual(['x']);
});

test('a proxy that drops the header is named', async () => {
  const { client, failure, balancer } = await setUp();
  balancer.dropsHeader = true;
  const { message } = await failure(client.producer({ deliveryTimeoutMs: 3_000 }).send(toEach[0]!));
  expect(message).toContain('must pass on the header varve-node-id');
});

test.each([
  ['is cut off from the others', [hostOf(1), hostOf(2)]],
  ['hangs', [hostOf(1), hostOf(2), 'clients']],
])('the client leaves a forwarding node that %s', async (_, hosts) => {
  const { client, run, balancer, cluster } = await setUp();
  const producer = client.producer();
  await run(producer.sendBatch(toEach));
  for (const host of hosts) cluster.servers.wires.cut(hostOf(3), host);
  balancer.entry = 2;
  await run(producer.send(toEach[0]!));
  expect(await cluster.values('t', 0)).toEqual(['x', 'x']);
  await run(producer.close());
  await cluster.servers.pass(10_000);
  expect(balancer.open.size).toBeLessThanOrEqual(4);
  await run(client.close());
  expect(balancer.open.size).toBe(0);
});

test('the stop of the forwarding node takes no job from its worker', async () => {
  const { client, run, pass, balancer, cluster } = await setUp();
  await run(client.admin().createQueue('q', { topics: ['t'] }));
  await run(client.producer().send(toEach[0]!));
  const attempts: number[] = [];
  void client.queue('q').run(({ attempt }, { signal }) => {
    attempts.push(attempt);
    return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
  });
  await pass(2_000);
  balancer.entry = 2;
  await cluster.servers.stop(3);
  await pass(10_000);
  expect(attempts).toEqual([1]);
});

test('rights, quotas and the end of a login hold at the node behind', async () => {
  const world = await securedWorld({ nodes: 3 });
  const { run, admin, failure, elapsedMs } = world;
  await run(admin.createTopic({ name: 't', partitionCount: 3 }));
  const { partition } = (await run(admin.describeTopic('t'))).partitions.find(
    ({ leaderId }) => leaderId === 1,
  )!;
  await world.user('ann', { consumer: 't' });
  // The node behind the balancer learns of her later than the one that `user` logs in at.
  await world.pass(500);
  const { client } = await outside(world, { auth: passwordOf('ann') });
  const record = { topic: 't', partition, value: 'x'.repeat(100_000) };
  expect(await failure(client.producer({ idempotent: false }).send(record))).toMatchObject({
    code: 'TOPIC_AUTHORIZATION_FAILED',
  });
  await run(admin.setQuota({ user: 'ann' }, { producerByteRate: 50_000 }));
  await world.grant('ann', { producer: 't' });
  const producer = client.producer();
  const startMs = elapsedMs();
  for (let i = 0; i < 15; i++) await run(producer.send(record));
  expect(elapsedMs() - startMs).toBeGreaterThan(10_000);
  await run(admin.deleteUser('ann'));
  await world.pass(100);
  expect(await failure(producer.send(record))).toMatchObject({
    code: 'SASL_AUTHENTICATION_FAILED',
  });
});
