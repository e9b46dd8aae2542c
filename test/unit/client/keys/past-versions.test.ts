import { expect, test } from 'vitest';
import { storeActions } from '../../../support/copy-world.ts';
import { keysWorld } from './keys-world.ts';

const listing = { initial: [], apply: (list, event) => void list.push(event) };

async function pastWorld(options = {}) {
  const world = await keysWorld();
  const { store, run, cluster } = world;
  const { clock } = cluster.servers.node(1).machine;
  const entity = store.entity({ ...listing, ...options });
  return {
    ...world,
    entity,
    clock,
    /** Returns the version and the time of the append, and lets a second pass. */
    async append(key: string, ...events: unknown[]) {
      const { version } = await run(store.append(key, events, { expected: 'any' }));
      const [{ timestampMs }] = await run(Array.fromAsync(store.read(key, { backwards: true })));
      clock.jumpWall(1_000);
      return { version, timestampMs };
    },
    at: (asOf, of = entity) => run(of.load('k', { asOf })),
    codeAt: async (asOf, of = entity) => (await world.failure(of.load('k', { asOf }))).code,
  };
}

test.each([
  ['a cache', {}],
  ['a state that is not copied', { copyState: false }],
  ['snapshots alone', { cacheSize: 0, snapshots: { every: 2 } }],
])('each version gives its state with %s, and changes no later load', async (_, options) => {
  const { append, at, entity, run, pass } = await pastWorld(options);
  const history = [];
  const all = [];
  for (const event of 'abcde') {
    await append('other', 0);
    all.push(event);
    history.push({ state: [...all], version: (await append('k', event)).version });
    // The present state is older than some versions, and newer than others.
    const held = history.length % 2 === 0 ? await run(entity.load('k')) : undefined;
    await pass(100);
    const past = [];
    for (const { version } of history) past.push(await at({ version }));
    if (held) expect(held).toEqual(history.at(-1));
    expect(past).toEqual(history);
  }
  const old = await at({ version: history[3].version });
  expect(await run(entity.load('k'))).toEqual(history.at(-1));
  expect(old).toEqual(history[3]);
  expect(await at({ version: 'none' })).toEqual({ state: [], version: 'none' });
});

test('a load begins at a snapshot that is old enough, and saves none', async () => {
  let applied = 0;
  const apply = (count) => ++applied && count + 1;
  const options = { initial: 0, apply, cacheSize: 0, snapshots: { every: 2 } };
  const { append, at, entity, run, pass, cluster } = await pastWorld(options);
  await append('k', 1, 2, 3);
  await run(entity.load('k'));
  await append('k', 4, 5, 6, 7);
  applied = 0;
  expect([await at({ version: 5 }), applied]).toEqual([{ state: 6, version: 5 }, 3]);
  await pass(100);
  expect(await cluster.records('e.snapshots')).toHaveLength(1);
});

test('a time takes appends whole, also over many pages, and a version may lie within one', async () => {
  const { append, at } = await pastWorld({ initial: 0, apply: (count) => count + 1 });
  const many = Array(1_500).fill(0);
  const [first, second] = [await append('k', ...many), await append('k', ...many)];
  expect(await at({ timestampMs: first.timestampMs - 1 })).toEqual({ state: 0, version: 'none' });
  expect(await at({ timestampMs: first.timestampMs })).toEqual({ state: 1_500, version: 1_499 });
  expect((await at({ timestampMs: second.timestampMs - 1 })).state).toBe(1_500);
  expect((await at({ timestampMs: second.timestampMs + 1e9 })).state).toBe(3_000);
  expect(await at({ version: 2_000 })).toEqual({ state: 2_001, version: 2_000 });
});

test('a clock that went back hides no event of the time, and leaves no gap', async () => {
  const { append, at, clock } = await pastWorld();
  await append('k', 'a');
  clock.jumpWall(60_000);
  await append('k', 'ahead');
  clock.jumpWall(-60_000);
  const { timestampMs } = await append('k', 'c');
  await append('k', 'd');
  expect((await at({ timestampMs })).state).toEqual(['a', 'ahead', 'c']);
  expect((await at({ timestampMs: timestampMs - 1 })).state).toEqual(['a']);
});

test('no state from before an erasure comes back, nor passes for the initial one', async () => {
  const { append, at, codeAt, entity, store, run } = await pastWorld();
  const secret = await append('k', 'secret');
  await run(entity.load('k'));
  const { version } = await run(store.erase('k'));
  const later = await append('k', 'new');
  expect(await codeAt({ version: secret.version })).toBe('VERSION_CONFLICT');
  expect(await codeAt({ timestampMs: secret.timestampMs })).toBe('VERSION_CONFLICT');
  expect(await at({ version })).toEqual({ state: [], version });
  expect((await at({ version: later.version })).state).toEqual(['new']);
  expect((await at({ timestampMs: later.timestampMs })).state).toEqual(['new']);
});

test('an erasure between two pages fails the load', async () => {
  const { append, codeAt, client, store } = await pastWorld();
  const { version } = await append('k', ...Array(1_500).fill(0));
  let erased: Promise<unknown> | undefined;
  const deserialize = () => (erased ??= store.erase('k'));
  const slow = client.eventStore('e', { value: { serialize: () => Buffer.of(), deserialize } });
  expect(await codeAt({ version }, slow.entity(listing))).toBe('VERSION_CONFLICT');
});

test('a number that is no version of the key is refused, and a copy keeps the times', async () => {
  const world = await pastWorld();
  const { append, at, codeAt } = world;
  const first = await append('k', 'a');
  await append('other', 0);
  await append('k', 'b');
  for (const version of [1, 3]) expect(await codeAt({ version })).toBe('OFFSET_OUT_OF_RANGE');
  await storeActions(world).copy('e', 'copy');
  const copy = world.client.eventStore('copy', { value: 'json' }).entity(listing);
  expect(await codeAt({ version: 2 }, copy)).toBe('OFFSET_OUT_OF_RANGE');
  expect((await at({ timestampMs: first.timestampMs }, copy)).state).toEqual(['a']);
});

test('`asOf` takes one version or one time in milliseconds', async () => {
  const { codeAt } = await pastWorld();
  const times = [new Date(), 1_800_000_000, Number.NaN].map((timestampMs) => ({ timestampMs }));
  const both = { version: 0, timestampMs: 0 };
  const versions = [undefined, Number.MAX_SAFE_INTEGER].map((version) => ({ version }));
  for (const asOf of [...times, ...versions, both, 3, null, {}, { offset: 1 }])
    expect(await codeAt(asOf), JSON.stringify(asOf)).toBe('INVALID_ARGUMENT');
});
