import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { NodeRandom } from '../../../../src/base/env/node-random.ts';
import { FileError } from '../../../../src/base/env/ports.ts';
import { RefusedError } from '../../../../src/base/object-store/store.ts';
import { Archive, idOf } from '../../../../src/features/backup/archive.ts';
import { Cluster } from '../../../../src/features/backup/cluster.ts';
import { backUpContinuously } from '../../../../src/features/backup/continuous.ts';
import { bytesOf, type Chunk, type Manifest } from '../../../../src/features/backup/manifest.ts';
import { merge, mergesOf, Packer } from '../../../../src/features/backup/packs.ts';
import { pruneBackups } from '../../../../src/features/backup/prune.ts';
import { thinning } from '../../../../src/features/backup/prune-rules.ts';
import { Transfer } from '../../../../src/features/backup/transfer.ts';
import { verifyBackups } from '../../../../src/features/backup/upkeep.ts';
import { type BackupWorld, backupWorld, filesOf, large, MemoryStore } from './backup-world.ts';

const EVERY_MS = 30_000;
const MONTH = 86_400;

async function running(partitions = 1, everyMs = EVERY_MS) {
  const world = await backupWorld();
  await world.cluster.addTopic('t', partitions);
  world.store.nowMs = () => world.env.clock.wallMs();
  const stopper = new AbortController();
  const deps = world.depsOf(world.client);
  const cluster = new Cluster(world.client, world.env, stopper.signal, deps.warn);
  const made: Manifest[] = [];
  const ending = backUpContinuously(
    { ...deps, cluster, archive: new Archive(world.store) },
    everyMs,
    async (each) => void made.push(each),
  );
  await world.pass(1_000);
  return {
    ...world,
    made,
    async rounds(count: number, value = 'v') {
      for (let n = 0; n < count; n++) {
        const sends = Array.from({ length: partitions }, (_, partition) =>
          world.producer.send({ topic: 't', partition, key: `${n}`, value }),
        );
        await world.run(Promise.all(sends));
        await world.pass(everyMs);
      }
    },
    stop() {
      stopper.abort();
      return world.run(ending);
    },
  };
}

async function expectWhole(world: BackupWorld, ids?: string[]): Promise<void> {
  const archive = new Archive(world.store);
  expect(
    await verifyBackups(archive, ids ?? (await archive.ids()), new Transfer(world.env)),
  ).toEqual([]);
  const other = await world.another();
  await other.restore();
  expect(await other.read('t')).toEqual(await world.read('t'));
}

test('requests and files do not grow with the partitions, and a restore reads each pack once', async () => {
  const world = await running(50);
  const { store } = world;
  const requests: string[] = [];
  const list = store.list.bind(store);
  store.list = (folder) => {
    requests.push(`list ${folder}`);
    return list(folder);
  };
  store.before = (action, name) => requests.push(`${action} ${name}`);
  await world.rounds(131);
  await world.stop();
  expect(requests.length / world.made.length).toBeLessThan(12);
  expect(requests.filter((each) => each === 'list data/')).toHaveLength(6);
  expect((await world.archive.ids()).length).toBeLessThan(25);
  expect(store.dataFiles.length).toBeLessThan(80);
  expect(world.warnings).toEqual([]);
  requests.length = 0;
  await (await world.another()).restore();
  expect(requests.filter((each) => each.startsWith('get data/')).length).toBeLessThan(20);
  await expectWhole(world);
});

test('thinned backups give a compacted topic and an event store as they were at each time', async () => {
  const world = await running();
  const { run, admin } = world;
  const configs = {
    'cleanup.policy': 'compact',
    'max.compaction.lag.ms': '60000',
    'delete.retention.ms': '60000',
  };
  await run(admin.createTopic({ name: 'c', partitionCount: 1, configs }));
  await run(admin.createEventStore('e', { partitionCount: 1 }));
  const events = world.client.eventStore('e', { value: 'string' });
  const [times, written]: [number[], string[]] = [[], []];
  for (let n = 0; n < 70; n++) {
    const [key, value] = [`k${n % 4}`, n % 3 === 0 ? null : `${n}`];
    await run(world.producer.send({ topic: 'c', key, value }));
    await run(events.append(key, [`${n}`], { expected: 'any' }));
    if (n === 60) await run(events.erase('k0'));
    written.push(`${n}:${key}=${value}`);
    times.push(world.env.clock.wallMs() + 100);
    await world.pass(EVERY_MS);
  }
  await world.stop();
  expect((await world.archive.ids()).length).toBeLessThan(35);
  expect((await world.read('c')).length).toBeLessThan(20);
  for (const n of [5, 22, 47]) {
    await world.restore({ topic: 'c', as: `c${n}`, untilMs: times[n]! });
    expect(await world.read(`c${n}`)).toEqual(written.slice(0, n + 1));
    await world.restore({ topic: 'e', as: `e${n}`, untilMs: times[n]! });
    const all = Array.from({ length: n + 1 }, (_, at) => `${at}:k${at % 4}=${at}`);
    expect(await world.read(`e${n}`)).toEqual(all.filter((text) => !text.includes('k0')));
  }
});

test('a month leaves a partition few chunks, and writes each byte a few times', async () => {
  const store = new MemoryStore();
  const random = new NodeRandom();
  const batch = new Uint8Array(300);
  let [written, most] = [0, 0];
  store.put = async (_, { length }) => {
    written += length;
  };
  async function* contents(run: Chunk[]) {
    yield new Uint8Array(bytesOf(run));
  }
  const chunks: Chunk[] = [];
  for (let n = 0; n < MONTH; n++) {
    const packer = new Packer(store, random, n * EVERY_MS, EVERY_MS);
    for (const run of mergesOf(chunks, n * EVERY_MS))
      chunks.splice(chunks.indexOf(run[0]!), run.length, await merge(run, contents(run), packer));
    chunks.push(await packer.add({ from: n, to: n + 1, lastEpoch: 0, latestMs: 0 }, batch));
    await packer.flush();
    most = Math.max(most, chunks.length);
  }
  expect(bytesOf(chunks)).toBe(MONTH * batch.length);
  expect(most).toBeLessThan(50);
  expect(written / bytesOf(chunks)).toBeLessThanOrEqual(5);
});

test.for([
  ['for ever', MONTH, 75],
  ['for 6 hours', 720, 250],
] as const)(
  'a month of a topic that keeps records %s leaves few backups, with all records',
  ([, retained, most]) => {
    let kept: Manifest[] = [];
    for (let end = 1; end <= MONTH; end++) {
      const timeMs = end * EVERY_MS;
      const partitions = [{ start: Math.max(0, end - retained), stable: end, end }];
      kept.push({
        id: idOf(timeMs),
        timeMs,
        isContinuous: true,
        topics: [{ name: 't', partitions }],
      } as never);
      if (end % 60 !== 0) continue;
      kept = kept.reduceRight<Manifest[]>((newer, manifest, at, all) => {
        const candidate = { id: manifest.id, manifest, older: all[at - 1], newer: newer[0] };
        if (thinning(timeMs)(candidate)) newer.unshift(manifest);
        return newer;
      }, []);
    }
    expect(kept.length).toBeLessThan(most);
    const ranges = kept.map(({ topics }) => topics[0]!.partitions[0]!);
    expect(ranges.filter(({ start }, at) => start > (ranges[at - 1]?.end ?? 0))).toEqual([]);
  },
);

test('thinning spares backups made by hand, and the last with some records', async () => {
  const world = await running();
  const spared = [];
  await world.rounds(3);
  spared.push((await world.backUp()).id);
  await world.rounds(3);
  spared.push(world.made.at(-1)!.id);
  await world.cluster.deleteRecords('t', 0, 6);
  await world.cluster.addTopic('brief');
  await world.send('brief', ['a=1']);
  await world.rounds(2);
  spared.push(world.made.at(-1)!.id);
  await world.run(world.admin.deleteTopic('brief'));
  await world.rounds(63);
  await world.stop();
  const ids = await world.archive.ids();
  expect(ids).toEqual(expect.arrayContaining(spared));
  expect(ids.length).toBeLessThan(25);
  expect((await world.prune({ keep: 2 })).kept).toEqual([spared[0], ...ids.slice(-2)]);
  await expectWhole(world);
});

test('it outlasts outages of the store and of the cluster', async () => {
  const world = await running();
  world.store.before = (_, name) => Promise.reject(new Error(`cannot use ${name}: it is down`));
  await world.rounds(6);
  expect(world.warnings.length).toBeLessThanOrEqual(2);
  world.store.heal();
  await world.cluster.killNode(1);
  await world.pass(200_000);
  expect(world.made).toHaveLength(1);
  await world.cluster.startNode(1);
  await world.rounds(2);
  await world.stop();
  await expectWhole(world);
});

test('the records of a damaged pack are copied again', async () => {
  const world = await running();
  await world.rounds(1);
  const [file] = world.store.dataFiles;
  world.store.objects.get(file!)![7]! ^= 1;
  await world.rounds(10);
  await world.stop();
  expect(world.warnings).toContain(`${file} is damaged, so its records are copied again`);
  await expectWhole(world, [world.made.at(-1)!.id]);
});

test('larger chunks are merged, too, and a prune leaves no file that no backup names', async () => {
  const world = await running();
  await world.rounds(18, 'x'.repeat(140_000));
  await world.stop();
  await world.prune();
  expect([
    (await filesOf(world.archive, world.made.at(-1)!)).length,
    world.store.dataFiles.length,
  ]).toEqual([3, 3]);
  await expectWhole(world);
});

test.for([/^nothing/, /^data\/packs/, /^backups\/2/])(
  '--full and prune remove old records beside a run that is slow at %s',
  async (slow) => {
    const world = await running();
    const { store, env } = world;
    await world.rounds(10, 'secret');
    await world.send('t', ['a=secret', ...large(3)]);
    await world.rounds(1);
    await world.cluster.deleteRecords('t', 0, 11);
    store.before = (action, name) => {
      if (action !== 'put' || !slow.test(name)) return;
      store.heal();
      return delay(20_000, env.timers);
    };
    await world.rounds(1);
    await world.backUp({ full: true });
    await world.rounds(2);
    await world.prune();
    await world.rounds(1);
    await world.stop();
    expect(
      store.dataFiles.filter((name) => Buffer.from(store.objects.get(name)!).includes('secret')),
    ).toEqual([]);
    await expectWhole(world);
  },
);

test('a run that overtakes a --full at its very end builds on it all the same', async () => {
  const world = await running();
  const { store, env } = world;
  await world.rounds(2);
  store.before = (action, name) => {
    if (action !== 'put' || !/^backups\/\d/.test(name)) return;
    store.heal();
    return delay(EVERY_MS + 5_000, env.timers);
  };
  const { generation } = await world.backUp({ full: true });
  await world.rounds(1);
  await world.stop();
  expect([generation, world.made.at(-1)!.generation]).toEqual([1, 1]);
});

test.for([true, false])('a run gives way to a backup that is slower; full: %s', async (full) => {
  const world = await running(1, 1_000);
  const { store, env, archive } = world;
  await world.rounds(2);
  store.before = (action, name) =>
    action === 'put' && name.includes('unfinished') && delay(3_000, env.timers);
  const slow = await world.backUp({ full });
  await world.rounds(2);
  await world.stop();
  expect([idOf(slow.timeMs), idOf(slow.timeMs + 1)]).toContain(slow.id);
  expect((await archive.ids()).at(-1)! > slow.id).toBe(true);
  expect([...store.objects.keys()].filter((name) => name.startsWith('leases/'))).toEqual([]);
  await expectWhole(world);
});

test('backups go on when the topic that has filled the destination is deleted', async () => {
  const world = await running();
  const { store } = world;
  store.before = (action, name) => {
    if (action === 'put' && name.startsWith('data/') && store.dataFiles.length >= 3)
      throw new FileError('ENOSPC', name, 'write');
  };
  await world.cluster.addTopic('junk', 20);
  for (let partition = 0; partition < 20; partition++)
    await world.send('junk', large(2), { partition });
  await world.rounds(1);
  expect(world.made).toHaveLength(1);
  await world.run(world.admin.deleteTopic('junk'));
  await world.rounds(1);
  await world.stop();
  await expectWhole(world);
});

test.for(['before', 'after'])('making room spares a backup that begins %s it', async (when) => {
  const world = await running();
  const { store, env } = world;
  store.before = (action, name) => {
    if (action === 'put' && /^backups\/\d/.test(name)) return delay(20_000, env.timers);
  };
  const list = store.list.bind(store);
  store.list = async function* (folder) {
    if (folder === 'data/') await delay(10_000, env.timers);
    yield* list(folder);
  };
  await world.send('t', ['a=1']);
  await world.pass(when === 'before' ? 32_000 : 25_000);
  const deps = { ...world.depsOf(world.client), env };
  await world.run(pruneBackups(deps, { stays: () => true, freesSpace: true }));
  store.list = list;
  store.heal();
  await world.rounds(2);
  await world.stop();
  await expectWhole(world);
});

test.for([new RefusedError('no such bucket'), new FileError('EACCES', 'leases', 'write')])(
  'only the first backup gives up at $message',
  async (error) => {
    const world = await running();
    world.store.before = () => Promise.reject(error);
    await world.rounds(1);
    await world.stop();
    const again = backUpContinuously(world.depsOf(world.client), EVERY_MS, async () => {});
    await expect(world.run(again)).rejects.toBe(error);
  },
);

test('it warns when its backups vanish', async () => {
  const world = await running();
  world.store.objects.clear();
  await world.rounds(2);
  await world.stop();
  expect(world.warnings).toEqual([expect.stringContaining(`${world.made[0]!.id} has vanished`)]);
});

test('with a long interval, the next backup replaces a lost file', async () => {
  const world = await running(1, 120_000);
  await world.rounds(1, 'x'.repeat(140_000));
  world.store.objects.delete(world.store.dataFiles[0]!);
  await world.rounds(1);
  await world.stop();
  await expectWhole(world, [world.made.at(-1)!.id]);
});

test('the records of a pack that the disk cannot read are copied again', async () => {
  const world = await running();
  await world.rounds(1);
  const [file] = world.store.dataFiles;
  world.store.before = (_, name) => {
    if (name === file) throw new FileError('EIO', name, 'read');
  };
  await world.rounds(10);
  await world.stop();
  expect(world.made.length).toBeGreaterThan(10);
  await expectWhole(world, [world.made.at(-1)!.id]);
});

test('backups that keep failing at their end write no record twice', async () => {
  const world = await running();
  world.store.before = (action, name) => {
    if (action === 'put' && /^backups\/\d/.test(name)) throw new Error('the store has failed');
  };
  await world.rounds(5, 'x'.repeat(140_000));
  expect(world.store.dataFiles).toHaveLength(5);
  world.store.heal();
  await world.rounds(1);
  await world.stop();
  await expectWhole(world);
});

test('a run whose destination hangs keeps saying that it makes no backups', async () => {
  const world = await running();
  const overdue = () => world.warnings.filter((text) => text.includes('no backup has completed'));
  const mended = Promise.withResolvers<void>();
  world.store.before = () => mended.promise;
  await world.pass(11 * 60_000);
  expect(overdue()).toHaveLength(2);
  mended.resolve();
  await world.pass(6 * 60_000);
  expect(overdue()).toHaveLength(2);
  await world.stop();
});
