import { Writable } from 'node:stream';
import { expect, test } from 'vitest';
import { partitionForKey } from '../../../../../src/base/codec/murmur2.ts';
import { nodeEnv } from '../../../../../src/base/env/node-env.ts';
import { recordMethods } from '../../../../../src/base/rpc/api/record-service.ts';
import { channelsOf } from '../../../../../src/client/client.ts';
import { Batches } from '../../../../../src/tools/operations/stores/copied-batch.ts';
import { varveAtBroker } from '../../at-broker.ts';
import { Captured } from '../../run-varve.ts';

const { broker, run: runArgs } = await varveAtBroker();
const client = await broker.connect();
const admin = client.admin();
const env = nodeEnv();
const run = (line: string, input: string | Uint8Array = '') =>
  runArgs(line.split(' '), { input, env });
const storeOf = (name: string) => client.eventStore(name, { value: 'string' });
const any = { expected: 'any' } as const;
const jsonLines = (lines: readonly object[]) => lines.map((l) => `${JSON.stringify(l)}\n`).join('');

async function history(name: string, key: string) {
  const events = await Array.fromAsync(client.eventStore(name).read(key));
  return events.map(({ value, timestampMs, headers }) => ({ value, timestampMs, headers }));
}

async function exported(name: string): Promise<Record<string, unknown>[]> {
  const { stdout, code } = await run(`events export ${name}`);
  expect(code).toBe(0);
  return stdout.match(/.+/g)?.map((line) => JSON.parse(line)) ?? [];
}

async function settingsOf(name: string): Promise<Record<string, string>> {
  const [found] = await admin.describeConfigs([name]);
  return Object.fromEntries(found!.entries.map(({ name, value }) => [name, value]));
}

const KEYS = Array.from({ length: 20 }, (_, at) => `k${at}`);

async function filled(name: string, partitionCount: number): Promise<void> {
  await admin.createEventStore(name, { partitionCount });
  for (const round of [0, 1, 2])
    await Promise.all(
      KEYS.map((key) =>
        storeOf(name).append(key, [`${key} ${round}`, 'more'], {
          ...any,
          id: `id-${round}`,
          headers: { round: `${round}` },
        }),
      ),
    );
}

test('a copy has the order, times, headers and ids of each key, and takes the place of the old store', async () => {
  await filled('old', 2);
  await run('events create old --snapshots');
  await run('topic alter old --config allowed.writes=appends --config max.message.bytes=5000');
  const before = await Promise.all(KEYS.map((key) => history('old', key)));
  const copied = await run('events copy old new --partitions 5');
  expect(copied).toMatchObject({ code: 0, stdout: expect.stringContaining('new has 120 events') });
  expect(copied.stderr).toMatch(/across keys is split.*\n.*snapshots and rights stay/);
  expect(await Promise.all(KEYS.map((key) => history('new', key)))).toEqual(before);
  expect(await settingsOf('new')).toMatchObject({
    'allowed.writes': 'appends',
    'max.message.bytes': '5000',
  });
  expect((await admin.describeTopic('new.snapshots')).partitions).toHaveLength(5);

  const [, , , second] = await Array.fromAsync(storeOf('new').read('k3'));
  expect(second!.offset).toBeGreaterThanOrEqual(1e9);
  const repeat = { expected: 'none', id: 'id-1' } as const;
  expect(await storeOf('new').append('k3', ['a', 'b'], repeat)).toMatchObject({
    duplicate: true,
    version: second!.offset,
  });
  const { version } = await storeOf('old').append('k3', ['a', 'b'], repeat);
  await expect(storeOf('new').append('k3', ['x'], { expected: version })).rejects.toMatchObject({
    code: 'VERSION_CONFLICT',
  });
  await expect(storeOf('old').append('k3', ['x'], any)).rejects.toThrow(/closed.*to its copy/);
  await storeOf('new').append('k3', ['x'], any);
  expect(await run('events copy old new')).toMatchObject({
    code: 0,
    stdout: 'old is copied to new already\n',
  });
});

test('the commands still read a store that has moved to its end, and erase in it', async () => {
  await run('events create left');
  await storeOf('left').append('k', ['a'], any);
  await run('events copy left left-2');
  for (const command of ['consume', 'replay'])
    expect(await run(`${command} left --until-end`)).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/a\n$/),
    });
  expect((await run('replay left')).stderr).toContain('has moved to left-2');
  expect((await run('events erase left k')).stderr).toContain('erases all events of key');
});

test('no erased event arrives, and a marker between two runs hides those that have', async () => {
  await filled('people', 1);
  await storeOf('people').erase('k1');
  await storeOf('people').append('k1', ['after'], any);
  expect((await run('events copy people people2 --partitions 3 --keep-open')).code).toBe(0);
  await expect(history('people2', 'k2')).rejects.toThrow('still being filled');
  await expect(storeOf('people2').append('k2', ['x'], any)).rejects.toThrow('still being filled');
  expect((await run('events export people2')).code).toBe(4);
  await storeOf('people').erase('k2');
  expect((await run('events copy people people2')).code).toBe(0);
  const { stdout } = await run('consume people2 --from earliest --until-end');
  expect(stdout).not.toContain('k1 0');
  expect(stdout.match(/k3 0/g)).toHaveLength(1);
  expect(await history('people2', 'k1')).toHaveLength(1);
  expect(await history('people2', 'k2')).toEqual([]);
  expect(JSON.stringify(await exported('people2'))).not.toMatch(/k[12] 0/);
});

test.each(['copy', 'import'])(
  'after %s the repeat of an erased append does what it does in the old store',
  async (way) => {
    const [from, to] = [`erased-${way}`, `erased-${way}2`];
    const longAgo = { key: 'ann', value: 'secret', id: 'long-ago', timestamp: 0 };
    await run(`events import ${from}`, jsonLines([longAgo]));
    const append = async (name: string, id: string, ...keys: string[]) => {
      const writes = keys.map((key) => ({ key, events: [key === 'bob' ? id : 'secret'], ...any }));
      return (await storeOf(name).appendMany(writes, { id, headers: { of: id } })).duplicate;
    };
    await storeOf(from).append('ann', ['secret', 'secret'], { ...any, headers: { h: 'secret' } });
    await append(from, 'alone', 'ann');
    await append(from, 'first', 'ann', 'bob');
    await append(from, 'second', 'bob', 'ann');
    await storeOf(from).erase('ann');
    const { stdout } = await run(`events export ${from}`);
    const moved = await (way === 'copy'
      ? run(`events copy ${from} ${to}`)
      : run(`events import ${to}`, stdout));
    expect(moved.code).toBe(0);
    const arrived = await run(`consume ${to} --from earliest --until-end --format json`);
    expect(stdout + arrived.stdout).not.toMatch(/secret|long-ago/);
    await run(`topic alter ${from} --config allowed.writes=all`);
    for (const name of [from, to]) {
      expect(await append(name, 'alone', 'ann')).toBe(true);
      for (const id of ['first', 'second']) {
        expect(await append(name, id, 'ann', 'bob')).toBe(true);
        expect(await append(name, id, 'bob', 'ann')).toBe(true);
      }
      expect(await history(name, 'ann')).toEqual([]);
      expect(await history(name, 'bob')).toHaveLength(2);
      // A store forgets the id of an erased append after `min.compaction.lag.ms`.
      expect(await append(name, 'long-ago', 'ann')).toBe(false);
    }
  },
);

test('an append across keys stays in one batch where it can, and the command counts the others', async () => {
  await admin.createEventStore('pairs');
  const [a, ...others] = KEYS as [string, ...string[]];
  const place = (key: string) => partitionForKey(Buffer.from(key), 2);
  const near = others.find((key) => place(key) === place(a))!;
  const far = others.find((key) => place(key) !== place(a))!;
  const big = 'x'.repeat(3000);
  const both = (key: string) => [a, key].map((key) => ({ key, events: [big], ...any }));
  await storeOf('pairs').appendMany(both(near));
  await storeOf('pairs').append(far, ['own'], { ...any, id: 'own' });
  await storeOf('pairs').appendMany(both(far));
  const { stdout } = await run('events copy pairs pairs2 --partitions 2 --json');
  expect(JSON.parse(stdout)).toMatchObject({ events: 5, splitAppends: 1, isDone: true });
  const lines = await exported('pairs2');
  expect(lines.filter(({ append }) => append).map(({ key }) => key)).toEqual([a, near]);
  const repeat = await storeOf('pairs2').append(far, ['own'], { ...any, id: 'own' });
  expect(repeat).toMatchObject({ duplicate: true, version: 1e9 });
});

test('two copies at once store each event once', async () => {
  await filled('twice', 3);
  const runs = await Promise.all([0, 1].map(() => run('events copy twice twice2 --partitions 2')));
  expect(runs.map(({ code }) => code)).toEqual([0, 0]);
  expect(await exported('twice2')).toHaveLength(120);
});

test('a copy refuses a target that is not its own, and leaves both stores open', async () => {
  await filled('mine', 1);
  await filled('theirs', 1);
  await run('events import imported', '{"key":"k","value":"v"}');
  await run('table create table');
  for (const [line, message] of [
    ['mine theirs', 'programs have written'],
    ['mine imported', 'another source'],
    ['mine theirs --partitions 2', 'exists with 1 partitions'],
    ['mine table', 'not an event store'],
    ['table other', 'not an event store'],
    ['mine mine', 'another name'],
  ])
    expect(await run(`events copy ${line}`)).toMatchObject({
      code: 4,
      stderr: expect.stringContaining(message!),
    });
  expect((await run('events copy mine planned --dry-run')).stdout).toContain('would copy');
  expect((await run('topic describe planned')).code).toBe(3);
  for (const name of ['mine', 'theirs']) await storeOf(name).append('k', ['x'], any);
});

test('a copy of a copy begins higher again, and so does one of an empty store', async () => {
  await admin.createEventStore('g0');
  for (const at of [0, 1, 2]) {
    expect((await run(`events copy g${at} g${at + 1} --partitions ${at + 2}`)).code).toBe(0);
    const { version } = await storeOf(`g${at + 1}`).append('k', [`${at}`], any);
    expect(version).toBe((at + 1) * 1e9 + at);
  }
});

test('lags, queues and the list of topics do not count the empty offsets of a copy', async () => {
  await filled('counted', 1);
  await run('events copy counted counted2 --partitions 2');
  await admin.resetGroupOffsets('counter', [{ topic: 'counted2', to: 'earliest' }]);
  const { partitions } = await admin.describeGroup('counter');
  expect(partitions.reduce((sum, { lag }) => sum + lag, 0)).toBe(120);
  await admin.createQueue('counting', { topics: ['counted2'] });
  expect((await admin.describeQueue('counting')).waiting).toBe(120);
  expect((await run('topic list')).stdout).toMatch(/^counted2 +2 +120 /m);
});

test('export and import keep every byte', async () => {
  await admin.createEventStore('bytes', { partitionCount: 2 });
  const store = client.eventStore('bytes', { key: 'bytes' });
  const texts = ['{"n":12345678901234567890, "x":1.10}', 'no "json"\r\n', '\ufeffmark', '', 'null'];
  const all = [...texts.map((text) => Buffer.from(text)), Buffer.from([0xff, 0xc3, 0, 0xed, 0xa0])];
  for (const key of all) await store.append(key, all, { ...any, headers: { h: key, none: null } });
  await store.erase(all[0]!);
  const { stdout } = await run('events export bytes --close');
  await expect(store.append(all[1]!, all, any)).rejects.toThrow('closed');
  expect((await run('events import bytes2 --partitions 2 --snapshots', stdout)).code).toBe(0);
  const placeless = async (name: string) =>
    (await exported(name)).map(({ version: _, append, ...rest }) => ({ ...rest, is: !!append }));
  expect(await placeless('bytes2')).toEqual(await placeless('bytes'));
  const again = client.eventStore('bytes2', { key: 'bytes' });
  const events = await Array.fromAsync(again.read(all[5]!));
  expect(events.map(({ value }) => Buffer.from(value))).toEqual(all);
  expect((await run('topic describe bytes2.snapshots')).code).toBe(0);
});

test('import takes rows as a database prints them and as an editor saves them', async () => {
  const input = [
    '\ufeff{"key":7,"value":{"n":12345678901234567890},"timestamp":"2019-03-01T10:00:00.123456+01:00","id":"c1","append":5,"version":1}',
    '',
    ' {"key":7,"value":[1.10],"timestamp":"2019-03-01 09:00:01+00","id":"c1","append":5,"headers":{"type":"Paid"}}',
    '\ufeff{"key":7,"value":"text","timestamp":0,"id":null,"append":null,"headers":null}',
  ].join('\r\n');
  expect(await run('events import rows', input)).toEqual({
    code: 0,
    stdout: 'rows has 3 events, from version 1000000000 on\n',
    stderr: '',
  });
  expect(await exported('rows')).toMatchObject([
    { key: '7', value: '{"n":12345678901234567890}', timestamp: 1551430800123 },
    { value: '[1.10]', headers: [{ key: 'type', value: 'Paid' }] },
    { value: 'text', timestamp: 0 },
  ]);
  const repeat = await storeOf('rows').append('7', ['a', 'b'], { ...any, id: 'c1' });
  expect(repeat).toMatchObject({ duplicate: true, version: 1e9 + 1 });
});

test.each([
  ['{"key":"k"', 'is not JSON'],
  ['{"key":"k","value":1,"timestamp":1551430800.000000}', 'has the timestamp 1551430800, which'],
  ['{"value":1}', 'has no key'],
  ['{"key":"k"}', 'has no value'],
  ['{"key":"k","value":1,"stream":1}', 'has the unknown field "stream"'],
  ['{"key":"k","value":1,"timestamp":"2019-03-01T10:00:00"}', 'has a timestamp that is not'],
  ['{"key":"k","value":1,"timestamp":1551430800123456}', 'has a timestamp in the future'],
  ['{"key":"k","value":1,"version":1000000000}', 'has the version 1000000000'],
  ['{"key":"k","value":1,"id":""}', 'has an id of 0 bytes'],
  ['{"key":"k","value":1,"id":"b","append":1}', 'has another id'],
  [`{"key":"k","value":"${'x'.repeat(1_100_000)}"}`, 'makes its append larger'],
])('import names a bad line by its number: %#', async (line, problem) => {
  const good = '{"key":"k","value":1,"id":"a","append":1}';
  const { code, stderr } = await run('events import bad', `${good}\n\n${line}\n`);
  expect(code).toBe(1);
  expect(stderr).toContain(`varve: line 3 ${problem}`);
  expect(stderr).toContain('bad stays closed');
});

test('import says how to print lines, and takes a time in 1970 as text or from an export', async () => {
  expect((await run('events import early', ' json_build_object \n')).stderr).toContain('psql -At');
  const row = { key: 'k', value: 1, timestamp: '1970-01-02' };
  expect((await run('events import early', jsonLines([row]))).code).toBe(0);
  await run('events import early2', jsonLines(await exported('early')));
  expect(await exported('early2')).toMatchObject([{ timestamp: 86_400_000 }]);
});

test('an import goes on only with the same events, and never doubles one', async () => {
  const rows = Array.from({ length: 300 }, (_, at) => ({
    key: KEYS[at % 7],
    value: `${at}`.padEnd(300),
  }));
  const whole = jsonLines(rows);
  expect((await run('events import long --partitions 3 --count 301', whole)).code).toBe(1);
  await expect(history('long', 'k0')).rejects.toThrow('still being filled');
  expect((await run('events import long', jsonLines(rows.slice(0, 290)))).code).toBe(0);
  for (const other of [rows.slice(1), rows.slice(0, 9), rows.with(5, { key: 'k5', value: 'x' })])
    expect((await run('events import long', jsonLines(other))).stderr).toMatch(
      /other events.*export to a file/,
    );
  for (const _ of [0, 1])
    expect((await run('events import long', whole)).stdout).toContain('has 300 events');
  const values = (await Array.fromAsync(storeOf('long').read('k0'))).map(({ value }) => value);
  expect(values).toEqual(rows.filter(({ key }) => key === 'k0').map(({ value }) => value));
  await storeOf('long').append('k0', ['new'], any);
  expect((await run('events import long', whole)).stderr).toContain('programs have written');
  await storeOf('long').append('k0', ['newer'], any);
});

test('an empty input makes no store, and an empty store takes an import', async () => {
  expect((await run('events import nothing', '\n')).code).toBe(2);
  expect((await run('topic describe nothing')).code).toBe(3);
  await run('events create made --partitions 2');
  const stderr = Object.assign(new Captured(), { isTTY: true });
  const input = '{"key":"k","value":"v","version":5000000000}';
  await runArgs('events import made --above 5000000000'.split(' '), { input, env, stderr });
  expect(stderr.text).toContain('importing: read 1 event,');
  expect(await exported('made')).toMatchObject([{ version: 6e9 }]);
});

test('allowed.writes keeps out producers, then all but erasures, then everybody', async () => {
  await admin.createEventStore('guarded');
  const store = storeOf('guarded');
  const outcomes = async (allowed: string) => {
    await admin.alterConfigs([{ name: 'guarded', set: { 'allowed.writes': allowed } }]);
    await using producer = client.producer({ key: 'string', value: 'string' });
    const settled = await Promise.allSettled([
      producer.send({ topic: 'guarded', key: 'k', value: 'v' }),
      store.append('k', ['v'], any),
      store.erase('other'),
    ]);
    return settled.map((each) => (each.status === 'fulfilled' ? 'ok' : each.reason.message));
  };
  const refusal = (text: string) => expect.stringContaining(text);
  expect(await outcomes('appends')).toEqual([refusal('write with the `append`'), 'ok', 'ok']);
  expect(await outcomes('erasures')).toEqual([refusal('closed'), refusal('closed'), 'ok']);
  expect(await outcomes('none')).toEqual(Array(3).fill(refusal('allowed.writes=erasures')));
  expect(await outcomes('all')).toEqual(['ok', 'ok', 'ok']);
  expect((await run('topic create plain --config allowed.writes=appends')).code).toBe(4);
  expect((await run('table create shut --config allowed.writes=none')).code).toBe(4);
});

test('Send is refused where only appends are allowed, and the call Append is not', async () => {
  await run('events create unary --config allowed.writes=appends');
  const call = (method, fields: object) => {
    const request = { ...method.request.decode(new Uint8Array(0)), ...fields };
    return channelsOf(client).callAny(method, request, { timeoutMs: 30_000 });
  };
  const record = { headers: [], timestampMs: 0, delayMs: 0, atMs: 0, scheduleId: '' };
  const [key, value] = [Buffer.from('k'), Buffer.from('v')];
  const sent = await call(recordMethods.send, {
    topic: 'unary',
    records: [{ ...record, key, value }],
  }).then(JSON.stringify, String);
  expect(sent).toContain('allowed.writes=appends');
  const append = { topic: 'unary', key, values: [value], expectedVersion: -1, id: 'a' };
  await call(recordMethods.append, append);
  expect(await exported('unary')).toHaveLength(1);
});

test('an export that was cut off does not pass for a whole store', async () => {
  await filled('cut', 2);
  const { stdout } = await run('events export cut');
  const part = stdout.slice(0, stdout.indexOf('\n', 2_000) + 1);
  expect(await run('events import cut2', part)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/lacks some of its lines.*cut2 stays closed/),
  });
  const lines = stdout.match(/.+\n/g)!;
  for (const [at, gappy] of [[part, stdout], lines.slice(4), lines.toSpliced(4, 2)].entries())
    expect((await run(`events import gap${at}`, gappy.join(''))).stderr).toContain('lacks some');
  expect((await run('events import cut2', stdout)).stdout).toContain('has 120 events');
  expect((await run(`events import cut4 --count ${part.match(/\n/g)!.length}`, part)).code).toBe(0);
});

test('an erasure during an export leaves no part of a history', async () => {
  await admin.createEventStore('during');
  const store = storeOf('during');
  await store.append('ann', ['paid'], any);
  for (const key of 'abcdef') await store.append(key, ['x'.repeat(900_000)], any);
  await store.append('ann', ['refunded'], any);
  let text = '';
  const stdout = new Writable({
    write(chunk, _, done) {
      const isFirst = text === '' && chunk.length > 0;
      text += chunk;
      void (isFirst ? store.erase('ann') : Promise.resolve()).then(() => done());
    },
  });
  await runArgs(['events', 'export', 'during'], { env, stdout });
  expect([text.includes('paid'), text.includes('refunded')]).toEqual([true, false]);
  expect((await run('events import during2', text)).code).toBe(0);
  expect(await history('during2', 'ann')).toEqual([]);
});

test('a store that has grown since its copy does not count as copied', async () => {
  await admin.createEventStore('back');
  await admin.createQueue('steps', { topics: ['back'] });
  const growAndCopy = async () => {
    await run('topic alter back --config allowed.writes=all');
    await storeOf('back').append('k', ['x'], any);
    await run('topic alter back --config allowed.writes=none');
    return await run('events copy back back2');
  };
  expect((await growAndCopy()).stderr).toContain('queue steps may have unfinished jobs');
  expect((await growAndCopy()).stdout).toContain('back2 has 2 events');
  await storeOf('back2').append('k', ['own'], any);
  expect(await growAndCopy()).toMatchObject({
    code: 4,
    stderr: expect.stringMatching(/which back2 lacks.*programs have written/s),
  });
});

test("an import compares headers, and the events before another key's marker", async () => {
  const marker = { key: 'bob', value: null, headers: { 'varve-erase': '' } };
  const again = (first: object) => run('events import marked', jsonLines([first, marker]));
  const first = { key: 'ann', value: 1 };
  for (const _ of [0, 1]) expect((await again(first)).code).toBe(0);
  for (const change of [{ key: 'dan' }, { id: 'r' }])
    expect((await again({ ...first, ...change })).stderr).toContain('other events');
});

test('another input leaves a finished store open and unchanged', async () => {
  const input = (keys: string[]) => jsonLines(keys.map((key) => ({ key, value: 1 })));
  const place = (key: string) => partitionForKey(Buffer.from(key), 4);
  await run('events import whole --partitions 4', input(['k0']));
  const others = KEYS.filter((key) => place(key) !== place('k0'));
  expect((await run('events import whole', input(others))).stderr).toContain('other events');
  expect(await exported('whole')).toHaveLength(1);
});

test('an append across keys begins a batch, so that an erasure cannot join it to another', () => {
  const headers = [{ key: 'varve-id', value: Uint8Array.of(1) }];
  let offset = 0;
  const batches = new Batches();
  for (const keys of ['a', 'bb', 'cb', 'a']) {
    const events = [...keys].map((key, at) => ({
      key: Buffer.from(key),
      value: null,
      headers: at === 0 ? headers : [],
      timestampMs: 0,
      offset: offset++,
    }));
    batches.add(0, events);
  }
  expect(batches.take().map(({ offsets }) => offsets[0])).toEqual([0, 3]);
});

test('a group reset warns if it goes back in both a store and its copy', async () => {
  await admin.createEventStore('rewound');
  await storeOf('rewound').append('k', ['one'], any);
  await run('events copy rewound rewound2');
  const reset = async (more: string) =>
    (await run(`group reset g --topic rewound2 ${more}`)).stderr;
  expect(await reset('--topic rewound --to earliest')).toContain(
    'delete-offsets g --topic rewound2',
  );
  expect(await reset('--topic rewound --to latest')).toBe('');
  expect(await reset('--to earliest')).toBe('');
});
