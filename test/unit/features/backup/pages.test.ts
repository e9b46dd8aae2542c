import { expect, test } from 'vitest';
import { Cluster } from '../../../../src/features/backup/cluster.ts';
import { backUpContinuously } from '../../../../src/features/backup/continuous.ts';
import type { Series } from '../../../../src/features/backup/copies.ts';
import { continueSeries, leaseDeps } from '../../../../src/features/backup/create.ts';
import { Lease } from '../../../../src/features/backup/lease.ts';
import {
  entriesOf,
  fileName,
  type Manifest,
  type Page,
} from '../../../../src/features/backup/manifest.ts';
import { batchesOf, historyOf } from '../../../../src/features/backup/restore/history.ts';
import { Transfer } from '../../../../src/features/backup/transfer.ts';
import { listBackups, verifyBackups } from '../../../../src/features/backup/upkeep.ts';
import { backupWorld, filesOf, TINY_PAGES } from './backup-world.ts';

const DAY_MS = 86_400_000;

/** Eleven continuous backups, each of which has added a chunk with one record. */
async function paged(paging = TINY_PAGES) {
  const world = await backupWorld({ paging });
  const { archive, store, env, run } = world;
  await world.cluster.addTopic('t');
  const series: Series = {
    everyMs: 30_000,
    trusted: undefined,
    damaged: new Set(),
    suspects: new Set(),
  };
  const next = async (): Promise<Manifest> => {
    series.trusted = await run(continueSeries(world.depsOf(world.client), series));
    return series.trusted;
  };
  const made: Manifest[] = [];
  for (let n = 0; n < 11; n++) {
    await world.send('t', [`k=${n}`]);
    made.push(await next());
    await world.pass(100);
  }
  const [folder, entries] = entriesOf(made.at(-1)!.topics)[0]!;
  const root = entries[0] as Page;
  const page = (await archive.readPage<Page>(folder, root))[1]!;
  const chunk = (await archive.readPage(folder, page))[1]!;
  return {
    ...world,
    made,
    next,
    names: {
      root: fileName(folder, root),
      page: fileName(folder, page),
      chunk: fileName(folder, chunk),
    },
    verify: (...some: Manifest[]) =>
      verifyBackups(
        archive,
        some.map(({ id }) => id),
        new Transfer(env),
      ),
    /** Records the requests for data files from now on. */
    watch(): string[] {
      const names: string[] = [];
      store.before = (_, name) => name.startsWith('data/') && names.push(name);
      return names;
    },
    async expectRestorable(): Promise<void> {
      await world.restore({ topic: 't', as: 'copy' });
      expect(await world.read('copy')).toEqual(await world.read('t'));
    },
  };
}

test('an idle backup and a list touch no page', async () => {
  const { next, watch, archive, expectRestorable } = await paged();
  const touched = watch();
  const { topics } = await next();
  expect(topics[0]!.partitions[0]!.chunks).toMatchObject([{ from: 0, count: 10 }, { from: 10 }]);
  expect((await listBackups(archive)).backups.at(-1)).toMatchObject({
    records: 11,
    bytes: 771,
  });
  expect(touched).toEqual([]);
  await expectRestorable();
});

test('a read from an offset loads only the pages that it needs', async () => {
  const { made, watch, archive, names } = await paged();
  const touched = watch();
  await Array.fromAsync(batchesOf(archive, historyOf(made.at(-1)!.topics[0], 0)!, 4, 5));
  expect(touched).toEqual([names.root, names.page, names.chunk]);
});

test('a prune leaves exactly the files of the backups that stay, without deleted records', async () => {
  const { next, admin, run, prune, store, archive, names, verify, expectRestorable } =
    await paged();
  await run(admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: 5 }]));
  const last = await next();
  await prune();
  expect(store.dataFiles.sort()).toEqual((await filesOf(archive, last)).sort());
  expect(store.dataFiles).not.toContain(names.chunk);
  expect(await verify(last)).toEqual([]);
  await expectRestorable();
});

test('a restore to a time inside a page plans only the bytes up to then', async () => {
  const { made, restore, read, archive } = await paged();
  const { plan } = await restore({ topic: 't', as: 'then', untilMs: made[4]!.cutEndMs! + 50 });
  expect(await read('then')).toEqual((await read('t')).slice(0, 5));
  expect(plan.topics[0]!.bytes).toBe((await listBackups(archive)).backups[4]!.bytes);
});

test.for(['root', 'page', 'chunk'] as const)(
  'a lost %s is named, stops prunes, and is copied again',
  async (kind) => {
    const { made, store, names, verify, prune, restore, backUp, warnings, expectRestorable } =
      await paged();
    store.objects.delete(names[kind]);
    const [first, offsets] = (
      { root: [10, '0 to 9'], page: [6, '3 to 5'], chunk: [5, '4 to 4'] } as const
    )[kind];
    expect(await verify(...made)).toEqual([
      {
        file: names[kind],
        problem: 'is missing',
        records: `t-0, offsets ${offsets}`,
        backups: made.slice(first).map(({ id }) => id),
      },
    ]);
    await expect(restore({ topic: 't', as: 'copy', isDryRun: true })).rejects.toThrow(names[kind]);
    await expect(prune()).rejects.toThrow('nothing is removed');
    await backUp();
    expect(warnings).toEqual([`${names[kind]} is missing, so its records are copied again`]);
    await prune();
    await expectRestorable();
  },
);

test('a prune does not take the chunks under a damaged page for strays', async () => {
  const { store, names, prune } = await paged();
  store.objects.set(names.page, store.objects.get(names.root)!);
  store.nowMs = () => 2 * DAY_MS;
  await expect(prune({ keep: 99 })).rejects.toThrow('was written under another name');
});

test.for(['create', 'continuous'] as const)(
  'a stray page stays while a %s backup may own it',
  async (kind) => {
    const { store, names, prune, depsOf, client } = await paged();
    const stray = names.page.replace(/[^/]+$/, `${'a'.repeat(22)}.page`);
    await store.put(stray, new Uint8Array(1));
    store.nowMs = () => 2 * DAY_MS;
    const lease = new Lease(leaseDeps(depsOf(client)), { kind });
    await lease.take();
    await prune();
    expect(store.dataFiles).toContain(stray);
    await lease.release();
    await prune();
    expect(store.dataFiles).not.toContain(stray);
  },
);

test.for(['page', 'chunk'] as const)(
  'backups of a long history go on during its check, which finds a lost %s',
  async (kind) => {
    const world = await paged({ ...TINY_PAGES, longHistory: 5 });
    const { store, names, client, env } = world;
    const listing = Promise.withResolvers<void>();
    const list = store.list.bind(store);
    store.list = async function* (folder) {
      if (folder === 'data/') await listing.promise;
      yield* list(folder);
    };
    const stopper = new AbortController();
    const deps = world.depsOf(client);
    const cluster = new Cluster(client, env, stopper.signal, deps.warn);
    const made: Manifest[] = [];
    const ending = backUpContinuously(
      { ...deps, cluster },
      1_000,
      async (each) => void made.push(each),
    );
    await world.pass(3_500);
    expect(made).toHaveLength(4);
    store.objects.delete(names[kind]);
    listing.resolve();
    await world.pass(3_000);
    stopper.abort();
    await world.run(ending);
    expect(world.warnings).toContain(`${names[kind]} is damaged, so its records are copied again`);
    await world.expectRestorable();
  },
);
