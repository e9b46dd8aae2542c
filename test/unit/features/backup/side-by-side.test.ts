import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { idOf } from '../../../../src/features/backup/archive.ts';
import { Cluster } from '../../../../src/features/backup/cluster.ts';
import { continueSeries, createBackup, leaseDeps } from '../../../../src/features/backup/create.ts';
import { checkFiles } from '../../../../src/features/backup/file-check.ts';
import { Lease } from '../../../../src/features/backup/lease.ts';
import { type Manifest, packName } from '../../../../src/features/backup/manifest.ts';
import { pruneBackups } from '../../../../src/features/backup/prune.ts';
import { thinning } from '../../../../src/features/backup/prune-rules.ts';
import { Transfer } from '../../../../src/features/backup/transfer.ts';
import { backupWorld, filesOf } from './backup-world.ts';

const series = () => ({
  everyMs: 30_000,
  trusted: undefined,
  damaged: new Set<string>(),
  suspects: new Set<string>(),
});
const kinds = {
  create: createBackup,
  full: (deps) => createBackup(deps, true),
  continuous: (deps) => continueSeries(deps, series()),
} satisfies Record<string, typeof createBackup>;
type Kind = keyof typeof kinds;

/** Each round of the slow backup takes the next of `roundsMs`. The last one repeats. */
async function race(slow: Kind, fast: Kind, everyMs: number, roundsMs: number[]) {
  const world = await backupWorld();
  const { env, client, producer } = world;
  world.store.nowMs = () => env.clock.wallMs();
  await world.cluster.addTopic('t');
  await world.send('t', ['k=v']);
  const transfer = new Transfer(env);
  transfer.moved = () => delay(roundsMs.length > 1 ? roundsMs.shift()! : roundsMs[0]!, env.timers);
  let result: Manifest | Error | undefined;
  const end = (outcome: Manifest | Error) => {
    result = outcome;
  };
  void kinds[slow]({ ...world.depsOf(client), transfer }).then(end, end);
  let longestMs = 0;
  while (result === undefined) {
    await world.pass(everyMs);
    const beganMs = env.clock.wallMs();
    await world.run(kinds[fast](world.depsOf(client)));
    longestMs = Math.max(longestMs, env.clock.wallMs() - beganMs);
    await world.run(producer.send({ topic: 't', key: 'k', value: 'v' }));
  }
  return { world, result, longestMs };
}

test.for([
  ['full', 'create'],
  ['continuous', 'create'],
  ['continuous', 'continuous'],
] as const)('a slow %s ends beside a fast %s, and leaves no stray pack', async ([slow, fast]) => {
  const { world, result } = await race(slow, fast, 400, [1_000]);
  expect(result).not.toBeInstanceOf(Error);
  const { archive, store } = world;
  const all = await Promise.all((await archive.ids()).map((id) => archive.manifest(id)));
  const ends = all.map(({ topics }) => topics.find(({ name }) => name === 't')!.partitions[0]!.end);
  expect(ends).toEqual(ends.toSorted((a, b) => a - b));
  const named = await filesOf(archive, ...all);
  expect(named).toEqual(expect.arrayContaining(store.dataFiles.filter((n) => /packs/.test(n))));
});

test('no backup waits for one whose rounds still get shorter', async () => {
  const rounds = [80_000, 40_000, 20_000, 10_000, 5_000];
  const { result, longestMs } = await race('full', 'continuous', 3_000, rounds);
  expect(result).not.toBeInstanceOf(Error);
  expect(longestMs).toBeLessThan(6_000);
});

test('a backup that cannot catch up fails, and holds up no other', async () => {
  const { result, longestMs } = await race('full', 'continuous', 100_000, [310_000]);
  expect(longestMs).toBeLessThan(1_000);
  expect(String(result)).toMatch('too slow to catch up');
});

test.for([0, 60_000])(
  'backups that end together warn, with the last id %i ms ahead',
  async (ms) => {
    const world = await backupWorld();
    const first = await world.backUp();
    await world.archive.complete({ ...first, id: idOf(first.timeMs + ms) });
    await world.pass(1_000);
    expect(world.warnings).toEqual([]);
    let rival = '';
    world.store.before = async (action, name) => {
      if (action !== 'put' || !/^backups\/\d/.test(name)) return;
      world.store.heal();
      await delay(500, world.env.timers);
      rival = (await createBackup(world.depsOf(world.client))).id;
    };
    const { id } = await world.backUp();
    expect(world.warnings).toEqual([expect.stringContaining(`${id} and ${rival} ended together`)]);
  },
);

test('thinning spares the packs of a continuous backup that another has overtaken', async () => {
  const world = await backupWorld();
  const { env, client, archive, store } = world;
  const deps = world.depsOf(client);
  store.nowMs = () => env.clock.wallMs();
  await world.cluster.addTopic('t');
  await world.run(kinds.continuous(deps));
  await world.send('t', ['k=v']);
  // The slow one takes long enough to save its list, and the fast one builds on that.
  store.before = async (action, name) => {
    if (action !== 'get' || !name.includes('unfinished')) return;
    store.heal();
    await delay(21_000, env.timers);
  };
  const held = Promise.withResolvers<void>();
  const transfer = new Transfer(env);
  transfer.moved = () => held.promise;
  const slow = kinds.continuous({ ...deps, transfer });
  await world.pass(22_000);
  const packs = store.dataFiles;
  await world.run(kinds.continuous(deps));
  await world.pass(240_000);
  await world.run(kinds.continuous(deps));
  const stays = thinning(env.clock.wallMs() + 7_200_000);
  await world.run(pruneBackups(leaseDeps(deps), { stays }));
  expect(store.dataFiles).toEqual(expect.arrayContaining(packs));
  held.resolve();
  await checkFiles(archive, (await world.run(slow)).topics);
  expect((await world.run(pruneBackups(leaseDeps(deps), { stays }))).removed).not.toEqual([]);
});

test('a prune spares the day-old packs with which a continuous backup has gone on', async () => {
  const world = await backupWorld();
  const { env, client, archive, store } = world;
  const deps = world.depsOf(client);
  store.nowMs = () => env.clock.wallMs() - 25 * 3_600_000;
  await world.cluster.addTopic('t');
  await world.run(kinds.continuous(deps));
  await world.send('t', ['k=v']);
  store.before = async (action, name) => {
    if (action === 'put' && /^backups\/\d/.test(name)) throw new Error('down');
  };
  await expect(world.run(kinds.continuous(deps))).rejects.toThrow('down');
  store.heal();
  store.nowMs = () => env.clock.wallMs();
  await world.send('t', ['k=w']);
  const held = Promise.withResolvers<void>();
  const transfer = new Transfer(env);
  transfer.moved = () => held.promise;
  const slow = kinds.continuous({ ...deps, transfer });
  await world.pass(1_000);
  // The second of these removes the list of the interrupted backup, without building on it.
  await world.run(kinds.create(deps));
  await world.run(kinds.continuous(deps));
  await world.run(pruneBackups(leaseDeps(deps), { stays: () => true }));
  held.resolve();
  await checkFiles(archive, (await world.run(slow)).topics);
});

test('a continuous backup that never rests keeps no stray pack for good', async () => {
  const world = await backupWorld();
  const { env, client, store } = world;
  const deps = leaseDeps(world.depsOf(client));
  const stray = packName('x'.repeat(22));
  store.nowMs = () => env.clock.wallMs() - 25 * 3_600_000;
  await world.run(store.put(stray, new Uint8Array(1)));
  store.nowMs = () => env.clock.wallMs();
  const { id } = await world.backUp();
  await world.run(new Lease(deps, { kind: 'continuous', backup: id }).take());
  expect(store.dataFiles).toContain(stray);
  await world.run(pruneBackups(deps, { stays: () => true }));
  expect(store.dataFiles).not.toContain(stray);
});

test('the clock catches up with an id in the future, also with three backups a second', async () => {
  const world = await backupWorld();
  const deps = world.depsOf(world.client);
  let last = await world.backUp();
  await world.archive.complete({ ...last, id: idOf(last.timeMs + 3_000) });
  for (let made = 0; made < 40; made++) {
    await world.pass(333);
    last = await world.run(continueSeries(deps, { ...series(), everyMs: 1_000 }));
  }
  expect(last.id).toBe(idOf(last.timeMs));
});

test.for([
  ['create', 'continuous'],
  ['continuous', 'continuous', 'continuous', 'create'],
] as const)('backups that end in one millisecond get different ids: %s, %s', async (together) => {
  const { env, client, store, archive, cluster, depsOf, run, pass } = await backupWorld();
  await cluster.addTopic('t');
  const timeMs = env.clock.wallMs();
  const clock = { wallMs: () => timeMs, monotonicMs: () => env.clock.monotonicMs() };
  store.before = (action, name) =>
    action === 'put' && /^backups\/\d/.test(name) && delay(5_000, env.timers);
  const running = [];
  for (const kind of together) {
    const deps = depsOf(client);
    running.push(
      kinds[kind]({
        ...deps,
        cluster: new Cluster(client, { ...env, clock }, undefined, deps.warn),
      }),
    );
    await pass(500);
  }
  const made = await run(Promise.all(running));
  expect(await archive.ids()).toEqual(made.map(({ id }) => id).sort());
  expect((await archive.files('leases/')).size).toBe(0);
});
