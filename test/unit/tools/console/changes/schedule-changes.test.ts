import { expect, test } from 'vitest';
import { consoleWorld } from '../console-world.ts';

test('scheduled records are shown in pages, found by id, and cancelled', async () => {
  const { context, cluster, call, preview, make, pass } = await consoleWorld();
  const producer = context.session.client.producer();
  const singles = Array.from({ length: 60 }, (_, n) =>
    producer.schedule({ topic: 't', id: `s${n}`, value: 'v', delayMs: 30_000 }),
  );
  await cluster.run(
    Promise.all([...singles, producer.schedule({ topic: 't', id: 'r', cron: '@yearly' })]),
  );
  const first = await call('schedules', { topic: 't' });
  expect(first.rows.slice(0, 2)).toMatchObject([
    { id: 'r', rule: '@yearly (UTC)', value: null },
    { id: 's0', rule: null, value: { base64: 'dg==', size: 1 } },
  ]);
  const second = await call('schedules', { topic: 't', cursor: first.cursor });
  expect([first.rows.length, second.rows.length, second.cursor]).toEqual([50, 11, null]);

  expect(await make('cancelSchedule', { topic: 't', id: 'r' })).toContain('Cancelled');
  expect((await call('schedules', { topic: 't', id: 'r' })).rows).toEqual([]);
  const { token } = await preview('cancelSchedule', { topic: 't', id: 's1' });
  await pass(30_000);
  await expect(call('confirm', { token })).rejects.toThrow('no scheduled record "s1" waits');
});
