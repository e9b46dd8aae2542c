import { expect, test } from 'vitest';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { workMethod } from '../../src/base/rpc/api/queue-service.ts';
import { adminMethods } from '../../src/base/rpc/api/services.ts';
import { GrpcTransport } from '../../src/base/rpc/grpc/grpc-transport.ts';
import { call, HandlerTable } from '../../src/base/rpc/method.ts';
import { RpcCode } from '../../src/base/rpc/transport.ts';
import { connect } from '../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { command } from '../support/command.ts';
import {
  checkEveryFeature,
  FEW_SHARDS,
  finishEveryFeature,
  useEveryFeature,
  valuesOf,
} from '../support/every-feature.ts';
import { roomyListener } from '../support/listen-options.ts';
import { tcpBalancer, workThroughKills } from '../support/one-address.ts';
import { freePort } from '../support/ports.ts';

const addressesOf = ({ nodes }: ClusterProcesses) =>
  Array.from(nodes.values(), ({ address }) => address);
const advertising = (address: string) => [
  ...LONG_SESSIONS,
  ...FEW_SHARDS,
  '--set',
  `grpc.advertised.listener=${address}`,
];

test('all features, backups and restores work through a balancer, with killed nodes', {
  timeout: 300_000,
}, async () => {
  await using cluster = await ClusterProcesses.prepared();
  for (const id of [1, 2, 3])
    await cluster.add(id, ...advertising(`127.0.0.1:${await freePort()}`));
  await cluster.start(1, 2, 3);
  using balancer = await tcpBalancer(() => addressesOf(cluster));
  const varve = (...args: string[]) => command([...args, '--brokers', balancer.address]);
  expect((await varve('cluster', 'health')).stderr).toContain('--load-balanced');
  expect(await varve('cluster', 'health', '--load-balanced')).toMatchObject({ code: 0 });
  await using client = await connect({ brokers: [balancer.address], loadBalanced: true });
  await useEveryFeature(client);
  await checkEveryFeature(client);
  await finishEveryFeature(client);
  await workThroughKills(cluster, client);

  const folder = `${cluster.folder.path}/backups`;
  const before = await valuesOf(client, 'out');
  expect(await varve('backup', 'create', folder, '--load-balanced')).toMatchObject({ code: 0 });
  await client.admin().deleteTopic('out', { purge: true });
  expect(
    await varve('backup', 'restore', folder, '--topic', 'out', '--load-balanced'),
  ).toMatchObject({ code: 0 });
  expect((await valuesOf(client, 'out')).sort()).toEqual(before.sort());
});

test('the relay carries thousands of streams, outlasts their resets, and takes large messages', async () => {
  await using cluster = await ClusterProcesses.started(
    [1, 2],
    ...LONG_SESSIONS,
    '--set',
    `grpc.message.max.bytes=${48 << 20}`,
  );
  await using client = await cluster.connect(1);
  await until(
    'node 1 knows both',
    async () => (await client.admin().describeCluster()).brokers.length === 2,
  );
  const transport = new GrpcTransport({ onUnexpectedError: expect.unreachable }, nodeEnv());
  const channels = Array.from({ length: 26 }, () =>
    transport.connect(cluster.node(1).address, { maxMessageBytes: 1 << 20 }),
  );
  const limits = { timeoutMs: 30_000, nodeId: 2 };
  const { getCapabilities } = adminMethods;
  const closes: string[] = [];
  const events = {
    onMessage() {},
    onDrain() {},
    onEnd() {},
    onClose: ({ message }) => closes.push(message),
  };
  for (const channel of channels) {
    await call(channel, getCapabilities, {}, limits);
    for (let i = 0; i < 90; i++) channel.stream(workMethod.path, events, limits);
    expect((await call(channel, getCapabilities, {}, limits)).nodeId).toBe(2);
  }
  expect(closes).toEqual([]);
  const last = channels.pop()!;
  await Promise.all(channels.map((channel) => channel.close()));
  // Only the handler at node 2 finds that these zeros are no request.
  const closed = Promise.withResolvers();
  last
    .stream(workMethod.path, { ...events, onClose: closed.resolve }, limits)
    .send(new Uint8Array(44 << 20));
  expect(await closed.promise).toMatchObject({
    code: RpcCode.INVALID_ARGUMENT,
    message: expect.stringContaining('malformed'),
  });
  expect(closes).toHaveLength(25 * 90);
  await last.close();
});

test('a paused stream to another node reads only its window ahead', async () => {
  const transport = new GrpcTransport({ onUnexpectedError: expect.unreachable }, nodeEnv());
  const quiet = { onMessage() {}, onDrain() {}, onEnd() {}, onClose() {} };
  const table = new HandlerTable();
  let [sent, received] = [0, 0];
  table.unary.set('/Test/Echo', async (request) => request);
  table.streams.set('/Test/Flood', (stream) => {
    const next = () => ++sent <= 30 && stream.sendPieces([new Uint8Array(2 << 20)], next);
    next();
    return quiet;
  });
  const listener = await transport.listen('127.0.0.1:0', table, roomyListener);
  const channel = transport.connect(listener.address, roomyListener);
  const onMessage = () => ++received === 1 && stream.pause();
  const stream = channel.stream('/Test/Flood', { ...quiet, onMessage });
  for (let i = 0; i < 200; i++)
    await channel.unary('/Test/Echo', new Uint8Array(), { timeoutMs: 30_000 });
  expect(sent).toBeLessThan(10);
  stream.resume();
  await until('all have arrived', () => received === 30);
  await channel.close();
  await listener.close(0);
});
