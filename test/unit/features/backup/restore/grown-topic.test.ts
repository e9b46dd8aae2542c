import { test } from 'vitest';
import { fillAndGrow, STRINGS } from '../../../../support/grown-topic.ts';
import { twoSites } from '../standby/two-sites.ts';

test.each(['restored', 'promoted'])('a %s topic keeps the order of its moved keys', async (how) => {
  const { original, standby, sync } = await twoSites();
  const { expectOrder } = await fillAndGrow(original, original.client, [3, 4, 6]);
  await (how === 'promoted' ? sync() : original.backUp());
  await standby.restore();
  const consumer = standby.client.consumer({ topics: ['t'], until: 'end', ...STRINGS });
  expectOrder(await standby.run(Array.fromAsync(consumer)));
});
