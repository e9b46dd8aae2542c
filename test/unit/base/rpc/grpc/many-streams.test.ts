import { afterEach, expect, test } from 'vitest';
import { errorOfRpcStatus } from '../../../../../src/base/rpc/error-message.ts';
import { RpcCode } from '../../../../../src/base/rpc/transport.ts';
import { bytes, connectOptions, Recorder, STREAM, until } from '../transport-world.ts';
import { closeOpened, echo, hurried, opened, openGrpc } from './grpc-world.ts';

afterEach(closeOpened);

const open = (channel, count) =>
  Array.from({ length: count }, () => {
    const events = new Recorder();
    const stream = channel.stream(STREAM, events);
    stream.send(bytes(1));
    return { events, stream };
  });

test('streams beyond the limit of a connection get further ones, which close when unused', async () => {
  const { connect, listener, streams } = await openGrpc({}, { ownTimers: hurried(10_000) });
  const channel = connect();
  const all = open(channel, 250);
  await until(() => streams.length === 250);
  expect(await echo(channel)).toEqual(bytes(1));
  expect(listener.connectionCount).toBe(3);
  for (const { stream } of all.slice(1)) stream.fail({ code: RpcCode.CANCELLED, message: '' });
  await until(() => listener.connectionCount === 1);
  expect(all[0].events.closes).toEqual([]);
});

test('a peer that takes more streams gets one connection', async () => {
  const { connect, listener, streams } = await openGrpc({ maxStreamsPerConnection: 1000 });
  const channel = connect();
  await echo(channel);
  open(channel, 150);
  await until(() => streams.length === 150);
  expect(listener.connectionCount).toBe(1);
});

test('streams that a new connection turns out not to take fail, and can be opened again', async () => {
  const { connect, streams } = await openGrpc({ maxStreamsPerConnection: 3 });
  const channel = connect();
  const surplus = open(channel, 8).slice(3);
  for (const { events } of surplus)
    expect(errorOfRpcStatus(await events.closed()).retriable).toBe(true);
  open(channel, 5);
  await until(() => streams.length === 8);
});

test('the stream that is one too many is refused for good, and calls go on', async () => {
  const { connect, streams } = await openGrpc({ maxStreamsPerConnection: 2 });
  const channel = connect();
  await echo(channel);
  const all = open(channel, 61);
  const status = await all[60].events.closed();
  expect(errorOfRpcStatus(status)).toMatchObject({ name: 'TOO_MANY_STREAMS', retriable: false });
  expect(status.message).toContain('at most 60 streams');
  const responses = await Promise.all([1, 2, 3, 4, 5].map(() => echo(channel)));
  expect(responses).toEqual([...Array(4).fill(bytes(1)), RpcCode.RESOURCE_EXHAUSTED]);
  await until(() => streams.length === 60);
  all[0].stream.fail({ code: RpcCode.CANCELLED, message: '' });
  await all[0].events.closed();
  open(channel, 1);
  await until(() => streams.length === 61);
});

test('a peer that takes no further connection is named in a warning', async () => {
  const limits = { maxStreamsPerConnection: 3, maxConnectionsPerAddress: 1 };
  const { transport, listener } = await openGrpc(limits);
  const warnings = [];
  const warn = (text) => warnings.push(text);
  const channel = transport.connect(listener.address, { ...connectOptions, warn });
  opened.push(channel);
  await echo(channel);
  const { message } = await open(channel, 3)[2].events.closed();
  expect([message, ...warnings]).toEqual(Array(2).fill(expect.stringContaining('per.ip')));
});
