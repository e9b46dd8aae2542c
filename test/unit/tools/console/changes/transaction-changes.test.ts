import { expect, test } from 'vitest';
import { consoleWorld } from '../console-world.ts';

async function world() {
  const made = await consoleWorld();
  const producer = made.context.session.client.producer({ transactionalId: 'slow' });
  const record = { topic: 't', partition: 1, value: 'v' };
  producer.transaction((tx) => tx.send(record).then(() => new Promise(() => {}))).catch(() => {});
  await made.pass(3_000);
  return made;
}

test('an open transaction is shown, and aborted only as a whole', async () => {
  const { call, make, preview } = await world();
  const { coordinated, oldest } = await call('transactions', {});
  expect(oldest).toMatchObject({ transactionalId: 'slow', partition: 't-1', isOverdue: false });
  const place = { topic: 't', partition: 1, producerId: coordinated[0].producerId };
  await expect(preview('abortHangingTransaction', place)).rejects.toThrow('would tear it');
  await make('abortTransaction', { id: 'slow' });
  expect(await call('transactions', {})).toMatchObject({ coordinated: [], oldest: null });
  await expect(preview('abortTransaction', { id: 'slow' })).rejects.toThrow('no transaction');
});

test('a hanging transaction is overdue, and is aborted in its partition', async () => {
  const { call, make, preview } = await world();
  expect((await preview('deleteTopic', { topic: '__transaction_state' })).warnings).toEqual([
    expect.stringContaining('holds all transactional ids'),
  ]);
  await make('deleteTopic', { topic: '__transaction_state' });
  const { stray, oldest } = await call('transactions', {});
  expect(oldest).toMatchObject({ transactionalId: null, isOverdue: true });
  const { topic, partition, producerId } = stray[0];
  await make('abortHangingTransaction', { topic, partition, producerId });
  expect(await call('transactions', {})).toMatchObject({ stray: [], oldest: null });
});
