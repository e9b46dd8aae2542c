import { expect, test } from 'vitest';
import { gatewayWorld } from './gateway-world.ts';

test('Take skips a request whose caller has timed out, and hands out the others', async () => {
  const { root, admin, run, failure, pass, drain } = await gatewayWorld();
  await run(admin.createQueue('q', { topics: ['t'] }));
  await run(admin.createQueue('other', { topics: ['t'] }));
  const requester = root.requester('q');
  await failure(requester.request({ value: 'late' }, { timeoutMs: 3_000 }));
  requester.request({ value: 'awaited' }, { timeoutMs: 60_000 }).catch(() => {});
  await pass(1_000);
  expect((await drain('take', { waitMs: 2_000 })).values).toEqual(['awaited']);
  expect(await run(admin.describeQueue('q'))).toMatchObject({ waiting: 0, running: 0, dead: 0 });
  const ordinary = await drain('take', { queue: 'other', waitMs: 2_000 });
  expect(ordinary.values).toEqual(['late', 'awaited']);
});
