import { PassThrough, Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { nodeEnv } from '../../../../src/base/env/node-env.ts';
import type { Env } from '../../../../src/base/env/ports.ts';
import { Interrupted } from '../../../../src/cli/exit-code.ts';
import { startBroker } from '../../../../src/testing/main.ts';
import { varveAtBroker } from '../at-broker.ts';
import { BrokenPipe, Captured } from '../run-varve.ts';

const { broker, run } = await varveAtBroker();

/** Makes a topic of its own for a test. */
let topics = 0;
async function newTopic(partitionCount = 1, configs: Record<string, string> = {}) {
  await using client = await broker.connect();
  const { name } = await client
    .admin()
    .createTopic({ name: `t${topics++}`, partitionCount, configs });
  return name;
}

async function stored(topic: string): Promise<{ key: string | null; value: string | null }[]> {
  const { stdout } = await run(['consume', topic, '--until-end', '--format', 'json']);
  const lines = stdout === '' ? [] : stdout.trimEnd().split('\n');
  return lines.map((line) => JSON.parse(line));
}

const valuesOf = async (topic: string) => (await stored(topic)).map(({ value }) => value);

const acknowledgements = (stdout: string): { line: number; partition: number; offset: number }[] =>
  stdout === ''
    ? []
    : stdout
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line));

test('every line is a record, and all are stored when it ends', async () => {
  const topic = await newTopic();
  const finished = await run(['produce', topic], { input: 'one\n\n  two\r\nthree' });
  expect(finished).toEqual({ code: 0, stdout: '', stderr: '' });
  expect(await stored(topic)).toMatchObject([
    { key: null, value: 'one' },
    { key: null, value: '' },
    { key: null, value: '  two' },
    { key: null, value: 'three' },
  ]);
});

test('an empty input is no failure', async () => {
  expect(await run(['produce', await newTopic()])).toEqual({ code: 0, stdout: '', stderr: '' });
});

test('lines are bytes', async () => {
  const topic = await newTopic();
  await run(['produce', topic], { input: Uint8Array.of(0xff, 0x00, 0x0a, 0xc3) });
  expect(await stored(topic)).toMatchObject([{ valueBase64: '/wA=' }, { valueBase64: 'ww==' }]);
});

test('--file reads a file instead', async () => {
  const topic = await newTopic();
  const args = ['produce', topic, '--file', 'test/unit/cli/commands/two-lines.txt'];
  expect(await run(args, { env: nodeEnv() })).toMatchObject({ code: 0 });
  expect(await valuesOf(topic)).toEqual(['first', 'second']);
  const missing = await run(['produce', topic, '--file', '/no/such/file']);
  expect(missing).toMatchObject({ code: 1, stderr: expect.stringContaining('/no/such/file') });
});

test('--key-separator splits key and value', async () => {
  const topic = await newTopic(3);
  const input = 'en:hello\nfr:bonjour\nen:good:bye\n:x\n';
  await run(['produce', topic, '--key-separator', ':'], { input });
  const records = await stored(topic);
  expect(records.filter(({ key }) => key === 'en').map(({ value }) => value)).toEqual([
    'hello',
    'good:bye',
  ]);
  expect(records).toHaveLength(4);
  expect(records).toContainEqual(expect.objectContaining({ key: '', value: 'x' }));
});

test('--format json takes what consume prints, with headers, times and tombstones', async () => {
  const [from, to] = [await newTopic(2), await newTopic(2)];
  const input =
    '{"key":"k","value":"v","headers":[{"key":"h","value":"x"}],"timestamp":1000}\n' +
    '{"key":"k","value":null,"timestamp":2000}\n{"key":"k"}\n{"valueBase64":"/w==","timestamp":3000}\n';
  const finished = await run(['produce', from, '--format', 'json'], { input });
  expect(finished).toMatchObject({
    code: 1,
    stderr:
      'varve: line 3 has no value; null deletes the key (3 lines are stored, 1 line was not acknowledged)\n',
  });
  const { stdout } = await run(['consume', from, '--until-end', '--format', 'json']);
  await run(['produce', to, '--format', 'json'], { input: stdout });
  const keyed = (await stored(to)).filter(({ key }) => key === 'k');
  expect(keyed).toMatchObject([
    { value: 'v', headers: [{ key: 'h', value: 'x' }], timestamp: 1000 },
    { value: null, headers: [], timestamp: 2000 },
  ]);
  expect(await stored(to)).toContainEqual(
    expect.objectContaining({ valueBase64: '/w==', timestamp: 3000 }),
  );
});

test('--format json refuses a separator', async () => {
  const args = ['produce', 'any', '--format', 'json', '--key-separator', ':'];
  expect(await run(args)).toMatchObject({ code: 2, stderr: expect.stringContaining('leave out') });
});

test('lines without separator are left out and told, all others are stored', async () => {
  const topic = await newTopic();
  const finished = await run(['produce', topic, '--key-separator', ':'], {
    input: 'a:1\nb:2\nc3\nd:4\ne5\n\n',
  });
  expect(finished).toEqual({
    code: 1,
    stdout: '',
    stderr:
      'varve: line 3 has no separator ":" between key and value (3 lines are stored, 2 lines were not acknowledged)\n',
  });
  expect(await valuesOf(topic)).toEqual(['1', '2', '4']);
});

test('an input that breaks off says how much of it is stored', async () => {
  const topic = await newTopic();
  const input = new PassThrough();
  const running = run(['produce', topic], { input });
  input.write('a\n');
  await expect.poll(() => valuesOf(topic)).toEqual(['a']);
  input.destroy(new Error('the disk is gone'));
  expect((await running).stderr).toBe('varve: the disk is gone (1 line is stored)\n');
});

test('a line that no broker takes is named', async () => {
  const topic = await newTopic();
  const long = 'x'.repeat(16 * 1024 * 1024 + 1);
  const { code, stderr } = await run(['produce', topic], { input: `a\n${long}\nb\n` });
  expect({ code, stderr }).toEqual({
    code: 1,
    stderr:
      'varve: line 2 is longer than 16777216 bytes (2 lines are stored, 1 line was not acknowledged)\n',
  });
  expect(await valuesOf(topic)).toEqual(['a', 'b']);
});

test('a line that the topic refuses is named', async () => {
  const topic = await newTopic(1, { 'max.message.bytes': '1000' });
  const { code, stderr } = await run(['produce', topic], {
    input: `a\n${'x'.repeat(5000)}\nb\n`,
  });
  expect(code).toBe(4);
  expect(stderr).toMatch(
    /^varve: line 2: [^\n]* \(2 lines are stored, 1 line was not acknowledged\)\n$/,
  );
  expect(await valuesOf(topic)).toEqual(['a', 'b']);
});

test('files from Windows are read as people see them, or as they are', async () => {
  const input = '\ufeffen\thello\r\nfr\tbonjour\r\n';
  const topic = await newTopic();
  await run(['produce', topic, '--key-separator', '\\t'], { input });
  await run(['produce', topic, '--raw'], { input });
  const records = await stored(topic);
  expect(records.map(({ key, value }) => [key, value])).toEqual([
    ['en', 'hello'],
    ['fr', 'bonjour'],
    [null, '\ufeffen\thello\r'],
    [null, 'fr\tbonjour\r'],
  ]);
});

test('--json tells where each line is stored', async () => {
  const topic = await newTopic(2);
  const input = Array.from({ length: 1000 }, (_, i) => `k${i % 7}:v${i}\n`).join('');
  const { code, stdout } = await run(['produce', topic, '--json', '--key-separator', ':'], {
    input,
  });
  expect(code).toBe(0);
  const told = acknowledgements(stdout);
  expect(told.map(({ line }) => line).sort((a, b) => a - b)).toEqual(
    Array.from({ length: 1000 }, (_, i) => i + 1),
  );
  const { stdout: consumed } = await run(['consume', topic, '--until-end', '--format', 'json']);
  const at = new Map(
    consumed
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line))
      .map(({ partition, offset, value }) => [`${partition}:${offset}`, value]),
  );
  for (const { line, partition, offset } of told) {
    expect(at.get(`${partition}:${offset}`)).toBe(`v${line - 1}`);
  }
});

test('--partition, --compression and --acks are followed', async () => {
  const topic = await newTopic(3);
  const options = ['--partition', '2', '--compression', 'zstd', '--acks', 'leader'];
  const { stdout } = await run(['produce', topic, '--json', ...options], { input: 'a\nb\n' });
  expect(acknowledgements(stdout)).toEqual([
    { line: 1, partition: 2, offset: 0 },
    { line: 2, partition: 2, offset: 1 },
  ]);
});

test('the first failure ends it, even if the input goes on', async () => {
  const input = new PassThrough();
  input.write('a\nb\n');
  const { code, stdout, stderr } = await run(['produce', 'missing', '--json'], { input });
  expect({ code, stdout }).toEqual({ code: 3, stdout: '' });
  expect(stderr).toMatch(
    /^varve: line 1: [^\n]*missing[^\n]* \(2 lines were not acknowledged\)\n$/,
  );
  expect(input.destroyed).toBe(true);
});

test('a signal ends the reading; what was read is stored', async () => {
  const topic = await newTopic();
  const input = new PassThrough();
  const stdout = new Captured();
  const controller = new AbortController();
  const running = run(['produce', topic, '--json'], { input, stdout, signal: controller.signal });
  input.write('one\ntwo\nhalf a li');
  await stdout.until('"line":2');
  controller.abort(new Interrupted('SIGINT'));
  expect(await running).toMatchObject({ code: 130, stderr: '' });
  expect(await valuesOf(topic)).toEqual(['one', 'two']);
});

test('a signal gives up lines that no broker takes, and says how many are stored', async () => {
  await using broker = await startBroker();
  await using client = await broker.connect();
  await client.admin().createTopic({ name: 't' });
  const input = new PassThrough();
  const stdout = new Captured();
  const controller = new AbortController();
  const env = nodeEnv();
  const hurried: Env = {
    ...env,
    timers: { ...env.timers, nextTurn: setImmediate, after: (_, fn) => env.timers.after(1, fn) },
  };
  const running = run(['produce', 't', '--json'], {
    input,
    stdout,
    signal: controller.signal,
    env: hurried,
    variables: { VARVE_BROKERS: broker.address },
  });
  input.write('one\n');
  await stdout.until('"line":1');
  await broker.close();
  input.write('two\nthree\n');
  // Read before the signal.
  while (input.readableLength > 0) await new Promise(setImmediate);
  await new Promise(setImmediate);
  controller.abort(new Interrupted('SIGTERM'));
  expect(await running).toMatchObject({
    code: 143,
    stderr:
      'varve: ended by SIGTERM while lines waited for a broker: 1 are stored, 2 were not acknowledged, the first of them is line 2\n',
  });
});

test('records are delivered when nobody reads their acknowledgements', async () => {
  const topic = await newTopic();
  const stdout = new BrokenPipe(0);
  const finished = await run(['produce', topic, '--json'], { input: 'a\nb\n', stdout });
  expect(finished).toEqual({ code: 0, stdout: '', stderr: '' });
  expect(await valuesOf(topic)).toEqual(['a', 'b']);
});

test('a slow reader of acknowledgements holds up the input', async () => {
  const LINES = 150_000;
  const MAX_OPEN = 65_536;
  /** Takes nothing until it is let go. */
  class Stalled extends Captured {
    #release: (() => void) | undefined;
    #isFree = false;
    override _write(chunk: Buffer, encoding: string, done: (error?: Error) => void): void {
      const take = () => super._write(chunk, encoding, done);
      if (this.#isFree) take();
      else this.#release = take;
    }
    letGo(): void {
      this.#isFree = true;
      this.#release?.();
    }
  }
  let read = 0;
  function* chunks() {
    for (; read < LINES; read += 100) yield Buffer.from('x\n'.repeat(100));
  }
  const topic = await newTopic();
  const stdout = new Stalled();
  const input = Readable.from(chunks(), { objectMode: true, highWaterMark: 1 });
  const running = run(['produce', topic, '--json'], { input, stdout });
  while (read < MAX_OPEN) await new Promise(setImmediate);
  for (let turn = 0; turn < 2000; turn++) await new Promise(setImmediate);
  expect(read).toBeLessThan(MAX_OPEN + 1000);
  stdout.letGo();
  const { code, stdout: told } = await running;
  expect(code).toBe(0);
  expect(acknowledgements(told)).toHaveLength(LINES);
});

test('progress is shown on a terminal', async () => {
  const stderr = new Captured();
  stderr.isTTY = true;
  await run(['produce', await newTopic()], { input: 'one\ntwo\n', stderr });
  expect(stderr.text.split('\r').at(-1)).toMatch(/^2 records, 6 bytes, [\d,]+\/s/);
});

test('--delay schedules the lines, and --json names their ids', async () => {
  const topic = await newTopic();
  const { stdout } = await run(['produce', topic, '--delay', '1h', '--json'], { input: 'late\n' });
  expect(JSON.parse(stdout)).toEqual({ line: 1, id: expect.any(String) });
  const input = '{"key":"k","value":"soon","timestamp":5}\n';
  await run(['produce', topic, '--delay', '20ms', '--format', 'json'], { input });
  await expect.poll(() => valuesOf(topic), { timeout: 10_000 }).toEqual(['soon']);
});
