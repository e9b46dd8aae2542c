import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ACCEPT, acquiredIn, EARLIEST, RELEASE, RENEW, range, shareWorld } from './share-world.ts';

const RECORDS = 12;

const ranges = fc.array(
  fc
    .tuple(
      fc.integer({ min: -1, max: RECORDS }),
      fc.nat(2),
      fc.array(fc.constantFrom(ACCEPT, RELEASE, RENEW, 9), { minLength: 1, maxLength: 2 }),
    )
    .map(([first, more, types]) => range(first, first + more, ...types)),
  { maxLength: 2 },
);

const steps = fc.array(
  fc.record({
    who: fc.nat(2),
    does: fc.constantFrom(
      'fetch',
      'fetch',
      'fetch',
      'accept',
      'acknowledge',
      'acknowledge',
      'die',
      'sleep',
    ),
    maxRecords: fc.integer({ min: -1, max: 5 }),
    ranges,
  }),
  { minLength: 20, maxLength: 60 },
);

// Random bytes never get as far as an open session.
test('whatever members send, each delivery has a count of its own, and only an accepted record never returns', async () => {
  const property = fc.property(steps, async (drawn) => {
    const { world, send, member, counts } = await shareWorld({
      ...EARLIEST,
      'share.record.lock.duration.ms': '2000',
      'share.delivery.count.limit': '1000',
    });
    await send(Array(RECORDS).fill('x'));
    const deliveries = new Map<number, number>();
    const accepted = new Set<number>();
    const fetch = async (of, maxRecords: number): Promise<number[]> =>
      acquiredIn(await of.ask({ maxRecords })).map((text) => {
        const [offset, count] = text.split(':x#').map(Number);
        expect([accepted.has(offset), count]).toEqual([false, (deliveries.get(offset) ?? 0) + 1]);
        deliveries.set(offset, count);
        return offset;
      });
    const acknowledge = async (of, sent): Promise<void> => {
      if (sent.length === 0 || (await of.acknowledge(sent)) !== 'NONE') return;
      const settled = new Set<number>();
      for (const { firstOffset, lastOffset, acknowledgeTypes: types } of sent) {
        for (let offset = firstOffset; offset <= lastOffset; offset++) {
          const type = types[offset - firstOffset] ?? types[0];
          if (type === ACCEPT && !settled.has(offset)) accepted.add(offset);
          if (type !== RENEW) settled.add(offset);
        }
      }
    };
    const accepting = (offsets: number[]) => offsets.map((offset) => range(offset, offset, ACCEPT));
    let joined = 0;
    const join = async () => {
      const made = await member(`${joined++}`);
      await fetch(made, 0);
      return made;
    };
    const members = [await join(), await join(), await join()];
    for (const { who, does, maxRecords, ranges } of drawn) {
      const of = members[who];
      if (does === 'fetch') await fetch(of, maxRecords);
      if (does === 'accept') await acknowledge(of, accepting(await fetch(of, 1)));
      if (does === 'acknowledge') await acknowledge(of, ranges);
      if (does === 'sleep') await world.pass(1_500);
      if (does !== 'die') continue;
      of.own.connection.closed();
      members[who] = await join();
    }
    await world.pass(3_000);
    for (let round = 0; round < RECORDS; round++)
      await acknowledge(members[0], accepting(await fetch(members[0], RECORDS)));
    expect(accepted.size).toBe(RECORDS);
    expect(await counts()).toEqual({ waiting: 0, running: 0, retrying: 0 });
    expect(world.lines.filter(({ level }) => level === 'error')).toEqual([]);
  });
  await fc.assert(property, { numRuns: 25 });
});
