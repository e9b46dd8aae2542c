import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { BodyArrival } from '../../../../src/api/http/body-arrival.ts';
import { MemoryCharge } from '../../../../src/base/rpc/memory/memory-charge.ts';
import { brokerWorld } from '../../../support/client-world.ts';
import { memoryOf } from '../../../support/listen-options.ts';

test('newcomers do not push out a body that has just got its permit', async () => {
  const { env, pass } = await brokerWorld();
  // Two bodies can wait.
  const memory = memoryOf(55_000, env.timers);
  memory.hold(28_000);
  const refused: string[] = [];
  function begin(name: string): BodyArrival {
    const body = new BodyArrival({
      request: Object.assign(new PassThrough(), { headers: { 'content-length': '500000' } }),
      memory,
      charge: new MemoryCharge(memory),
      ownerOf: () => [''],
      refuse: () => refused.push(name),
    });
    body.admits(Buffer.alloc(10_000), 0, 500_000);
    return body;
  }
  const [first] = ['first', 'a', 'b'].map(begin);
  first.end();
  await pass(1);
  for (const name of ['c', 'd']) begin(name);
  expect(refused).toEqual(['b']);
});
