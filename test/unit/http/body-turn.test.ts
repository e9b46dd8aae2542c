import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { MemoryBudget } from '../../../src/broker/limits/memory-budget.ts';
import { BodyTurn } from '../../../src/http/body-turn.ts';
import { MemoryPool } from '../../../src/model/memory-pool.ts';
import { MemoryCharge } from '../../../src/rpc/memory-charge.ts';

test('newcomers do not push out a body that has just got its turn', () => {
  const pool = new MemoryPool(25_000);
  const refused: string[] = [];
  function waiting(name: string): BodyTurn {
    const turn = new BodyTurn({
      request: Object.assign(new PassThrough(), { headers: { 'content-length': '500000' } }),
      turns: { ask: (arrival) => arrival.stall() },
      charge: new MemoryCharge(new MemoryBudget(1e6)),
      pool,
      ownerOf: () => [''],
      refuse: () => refused.push(name),
    });
    turn.admits(Buffer.alloc(10_000), 0, 500_000);
    return turn;
  }
  const [first] = ['a', 'b'].map(waiting);
  first.resume();
  for (const name of ['c', 'd']) waiting(name);
  expect(refused).toEqual(['b']);
});
