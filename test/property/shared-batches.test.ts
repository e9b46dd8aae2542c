import { expect, test } from 'vitest';
import { planCopy, StoreCopy } from '../../src/tools/operations/stores/copy-store.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { anotherClient } from '../support/client-world.ts';
import { effort } from '../support/effort.ts';
import { backupWorld } from '../unit/features/backup/backup-world.ts';

const FIRST = Number(process.env['PROPERTY_SEED'] ?? 1);
const SEEDS = Array.from({ length: effort(10) }, (_, at) => FIRST + at);
const KEYS = 12;

test.each(SEEDS)(
  'appends of one turn stay whole and apart, through erasures, a copy and a restore: seed %i',
  async (seed) => {
    const random = new SimulatedRandom(seed);
    const below = (limit: number) => random.uint32() % limit;
    const world = await backupWorld({ seed });
    const { run } = world;
    const clients = [await anotherClient(world), await anotherClient(world)];
    const [client] = clients;
    await run(client.admin().createEventStore('e', { partitionCount: 1 }));
    const stores = clients.map((each) => each.eventStore('e', { value: 'json' }));
    const versions = new Map<string, number>();
    const stored = [];
    let next = 0;

    async function write() {
      const keys = [...new Set([`k${below(KEYS)}`, ...(below(6) ? [] : [`k${below(KEYS)}`])])];
      const changes = keys.map((key) => ({
        key,
        expected: below(4) ? (versions.get(key) ?? 'none') : 'any',
        events: Array.from({ length: 1 + below(3) }, () => [
          next++,
          'x'.repeat(below(9) ? 9 : 900),
        ]),
      }));
      const id = `id${next}`;
      const senders = below(4) ? [stores[below(2)]] : stores;
      const outcomes = await Promise.allSettled(
        senders.map((one) => one.appendMany(changes, { id })),
      );
      for (const { reason } of outcomes)
        expect(reason?.code ?? 'VERSION_CONFLICT').toBe('VERSION_CONFLICT');
      const [first, repeat = first] = outcomes.flatMap(({ value }) => value ?? []);
      if (first === undefined) return;
      expect(repeat.versions).toEqual(first.versions);
      stored.push({ ...first, changes });
    }

    for (let round = 0; round < 8; round++) {
      await run(Promise.all(Array.from({ length: 12 }, write)));
      stored.sort((a, b) => a.offset - b.offset);
      for (const { key, version } of stored.flatMap((one) => one.versions))
        versions.set(key, version);
    }
    const seen = new Map<string, number>();
    for (const { changes, versions: given } of stored) {
      for (const { key, expected } of changes)
        expect([seen.get(key) ?? 'none', 'any']).toContain(expected);
      for (const { key, version } of given) seen.set(key, version);
    }

    const appendsWithout = (erased: string[]) =>
      stored
        .map(({ changes }) =>
          changes.flatMap(({ key, events }) =>
            erased.includes(key) ? [] : events.map(([n]) => n),
          ),
        )
        .filter((numbers) => numbers.length > 0);
    const appendsIn = async (topic: string, site = world) => {
      const replay = site.client.replay(topic, { value: 'json', until: 'end' });
      return (await site.run(Array.fromAsync(replay.atomicWrites())))
        .map((one) => (one.records ?? [one]).flatMap(({ value }) => value?.[0] ?? []))
        .filter((numbers) => numbers.length > 0);
    };
    expect(await appendsIn('e')).toEqual(appendsWithout([]));
    const erased = [`k${below(KEYS)}`, `k${below(KEYS)}`, `k${below(KEYS)}`];
    for (const key of erased) await run(stores[0].erase(key));
    const left = appendsWithout(erased);

    await world.backUp();
    const other = await backupWorld({ seed: seed + 1_000 }, world.store);
    await other.restore();
    expect(await appendsIn('e', other)).toEqual(left);

    const deps = { client, signal: new AbortController().signal, warn() {} };
    const plan = await run(planCopy(deps, 'e', { name: 'copy', partitionCount: 1 }));
    await run(new StoreCopy(deps, plan).run({ keepsOpen: true }));
    expect(await appendsIn('copy')).toEqual(left);

    await run(client.admin().alterConfigs([{ name: 'e', set: { 'max.compaction.lag.ms': '1' } }]));
    await world.pass(1_400_000);
    expect(await appendsIn('e')).toEqual(left);
  },
);
