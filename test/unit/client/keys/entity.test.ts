import { expect, test, vi } from 'vitest';
import { cloneState, repeatedCloner } from '../../../../src/client/keys/clone-state.ts';
import { anotherClient } from '../../../support/client-world.ts';
import { keysWorld, threeNodes } from './keys-world.ts';

const ANY = { expected: 'any' };
const upTo = (count) => Array.from({ length: count }, (_, at) => at);
const listing = { initial: [], apply: (list, event) => void list.push(event) };
const counted = (list) => [list.length];
const storeOf = (client, topic = 'e') => client.eventStore(topic, { value: 'json' });

test('racing clients decide on each version once', async () => {
  const world = await keysWorld();
  let decisions = 0;
  const decide = (list) => ++decisions && counted(list);
  const entities = [];
  for (const _ of upTo(4)) entities.push(storeOf(await anotherClient(world)).entity(listing));
  await world.run(Promise.all(upTo(40).map((n) => entities[n % 4].handle('k', decide))));
  expect(await world.run(entities[0].load('k'))).toEqual({ state: upTo(40), version: 39 });
  expect(decisions).toBeGreaterThan(40);
});

test('clients that keep one key busy each get their share of it', async () => {
  const { newClient, run } = await threeNodes(43, 'createEventStore');
  const entities = [];
  for (const _ of upTo(4)) entities.push(storeOf(await newClient(), 'k').entity(listing));
  const keepBusy = async (entity) => {
    let wins = 1;
    while ((await entity.handle('k', counted)).version < 80) wins++;
    return wins;
  };
  expect(Math.min(...(await run(Promise.all(entities.map(keepBusy)))))).toBeGreaterThan(12);
});

test('the commands of one client take turns, and each event is applied once', async () => {
  const { store, run } = await keysWorld();
  let applied = 0;
  const entity = store.entity({ initial: 0, apply: (count) => ++applied && count + 1 });
  const results = await run(Promise.all(upTo(9).map(() => entity.handle('k', async (n) => [n]))));
  expect(results.map(({ events }) => events[0])).toEqual(upTo(9));
  expect(results[8]).toMatchObject({ state: 9, version: 8, topic: 'e', partition: 0, offset: 8 });
  expect(applied).toBe(9);
});

test('a repeated id is not decided again', async () => {
  const world = await keysWorld();
  const { store, run, wire } = world;
  const faults = ['drop after'];
  wire.onAppend = () => faults.pop() ?? 'answer';
  await run(store.entity(listing).handle('k', counted, { id: 'r-1' }));
  await run(store.append('k', ['later'], ANY));
  const restarted = storeOf(await anotherClient(world)).entity(listing);
  const repeat = await run(restarted.handle('k', () => expect.unreachable(), { id: 'r-1' }));
  expect(repeat).toMatchObject({ duplicate: true, events: [], state: [0, 'later'] });
});

test('when a rival stores the same id first, the state has its events', async () => {
  const { store, run } = await keysWorld();
  const entity = store.entity(listing);
  const decide = () => store.append('k', ['theirs'], { ...ANY, id: 'r' }).then(() => ['ours']);
  const result = await run(entity.handle('k', decide, { id: 'r' }));
  expect(result).toMatchObject({ duplicate: true, state: ['theirs'] });
  expect((await run(entity.load('k'))).state).toEqual(['theirs']);
});

test('handle gives up after maxAttempts', async () => {
  const { store, failure, values } = await keysWorld();
  const decide = () => store.append('k', ['rival'], ANY).then(() => ['lost']);
  const error = await failure(store.entity({ ...listing, maxAttempts: 3 }).handle('k', decide));
  expect(error).toMatchObject({ code: 'VERSION_CONFLICT', conflicts: [{ actual: 2 }] });
  expect(await values(store.read('k'))).toEqual(['rival', 'rival', 'rival']);
});

test.each([
  ['a refusal', () => expect.unreachable()],
  ['a decision for no events', () => []],
])('%s does not rest on the state of a leader that is cut off', async (_, onOldState) => {
  const { client, other, faults, run } = await threeNodes(43, 'createEventStore');
  const entity = storeOf(client, 'k').entity(listing);
  await run(entity.handle('k', counted));
  faults['is cut off from the nodes']();
  await run(storeOf(other, 'k').append('k', [1], ANY));
  const seen = [];
  const decide = (list) => (seen.push(list.length) && list.length < 2 ? onOldState() : [2]);
  expect((await run(entity.handle('k', decide))).state).toEqual([0, 1, 2]);
  expect(seen).toEqual([1, 2]);
});

test('what the program changes or throws does not reach the cache', async () => {
  const { store, run, failure, values } = await keysWorld();
  let fails = 'bad';
  const apply = (list, event) => {
    list.push(event);
    if (event === fails) throw new Error('cannot apply');
  };
  const entity = store.entity({ initial: [], apply });
  (await run(entity.handle('k', (list) => list.push('x') && ['a']))).state.push('x');
  (await run(entity.load('k'))).state.push('x');
  const refusal = new Error('refused');
  const refuse = (list) => list.push('x') && Promise.reject(refusal);
  expect(await failure(entity.handle('k', refuse))).toBe(refusal);
  expect((await failure(entity.handle('k', () => ['bad']))).message).toBe('cannot apply');
  expect(await values(store.read('k'))).toEqual(['a']);
  await run(store.append('k', ['b', 'bad'], ANY));
  await failure(entity.load('k'));
  fails = undefined;
  expect((await run(entity.load('k'))).state).toEqual(['a', 'b', 'bad']);
  expect(await run(entity.load('new'))).toEqual({ state: [], version: 'none' });
});

test('a stored event that apply refuses is named, with its key', async () => {
  const { store, run, failure } = await keysWorld();
  const cause = new RangeError('no such amount');
  const apply = (sum, event) => {
    if (event === 'bad') throw cause;
    return sum + event;
  };
  const entity = store.entity({ initial: 0, apply });
  await run(store.append('other', [1], ANY));
  await run(store.append('k', [1, 'bad', 2], ANY));
  for (const call of [() => entity.load('k'), () => entity.handle('k', () => [1])]) {
    const error = await failure(call());
    expect(error).toMatchObject({
      code: 'SERIALIZATION_FAILED',
      message: '`apply` has failed for the event of key "k" at offset 2 of e-0: no such amount',
      record: { topic: 'e', partition: 0, offset: 2 },
    });
    expect(error.cause).toBe(cause);
  }
});

test('the cache drops the key that was used least recently', async () => {
  const { store, run } = await keysWorld();
  const applied = [];
  const entity = store.entity({ initial: 0, apply: (_, key) => applied.push(key), cacheSize: 2 });
  for (const key of 'abc') await run(store.append(key, [key], ANY));
  for (const key of 'abacab') await run(entity.load(key));
  expect(applied.join('')).toBe('abcb');
});

test('a load begins at a snapshot of its schema and topic', async () => {
  const { client, store, run, pass, warnings } = await keysWorld();
  let applied = 0;
  const entityOf = (schema) =>
    storeOf(client).entity({
      initial: { sum: 0n, days: new Map() },
      apply(state, n) {
        applied++;
        state.sum += BigInt(n);
        state.days.set(n % 2, new Date(n));
      },
      snapshots: { name: 'days', every: 100, schema },
    });
  const cold = async (schema) => {
    await pass(100);
    applied = 0;
    return { state: (await run(entityOf(schema).load('k'))).state, applied };
  };
  await run(store.append('k', upTo(1_500), ANY));
  const { state } = await run(entityOf(1).handle('k', () => [7]));
  expect(await cold(1)).toEqual({ state, applied: 1 });
  expect(await cold(2)).toEqual({ state, applied: 1_501 });
  await pass(100);
  await run(client.admin().deleteTopic('e'));
  await run(client.admin().undeleteTopic('e.snapshots'));
  await run(client.admin().createEventStore('e', { force: true }));
  await run(storeOf(client).append('k', Array(1_600).fill(1), ANY));
  expect((await cold(2)).state.sum).toBe(1_600n);
  expect(warnings()).toEqual([expect.stringContaining('waits to be undeleted')]);
});

test('a snapshot that cannot be loaded or saved is a warning, and a missing table an error', async () => {
  const { client, store, run, pass, failure, warnings } = await keysWorld();
  const snapshots = { every: 1, schema: 1 };
  class Count {
    value = 0;
  }
  const options = { initial: new Count(), apply: (count) => void count.value++, snapshots };
  expect(() => store.entity(options)).toThrow('give the option `clone`');
  await run(client.table('e.snapshots').put('k', 'no JSON'));
  const entity = store.entity({ ...options, clone: (from) => Object.assign(new Count(), from) });
  for (const _ of upTo(3)) await run(entity.handle('k', () => [1]));
  await pass(100);
  expect((await run(entity.load('k'))).state.value).toBe(3);
  expect(warnings()).toEqual([expect.stringContaining('loaded'), expect.stringContaining('saved')]);
  await run(client.admin().deleteTopic('e.snapshots'));
  const error = await failure(
    store.entity({ ...listing, snapshots: { ...snapshots, schema: 2 } }).load('k'),
  );
  expect(error.message).toContain("admin.createTable('e.snapshots')");
});

test('close lets a running command finish', async () => {
  const { client, store, run } = await keysWorld();
  const handled = store.entity(listing).handle('k', counted);
  await run(client.close());
  expect((await handled).version).toBe(0);
});

test('a copy of a state shares nothing with it', () => {
  const state = {
    ...JSON.parse('{ "__proto__": { "a": 1 } }'),
    parts: [new Map([[{}, new Set([[]])]]), new Date(5), Buffer.of(1), Int16Array.of(2), 3n],
  };
  const copy = cloneState(state);
  expect(copy).toEqual(state);
  const objectsOf = (one) =>
    typeof one === 'object'
      ? [one, ...(Symbol.iterator in one ? [...one] : Object.values(one)).flatMap(objectsOf)]
      : [];
  expect(objectsOf(copy).filter((one) => objectsOf(state).includes(one))).toEqual([]);
});

test('a later copy of a state is like the first', () => {
  const clone = repeatedCloner();
  const [twice, outside] = [{ a: 1 }, {}];
  const tree = { list: [{ a: null }, [2]], outside, ...JSON.parse('{ "__proto__": { "a": 1 } }') };
  const counter = {
    n: 1,
    get double() {
      return 2 * this.n;
    },
  };
  clone(tree);
  outside.added = new Map([[1, {}]]);
  const copy = clone(tree);
  expect(copy).toEqual(tree);
  expect(copy.list[0]).not.toBe(tree.list[0]);
  expect(copy.outside.added.get(1)).not.toBe(outside.added.get(1));
  const [shared, counters] = [[twice, twice], [counter]];
  for (const _ of upTo(2)) {
    expect(new Set(clone(shared)).size).toBe(1);
    expect(Object.assign(clone(counters)[0], { n: 2 }).double).toBe(4);
  }
});

test('close lets a command use the client, and an erasure reach the snapshot', async () => {
  const world = await keysWorld();
  const { client, store, run, pass } = world;
  const prices = client.table('t', { value: 'json' });
  await run(prices.put('tea', 3));
  const view = await run(prices.view());
  const entity = store.entity({ ...listing, snapshots: { every: 1, schema: 1 } });
  await run(entity.handle('gone', () => ['address']));
  await pass(100);
  const calls = [
    store.erase('gone'),
    entity.handle('k', async () => {
      await entity.handle('inner', counted);
      return [(await prices.get('tea')).value, view.get('tea').value];
    }),
  ];
  const [, handled] = await run(Promise.all([...calls, client.close()]));
  expect(handled.state).toEqual([3, 3]);
  const other = await anotherClient(world);
  expect((await run(other.table('e.snapshots', { value: 'string' }).get('gone'))).value).toBe('{}');
});

test('close ends loops of commands, and its signal ends a command that hangs', async () => {
  const world = await keysWorld();
  const { client, store, run } = world;
  const entity = store.entity(listing);
  const loop = async (key) => {
    for (;;) await entity.handle(key, counted);
  };
  const loops = ['a', 'b'].map((key) => loop(key).catch(({ code }) => code));
  expect(await run(Promise.all([...loops, client.close()]))).toEqual([
    'CLOSED',
    'CLOSED',
    undefined,
  ]);
  const other = await anotherClient(world);
  const hanging = storeOf(other)
    .entity(listing)
    .handle('k', () => new Promise(() => {}))
    .catch(({ code }) => code);
  await world.pass(100);
  await run(other.close({ signal: AbortSignal.abort() }));
  expect(await run(hanging)).toBe('CLOSED');
});

test('`apply` gets the context if it declares it, and otherwise two arguments, once for each event', async () => {
  const { store, run, warnings } = await keysWorld();
  const apply = vi.fn((...numbers) => numbers.reduce((a, b) => a + b));
  expect((await run(store.entity({ initial: 0, apply }).handle('k', () => [5]))).state).toBe(5);
  expect(apply.mock.calls).toEqual([[0, 5]]);
  const wrapped = store.entity({ initial: 0, apply: (...all) => all[2].key, withContext: true });
  expect((await run(wrapped.load('k'))).state).toBe('k');
  const keyed = store.entity({ initial: '', apply: (_, __, context) => context.key });
  expect((await run(keyed.load('k'))).state).toBe('k');
  const rated = { initial: 0, apply: (sum, n, rate) => sum + n * (rate ?? 2), withContext: false };
  expect((await run(store.entity(rated).load('k'))).state).toBe(10);
  expect(warnings()).toEqual([]);
});

test.each([true, false])(
  '`apply` gets the same context in a command and in a load (copies: %s)',
  async (copyState) => {
    const { client, store, run } = await keysWorld();
    const apply = (list, _, context) => [...list, context];
    const options = { initial: [], apply, withContext: true, copyState };
    await run(store.append('other', [1, 2], ANY));
    const { state } = await run(
      store.entity(options).handle('k', () => ['a', 'b'], {
        headers: { user: 'ann' },
        eventHeaders: (type) => ({ type }),
      }),
    );
    const records = await run(Array.fromAsync(store.read('k')));
    expect(state).toEqual(
      records.map(({ key, offset, timestampMs, headers }) => ({
        key,
        version: offset,
        timestampMs,
        headers: headers.map(({ key, value }) => ({ key, value: Buffer.from(value) })),
      })),
    );
    expect((await run(storeOf(client).entity(options).load('k'))).state).toEqual(state);
  },
);

test('a repeated command tells which events it has stored', async () => {
  const { client, store, run } = await keysWorld();
  await run(store.append('k', ['earlier'], ANY));
  const first = await run(store.entity(listing).handle('k', () => upTo(30), { id: 'r' }));
  await run(store.append('k', ['later'], ANY));
  const entity = storeOf(client).entity(listing);
  const repeat = await run(entity.handle('k', counted, { id: 'r' }));
  expect([first.stored, repeat.stored]).toEqual([upTo(30), upTo(30)]);
  const rival = () => store.append('k', ['theirs'], { ...ANY, id: 's' }).then(() => ['ours']);
  expect((await run(entity.handle('k', rival, { id: 's' }))).stored).toEqual(['theirs']);
  await run(store.erase('k'));
  expect((await run(entity.handle('k', counted, { id: 'r' }))).stored).toEqual([]);
});
