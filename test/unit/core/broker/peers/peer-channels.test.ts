import { expect, test } from 'vitest';
import { RpcCode, RpcError } from '../../../../../src/base/rpc/transport.ts';
import { PeerChannels } from '../../../../../src/core/broker/peers/peer-channels.ts';

const asIs = { encode: (value) => value, decode: (value) => value };
const method = { path: '/Test/Call', request: asIs, response: asIs };

/** Two calls share a connection, and the first has timed out. */
async function afterTimeOut() {
  const channels = [];
  const peers = new PeerChannels(() => {
    const calls = [];
    const channel = {
      calls,
      isClosed: false,
      unary: () => new Promise((resolve, reject) => calls.push({ resolve, reject })),
      close() {
        channel.isClosed = true;
        for (const { reject } of calls)
          reject(new RpcError({ code: RpcCode.CANCELLED, message: 'closed' }));
      },
    };
    channels.push(channel);
    return channel;
  });
  const slow = peers.call(2, method, 'count');
  const other = peers.call(2, method, 'append').catch(({ message }) => message);
  channels[0].calls[0].reject(new RpcError({ code: RpcCode.DEADLINE_EXCEEDED, message: 'late' }));
  await expect(slow).rejects.toThrow('late');
  return { peers, channels, other };
}

test('a time-out replaces the connection, and lets its other calls finish', async () => {
  const { peers, channels, other } = await afterTimeOut();
  const next = peers.call(2, method, 'next');
  channels[0].calls[1].resolve('stored');
  channels[1].calls[0].resolve('answered');
  expect([await other, await next]).toEqual(['stored', 'answered']);
  expect(channels.map(({ isClosed }) => isClosed)).toEqual([true, false]);
});

test('`close` also ends the calls of a replaced connection', async () => {
  const { peers, other } = await afterTimeOut();
  peers.close();
  expect(await other).toContain('closed');
});
