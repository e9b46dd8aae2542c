import { expect, test } from 'vitest';
import { tierWorld } from '../../../../support/tier-world.ts';
import { apply } from '../../../tools/apply/applying.ts';
import { backupWorld, strings } from '../../backup/backup-world.ts';
import { twoSites } from '../../backup/standby/two-sites.ts';
import { KeysWorld } from './keys-world.ts';

const WINDOW = 'deduplication.window.ms';
const RECORD = { topic: 't', key: 'k', value: 'v' };
const send = ({ run, client }, deduplicationId: string) =>
  run(
    client.producer({ ...strings, deliveryTimeoutMs: 30_000 }).send({ ...RECORD, deduplicationId }),
  );

async function abort({ run, client }, id: string): Promise<void> {
  const aborted = client.producer({ ...strings, transactionalId: 'x' }).transaction(async (tx) => {
    await tx.send({ ...RECORD, headers: { 'varve-id': id } });
    throw new Error('abort');
  });
  await expect(run(aborted)).rejects.toThrow('abort');
}

test('a window gives keys no versions', async () => {
  const keys = await KeysWorld.open('lookup');
  const { world } = keys.grpc;
  await world.run(
    world.useCases.alterTopicConfigs([{ name: 'k', set: { [WINDOW]: '1h' }, unset: [] }], false),
  );
  expect(await keys.append(['a=1'], { a: null }, { id: 'x' })).toContain('no versions');
  expect(await keys.append(['a=1', 'b=1'], {}, { id: 'x' })).toContain('no versions');
  expect(await keys.append(['a=1'], {}, { id: 'x' })).toBe('a@0');
});

test('an id whose record is in the bucket counts, and is never taken for new during an outage', async () => {
  const world = await tierWorld({ configs: { [WINDOW]: '1d' } });
  await send(world, 'a');
  await abort(world, 'b');
  await world.fill(100);
  expect(world.replica().log.localStartOffset).toBeGreaterThan(2);
  world.bucket.fateOf = () => ({ loses: 'request' });
  await expect(send(world, 'a')).rejects.toMatchObject({ retriable: true });
  expect(await send(world, 'new')).toMatchObject({ duplicate: false });
  world.bucket.fateOf = () => undefined;
  expect(await send(world, 'a')).toMatchObject({ offset: 0, duplicate: true });
  expect(await send(world, 'b')).toMatchObject({ duplicate: false });
  await world.run(world.admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: 1 }]));
  expect(await send(world, 'a')).toMatchObject({ duplicate: false });
});

test('a promoted standby knows just the ids of its records', async () => {
  // The standby has another default, so this one would become a setting of the topic.
  const { original, standby, sync, promote } = await twoSites({
    settings: { 'log.retention.ms': '1d' },
  });
  await original.run(original.admin.createTopic({ name: 't', configs: { [WINDOW]: '2d' } }));
  const first = await send(original, 'a');
  await sync();
  await abort(original, 'aborted');
  await sync();
  await send(original, 'lost');
  await promote();
  expect(await send(standby, 'a')).toEqual({ ...first, duplicate: true });
  for (const id of ['aborted', 'lost'])
    expect(await send(standby, id)).toMatchObject({ duplicate: false });
});

test('apply adds partitions before a window, and after its removal', async () => {
  const { run, admin } = await backupWorld();
  const steps = async (count: number, configs: string) =>
    (
      await run(
        apply(admin, `topics: { t: { partitionCount: ${count}, configs: { ${configs} } } }`),
      )
    ).steps;
  await steps(1, '');
  expect(await steps(2, `${WINDOW}: 30d`)).toHaveLength(2);
  expect(await steps(2, `${WINDOW}: 30d`)).toEqual([]);
  await expect(steps(3, `${WINDOW}: 30d`)).rejects.toThrow(`is fixed while it has ${WINDOW}`);
  await expect(steps(2, `${WINDOW}: 30d, retention.ms: 1d`)).rejects.toThrow(
    /^f:1.*needs retention.ms/,
  );
  for (const count of [2, 3]) expect(await steps(count, '')).toHaveLength(1);
});

test('a window outlasts the default retention, and its removal needs a confirmation', async () => {
  const world = await backupWorld({
    settings: { 'log.retention.ms': '5s', 'log.retention.check.interval.ms': '1s' },
  });
  const { run, admin, pass } = world;
  await run(admin.createTopic({ name: 't', configs: { [WINDOW]: '1h' } }));
  await send(world, 'a');
  await pass(20_000);
  expect(await send(world, 'a')).toMatchObject({ duplicate: true });
  const alter = (wanted) => run(admin.alterConfigs([{ name: 't', ...wanted }]));
  await alter({ set: { [WINDOW]: '2h' } });
  for (const wanted of [{ unset: [WINDOW] }, { set: { [WINDOW]: '10s' } }])
    await expect(alter(wanted)).rejects.toThrow('instead of 2 hours');
});
