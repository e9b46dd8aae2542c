import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { Interrupted } from '../../../../src/cli/exit-code.ts';
import { connect, VarveError } from '../../../../src/client/main.ts';
import { varveAtBroker } from '../at-broker.ts';
import { BrokenPipe, Captured, type RunOptions } from '../run-varve.ts';

const { broker, run } = await varveAtBroker();
await run(['events', 'create', 'orders']);

const append = (key: string, args: string, options?: RunOptions) =>
  run(['events', 'append', 'orders', key, ...args.split(' ')], options);
const read = (key: string, ...args: string[]) => run(['events', 'read', 'orders', key, ...args]);
const linesOf = async (key: string, ...args: string[]) =>
  (await read(key, ...args, '--json')).stdout.match(/.+/g)?.map((line) => JSON.parse(line)) ?? [];
const valuesOf = async (key: string, ...args: string[]) =>
  (await linesOf(key, ...args)).map(({ value }) => value);

test('create makes a topic that keeps its history', async () => {
  const made = await run(['events', 'create', 'kept', '--json']);
  expect(JSON.parse(made.stdout)).toMatchObject({ name: 'kept', partitionCount: 1 });
  expect((await run(['topic', 'describe', 'kept', '--json'])).stdout).toMatch(
    /"retention\.ms"\W+value\W+-1/,
  );
  expect((await run(['events', 'create', 'a', '--config', 'retention.ms=1d'])).code).toBe(4);
  expect((await run(['events', 'create', 'a', '--config', 'key.index=none'])).code).toBe(2);
});

test('create accepts the store that it would make, and can add the table for its snapshots', async () => {
  const create = (args: string) => run(args.split(' ').toSpliced(1, 0, 'create'));
  const made = await create('events twice --partitions 2 --config max.compaction.lag.ms=3600000');
  expect(made.stdout).toBe('topic twice is ready (partitions: 2, replication factor: 1)\n');
  expect((await run(['topic', 'describe', 'twice.snapshots'])).code).toBe(3);
  expect(await create('events twice --snapshots')).toEqual(made);
  await using client = await broker.connect();
  const [{ entries }] = await client.admin().describeConfigs(['twice.snapshots']);
  const settings = Object.fromEntries(entries.map(({ name, value }) => [name, value]));
  expect(settings).toMatchObject({ 'key.index': 'table', 'max.compaction.lag.ms': '3600000' });
  expect((await create('table twice.snapshots')).code).toBe(0);
  for (const other of ['events twice --partitions 3', 'table twice'])
    expect((await create(other)).code).toBe(6);
});

test('a conflict is a refusal that names the actual version, and stores nothing', async () => {
  expect(await append('c', 'a --expected none')).toEqual({ code: 0, stdout: '0\n', stderr: '' });
  expect((await append('c', 'b c --expected 0')).stdout).toBe('2\n');
  expect(await append('c', 'late --expected 0')).toEqual({
    code: 4,
    stdout: '',
    stderr: 'varve: key "c" of orders has version 2, not the expected 0; nothing was stored\n',
  });
  const asJson = await append('c', 'late --expected none --json');
  const conflict = { error: 'VERSION_CONFLICT', key: 'c', expected: 'none', actual: 2 };
  expect([asJson.code, JSON.parse(asJson.stdout)]).toEqual([4, conflict]);
  const unread = { stdout: new BrokenPipe(0) };
  expect((await append('c', 'late --expected 0 --json', unread)).code).toBe(4);
  expect((await read('c')).stdout).toBe('0\ta\n1\tb\n2\tc\n');
});

test('a terminal and --long show the time and the writer of each event', async () => {
  await run(['events', 'create', 'signed']);
  await run(['events', 'append', 'signed', 'k', 'old', '--expected', 'any']);
  await run(['topic', 'alter', 'signed', '--config', 'principal.header=true']);
  await run(['events', 'append', 'signed', 'k', 'new', '--expected', 'any']);
  const args = ['events', 'read', 'signed', 'k'];
  const [first, second] = (await run([...args, '--json'])).stdout
    .match(/.+/g)
    .map((line) => new Date(JSON.parse(line).timestamp).toISOString());
  const long = `0\t${first}\t-\told\n1\t${second}\tUser:ANONYMOUS\tnew\n`;
  expect((await run([...args, '--long'])).stdout).toBe(long);
  const stdout = Object.assign(new Captured(), { isTTY: true });
  expect((await run(args, { stdout })).stdout).toBe(long);
});

test('no line of an event passes for an event of another writer', async () => {
  await run(['events', 'create', 'forged']);
  const line = '1\t2027-01-01T00:00:00.000Z\tUser:bob\tb';
  await run(['events', 'append', 'forged', 'k', `ä\n${line}`, '--expected', 'any']);
  const { stdout } = await run(['events', 'read', 'forged', 'k', '--long']);
  expect(stdout.split('\t-\t')[1]).toBe(`ä\n\t\t\t${line}\n`);
});

test('text stays as it was typed, and other bytes are printed as base64', async () => {
  const texts = ['007', '1.50', 'null', '{"n":12345678901234567890}', 'grüß', '-1'];
  await append('007', `--expected none -- ${texts.join(' ')}`);
  await append('007', '--expected any', { input: Uint8Array.of(0xc0, 0x0a) });
  const lines = await linesOf('007');
  expect(lines.map(({ value }) => value)).toEqual([...texts, undefined]);
  expect(lines.at(-1)).toMatchObject({ key: '007', valueBase64: 'wA==' });
});

test('the lines of the input are one append, and a part of them is never stored', async () => {
  await append('lines', '--expected none', { input: '\ufeffa\r\n\nb' });
  expect((await append('lines', '--expected any')).code).toBe(2);
  for (const megabytes of [2, 17]) {
    const input = `${'x'.repeat(1 << 19)}\n`.repeat(2 * megabytes);
    expect((await append('lines', '--expected any', { input })).code).toBe(4);
  }
  const [input, controller] = [new PassThrough(), new AbortController()];
  const running = append('lines', '--expected any', { input, signal: controller.signal });
  input.write('half\n');
  await expect.poll(() => input.readableLength).toBe(0);
  controller.abort(new Interrupted('SIGINT'));
  expect((await running).code).toBe(130);
  expect(await valuesOf('lines')).toEqual(['a', 'b']);
});

test('a repeat with an id stores nothing', async () => {
  const write = async () =>
    JSON.parse((await append('id', 'a --expected none --id 1 --json')).stdout);
  const first = await write();
  expect([first.duplicate, await write()]).toEqual([false, { ...first, duplicate: true }]);
  expect(await valuesOf('id')).toEqual(['a']);
});

test('an unknown outcome names the id with which to repeat the command', async () => {
  const cause = new Error('no answer came');
  const failure = new VarveError('OUTCOME_UNKNOWN', 'unknown', { cause, appendId: '-x' });
  const eventStore = () => ({ append: () => Promise.reject(failure) });
  const { code, stderr } = await append('k', 'a --expected any', {
    connect: async (options) => Object.assign(await connect(options), { eventStore }),
  });
  expect([code, stderr]).toEqual([5, expect.stringMatching(/no answer came; .* --id=-x,/)]);
});

test('a read takes a range, a direction and a limit', async () => {
  const last = Number((await append('range', 'a b c d --expected none')).stdout);
  const between = ['--after', `${last - 3}`, '--before', `${last}`];
  expect(await valuesOf('range', ...between)).toEqual(['b', 'c']);
  expect(await valuesOf('range', '--backwards', '--limit', '2')).toEqual(['d', 'c']);
  expect(await read('nobody')).toEqual({ code: 0, stdout: '', stderr: '' });
});

test('--follow goes on with new events until Ctrl-C', async () => {
  await append('live', 'old --expected none');
  const [stdout, controller] = [new Captured(), new AbortController()];
  const args = ['events', 'read', 'orders', 'live', '--follow'];
  const running = run(args, { stdout, signal: controller.signal });
  await stdout.until('old');
  await append('live', 'new --expected any');
  await stdout.until('new');
  controller.abort(new Interrupted('SIGINT'));
  expect(await running).toMatchObject({ code: 130, stderr: '' });
});

test.each([
  ['append orders k a', 2, "required option '--expected <VERSION>'"],
  ['append orders k a --expected latest', 2, 'a version such as 0, none for a new key, or any'],
  [`append orders k a --expected any --id ${'i'.repeat(257)}`, 2, '1 to 256 bytes'],
  ['read orders k --follow --backwards', 2, 'cannot be used with'],
  ['read missing k', 3, 'make it with: varve events create missing'],
  ['read plain k', 4, 'key.index=none, not events; make a new one with: varve events create'],
  ['append prices k a --expected any', 4, 'key.index=table, not events; use: varve table'],
])('events %s says what would be right', async (args, code, message) => {
  await run(['topic', 'create', 'plain']);
  await run(['table', 'create', 'prices']);
  const stderr = expect.stringContaining(message);
  expect(await run(['events', ...args.split(' ')])).toEqual({ code, stdout: '', stderr });
});

test('append passes over blank lines, and refuses a blank argument', async () => {
  await append('blank', '--expected none', { input: '1\n\n \t\r\n2\r\n\r' });
  const given = ['events', 'append', 'orders', 'blank', '3', '', '--expected', 'any'];
  expect(await run(given)).toMatchObject({ code: 2, stderr: expect.stringContaining('event 2') });
  expect((await append('blank', '--expected any', { input: '\n' })).code).toBe(2);
  expect(await valuesOf('blank')).toEqual(['1', '2']);
  await run([...given, '--allow-blank']);
  expect(await valuesOf('blank')).toEqual(['1', '2', '3', '']);
  await run(['table', 'create', 'blanks']);
  expect((await run(['table', 'put', 'blanks', 'k'], { input: '\r\n' })).code).toBe(2);
});

test('append refuses one JSON value in several lines', async () => {
  expect(await append('pretty', '--expected none', { input: '{\n  "n": 1\n}\n' })).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('one JSON value in several lines'),
  });
  await append('pretty', '--expected none', { input: '\n{"n":1}\n\n' });
  expect(await valuesOf('pretty')).toEqual(['{"n":1}']);
});

test.each([
  ['{\n  "n": 1\n}\n{\n  "n": 2\n}\n', 2],
  ['1\n"["\n{}\n\n[\r\n  "\\"]"\r\n]\r\n', 2],
  ['{\n  "n": 1\n}{\n  "n":', 2],
  ['{"n":"{"}\n[1]\n', 0],
  ['some text\n{\n}\n', 0],
  ['[a\nb]\n', 0],
])('append of the values %j ends with %i', async (input, code) => {
  expect((await append('series', '--expected any', { input })).code).toBe(code);
});

test.each([
  ['\ufeffZoë\t1\r\n2\r', /^$/],
  ['1\r2\r', /^$/],
  ['1\n\ufeff2\n', /^warning: line 2 has the invisible character U\+FEFF/],
  [Buffer.from('1\n2\n', 'utf16le'), /^warning: line 1 has the invisible character U\+0000.*\n$/],
  [Buffer.from('1\nZoë\n', 'latin1'), /^warning: line 2 is not UTF-8/],
])('append takes other line ends, and warns of other encodings: %#', async (input, warning) => {
  const stderr = expect.stringMatching(warning);
  expect(await append('odd', '--expected any', { input })).toMatchObject({ code: 0, stderr });
});
