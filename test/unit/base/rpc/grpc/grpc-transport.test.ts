import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { GrpcTransport } from '../../../../../src/base/rpc/grpc/grpc-transport.ts';
import { collectGarbage } from '../../../../support/collect-garbage.ts';
import { callContract } from '../call-contract.ts';
import { streamContract } from '../stream-contract.ts';
import { bytes, connectOptions, Recorder, STREAM, until } from '../transport-world.ts';
import { clock, closeOpened, echo, openGrpc, timers } from './grpc-world.ts';

describe('the gRPC transport', () => {
  const makeTransport = (onUnexpectedError: (error: unknown) => void) =>
    new GrpcTransport({ onUnexpectedError }, { clock, timers });
  callContract(makeTransport);
  streamContract(makeTransport);
});

afterEach(closeOpened);

test('a closed HTTP/2 stream does not keep its call in memory', async () => {
  const kept = [];
  const keep = ({ stream }) => kept.push(stream);
  subscribe('http2.server.stream.created', keep);
  onTestFinished(() => void unsubscribe('http2.server.stream.created', keep));
  const { connect, streams } = await openGrpc();
  connect().stream(STREAM, new Recorder());
  await until(() => streams.length > 0);
  streams[0].stream.end();
  await streams[0].closed();
  const call = new WeakRef(streams.pop().stream);
  await expect
    .poll(() => {
      collectGarbage();
      return call.deref() !== undefined;
    })
    .toBe(false);
  expect(kept).toHaveLength(1);
});

describe('addresses', () => {
  test('may be IPv6, for listening, connecting and as the peer', async () => {
    const { listener, connect, streams } = await openGrpc({}, { address: '[::1]:0' });
    expect(listener.address).toMatch(/^\[::1\]:[1-9]\d*$/);
    const channel = connect();
    expect(await echo(channel)).toEqual(bytes(1));
    channel.stream(STREAM, new Recorder());
    await until(() => streams.length > 0);
    expect(streams[0]!.context.peer).toMatch(/^\[::1\]:\d+$/);
  });

  test('that are none are refused at once', async () => {
    const { transport } = await openGrpc();
    expect(() => transport.connect('unix:/tmp/socket', connectOptions)).toThrow(/not HOST:PORT/);
  });
});
