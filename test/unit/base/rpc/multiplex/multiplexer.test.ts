import { afterEach, describe, expect, test } from 'vitest';
import { nodeEnv } from '../../../../../src/base/env/node-env.ts';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { rpcStatusOfError } from '../../../../../src/base/rpc/error-message.ts';
import { GrpcTransport } from '../../../../../src/base/rpc/grpc/grpc-transport.ts';
import { demultiplex, Multiplexer } from '../../../../../src/base/rpc/multiplex/multiplexer.ts';
import { RpcCode } from '../../../../../src/base/rpc/transport.ts';
import { InProcessTransport } from '../../../../support/in-process-transport.ts';
import { streamContract } from '../stream-contract.ts';
import {
  bytes,
  MAX_MESSAGE_BYTES,
  nextTurn,
  openWorld,
  Recorder,
  STREAM,
  until,
} from '../transport-world.ts';

const CARRIER = '/test.Service/Carry';
const env = nodeEnv();

/** A transport whose streams all go through one carrier. `wires` gets the server's carriers. */
const multiplexing =
  (Transport, wires = []) =>
  (reportUnexpected) => {
    const options = { onUnexpectedError: reportUnexpected };
    const transport = new Transport(options, Transport === GrpcTransport ? env : env.timers);
    const deps = { timers: env.timers, reportUnexpected, maxMessageBytes: MAX_MESSAGE_BYTES };
    return {
      listen(address, { unary, streams }, limits) {
        const carry = (wire, context) => {
          wires.push({ wire, context });
          return demultiplex(wire, context, streams, deps);
        };
        return transport.listen(address, { unary, streams: new Map([[CARRIER, carry]]) }, limits);
      },
      connect(address, limits) {
        const channel = transport.connect(address, limits);
        const multiplexer = new Multiplexer(channel, CARRIER, deps);
        return { stream: (...given) => multiplexer.stream(...given), close: () => channel.close() };
      },
    };
  };

describe.for([
  { kind: 'gRPC', Transport: GrpcTransport },
  { kind: 'in-process', Transport: InProcessTransport },
])('streams inside one $kind stream', ({ Transport }) => {
  streamContract(multiplexing(Transport), { isCarried: true });

  const worlds = [];
  afterEach(async () => {
    for (const world of worlds.splice(0)) await world.closeAll();
  });

  async function openStreams(count) {
    const wires = [];
    const world = await openWorld(multiplexing(Transport, wires), (side) => {
      side.react = (message) => side.stream.send(message);
    });
    worlds.push(world);
    const open = (at) => {
      const client = new Recorder();
      return { client, stream: world.channel.stream(STREAM, client, { onBehalfOf: `user ${at}` }) };
    };
    const clients = Array.from({ length: count }, (_, at) => open(at));
    await until(() => world.streams.length === count);
    return { clients, servers: [...world.streams], wires, open };
  }

  test('keep their callers and messages apart', async () => {
    const { clients, servers, wires } = await openStreams(200);
    for (const [at, { stream }] of clients.entries()) stream.send(bytes(at));
    await until(() => clients.every(({ client }) => client.messages.length > 0));
    expect(clients.map(({ client }) => client.messages)).toEqual(
      clients.map((_, at) => [bytes(at)]),
    );
    expect(servers.map(({ context }) => context.onBehalfOf)).toEqual(
      clients.map((_, at) => `user ${at}`),
    );
    expect(wires).toHaveLength(1);
  });

  test('go on beside one that is paused, sends too much, or sends too large a message', async () => {
    const { clients, servers } = await openStreams(4);
    const [paused, flooding, large, healthy] = clients;
    for (const server of servers.slice(0, 2)) server.stream.pause();
    paused.stream.send(bytes(1));
    for (let i = 0; i < 30; i++) flooding.stream.send(new Uint8Array(100_000));
    large.stream.send(new Uint8Array(MAX_MESSAGE_BYTES));
    healthy.stream.send(bytes(2));
    await until(() => healthy.client.messages.length > 0);
    expect((await flooding.client.closed()).errorCode).toBe(Errors.BROKER_OVERLOADED.code);
    expect((await large.client.closed()).code).toBe(RpcCode.RESOURCE_EXHAUSTED);
    expect(paused.client.messages).toEqual([]);
    servers[0].stream.resume();
    await until(() => paused.client.messages.length > 0);
  });

  test('go on beside one whose error is longer than any message', async () => {
    const { clients, servers } = await openStreams(2);
    servers[0].stream.fail({ code: RpcCode.ABORTED, message: 'x'.repeat(2 * MAX_MESSAGE_BYTES) });
    expect((await clients[0].client.closed()).code).toBe(RpcCode.ABORTED);
    clients[1].stream.send(bytes(1));
    await until(() => clients[1].client.messages.length > 0);
  });

  test('all wait for a full carrier, and all hear when it has room', async () => {
    const { clients, servers } = await openStreams(2);
    while (servers[0].stream.send(new Uint8Array(500_000)));
    expect(servers[1].stream.send(bytes(1))).toBe(false);
    await until(() => servers.every(({ drains }) => drains === 1));
    await until(() => clients[1].client.messages.length === 1);
  });

  test('break with their carrier, and may try again on a new one', async () => {
    const { clients, servers, wires, open } = await openStreams(2);
    wires[0].wire.fail(rpcStatusOfError(Errors.SLOW_READER, 'too slow'));
    for (const { client } of clients)
      expect(await client.closed()).toEqual({ code: RpcCode.UNAVAILABLE, message: 'too slow' });
    for (const server of servers) {
      expect((await server.closed()).code).toBe(RpcCode.CANCELLED);
      expect(server.told).toEqual(['close']);
    }
    const next = open(2);
    next.stream.send(bytes(1));
    await until(() => next.client.messages.length > 0);
    expect(wires).toHaveLength(2);
  });

  test('end their carrier with the last of them', async () => {
    const { clients, servers, wires } = await openStreams(2);
    servers[0].stream.end();
    await clients[0].client.closed();
    await nextTurn();
    expect(wires[0].context.signal.aborted).toBe(false);
    servers[1].stream.end();
    await until(() => wires[0].context.signal.aborted);
  });
});
