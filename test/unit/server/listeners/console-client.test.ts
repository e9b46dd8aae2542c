import { expect, test } from 'vitest';
import { adminMethods } from '../../../../src/rpc/api/services.ts';
import { call } from '../../../../src/rpc/method.ts';
import { NodeChannels } from '../../../../src/rpc/node-channels.ts';
import {
  openConsoleClient,
  type ServingNode,
} from '../../../../src/server/listeners/console-client.ts';
import { silentLogger as logger } from '../../../../src/telemetry/logger.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

test('reaches another broker through its peer port, which ordinary clients cannot use', async () => {
  const cluster = await ServerCluster.started(1, [1, 2]);
  const peersAt = (port: number) =>
    new NodeChannels(
      cluster.transport,
      { maxMessageBytes: 1 << 20 },
      (id) => `${hostOf(id)}:${port}`,
    );
  const brokers = new Map([[2, { nodeId: 2, host: 'outside.test', port: 1, state: 'active' }]]);
  const open = (peers: NodeChannels, address: string) => {
    const node = { broker: { nodeId: 1, image: { brokers } }, peers } as unknown as ServingNode;
    const caller = { principal: 'User:ANONYMOUS', host: '::1', isPolling: false };
    const { env } = cluster.clients;
    return cluster.run(openConsoleClient(node, { env, logger }, caller, address));
  };
  const peers = peersAt(9093);
  const client = await open(peers, 'outside.test:1');
  expect((await cluster.run(client.admin().capabilities())).nodeId).toBe(2);
  await expect(open(peers, 'gone.test:1')).rejects.toThrow('no broker can be reached');
  // The public port lacks the relay, as the peer port of an older broker does.
  await expect(open(peersAt(9095), 'outside.test:1')).rejects.toThrow('too old for the console');
  const plain = call(peers.to(2 as never)!, adminMethods.listTopics, {}, { timeoutMs: 1_000 });
  await expect(cluster.run(plain)).rejects.toMatchObject({ status: { code: 12 } });
});
