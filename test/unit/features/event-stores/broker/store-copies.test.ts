import { describe, expect, test } from 'vitest';
import { Archive } from '../../../../../src/features/backup/archive.ts';
import { Cluster } from '../../../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { Transfer } from '../../../../../src/features/backup/transfer.ts';
import { planCopy, StoreCopy } from '../../../../../src/tools/operations/stores/copy-store.ts';
import { copyWorld } from '../../../../support/copy-world.ts';
import { padded, TIERED, tierWorld } from '../../../../support/tier-world.ts';
import { apply } from '../../../tools/apply/applying.ts';
import { backupWorld, MemoryStore } from '../../backup/backup-world.ts';

type Kind = 'queue' | 'group' | 'pipeline';

/** Starts a service on these topics, and returns the events that it handles. */
async function serve({ client, run, pass }, kind: Kind, topics: string[], more = {}) {
  const seen: string[] = [];
  const handle = ({ value }) => void (value && seen.push(value));
  const options = { group: 'g', topics, value: 'json', ...more };
  if (kind === 'queue') await run(client.admin().createQueue('q', { topics, ...more }));
  const reader = {
    queue: () => client.queue('q', { value: 'json' }),
    group: () => client.consumer(options),
    pipeline: () => client.pipeline(options, handle),
  }[kind]();
  const ended = Promise.resolve(kind === 'pipeline' ? reader : reader.run({}, handle));
  ended.catch(() => {});
  await pass(3_000);
  await run(Promise.all([kind === 'pipeline' ? reader.stop() : reader.close(), ended]));
  return seen;
}

/** The service has handled `x1` in the store `a`. */
async function world(kind: Kind) {
  const all = await copyWorld({}, { settings: { 'offsets.topic.num.partitions': '1' } });
  const { env, run } = all;
  const store = new MemoryStore();
  const restoreWarnings: string[] = [];
  const deps = async () => ({
    archive: new Archive(store),
    warn: (text: string) => void restoreWarnings.push(text),
    transfer: new Transfer(env, undefined),
    cluster: new Cluster(await all.newClient(), env, undefined, () => {}),
  });
  const read = (topics: string[], more = {}) => serve(all, kind, topics, more);
  await all.append('a', 'x1');
  expect(await read(['a'])).toEqual(['x1']);
  return {
    ...all,
    store,
    restoreWarnings,
    read,
    remove: (name: string) => run(all.admin.deleteTopic(name)),
    backUp: async () => run(createBackup(await deps())),
    restore: async (options) => run(restoreBackup(await deps(), options)),
  };
}

describe.each(['queue', 'group', 'pipeline'] as const)('a %s', (kind) => {
  test('finishes a source that ends with an erasure, and continues in the copy', async () => {
    const { append, copy, read, run, client } = await world(kind);
    await append('a', 'x2', 'y1', 'z1', 'w1');
    for (const key of 'yzw') await run(client.eventStore('a').erase(key, { ifFinished: false }));
    await copy('a', 'b');
    await append('b', 'x3');
    expect((await read(['a', 'b'])).filter(([key]) => key === 'x')).toEqual(['x2', 'x3']);
    await append('b', 'x4');
    expect(await read(['b'])).toEqual(['x4']);
  });
});

describe.each(['queue', 'group'] as const)('a %s', (kind) => {
  test.each(['a', 'b'])('handles each event once after a restore of %s', async (topic) => {
    const { append, copy, read, backUp, restore, purge } = await world(kind);
    await append('a', 'x2');
    await copy('a', 'b');
    await append('b', 'x3');
    await backUp();
    await purge(topic);
    await restore({ topic });
    expect(await read(['a', 'b'])).toEqual(['x2', 'x3']);
  });

  test.each([false, true])('continues in a restored cluster (source deleted: %s)', async (is) => {
    const { append, copy, backUp, store, remove, pass } = await world(kind);
    await copy('a', 'b');
    await append('b', 'x2');
    if (is) await remove('a');
    await pass(100);
    await backUp();
    const other = await backupWorld({}, store);
    await other.restore();
    expect(await serve(other, kind, ['b'])).toEqual(['x2']);
  });

  test('repeats nothing when the copy is undeleted under the name of its source', async () => {
    const { append, copy, read, remove, run, admin } = await world(kind);
    await copy('a', 'b');
    await append('b', 'x2');
    await remove('a');
    await remove('b');
    await run(admin.undeleteTopic('b', { newName: 'a' }));
    expect(await read(['a'])).toEqual(['x2']);
  });

  test('finishes a tiered source, and continues in its tiered copy', async () => {
    const all = await tierWorld();
    const { client, admin, run, pass, objectsWith } = all;
    const append = (store: string, event: string) =>
      run(client.eventStore(store, { value: 'json' }).append('x', [event], { expected: 'any' }));
    await run(admin.createEventStore('a', { configs: TIERED }));
    const events = Array.from({ length: 40 }, (_, at) => padded(`event ${at}`));
    for (const event of events) await append('a', event);
    await pass(3_000);
    expect(objectsWith('event 0')).not.toEqual([]);
    const deps = { client, signal: new AbortController().signal, warn() {} };
    await run(new StoreCopy(deps, await run(planCopy(deps, 'a', { name: 'b' }))).run());
    await append('b', 'last');
    await pass(3_000);
    expect(await serve(all, kind, ['a', 'b'])).toEqual([...events, 'last']);
  });
});

test("a group with `from: 'latest'` misses nothing when the source is deleted", async () => {
  const { append, copy, read, remove } = await world('group');
  await copy('a', 'b');
  await append('b', 'x2');
  await remove('a');
  expect(await read(['b'], { from: 'latest' })).toEqual(['x2']);
});

test('an older backup of the source under another name finishes no group', async () => {
  const { append, copy, read, remove, backUp, restore } = await world('group');
  await backUp();
  await append('a', 'x2');
  await copy('a', 'b');
  await restore({ topic: 'a', as: 'audit' });
  await remove('a');
  await expect(read(['b'])).rejects.toThrow('has not finished');
});

test('a queue continues if its filter leaves out the last events of the source', async () => {
  const { append, copy, read } = await world('queue');
  await read(['a'], { filter: { key: 'x' } });
  await append('a', 'y1', 'z1');
  await copy('a', 'b');
  await append('b', 'x2');
  expect(await read(['b'], { filter: { key: 'x' } })).toEqual(['x2']);
});

test('a group repeats nothing when a restored source is purged', async () => {
  const { append, copy, backUp, store } = await world('group');
  await copy('a', 'b');
  await append('b', 'x2');
  await backUp();
  const other = await backupWorld({}, store);
  await other.restore();
  await other.run(other.admin.deleteTopic('a', { purge: true }));
  expect(await serve(other, 'group', ['b'])).toEqual(['x2']);
});

test('a group repeats nothing when a copy that it has left out is purged', async () => {
  const { append, copy, read, purge, run, admin } = await world('group');
  await run(admin.deleteQueue('q', { force: true }));
  await copy('a', 'b');
  await purge('a');
  await copy('b', 'c');
  await append('c', 'x2');
  await purge('b');
  expect(await read(['c'])).toEqual(['x2']);
});

test('a queue misses nothing after a resumed restore of the copy to an earlier time', async () => {
  const { append, copy, read, purge, backUp, restore, store, env, pass, admin } =
    await world('queue');
  const earlier = { topic: 'b', untilMs: env.clock.wallMs() };
  await pass(1_000);
  await append('a', 'x2');
  await copy('a', 'b');
  await backUp();
  await purge('b');
  store.before = async () => {
    if ((await admin.listTopics()).some(({ name }) => name === 'b')) throw new Error('outage');
  };
  await expect(restore(earlier)).rejects.toThrow('outage');
  store.heal();
  await restore(earlier);
  await append('b', 'x3');
  expect(await read(['b'])).toEqual(['x2', 'x3']);
});

test('a group repeats nothing when the source is opened, grows and is copied again', async () => {
  const { append, copy, read, run, admin } = await world('group');
  await copy('a', 'b');
  await read(['b']);
  await run(admin.alterConfigs([{ name: 'a', unset: ['allowed.writes'] }]));
  await append('a', 'x2');
  expect(await read(['a'])).toEqual(['x2']);
  await expect(copy('a', 'b')).rejects.toThrow('varve group delete-offsets g --topic b');
  await run(admin.deleteGroupOffsets('g', ['b']));
  await copy('a', 'b');
  await append('b', 'x3');
  expect(await read(['b'])).toEqual(['x3']);
});

test.each([false, true])('a restored source warns if it lacks copied events: %s', async (lacks) => {
  const { append, copy, backUp, restore, purge, restoreWarnings } = await world('queue');
  await backUp();
  if (lacks) await append('a', 'x2');
  await copy('a', 'b');
  await purge('a');
  await restore({ topic: 'a' });
  expect(restoreWarnings.join().includes('a will lack events that were copied to b')).toBe(lacks);
});

describe('after a restore gives the source a new id', () => {
  async function restored(kind: Kind) {
    const all = await world(kind);
    await all.copy('a', 'b');
    await all.backUp();
    await all.purge('a');
    await all.restore({ topic: 'a' });
    return all;
  }

  test('a second copy still waits for its groups', async () => {
    const { run, admin, read, copy } = await restored('group');
    await run(admin.deleteQueue('q', { force: true }));
    await read(['a'], { group: 'late' });
    await expect(copy('b', 'c')).rejects.toThrow('group late has not finished moving');
  });

  test('a reset of a group in both stores still warns', async () => {
    const { run, admin, warnings } = await restored('group');
    const resets = ['a', 'b'].map((topic) => ({ topic, to: 'earliest' }));
    await run(admin.resetGroupOffsets('g', resets));
    expect(warnings().join()).toContain('copied events twice');
  });

  test.each([
    ['q: { topics: b, from: earliest }', 'may repeat or miss'],
    ['q2: { topics: b, from: earliest }', 'where queue q is in a'],
  ])('apply still warns of %s', async (queue, warning) => {
    const { run, admin } = await restored('queue');
    const { warnings } = await run(apply(admin, `queues: { ${queue} }`, false, 0));
    expect(warnings.join()).toContain(warning);
  });

  test('a rollback that gives it back to a queue repeats nothing', async () => {
    const { run, admin, read, copy, backUp, purge, restore, warnings } = await world('queue');
    await copy('a', 'b');
    await read(['b']);
    await run(admin.alterQueue('q', { removeTopics: ['a'] }));
    await backUp();
    await purge('a');
    await restore({ topic: 'a' });
    expect(await read(['a'])).toEqual([]);
    expect(warnings().join()).toContain('skips the copied events in a');
  });
});
