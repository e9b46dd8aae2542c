import { expect, test } from 'vitest';
import { copyWorld } from '../../support/copy-world.ts';

const MOVED = { code: 'POLICY_VIOLATION', message: expect.stringContaining('has moved to b') };
const counting = { initial: 0, apply: (count: number) => count + 1 };
const failureOf = (promise: Promise<unknown>) =>
  promise.then(
    () => undefined,
    (error: unknown) => error,
  );

async function world() {
  const all = await copyWorld();
  await all.append('a', 'x1', 'x2');
  const store = (name: string) => all.client.eventStore(name, { value: 'json' });
  const values = async (records: AsyncIterable<{ value: unknown }>) =>
    (await all.run(Array.fromAsync(records))).map(({ value }) => value);
  const allow = (writes: string) =>
    all.run(all.admin.alterConfigs([{ name: 'a', set: { 'allowed.writes': writes } }]));
  return { ...all, store, values, allow };
}

test('new readers of a store that has moved fail, and name the copy', async () => {
  const { client, copy, run, store } = await world();
  const entity = store('a').entity(counting);
  await run(entity.load('x'));
  await copy('a', 'b');
  for (const read of [
    () => entity.load('x'),
    () => entity.handle('x', () => []),
    () => store('a').read('x').next(),
    () => store('a').subscribe('y').next(),
    () => client.projection('a', counting).caughtUp,
    () => Array.fromAsync(client.replay('a')),
    () => Array.fromAsync(client.consumer({ topics: ['a'] })),
  ])
    expect(await run(failureOf(read()))).toMatchObject(MOVED);
});

test('running readers fail when the store moves', async () => {
  const { client, copy, run, store, pass } = await world();
  const projection = client.projection('a', counting);
  await run(projection.caughtUp);
  const failures: unknown[] = [];
  for (const reading of [projection.done, Array.fromAsync(store('a').subscribe('x'))])
    void failureOf(reading).then((error) => failures.push(error));
  await copy('a', 'b');
  await pass(60_000);
  expect(failures).toMatchObject([MOVED, MOVED]);
});

test('a store stays readable while it is only closed, up to its end, and when reopened', async () => {
  const { client, copy, run, store, values, allow } = await world();
  await copy('a', 'b', true);
  await allow('none');
  expect(await values(store('a').read('x'))).toEqual(['x1', 'x2']);
  await copy('a', 'b');
  const bounded = client.consumer({ topics: ['a'], until: 'end', value: 'json' });
  expect(await values(bounded)).toEqual(['x1', 'x2']);
  await allow('erasures');
  await run(store('a').erase('y', { ifFinished: false }));
  expect(await run(failureOf(store('a').read('x').next()))).toMatchObject(MOVED);
  await allow('appends');
  expect(await values(store('a').read('x'))).toEqual(['x1', 'x2']);
});

test.each([true, false])('a projection refuses a store with its copy (%s)', async (keepsOpen) => {
  const { client, copy, run } = await world();
  await copy('a', 'b', keepsOpen);
  await expect(run(client.projection(['a', 'b'], counting).caughtUp)).rejects.toThrow(
    'b is a copy of a',
  );
});

test('a declaration that keeps `from: latest` continues after the copied events', async () => {
  const { append, copy, declare, work, pass } = await world();
  await copy('a', 'b');
  await append('b', 'x3');
  await declare('b', { from: 'latest' });
  const { seen } = work();
  await pass(3_000);
  expect(seen.toSorted()).toEqual(['x1#1', 'x2#1', 'x3#1']);
});

test('an `after` from another store is refused', async () => {
  const { copy, run, store, values } = await world();
  const refuses = async (name: string, after: number) => {
    for (const events of [store(name).read('x', { after }), store(name).subscribe('x', { after })])
      expect(await run(failureOf(events.next()))).toMatchObject({ code: 'OFFSET_OUT_OF_RANGE' });
  };
  expect(await values(store('a').read('x', { after: 1 }))).toEqual([]);
  await refuses('a', 2);
  await copy('a', 'b');
  await refuses('b', 1);
  expect(await values(store('b').read('x', { after: 1e9 }))).toEqual(['x2']);
});
