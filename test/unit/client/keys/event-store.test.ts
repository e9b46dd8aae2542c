import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { headerText } from '../../../../src/client/consumer/record-headers.ts';
import { anotherClient, clientWorld } from '../../../support/client-world.ts';
import { hostOf } from '../../../support/server-cluster.ts';
import { keysWorld, threeNodes } from './keys-world.ts';

const ANY = { expected: 'any' };
const upTo = (count) => Array.from({ length: count }, (_, at) => at);

test('an append needs the version of its key, and 0 is one', async () => {
  const { store, run, failure, values } = await keysWorld();
  const first = await run(store.append('', ['a'], { expected: 'none', headers: { by: 'ann' } }));
  expect(first).toMatchObject({ version: 0, topic: 'e', partition: 0, offset: 0 });
  await run(store.append('other', ['x'], ANY));
  expect(await run(store.append('', ['b', 'c'], { expected: 0 }))).toMatchObject({ version: 3 });
  expect(await failure(store.append('', ['d'], { expected: 0 }))).toMatchObject({
    code: 'VERSION_CONFLICT',
    conflicts: [{ key: '', expected: 0, actual: 3 }],
  });
  expect(await values(store.read(''))).toEqual(['a', 'b', 'c']);
  const { value: record } = await run(store.read('').next());
  expect(record).toMatchObject({ topic: 'e', partition: 0, offset: 0, key: '' });
  expect(headerText(record, 'by')).toBe('ann');
});

test('an id that was cut within a character is refused, as two could count as one', async () => {
  const { store, run, values } = await keysWorld();
  await expect(run(store.append('k', [1], { ...ANY, id: 'a\ud83d' }))).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: expect.stringMatching(/half a surrogate pair.*toWellFormed/),
  });
  await run(store.append('k', [2], { ...ANY, id: 'a\u{1f600}' }));
  expect(await values(store.read('k'))).toEqual([2]);
});

test('appendMany writes and checks several keys, all or none', async () => {
  const { store, run, failure, values } = await keysWorld();
  await run(store.append('stock', [1], ANY));
  const keys = (expected) => [
    { key: 'a', expected: 'none', events: [1, 2] },
    { key: 'stock', expected },
    { key: 'b', expected: 'any', events: [3] },
  ];
  expect((await failure(store.appendMany(keys('none')))).conflicts).toEqual([
    { key: 'stock', expected: 'none', actual: 0 },
  ]);
  expect((await run(store.appendMany(keys(0)))).versions).toEqual([
    { key: 'a', version: 2 },
    { key: 'b', version: 3 },
  ]);
  expect(await values(store.read('a'))).toEqual([1, 2]);
});

test('a read goes through pages in both directions, and ends where the key ended at its start', async () => {
  const { store, run, values } = await keysWorld();
  const all = upTo(2_500);
  await run(store.append('k', all, ANY));
  expect(await values(store.read('k', { backwards: true }))).toEqual(all.toReversed());
  expect(await values(store.read('k', { after: 0, limit: 1_200 }))).toEqual(all.slice(1, 1_201));
  const range = { backwards: true, after: 5, before: 1_500, stale: true };
  expect(await values(store.read('k', range))).toEqual(all.slice(6, 1_500).reverse());
  expect(await values(store.read('k', { limit: 0 }))).toEqual([]);
  const reading = store.read('k');
  await run(reading.next());
  await run(store.append('k', ['late'], ANY));
  expect(await values(reading)).toEqual(all.slice(1));
});

test.each(['drop before', 'drop after', 'ignore', { error: Errors.KEY_INDEX_LOADING }])(
  'after the fault %o each append is stored once, in the order of the calls',
  async (fault) => {
    const { store, run, wire, values } = await keysWorld();
    let requests = 0;
    wire.onAppend = () => (++requests % 2 === 1 && requests < 4 ? fault : 'answer');
    const appended = await run(Promise.all(upTo(4).map((n) => store.append('k', [n], ANY))));
    expect(appended).toMatchObject(upTo(4).map((version) => ({ version, duplicate: false })));
    expect(await values(store.read('k'))).toEqual(upTo(4));
  },
);

test('a time-out tells the id with which another client repeats the append', async () => {
  const world = await keysWorld();
  const { store, run, wire, failure, values } = world;
  wire.onAppend = () => 'drop after';
  const error = await failure(store.append('k', ['a'], { expected: 'none' }));
  expect(error.code).toBe('OUTCOME_UNKNOWN');
  expect(error.message).toContain(error.appendId);
  wire.onAppend = () => 'answer';
  const other = (await anotherClient(world)).eventStore('e', { value: 'json' });
  const repeat = other.append('k', ['a'], { expected: 'none', id: error.appendId });
  expect(await run(repeat)).toMatchObject({ version: 0, duplicate: true });
  expect(await values(store.read('k'))).toEqual(['a']);
});

test('appends beyond 4,096 wait in the client, so a time-out leaves no doubt about them', async () => {
  const { store, run, wire } = await keysWorld();
  const appendAll = async (options) => {
    const appends = upTo(4_100).map((n) => store.append(`k${n}`, [n], { ...ANY, ...options }));
    return (await run(Promise.allSettled(appends))).map(({ reason }) => reason?.code);
  };
  expect(new Set(await appendAll({}))).toEqual(new Set([undefined]));
  wire.onAppend = () => 'ignore';
  expect((await appendAll({ timeoutMs: 500 })).slice(4_095, 4_097)).toEqual([
    'OUTCOME_UNKNOWN',
    'DELIVERY_TIMEOUT',
  ]);
});

test('a call that finds no broker for its new topic says so', async () => {
  const { cluster, client, run } = await threeNodes(1, 'createEventStore');
  for (const id of [1, 2, 3]) cluster.wires.cut('clients', hostOf(id));
  const append = client.eventStore('k').append('k', [''], { ...ANY, timeoutMs: 500 });
  await expect(run(append)).rejects.toThrow('no broker has described topic k');
});

test('an append that was only refused, or never had its turn, is certainly not stored', async () => {
  const { store, run, wire, failure, values } = await keysWorld();
  wire.onAppend = () => ({ error: Errors.KEY_INDEX_LOADING });
  const refused = await failure(store.append('k', ['refused'], ANY));
  expect([refused.code, refused.message]).toEqual([
    'DELIVERY_TIMEOUT',
    expect.stringContaining('being loaded'),
  ]);
  const first = store.append('k', ['first'], ANY);
  const impatient = store.append('k', ['impatient'], { ...ANY, timeoutMs: 2_000 });
  const last = store.append('k', ['last'], ANY);
  wire.onAppend = ({ appends }) =>
    `${Buffer.from(appends[0].records[0].value)}` === '"first"' ? 'drop before' : 'answer';
  expect((await failure(impatient)).code).toBe('DELIVERY_TIMEOUT');
  wire.onAppend = () => 'answer';
  await run(Promise.all([first, last]));
  expect(await values(store.read('k'))).toEqual(['first', 'last']);
});

test('the appends of one turn share messages on one stream, which closes when it is idle', async () => {
  const { store, run, wire, pass } = await keysWorld();
  const sizes = [];
  wire.onAppend = ({ appends }) => sizes.push(appends.length) && 'answer';
  await run(Promise.all(upTo(3_000).map((n) => store.append(`${n}`, [n], ANY))));
  expect([sizes.length, wire.openStreams]).toEqual([2, 1]);
  await pass(3_000);
  expect(wire.openStreams).toBe(0);
});

test('a broker takes the largest append of the smallest events, and refuses one above max.message.bytes', async () => {
  const { client, run, failure } = await keysWorld();
  const store = client.eventStore('e');
  await run(store.append('', Array(9_999).fill(''), ANY));
  await run(store.append('', Array(3_333).fill(''), { ...ANY, headers: { a: null, b: null } }));
  for (const events of [Array(10_000).fill(''), ['x'.repeat(2e6)], ['x'.repeat(2e7)]])
    expect((await failure(store.append('', events, ANY))).code).toBe('MESSAGE_TOO_LARGE');
});

test('wrong calls say what would be right', async () => {
  const { client, store, run, failure } = await keysWorld(8);
  await run(client.admin().createTopic({ name: 'plain' }));
  const one = (key) => ({ key, events: [1], ...ANY });
  for (const [call, text] of [
    [() => store.append('k', [1]), "'none' for a new key"],
    [() => store.append('k', [1], { expected: -1 }), 'from 0 on'],
    [() => store.append('k', 1, ANY), 'write [event]'],
    [() => store.append('k', [], ANY), 'at least one'],
    [() => store.append('k', [null], ANY), 'must not be null'],
    [() => store.append(7, [1], ANY), 'must be a string'],
    [() => store.append('k', [1], { ...ANY, id: '' }), '1 to 256 bytes'],
    [() => store.append('k', [1], { ...ANY, ID: 'x' }), 'has no `ID`'],
    [() => store.append('k', [1], { ...ANY, timeoutMs: 600_000 }), 'at most 300000'],
    [() => store.appendMany([one('a'), one('a')]), 'twice'],
    [() => store.appendMany([...'abcdef'].map(one)), 'must share a partition'],
    [() => store.read('k', { from: 0 }).next(), 'has no `from`'],
    [() => client.eventStore('plain').read('k').next(), 'admin.createEventStore'],
    [() => client.eventStore('t').append('k', ['v'], ANY), 'open it with `client.table`'],
    [() => client.eventStore('no').subscribe('k').next(), "admin.createEventStore('no')"],
    [() => client.admin().createEventStore('t'), 'exists with key.index=table'],
    [() => client.admin().createEventStore('e', { partitionCount: 2 }), '8 partitions, not 2'],
  ])
    expect((await failure(call())).message).toContain(text);
  expect(await run(client.admin().createEventStore('e'))).toMatchObject({ partitionCount: 8 });
});

test('a version of a deleted topic does not match in the new one', async () => {
  const world = await keysWorld();
  const { client, store, run, failure } = world;
  await run(store.append('k', ['old'], ANY));
  const other = await anotherClient(world);
  await run(other.admin().deleteTopic('e'));
  await run(other.admin().createEventStore('e', { force: true }));
  await run(other.eventStore('e').append('k', ['1'], ANY));
  const error = await failure(store.append('k', ['wrong'], { expected: 0 }));
  expect(error.code).toBe('INCONSISTENT_TOPIC_ID');
  await run(client.eventStore('e').append('k', ['2'], { expected: 0 }));
});

test('a subscription gets old and new events, outlasts an outage, and ends at its signal', async () => {
  const { store, run, pass, cluster, failure, warnings } = await keysWorld();
  await run(store.append('k', ['a', 'b'], ANY));
  const stop = new AbortController();
  const events = store.subscribe('k', { after: 0, signal: stop.signal });
  expect((await run(events.next())).value.value).toBe('b');
  const next = events.next();
  await pass(70_000);
  expect(warnings()).toEqual([]);
  await cluster.killNode(1);
  await pass(90_000);
  await cluster.startNode(1);
  await run(store.append('k', ['c'], ANY));
  expect((await run(next)).value.value).toBe('c');
  expect(warnings()).toEqual([expect.stringContaining('keeps trying')]);
  const last = events.next();
  stop.abort(new Error('enough'));
  expect((await failure(last)).message).toBe('enough');
});

test('more subscriptions than a broker parks on a stream hold up neither reads nor each other', async () => {
  const { client, store, run, pass, values, elapsedMs } = await keysWorld();
  const keys = upTo(200).map((n) => `${n}`.padEnd(50_000));
  const waiting = keys.map((key) => store.subscribe(key).next());
  await pass(100);
  await run(store.append(keys.at(-1), ['a'], ANY));
  expect(await values(store.read(keys.at(-1)))).toEqual(['a']);
  await run(waiting.at(-1));
  expect(elapsedMs()).toBeLessThan(5_000);
  await run(client.close());
});

test('calls share one listener of a signal, which ends them all', async () => {
  const { store, run, pass, wire } = await keysWorld();
  const stop = new AbortController();
  const appends = () =>
    Promise.allSettled(
      upTo(20).map((n) => store.append(`${n}`, [n], { ...ANY, signal: stop.signal })),
    );
  await run(appends());
  expect(getEventListeners(stop.signal, 'abort')).toHaveLength(0);
  wire.onAppend = () => 'ignore';
  const unanswered = appends();
  await pass(10);
  expect(getEventListeners(stop.signal, 'abort')).toHaveLength(1);
  stop.abort('enough');
  expect(await run(unanswered)).toEqual(Array(20).fill({ status: 'rejected', reason: 'enough' }));
});

test('close waits for appends, ends subscriptions, and leaves no stream', async () => {
  const { client, store, run, pass, wire, failure } = await keysWorld();
  const subscription = store.subscribe('quiet').next();
  await pass(100);
  const appends = Promise.all(upTo(3).map((n) => store.append('k', [n], ANY)));
  await run(client.close());
  expect(await appends).toHaveLength(3);
  expect(await subscription).toEqual({ done: true, value: undefined });
  await pass(10);
  expect(wire.openStreams).toBe(0);
  expect((await failure(store.append('k', [1], ANY))).code).toBe('CLOSED');
});

test('the signal of close gives up an unanswered append', async () => {
  const { client, store, run, pass, wire, failure } = await keysWorld();
  wire.onAppend = () => 'ignore';
  const append = store.append('k', [1], ANY);
  await pass(100);
  const closing = client.close({ signal: AbortSignal.abort() });
  expect((await failure(append)).code).toBe('OUTCOME_UNKNOWN');
  await run(closing);
});

test.each(['is killed', 'is cut off from the nodes', 'is cut off from all'])(
  'appends, reads and subscriptions go on when the leader %s',
  async (fault) => {
    const { cluster, client, faults, run } = await threeNodes(41, 'createEventStore');
    const store = client.eventStore('k', { value: 'string' });
    const { version } = await run(store.append('k', ['a'], { expected: 'none' }));
    const next = store.subscribe('k', { after: version }).next();
    await cluster.pass(100);
    faults[fault]();
    const startMs = cluster.scheduler.nowMs;
    const reading = Array.fromAsync(store.read('k', { limit: 1 }));
    await run(Promise.all([store.append('k', ['b'], { expected: version }), reading]));
    expect((await run(next)).value.value).toBe('b');
    // In virtual time. The client has not waited for a stream's own time limit.
    expect(cluster.scheduler.nowMs - startMs).toBeLessThan(8_000);
    const records = await run(Array.fromAsync(store.read('k')));
    expect([records.map(({ value }) => value), cluster.errors]).toEqual([['a', 'b'], []]);
  },
);

const ofKeys = (keys) => [...keys].map((key) => ({ key, expected: 'any', events: [key, key] }));

test('a repeat may name its keys in another order, but other keys make a new write', async () => {
  const { store, run, values } = await keysWorld();
  const append = (keys) => run(store.appendMany(ofKeys(keys), { id: 'r' }));
  const first = await append('abc');
  expect(await append('cab')).toEqual({
    ...first,
    versions: [first.versions[2], ...first.versions.slice(0, 2)],
    duplicate: true,
  });
  const others = [await append('ba'), await append('dabc')];
  expect(others.map(({ duplicate }) => duplicate)).toEqual([false, false]);
  // Each of these begins with the first key of another write that has the id.
  expect(await append('bca')).toMatchObject({ duplicate: true, offset: first.offset });
  expect(await append('ab')).toMatchObject({ duplicate: true, offset: others[0].offset });
  expect(await values(store.read('a'))).toHaveLength(6);
});

test('two clients that race with the keys in different orders store them once', async () => {
  const world = await keysWorld();
  const other = (await anotherClient(world)).eventStore('e', { value: 'json' });
  const results = await world.run(
    Promise.all([
      world.store.appendMany(ofKeys('ab'), { id: 'r' }),
      other.appendMany(ofKeys('ba'), { id: 'r' }),
    ]),
  );
  expect(results.map(({ duplicate }) => duplicate).sort()).toEqual([false, true]);
});

test('each event can have headers of its own', async () => {
  const { client, run, failure } = await keysWorld();
  const eventHeaders = (type) => ({ type, from: 'store' });
  const store = client.eventStore('e', { value: 'string', eventHeaders });
  await run(
    store.append('k', ['paid', 'shipped'], {
      expected: 'any',
      headers: { from: 'call', user: 'ann' },
      eventHeaders: (_, index) => (index === 1 ? { type: 'sent' } : undefined),
    }),
  );
  const records = await run(Array.fromAsync(store.read('k')));
  const texts = records.map(({ headers }) =>
    headers
      .filter(({ key }) => key !== 'varve-id')
      .map(({ key, value }) => `${key}=${Buffer.from(value)}`),
  );
  expect(texts).toEqual([
    ['user=ann', 'type=paid', 'from=store'],
    ['user=ann', 'from=store', 'type=sent'],
  ]);
  const wrong = store.append('k', ['x'], { expected: 'any', eventHeaders: { type: 'x' } });
  expect((await failure(wrong)).message).toContain('`eventHeaders` must be a function');
});

test('a repeat with the same first key and other further keys is refused', async () => {
  const { store, run, failure } = await keysWorld();
  for (const keys of ['ab', 'ab', 'ba']) await run(store.appendMany(ofKeys(keys), { id: 'r' }));
  expect(await failure(store.appendMany(ofKeys('ac'), { id: 'r' }))).toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: expect.stringContaining('an id of its own'),
  });
});

test('a read after a version does not pass over an erasure', async () => {
  const { run, failure, client } = await clientWorld();
  await run(client.admin().createEventStore('erased'));
  const store = client.eventStore('erased', { value: 'string' });
  const { version } = await run(store.append('k', ['old'], { expected: 'none' }));
  await run(store.erase('k'));
  const { version: newest } = await run(store.append('k', ['new'], { expected: 'any' }));
  const after = (after) => Array.fromAsync(store.read('k', { after }));
  expect((await failure(after(version))).code).toBe('VERSION_CONFLICT');
  expect(await run(after(newest))).toEqual([]);
});
