import { expect, test } from 'vitest';
import { consoleWorld } from '../console-world.ts';

test('a rebalance shows its plan and its progress, and can be cancelled and begun again', async () => {
  const { call, make, preview, pass, cluster, context } = await consoleWorld([1, 2, 3]);
  await expect(preview('rebalance', {})).rejects.toThrow('more even');
  const producer = context.session.client.producer({ compression: 'none' });
  for (let at = 0; at < 120; at++)
    await cluster.run(
      producer.send({ topic: 't', partition: at % 3, value: Buffer.alloc(50_000) }),
    );
  await cluster.run(cluster.start(4));
  await expect(preview('rebalance', { rate: 'fast' })).rejects.toThrow(
    'reassignment.throttled.rate',
  );
  const { table, details } = await preview('rebalance', {});
  expect(table.at(-1).slice(0, 2)).toEqual(['4', '0 → 2']);
  expect(details[1]).toEqual([
    expect.stringMatching(/^t-/),
    expect.any(String),
    expect.stringContaining('4'),
    '1.9 MiB',
  ]);
  const view = () => call('cluster', {});
  expect((await view()).moves.count).toBe(0);

  await make('rebalance', { rate: '100KiB' });
  await pass(5_000);
  const { moves } = await view();
  expect(moves).toMatchObject({ count: 2, totalRecords: 80, missing: 0 });
  expect(moves.copiedRecords).toSatisfy((copied: number) => copied > 0 && copied < 80);
  expect(await make('cancelMoves', {})).toBe('Cancelled 2 moves.');
  expect((await view()).brokers[3].replicas).toBe(0);

  await make('rebalance', { rate: '0' });
  await pass(5_000);
  expect(await view()).toMatchObject({
    moves: { count: 0 },
    brokers: [{}, {}, {}, { replicas: 2 }],
  });
});

test('automatic moves are shown as such, and do not block a rebalance', async () => {
  const { call, make, preview, pass, cluster, context } = await consoleWorld([1, 2, 3]);
  const producer = context.session.client.producer({ compression: 'none' });
  for (let at = 0; at < 120; at++)
    await cluster.run(
      producer.send({ topic: 't', partition: at % 3, value: Buffer.alloc(50_000) }),
    );
  await make('setBrokerSetting', { name: 'reassignment.throttled.rate', value: '1KiB' });
  await make('setBrokerSetting', { name: 'cluster.repair', value: 'balance' });
  await cluster.run(cluster.start(4));
  await pass(70_000);
  const { moves } = await call('cluster', {});
  expect(moves.partitions).toMatchObject(Array(2).fill({ isMovingAutomatically: true }));
  await cluster.run(cluster.start(5));
  expect((await preview('rebalance', {})).summary).toMatch(/^Changes /);
});
