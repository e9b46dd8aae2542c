import { expect, test } from 'vitest';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { HandlerTable } from '../../../../src/base/rpc/method.ts';
import { type MessageStream, RpcCode, type RpcStatus } from '../../../../src/base/rpc/transport.ts';
import { silentLogger as logger } from '../../../../src/base/telemetry/logger.ts';
import { Forwarder } from '../../../../src/server/peers/forwarder.ts';
import { NodeRoutes } from '../../../../src/server/peers/node-routes.ts';
import { InProcessTransport } from '../../../support/in-process-transport.ts';
import { memoryOf } from '../../../support/listen-options.ts';
import { ServerCluster } from '../../../support/server-cluster.ts';

const MIB = 1 << 20;
const PATH = '/varve.v1.Later/Stream';
const ANN = { principal: 'User:ann', clientId: 'shop', host: '192.0.2.1' };

/** One end of a stream. It sends `left` messages as fast as the stream takes them. */
class End {
  stream!: MessageStream;
  left = 0;
  received = 0;
  hasEnded = false;
  status: RpcStatus | undefined;
  send(count: number): void {
    this.left = count;
    this.onDrain();
  }
  onDrain(): void {
    while (this.left > 0) {
      this.left--;
      if (!this.stream.send(new Uint8Array(MIB))) return;
    }
  }
  onMessage = () => void this.received++;
  onEnd(): void {
    this.hasEnded = true;
  }
  onClose(status: RpcStatus): void {
    this.status = status;
  }
}

/** A stream from a client through node 1 to node 2. */
async function forwarded({ nodeId = 2, budgetBytes = 64 * MIB } = {}) {
  const cluster = new ServerCluster(1, []);
  const { env } = cluster.clients;
  const [client, node] = [new End(), new End()];
  const callers: unknown[] = [];
  const watchers = new Set<(reason: ApiError) => void>();
  const handlers = new HandlerTable();
  handlers.admit = () => ({
    ...ANN,
    whyEnded: () => undefined,
    watch: (onEnd) => {
      watchers.add(onEnd);
      return () => watchers.delete(onEnd);
    },
  });
  handlers.streams.set(PATH, (stream, { caller }) => {
    callers.push(caller);
    node.stream = stream;
    return node;
  });
  const limits = { maxMessageBytes: MIB };
  const broker = { nodeId: 2, image: { brokers: new Map() } } as never;
  const routes = new NodeRoutes({ ...limits, env, logger, broker, handlers, peers: undefined });
  const memory = memoryOf(budgetBytes);
  const forwarder = new Forwarder({ nodeId: 1, routes, timers: env.timers, memory });
  const transport = new InProcessTransport({ onUnexpectedError: expect.unreachable }, env.timers);
  await transport.listen('one:1', forwarder.around(handlers), limits);
  client.stream = transport
    .connect('one:1', limits)
    .stream(PATH, client, { nodeId, onBehalfOf: 'principal=User:root' });
  const pass = (ms = 100) => cluster.pass(ms);
  await pass();
  return { client, node, callers, watchers, memory, forwarder, pass };
}

test('the other node sees the caller who has logged in, and that it has gone', async () => {
  const { client, node, callers, watchers, pass } = await forwarded();
  expect(callers).toMatchObject([ANN]);
  client.stream.fail({ code: RpcCode.CANCELLED, message: '' });
  await pass();
  expect([node.status?.code, node.hasEnded, watchers.size]).toEqual([RpcCode.CANCELLED, false, 0]);
});

test.each([
  ['client', 'node'],
  ['node', 'client'],
] as const)('the %s waits for a slow %s', async (from, to) => {
  const { [from]: sender, [to]: reader, memory, pass } = await forwarded();
  reader.stream.pause();
  sender.send(30);
  await pass();
  expect(sender.left).toBeGreaterThan(20);
  reader.stream.resume();
  await pass();
  expect([reader.received, memory.usedBytes]).toEqual([30, 0]);
});

test('requests that wait count in the memory budget', async () => {
  const { client, node, pass } = await forwarded({ budgetBytes: MIB / 2 });
  node.stream.pause();
  client.send(30);
  await pass();
  expect(client.status?.errorCode).toBe(Errors.BROKER_OVERLOADED.code);
});

test('nothing passes after the login has ended, and both streams end', async () => {
  const { client, node, watchers, pass } = await forwarded();
  for (const end of watchers) end(new ApiError(Errors.LOGIN_EXPIRED));
  client.send(1);
  node.send(1);
  await pass(3_000);
  expect(client).toMatchObject({ received: 0, status: { errorCode: Errors.LOGIN_EXPIRED.code } });
  expect(node).toMatchObject({ received: 0, hasEnded: true, status: { code: RpcCode.CANCELLED } });
});

test('a stop lets the other node answer first', async () => {
  const { client, node, forwarder, pass } = await forwarded();
  forwarder.stop();
  await pass();
  expect(node.hasEnded).toBe(true);
  node.send(1);
  node.stream.end();
  await pass();
  expect(client).toMatchObject({ received: 1, status: { errorCode: Errors.BROKER_STOPPING.code } });
});

test.each([
  [7, RpcCode.UNAVAILABLE, 'node 1 cannot forward to node 7: node 7 is not in service'],
  [
    -1,
    RpcCode.INVALID_ARGUMENT,
    'the header varve-node-id must be the id of a node, such as 1, not "-1"',
  ],
])('a stream for node %i is refused', async (nodeId, code, message) => {
  expect((await forwarded({ nodeId })).client.status).toMatchObject({ code, message });
});

test('a client whose node cannot be reached from here is told to leave', async () => {
  expect((await forwarded({ nodeId: 7 })).client.status).toMatchObject({ reason: 'other-node' });
});
