import { expect, test, vi } from 'vitest';
import { EVICTED } from '../../../../src/core/log/read/read-types.ts';
import { tierWorld } from '../../../support/tier-world.ts';

test('the purpose of a read decides what it loads, whatever its size', async () => {
  const { fill, run, pass, replica, services } = await tierWorld({
    configs: { 'segment.bytes': '2MiB' },
  });
  // Each batch fills a block.
  await fill(32, () => ({ value: 'x'.repeat(70_000) }));
  const loads = vi.spyOn(services().tiers.bucket, 'read');
  const countLoads = async (purpose, maxBytes) => {
    // The cache empties.
    await pass(340_000);
    loads.mockClear();
    for (let at = 0; at < 25; at++)
      await run(
        Promise.resolve(replica().read(at, { purpose, maxBytes, isolation: 'read_committed' })),
      );
    return loads.mock.calls.filter(([, , range]) => range?.length > 70_000).length;
  };
  expect(await countLoads('local', 100_000)).toBe(0);
  expect(await countLoads('point', 100_000)).toBe(25);
  expect(await countLoads('nearby', 100_000)).toBe(17);
  expect(await countLoads('sequential', 1)).toBe(1);
  expect(replica().readForFollower(0, 100_000)).toBe(EVICTED);
});
