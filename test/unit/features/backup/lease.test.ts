import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { FileError } from '../../../../src/base/env/ports.ts';
import { createBackup } from '../../../../src/features/backup/create.ts';
import { Lease } from '../../../../src/features/backup/lease.ts';
import { pruneBackups } from '../../../../src/features/backup/prune.ts';
import { keeping } from '../../../../src/features/backup/prune-rules.ts';
import { whileReading } from '../../../../src/features/backup/read-leases.ts';
import { backupWorld, large, type MemoryStore } from './backup-world.ts';

const DAY_MS = 86_400_000;

/** Three backups that share no file, in a store whose clock is wrong. */
async function destination(skewMs = 0) {
  const world = await backupWorld();
  const { store, env, archive } = world;
  store.nowMs = () => env.clock.wallMs() + skewMs;
  await world.cluster.addTopic('t');
  const ids: string[] = [];
  for (let n = 0; n < 3; n++) {
    await world.send('t', [`k=${n}`]);
    ids.push((await world.backUp()).id);
    await world.pass(100);
  }
  return {
    ...world,
    ids,
    deps: { archive, env, warn: (text: string) => void world.warnings.push(text) },
  };
}

test.for([-DAY_MS, DAY_MS])(
  'a lease holds while it is renewed, and then expires, with clocks %i ms apart',
  async (skewMs) => {
    const { deps, pass, prune, ids, archive } = await destination(skewMs);
    const lease = new Lease(deps, { kind: 'read' });
    await lease.take();
    await pass(200_000);
    expect(await prune()).toMatchObject({ kept: ids, heldBy: [expect.stringContaining('read')] });
    await lease.stop();
    await pass(61_000);
    expect((await prune()).kept).toEqual([ids[2]]);
    expect((await archive.files('leases/')).size).toBe(0);
  },
);

test('an interrupted restore keeps its backup until it has succeeded', async () => {
  const { store, pass, prune, ids, restore } = await destination();
  const wanted = { topic: 't', as: 'u', backup: ids[0] };
  store.failAt(1);
  await expect(restore(wanted)).rejects.toThrow('the store has failed');
  store.heal();
  await pass(200_000);
  expect((await prune()).kept).toEqual([ids[0], ids[2]]);
  await restore(wanted);
  expect((await prune()).kept).toEqual([ids[2]]);
});

const isPruning = ({ objects }: MemoryStore): boolean =>
  objects.keys().some((name) => name.startsWith('leases/prune'));

test('a reader does not wait for the survey of a prune, which then spares its files', async () => {
  const { deps, pass, run, store, env, archive, ids } = await destination();
  const files = store.dataFiles;
  store.before = (action) => action === 'get' && delay(500, env.timers);
  const pruning = pruneBackups(deps, { stays: keeping(1, Number.MAX_VALUE) });
  await pass(100);
  expect(await run(whileReading(deps, () => pruning.then(() => archive.ids())))).toEqual(ids);
  expect(store.dataFiles).toEqual(files);
});

test('a reader waits for a prune that has not seen it', async () => {
  const { deps, pass, run, store, env, archive, ids } = await destination();
  store.before = (action) => action === 'get' && isPruning(store) && delay(500, env.timers);
  const pruning = pruneBackups(deps, { stays: keeping(1, Number.MAX_VALUE) });
  await pass(100);
  expect(await run(whileReading(deps, () => archive.ids()))).toEqual([ids[2]]);
  await pruning;
});

test('a read-only source is read without a lease', async () => {
  const { deps, store, archive, ids, warnings } = await destination();
  store.before = (action, name) =>
    action === 'put' && Promise.reject(new FileError('EROFS', name, 'write'));
  expect(await whileReading(deps, (keepOnly) => keepOnly(ids).then(() => archive.ids()))).toEqual(
    ids,
  );
  expect(warnings).toEqual([expect.stringMatching(/without a lease.*read-only/)]);
});

test('a prune that was paused removes nothing', async () => {
  const { store, env, prune, archive, ids } = await destination();
  store.before = (action) => {
    if (action !== 'get' || !isPruning(store)) return;
    const pause = delay(70_000, env.timers);
    store.before = () => pause;
  };
  await expect(prune()).rejects.toThrow('could not renew its lease');
  expect(await archive.ids()).toEqual(ids);
});

test('a prune removes no file that a running backup may write again', async () => {
  const { deps, store, prune, ids } = await destination();
  const files = store.dataFiles;
  const lease = new Lease(deps, { kind: 'full', backup: ids[1] });
  await lease.take();
  expect((await prune()).removed).toEqual([ids[0]]);
  expect(store.dataFiles).toEqual(files);
  await lease.release();
});

test.for(['!', '~'])(
  'of two clusters that begin together, one is refused (%s)',
  async (clusterId) => {
    const world = await backupWorld();
    const { archive, env, store } = world;
    const manifest = { ...(await world.backUp()), clusterId };
    store.objects.clear();
    const rival = new Lease({ archive, env, warn() {} }, { kind: 'create', clusterId });
    await rival.take();
    const ending = createBackup(world.depsOf(world.client)).catch((error) => error.message);
    await world.pass(5_000);
    await archive.complete(manifest);
    await rival.release();
    expect(await world.run(ending)).toContain(`has backups of cluster ${clusterId}`);
    expect(await archive.ids()).toEqual([manifest.id]);
  },
);

test.for(['has failed', 'was interrupted'])(
  'backups go on after a --full that does not fit %s',
  async (how) => {
    const world = await destination();
    const { store } = world;
    await world.send('t', large(20));
    await world.backUp();
    const files = store.dataFiles;
    const fillUp = (action: string, name: string) => {
      if (
        action === 'put' &&
        !name.startsWith('leases/') &&
        store.dataFiles.length > files.length + 2
      )
        throw new FileError('ENOSPC', name, 'write');
    };
    if (how === 'has failed') store.before = fillUp;
    else store.failAt(4);
    await expect(world.backUp({ full: true, rate: 1 << 18 })).rejects.toThrow();
    store.before = fillUp;
    await world.send('t', ['a=1']);
    expect((await world.backUp()).copied).toBeLessThan(100);
    expect(store.dataFiles.slice(0, -1)).toEqual(files);
    expect(world.warnings).toEqual([expect.stringContaining('a --full does not fit')]);
  },
);

test('a file that is back from an archive can be restored, but no backup builds on it', async () => {
  const world = await destination();
  const file = world.store.dataFiles.at(-1)!;
  world.store.temporary.add(file);
  await world.restore({ topic: 't', as: 'u' });
  await world.backUp();
  expect(world.warnings).toContainEqual(expect.stringContaining(`${file} is in an archive`));
});

test('a file in an archive class is named, and no backup builds on it', async () => {
  const world = await destination();
  const file = world.store.dataFiles.at(-1)!;
  world.store.archived.add(file);
  await expect(world.restore({ topic: 't', as: 'u' })).rejects.toThrow(`${file} is in an archive`);
  await world.backUp();
  expect(world.warnings).toEqual([expect.stringContaining(`${file} is in an archive`)]);
  await world.restore({ topic: 't', as: 'u' });
});
