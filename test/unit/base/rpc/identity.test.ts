import { afterEach, expect, test } from 'vitest';
import { GrpcTransport } from '../../../../src/base/rpc/grpc/grpc-transport.ts';
import { CheckedChannel, checkIdentity } from '../../../../src/base/rpc/identity.ts';
import { HandlerTable } from '../../../../src/base/rpc/method.ts';
import { type CallHeaders, RpcCode } from '../../../../src/base/rpc/transport.ts';
import { clock, closeOpened, opened, timers } from './grpc/grpc-world.ts';
import {
  bytes,
  connectOptions,
  failure,
  listenOptions,
  options,
  Recorder,
  STREAM,
  unaryPath,
  until,
} from './transport-world.ts';

afterEach(closeOpened);

const ECHO = unaryPath('Echo');
/** The setting `cluster.id` takes any text. */
const OWN = { clusterId: 'bücher 100%', nodeId: 2 };

async function calling(meant: CallHeaders) {
  const seen = { served: 0, connections: 0, refusals: [] as string[], nowMs: 0 };
  const table = new HandlerTable();
  table.admit = (call) => void checkIdentity(OWN, call, (limit) => seen.refusals.push(limit));
  table.unary.set(ECHO, async (request) => {
    seen.served++;
    return request;
  });
  table.streams.set(STREAM, () => {
    seen.served++;
    return new Recorder();
  });
  const transport = new GrpcTransport({ onUnexpectedError: expect.unreachable }, { clock, timers });
  const listener = await transport.listen('127.0.0.1:0', table, listenOptions);
  const connect = () => {
    seen.connections++;
    return transport.connect(listener.address, { ...connectOptions, headers: () => meant });
  };
  const channel = new CheckedChannel(connect, { monotonicMs: () => seen.nowMs });
  opened.push({ close: () => listener.close(0) }, channel);
  return { seen, channel, echo: () => channel.unary(ECHO, bytes(1), options) };
}

test.each([{}, { clusterId: '' }, { clusterId: OWN.clusterId, peerId: '2' }])(
  'a call that is meant for %j is served',
  async (meant) => {
    const { seen, echo } = await calling(meant);
    expect([await echo(), await echo()]).toEqual([bytes(1), bytes(1)]);
    expect(seen.connections).toBe(1);
  },
);

test.each([
  [
    { clusterId: 'shop', peerId: '2' },
    {
      message: 'the address leads to cluster bücher 100%, not to cluster shop',
      otherClusterId: OWN.clusterId,
    },
  ],
  [
    { clusterId: OWN.clusterId, peerId: '3' },
    { message: 'the address leads to node 2, not to node 3' },
  ],
])('calls and streams that are meant for %j fail as if never sent', async (meant, found) => {
  const { seen, channel, echo } = await calling(meant);
  const status = { code: RpcCode.UNAVAILABLE, neverSent: true, ...found };
  expect(await failure(echo())).toEqual(status);
  const caller = new Recorder();
  channel.stream(STREAM, caller).send(bytes(1));
  await until(() => caller.closes.length > 0);
  expect(caller.closes).toEqual([status]);
  expect(seen).toMatchObject({ served: 0, refusals: ['wrong address', 'wrong address'] });
});

test('a refusal costs the connection, but not each of many at once', async () => {
  const { seen, echo } = await calling({ peerId: '3' });
  for (let calls = 0; calls < 5; calls++) await failure(echo());
  expect(seen.connections).toBe(2);
  seen.nowMs += 1_000;
  for (let calls = 0; calls < 5; calls++) await failure(echo());
  expect(seen.connections).toBe(3);
});
