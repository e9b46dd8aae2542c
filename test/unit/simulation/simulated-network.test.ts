import { expect, test } from 'vitest';
import { RpcError } from '../../../src/base/rpc/transport.ts';
import { Scheduler } from '../../simulation/env/scheduler.ts';
import { SimulatedMachine } from '../../simulation/env/simulated-env.ts';
import { SimulatedRandom } from '../../simulation/env/simulated-random.ts';
import { SimulatedNetwork } from '../../simulation/simulated-network.ts';
import { roomyListener } from '../../support/listen-options.ts';

test('a broken connection ends a call for its caller and for its handler', async () => {
  const random = new SimulatedRandom(1);
  const scheduler = new Scheduler(random);
  const network = new SimulatedNetwork(scheduler, random, (error) => {
    throw error;
  });
  const { incarnation } = new SimulatedMachine({ seed: 1, name: 'server', scheduler });
  const end = network.endOf(incarnation);
  const signals: AbortSignal[] = [];
  const hang = (_: Uint8Array, { signal }: { readonly signal: AbortSignal }) => {
    signals.push(signal);
    return new Promise<Uint8Array>(() => {});
  };
  const service = { unary: new Map([['/Hang', hang]]), streams: new Map() };
  await scheduler.complete(end.listen('server:1', service, roomyListener));
  const call = end
    .connect('server:1', roomyListener)
    .unary('/Hang', new Uint8Array(), { timeoutMs: 60_000 });
  call.catch(() => {});
  await scheduler.run(10);
  expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
  end.breakConnections();
  await expect(call).rejects.toThrow(RpcError);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
});
