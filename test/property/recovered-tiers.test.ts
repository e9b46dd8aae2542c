import { expect, test } from 'vitest';
import { outcomesOf } from '../../src/client/admin/failed-items.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { recovered } from '../support/recovered-tiers.ts';
import { numbers, padded, SWEPT_MS } from '../support/tier-world.ts';

const SEEDS = Array.from({ length: effort(40, 4) }, (_, at) => firstSeed + at);
const PLACE = { topic: 't', partition: 0 };
const REPLICAS = [1, 2];
const HALF_SWEPT_MS = SWEPT_MS / 2;

const BAD_WRITES = [{ loses: 'request' }, { loses: 'answer' }, { afterMs: HALF_SWEPT_MS }] as const;

/** The recovery sets the pointer back behind uploads, evictions and sweeps. */
test.each(SEEDS)('a recovery loses no evicted record: seed %i', async (seed) => {
  const random = new SimulatedRandom(seed);
  const story: string[] = [];
  let [start, end] = [0, 20];
  const steps = {
    async write({ client, run, pass }) {
      const producer = client.producer({ value: 'string' });
      for (const last = end + random.pick([20, 40]); end < last; end++)
        await run(producer.send({ ...PLACE, value: padded(end) }));
      await pass(2_500);
    },
    async delete({ client, run }) {
      start = Math.min(end - 1, start + random.pick([3, 18, 30]));
      await run(outcomesOf(client.admin().deleteRecords([{ ...PLACE, beforeOffset: start }])));
    },
    // A replica that cannot read a chunk evicts nothing, so the other one gets ahead.
    holdBack: ({ disturb }) =>
      disturb(new RegExp(`^${random.pick([1, 1, 2])} get .*chunk$`), { loses: 'request' }),
    badWrites: ({ disturb }) => disturb(/ put .*chunk$/, random.pick(BAD_WRITES)),
    heal: ({ heal }) => heal(),
    pause: ({ pass }) => pass(random.pick([1_000, HALF_SWEPT_MS])),
    move: ({ lead, replica }) => lead(replica(1).isLed ? 2 : 1, REPLICAS),
  };
  const take = async (world, names: (keyof typeof steps)[]) => {
    for (const name of names) {
      story.push(name);
      await steps[name](world);
    }
  };
  const some = (count: number, ...names: (keyof typeof steps)[]) =>
    Array.from({ length: count }, () => random.pick(names));

  const world = await recovered({}, async (old) => {
    // The controller may have been on the node that is down.
    await old.pass(2_500);
    const drawn = some(3, 'write', 'delete', 'holdBack', 'pause', 'move');
    await take(old, [...drawn, ...some(1, 'holdBack', 'holdBack', 'heal'), 'write']);
    await old.pass(1_000);
  });
  story.push('RECOVER');
  await take(world, [...some(1, 'write', 'delete', 'move'), 'badWrites']);
  await world.run(world.services().tiers.ownership.adopt(false));
  story.push('ADOPT');
  await take(world, ['pause', ...some(3, 'write', 'delete', 'badWrites', 'heal', 'pause', 'move')]);
  // Each replica in turn must serve all, the first without help from the other.
  for (const _ of REPLICAS) {
    await take(world, ['move', 'heal']);
    await world.pass(HALF_SWEPT_MS);
    const replay = world.replay().catch((error) => error);
    const read = await world.run(Promise.race([replay, timeOut(world)]));
    expect(read, story.join(' ')).toEqual(numbers(start, end));
  }
});

/** A reader of lost records waits for ever. */
const timeOut = ({ servers }) =>
  new Promise((resolve) => servers.scheduler.after(HALF_SWEPT_MS, () => resolve('no end')));
