import { expect, test } from 'vitest';
import { queueWorld } from '../../../support/queue-world.ts';

test('more partitions warn of each group that lags, and of no other', async () => {
  const { admin, run, send, warnings } = await queueWorld();
  await send([1]);
  await run(admin.resetGroupOffsets('slow', [{ topic: 't', to: 'earliest' }]));
  await run(admin.resetGroupOffsets('quick', [{ topic: 't', to: 'latest' }]));
  const grow = (options = {}) =>
    run(admin.createPartitions([{ name: 't', totalCount: 4 }], options));
  const warning = expect.stringMatching(/^(?!.*quick).*group slow, which lags/);
  expect(await grow({ validateOnly: true })).toMatchObject([{ warning }]);
  expect(warnings()).toEqual([]);
  expect(await grow()).toEqual([{ name: 't', error: undefined, warning }]);
  expect(warnings()).toEqual([warning]);
  await grow();
  expect(warnings()).toHaveLength(1);
});
