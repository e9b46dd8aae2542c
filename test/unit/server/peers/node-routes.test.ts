import '../../../../src/client/client.ts';
import { expect, test } from 'vitest';
import { fetchMethod } from '../../../../src/base/rpc/api/log-service.ts';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import { call, HandlerTable } from '../../../../src/base/rpc/method.ts';
import { NodeChannels } from '../../../../src/base/rpc/node-channels.ts';
import { silentLogger as logger } from '../../../../src/base/telemetry/logger.ts';
import { NodeRoutes, routeTo } from '../../../../src/server/peers/node-routes.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';
import { Recorder } from '../../base/rpc/transport-world.ts';

test('reaches another broker through its peer port, which ordinary clients cannot use', async () => {
  const cluster = await ServerCluster.started(1, [1, 2]);
  const peersAt = (port: number) =>
    new NodeChannels(
      { maxMessageBytes: 1 << 20 },
      {
        transport: cluster.transport,
        clock: cluster.clients.env.clock,
        clusterId: () => cluster.node(1).server!.clusterId,
        addressOf: (id) => `${hostOf(id)}:${port}`,
      },
    );
  const brokers = new Map([[2, { nodeId: 2, host: 'outside.test', port: 1, state: 'active' }]]);
  const caller = { principal: 'User:ANONYMOUS', host: '::1', clientId: '' };
  const routesOver = (peers: NodeChannels) =>
    new NodeRoutes({
      env: cluster.clients.env,
      logger,
      broker: { nodeId: 1, image: { brokers } } as never,
      handlers: new HandlerTable(),
      maxMessageBytes: 1 << 20,
      peers,
    });
  const open = (peers: NodeChannels, id: number) =>
    cluster.run(routesOver(peers).openClient(caller, { brokers: [routeTo(id)] }));
  const peers = peersAt(9093);
  const client = await open(peers, 2);
  expect((await cluster.run(client.admin().capabilities())).nodeId).toBe(2);
  await expect(open(peers, 3)).rejects.toThrow('node 3 is not in service');
  const unknown = routesOver(peers)
    .to(2, caller)
    .unary('/varve.v1.New/Call', new Uint8Array(), { timeoutMs: 1_000 });
  await expect(cluster.run(unknown)).rejects.toThrow('does not know the method /varve.v1.New/Call');
  const plain = call(peers.to(2 as never)!, adminMethods.listTopics, {}, { timeoutMs: 1_000 });
  await expect(cluster.run(plain)).rejects.toMatchObject({ status: { code: 12 } });
});

test('calls and streams end when their node hangs and drops out of service', async () => {
  const cluster = await ServerCluster.started(1, [1, 2, 3]);
  const caller = { principal: 'User:ANONYMOUS', host: '::1', clientId: '' };
  const route = cluster.node(1).server.routes!.to(3, caller);
  const stream = new Recorder();
  route.stream(fetchMethod.path, stream);
  await cluster.pass(20_000);
  expect(stream.closes).toEqual([]);
  for (const other of [1, 2]) cluster.wires.cut(hostOf(3), hostOf(other));
  const gone = { code: 14, message: 'node 3 is not in service' };
  const response = call(route, adminMethods.listTopics, {}, { timeoutMs: 3_600_000 });
  await expect(cluster.run(response)).rejects.toMatchObject({ status: gone });
  await cluster.pass(10);
  expect(stream.closes).toMatchObject([gone]);
});

test('the members of a node share streams', async () => {
  const cluster = await ServerCluster.started(1, [1]);
  const limits = { maxMessageBytes: 1 << 20 };
  const channel = cluster.transport.connect(`${hostOf(1)}:9093`, limits);
  const opened = [];
  const counting = {
    unary: (...given) => channel.unary(...given),
    stream: (path, ...given) => {
      opened.push(path.replace('/varve.internal.relay.', ''));
      return channel.stream(path, ...given);
    },
  };
  const { image } = cluster.node(1).server.broker;
  const routes = new NodeRoutes({
    env: cluster.clients.env,
    logger,
    broker: { nodeId: 9, image } as never,
    handlers: new HandlerTable(),
    ...limits,
    peers: { to: () => counting } as never,
  });
  const caller = { principal: 'User:ANONYMOUS', host: '::1', clientId: '' };
  const client = await cluster.run(routes.openClient(caller, { brokers: [routeTo(1)] }));
  await cluster.run(client.admin().createTopic({ name: 't', partitionCount: 1 }));
  await cluster.run(client.producer({ value: 'string' }).send({ topic: 't', value: 'x' }));
  opened.length = 0;
  const firsts = ['a', 'b', 'c'].map((group) =>
    client
      .consumer({ group, topics: ['t'], value: 'string' })
      [Symbol.asyncIterator]()
      .next(),
  );
  const values = (await cluster.run(Promise.all(firsts))).map(({ value }) => value.value);
  expect(values).toEqual(['x', 'x', 'x']);
  expect(opened.sort()).toEqual(['Relay/Carry', 'Relay/Carry']);
});
