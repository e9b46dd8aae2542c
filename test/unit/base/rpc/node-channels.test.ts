import { expect, test } from 'vitest';
import { nodeId } from '../../../../src/base/model/ids.ts';
import { NodeChannels } from '../../../../src/base/rpc/node-channels.ts';
import { openInProcess } from './in-process/in-process-world.ts';
import { connectOptions, Recorder, STREAM } from './transport-world.ts';

const channelsOver = (transport, addressOf) =>
  new NodeChannels(connectOptions, {
    transport,
    addressOf,
    clock: { monotonicMs: () => 0 },
    clusterId: () => 'own',
  });

test('calls to one address share a connection, and a node that has moved is found', async () => {
  const { transport, address, timers, streams } = await openInProcess();
  const addresses = new Map([[1, 'nobody-there:1']]);
  const channels = channelsOver(transport, (id) => addresses.get(id));
  expect(channels.to(nodeId(2))).toBeUndefined();
  const before = channels.to(nodeId(1))!;
  expect(channels.to(nodeId(1))).toBe(before);

  addresses.set(1, address);
  const after = channels.to(nodeId(1))!;
  expect(after).not.toBe(before);
  after.stream(STREAM, new Recorder());
  while (timers.turn());
  expect(streams).toHaveLength(1);
});

test('when they are closed, calls under way end', async () => {
  const { transport, address, timers } = await openInProcess();
  const channels = channelsOver(transport, () => address);
  const caller = new Recorder();
  channels.to(nodeId(1))!.stream(STREAM, caller);
  while (timers.turn());
  expect(caller.closes).toEqual([]);
  const closing = channels.close();
  while (timers.turn());
  await closing;
  expect(caller.closes).toHaveLength(1);
});

test('a renewal closes each old connection when its last call has ended', async () => {
  const { transport, address, timers } = await openInProcess();
  let closed = 0;
  const connect = (...to) => {
    const channel = transport.connect(...to);
    channel.close = async () => void closed++;
    return channel;
  };
  const channels = channelsOver({ connect }, () => address);
  const streams = [1, 2].map(() => channels.to(nodeId(1))!.stream(STREAM, new Recorder()));
  channels.renew();
  channels.to(nodeId(1));
  channels.renew();
  for (const stream of streams) {
    while (timers.turn());
    expect(closed).toBe(1);
    stream.fail({ code: 1, message: 'done' });
  }
  while (timers.turn());
  await channels.close();
  expect(closed).toBe(2);
});
