import { expect, test } from 'vitest';
import { type ListenOptions, RpcCode, type Transport } from '../../../src/base/rpc/transport.ts';
import { PeerNetwork, peerAddress } from '../../../src/testing/peer-network.ts';

const limits = { maxMessageBytes: 100 } as ListenOptions;
const unary = new Map([
  ['/echo', async (request: Uint8Array) => request],
  ['/hang', () => new Promise<Uint8Array>(() => {})],
]);

async function join(network: PeerNetwork, id: number) {
  const life = new AbortController();
  const transport = network.transportOf(id, life.signal, {} as Transport, expect.unreachable);
  await transport.listen(peerAddress(id), { unary, streams: new Map() }, limits);
  const call = (to: number, path = '/echo') =>
    transport
      .connect(peerAddress(to), limits)
      .unary(path, Uint8Array.of(id), { timeoutMs: 60_000 })
      .then(
        () => 'answered',
        ({ status }) => (status.isRefused ? 'refused' : status.code),
      );
  return { call, kill: () => life.abort() };
}

test('isolation cuts calls in both directions, and does not look like a death', async () => {
  const network = new PeerNetwork();
  const [one, two] = await Promise.all([join(network, 1), join(network, 2), join(network, 3)]);
  const open = [one.call(2, '/hang'), two.call(1, '/hang')];
  expect(await one.call(2)).toBe('answered');
  network.isolate(1);
  const outcomes = await Promise.all([...open, one.call(2), two.call(1)]);
  expect(outcomes).toEqual(Array(4).fill(RpcCode.UNAVAILABLE));
  expect(await two.call(3)).toBe('answered');
  network.heal();
  expect(await two.call(1)).toBe('answered');
});

test('a dead node refuses calls and makes none, also when its next run listens', async () => {
  const network = new PeerNetwork();
  const [one, two] = await Promise.all([join(network, 1), join(network, 2)]);
  one.kill();
  expect(await two.call(1)).toBe('refused');
  await join(network, 1);
  expect(await two.call(1)).toBe('answered');
  expect(await one.call(2)).toBe(RpcCode.UNAVAILABLE);
});
