import { expect, test } from 'vitest';
import { backupWorld } from '../backup-world.ts';
import { imageOf, twoSites } from '../standby/two-sites.ts';
import { drain, moment, offsetsOf } from './readers.ts';

const REFUSED = (pattern: RegExp) => ({
  code: 'POLICY_VIOLATION',
  message: expect.stringMatching(pattern),
});

test('a restored topic runs no finished job again, and its first restore warns of no other copy', async () => {
  const world = await backupWorld();
  const { run, admin } = world;
  await world.cluster.addTopic('t');
  await run(admin.createQueue('q', { topics: ['t'] }));
  await run(admin.createQueue('idle', { topics: ['t'] }));
  await world.send('t', ['k=1', 'k=2']);
  await run(admin.resetGroupOffsets('slow', [{ topic: 't', to: 'earliest' }]));
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'earliest' }]));
  await world.backUp();
  await drain(world, 'q');
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await run(admin.deleteTopic('t'));
  await world.restore({ topic: 't' });
  expect(await drain(world, 'q')).toEqual([]);
  expect(await offsetsOf(world, 'g')).toEqual([2]);
  expect(world.warnings).toEqual([expect.stringContaining('t will lack what was written')]);
  await run(admin.deleteTopic('t'));
  await world.restore({ topic: 't', keepsProgress: false });
  expect(await drain(world, 'q')).toHaveLength(2);
});

test('only a run that says so promotes a standby, and such a run fills no other cluster', async () => {
  const { original, standby, sync } = await twoSites();
  await original.cluster.addTopic('t');
  await sync();
  await expect(standby.restore({ promotes: false })).rejects.toMatchObject(
    REFUSED(/--follow.*--promote/),
  );
  expect(imageOf(standby).standby).toMatchObject({ promotion: '', isPromoted: false });
  await expect((await original.another()).restore({ promotes: true })).rejects.toThrow(
    'is no standby',
  );
});

test('a restore to a time asks if it would keep records with a later timestamp', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  await world.send('t', ['k=0']);
  const untilMs = await moment(world);
  await world.send('t', ['k=mistake']);
  await world.send('t', ['k=slow', 'k=slow'], { timestampMs: untilMs });
  await world.backUp();
  const options = { topic: 't', untilMs };
  await expect(world.restore({ ...options, as: 'u' })).rejects.toMatchObject(
    REFUSED(/--strict.*--no-strict/),
  );
  await world.restore({ ...options, as: 'u', isStrict: true });
  await world.restore({ ...options, as: 'v', isStrict: false });
  expect([await world.read('u'), await world.read('v')].map(({ length }) => length)).toEqual([
    1, 4,
  ]);
});

test('a restore asks if the newest backup is loose, and an exact one is nearly as new', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  const backUpLoosely = async () => {
    const { copied: _, ...manifest } = await world.backUp();
    await world.archive.complete({ ...manifest, isLoose: true });
    return manifest.id;
  };
  const exact = (await world.backUp()).id;
  const loose = await backUpLoosely();
  const other = await world.another();
  await expect(other.restore()).rejects.toMatchObject(
    REFUSED(new RegExp(`--backup ${exact}.*--backup ${loose}`)),
  );
  await other.restore({ backup: loose, isDryRun: true });
  world.cluster.servers.node(1).machine.clock.jumpWall(3_600_000);
  await world.pass(10 * 60_000);
  const newest = await backUpLoosely();
  expect((await other.restore()).plan.backup).toBe(newest);
});

test('a restore finishes, and then names the scheduled records that the cluster has refused', async () => {
  const world = await backupWorld();
  await world.cluster.addTopic('t');
  const schedule = (id: string, value: string) =>
    world.run(world.producer.schedule({ topic: 't', value, id, delayMs: 3_600_000 }));
  await schedule('large', 'x'.repeat(5_000));
  await schedule('small', 'x');
  await world.backUp();
  const other = await world.another();
  expect(await other.restore({ configs: { 'max.message.bytes': '1000' } })).toMatchObject({
    topics: ['t'],
    leftOut: [expect.stringContaining('scheduled record large of t')],
  });
});
