import { expect, test } from 'vitest';
import { planCopy, StoreCopy } from '../../../../src/tools/operations/stores/copy-store.ts';
import { bytes, gatewayWorld } from './gateway-world.ts';

/** The user `app` has handled `1` in the store `a`, and has the rights to read its copy `b`. */
async function world() {
  const all = await gatewayWorld(1, { nodes: 1 });
  const { run, admin, root, ask, drain } = all;
  await run(admin.createEventStore('a'));
  await run(admin.createQueue('q', { topics: ['a'] }));
  await all.user('app', { consumer: 'a', group: '*' }, { consumer: 'b', group: '*' });
  const read = async (call: string, ...topics: string[]) => {
    const fields = { user: 'app', topics, waitMs: 3_000 };
    const { values, cursor } = await drain(call, fields);
    await ask(call, { ...fields, cursor, leave: true });
    return values;
  };
  const append = (store: string, event: string) =>
    run(root.eventStore(store).append('k', [bytes(event)], { expected: 'any' }));
  await append('a', '1');
  for (const call of ['consume', 'take']) expect(await read(call, 'a')).toEqual(['1']);
  await append('a', '2');
  const deps = { client: root, signal: new AbortController().signal, warn() {} };
  await run(new StoreCopy(deps, await run(planCopy(deps, 'a', { name: 'b' }))).run());
  await run(admin.createQueue('q', { topics: ['b'] }));
  await append('b', '3');
  const revoke = () => run(admin.revoke({ user: 'app', operation: 'Read', topic: 'a' }));
  return { ...all, read, append, revoke };
}

test('Consume is refused until it reads the source, and then needs no right on it', async () => {
  const { read, append, revoke } = await world();
  await expect(read('consume', 'b')).rejects.toThrow('has not finished a');
  expect(await read('consume', 'a', 'b')).toEqual(['2', '3']);
  await revoke();
  await append('b', '4');
  expect(await read('consume', 'b')).toEqual(['4']);
});

test('Take continues in the copy, and needs no right on a removed source', async () => {
  const { read, append, revoke, run, admin } = await world();
  expect(await read('take')).toEqual(['2', '3']);
  await run(admin.alterQueue('q', { removeTopics: ['a'] }));
  await revoke();
  await append('b', '4');
  expect(await read('take')).toEqual(['4']);
});

test('Read of a store that has moved fails for a key, and otherwise at the end', async () => {
  const { ask } = await world();
  const fields = { user: 'app', topic: 'a' };
  await expect(ask('read', { ...fields, key: bytes('k') })).rejects.toThrow('has moved to b');
  const { cursor } = await ask('read', fields);
  await expect(ask('read', { ...fields, cursor })).rejects.toThrow('has moved to b');
});

test('a group that has finished a store that has moved fails, and health names such a queue', async () => {
  const { root, admin, run, failure } = await world();
  const seen = [];
  const member = root.consumer({ topics: ['a'], group: 'old', value: 'string' });
  const error = await failure(member.run({}, ({ value }) => void seen.push(value)));
  expect([seen, error.message]).toEqual([['1', '2'], expect.stringContaining('has moved to b')]);
  await run(admin.createQueue('forgotten', { topics: ['a'] }));
  const obstaclesOf = async (name) => (await run(admin.describeQueue(name))).obstacles;
  expect(await obstaclesOf('forgotten')).toEqual([expect.stringContaining('--add-topic b')]);
  expect((await obstaclesOf('q')).join()).not.toContain('--add-topic');
});
