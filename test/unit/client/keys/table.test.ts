import { expect, test } from 'vitest';
import { z } from 'zod';
import { keysWorld, threeNodes } from './keys-world.ts';

const ABSENT = { value: undefined, version: 'none' };

async function tableWorld(partitionCount = 1) {
  const world = await keysWorld(partitionCount);
  return { ...world, table: world.client.table('t', { value: 'json' }) };
}

test('put and delete compare versions if they are given one', async () => {
  const { table, run, failure } = await tableWorld();
  expect(await run(table.put('tea', 0, { expected: 'none' }))).toMatchObject({ version: 0 });
  expect(await run(table.getMany(['no', 'tea']))).toEqual([ABSENT, { value: 0, version: 0 }]);
  await run(table.put('tea', 4));
  expect((await failure(table.delete('tea', { expected: 0 }))).conflicts).toEqual([
    { key: 'tea', expected: 0, actual: 1 },
  ]);
  expect(await run(table.delete('tea', { expected: 1 }))).toMatchObject({ version: 'none' });
  expect(await run(table.get('tea'))).toEqual(ABSENT);
  await run(table.put('tea', 5, { expected: 'none' }));
});

test.each(['get', 'view'])('a put deletes no fields that %s has dropped', async (how) => {
  const { client, table, run, failure } = await tableWorld();
  await run(table.put('ann', { name: 'Ann', email: 'a@example.com' }));
  await run(table.put('bob', { name: 'Bob' }));
  const rename = async (key, schema) => {
    const older = client.table('t', { value: schema });
    const { value, version } = await (how === 'get' ? older : await older.view()).get(key);
    await client
      .table('t', { value: schema })
      .put(key, { ...value, name: 'new' }, { expected: version });
    return (await table.get(key)).value;
  };
  const shape = { name: z.string() };
  expect((await failure(rename('ann', z.object(shape)))).message).toContain('would delete them');
  expect(await run(rename('bob', z.object(shape)))).toEqual({ name: 'new' });
  expect(await run(rename('ann', z.looseObject(shape)))).toEqual({
    name: 'new',
    email: 'a@example.com',
  });
});

test('a put may build on a value that its schema has upcast', async () => {
  const { client, table, run } = await tableWorld();
  await run(table.put('tea', { euros: 2 }));
  const schema = z.union([
    z.object({ cents: z.number() }),
    z.object({ euros: z.number() }).transform(({ euros }) => ({ cents: 100 * euros })),
  ]);
  const newer = client.table('t', { value: schema });
  const { value, version } = await run(newer.get('tea'));
  await run(newer.put('tea', { cents: value.cents + 1 }, { expected: version }));
  expect((await run(table.get('tea'))).value).toEqual({ cents: 201 });
});

test('wrong calls say what would be right', async () => {
  const { client, table, failure } = await tableWorld();
  for (const [call, text] of [
    [() => table.put('k', null), '`delete` removes'],
    [() => table.put('k', 1, { expected: undefined }), 'not undefined'],
    [() => table.getMany('k'), 'a list of keys'],
    [() => client.table('e').get('k'), 'admin.createTable'],
    [() => client.table('e').view(), 'open it with `client.eventStore`'],
  ])
    expect((await failure(call())).message).toContain(text);
});

test('a put whose answer is lost does not conflict with itself', async () => {
  const { table, run, wire } = await tableWorld();
  const faults = ['drop after'];
  wire.onAppend = () => faults.pop() ?? 'answer';
  expect(await run(table.put('k', 1, { expected: 'none' }))).toMatchObject({ version: 0 });
  expect(faults).toEqual([]);
});

test('a watch begins with the current entry, and yields only changes', async () => {
  const { table, run, pass } = await tableWorld();
  const watch = table.watch('k');
  expect((await run(watch.next())).value).toEqual(ABSENT);
  for (const [change, entry] of [
    [() => table.put('k', 'a'), { value: 'a', version: 0 }],
    [() => table.put('k', 'b'), { value: 'b', version: 1 }],
    [() => table.delete('k'), ABSENT],
  ]) {
    const next = watch.next();
    await pass(25_000);
    await run(change());
    expect((await run(next)).value).toEqual(entry);
  }
});

test('a view has the whole table, and follows it', async () => {
  const { table, run } = await tableWorld(3);
  await run(Promise.all([...'abcd'].map((key) => table.put(key, key))));
  await run(table.delete('b'));
  const view = await run(table.view());
  expect([...view].map(({ key }) => key).sort()).toEqual([...'acd']);
  const written = await run(table.put('b', 'back'));
  await run(view.reached(written));
  expect(view.get('b')).toEqual({ value: 'back', version: written.version });
  await run(view.reached(await run(table.delete('a'))));
  expect([view.get('a'), view.size]).toEqual([ABSENT, 3]);
  await run(view.close());
  expect(() => view.get('b')).toThrow('closed');
});

test('a view that has failed answers no look-up', async () => {
  const world = await tableWorld();
  const view = await world.run(world.table.view());
  await world.run(world.client.admin().deleteTopic('t'));
  await world.pass(10_000);
  expect(() => view.get('k')).toThrow('does not exist');
  expect(world.warnings()).toEqual(['the projection has failed']);
});

test('neither a get nor a watch believes a leader that is cut off', async () => {
  const { client, other, faults, run } = await threeNodes(42, 'createTable');
  const table = client.table('k', { value: 'string' });
  await run(table.put('k', 'old'));
  const watch = table.watch('k');
  await run(watch.next());
  const next = watch.next();
  faults['is cut off from the nodes']();
  await run(other.table('k').put('k', 'new'));
  expect((await run(table.get('k'))).value).toBe('new');
  expect((await run(next)).value.value).toBe('new');
});
