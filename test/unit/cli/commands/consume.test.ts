import { afterAll, expect, test } from 'vitest';
import { nodeEnv } from '../../../../src/base/env/node-env.ts';
import { Interrupted } from '../../../../src/cli/exit-code.ts';
import { varveAtBroker } from '../at-broker.ts';
import { BrokenPipe, Captured, varve } from '../run-varve.ts';

const { broker, run } = await varveAtBroker();
const client = await broker.connect();
afterAll(() => client.close());
await client.admin().createTopic({ name: 't', partitionCount: 2 });
const producer = client.producer();
const binary = Uint8Array.of(0xff, 0x0a, 0x00);
await producer.send({ topic: 't', partition: 0, key: 'k', value: 'zero', timestampMs: 1000 });
await producer.send({ topic: 't', partition: 0, value: 'one', timestampMs: 2000 });
await producer.send({
  topic: 't',
  partition: 0,
  key: 'k',
  value: null,
  timestampMs: 3000,
  headers: { h: 'text', b: binary },
});
await producer.send({ topic: 't', partition: 1, key: binary, value: binary, timestampMs: 4000 });

const consume = (...args: string[]) => run(['consume', 't', '--until-end', ...args]);

test('values are written as they are, a line each', async () => {
  expect(await consume('--partition', '0')).toEqual({
    code: 0,
    stdout: 'zero\none\n\n',
    stderr: '',
  });
  const stdout = new Captured();
  await run(['consume', 't', '--until-end', '--partition', '1'], { stdout });
  expect(Buffer.concat(stdout.chunks)).toEqual(Buffer.from([...binary, 0x0a]));
});

test('keys are written before the separator', async () => {
  const { stdout } = await consume('--partition', '0', '--key-separator', '=>');
  expect(stdout).toBe('k=>zero\n=>one\nk=>\n');
});

test('JSON has all of a record, a line each', async () => {
  const { stdout } = await consume('--format', 'json');
  const lines = stdout.trimEnd().split('\n');
  expect(lines.sort()).toEqual([
    '{"partition":0,"offset":0,"timestamp":1000,"key":"k","value":"zero","headers":[]}',
    '{"partition":0,"offset":1,"timestamp":2000,"key":null,"value":"one","headers":[]}',
    '{"partition":0,"offset":2,"timestamp":3000,"key":"k","value":null,"headers":[{"key":"h","value":"text"},{"key":"b","valueBase64":"/woA"}]}',
    '{"partition":1,"offset":0,"timestamp":4000,"keyBase64":"/woA","valueBase64":"/woA","headers":[]}',
  ]);
});

test.each([
  ['earliest', 'zero\none\n\n'],
  ['latest', ''],
  ['1', 'one\n\n'],
  ['3', ''],
  ['1001ms', 'one\n\n'],
  ['1970-01-01T00:00:03Z', '\n'],
  ['-5m', ''],
])('--from %s begins there', async (from, expected) => {
  const finished = await consume('--partition', '0', '--from', from);
  expect(finished).toEqual({ code: 0, stdout: expected, stderr: '' });
});

test('--max-records counts the records of all partitions', async () => {
  const { code, stdout } = await run(['consume', 't', '--from', 'earliest', '--max-records', '3']);
  expect(code).toBe(0);
  expect(stdout.split('\n').length).toBeGreaterThan(3);
  expect(await run(['consume', 't', '--from', 'earliest', '--max-records', '0'])).toEqual({
    code: 0,
    stdout: '',
    stderr: '',
  });
  const one = ['consume', 't', '--partition', '0', '--from', 'earliest', '--max-records', '1'];
  expect((await run(one)).stdout).toBe('zero\n');
});

test('without --until-end it waits for records, from the latest on, until a signal', async () => {
  await client.admin().createTopic({ name: 'live', partitionCount: 1 });
  await producer.send({ topic: 'live', value: 'before' });
  const stdout = new Captured();
  const controller = new AbortController();
  const running = run(['consume', 'live'], { stdout, signal: controller.signal });
  // It may not have found the end yet when the first of these is stored.
  let sent = 0;
  while (stdout.text === '') {
    await producer.send({ topic: 'live', value: `after ${sent++}` });
    await new Promise(setImmediate);
  }
  controller.abort(new Interrupted('SIGTERM'));
  const finished = await running;
  expect(finished).toMatchObject({ code: 143, stderr: '' });
  expect(finished.stdout).not.toContain('before');
});

test('it ends quietly when nobody reads any more', async () => {
  const stdout = new BrokenPipe(0);
  expect(await run(['consume', 't', '--from', 'earliest'], { stdout })).toEqual({
    code: 0,
    stdout: '',
    stderr: '',
  });
});

test('an offset that the partition does not have is refused by name', async () => {
  const args = ['--partition', '0', '--from', '100', '--max-records', '1'];
  const { code, stderr } = await run(['consume', 't', ...args]);
  expect(code).toBe(4);
  expect(stderr).toMatch(/^varve: [^\n]*100[^\n]*\n$/);
});

test('a topic or partition that is missing is told', async () => {
  const options = [['--until-end'], ['--group', 'g']];
  const missing = options.map((option) => run(['consume', 'missing', ...option]));
  for (const finished of missing) expect(await finished).toMatchObject({ code: 3, stdout: '' });
  const { code, stderr } = await consume('--partition', '7');
  expect(code).toBeGreaterThan(0);
  expect(stderr).toMatch(/^varve: [^\n]*7[^\n]*\n$/);
});

test('an offset beyond the end is told to be one: perhaps it was to be a time', async () => {
  // The longest partition counts.
  expect((await consume('--from', '3')).code).toBe(0);
  const { code, stderr } = await consume('--from', '1769860800000');
  expect(code).toBe(4);
  expect(stderr).toContain('t ends at offset 3, before 1769860800000; if that is a time, write');
  expect((await consume('--from', '1769860800')).stderr).toContain('write 1769860800000ms');
  expect((await consume('--from', '1769860800ms')).stderr).toContain('looks like Unix seconds');
  const shorter = await consume('--partition', '1', '--from', '2');
  expect(shorter.stderr).toContain('t ends at offset 1, before 2;');
});

test('--last begins so many records before the end of each partition', async () => {
  expect((await consume('--last', '1')).stdout.length).toBe('\n'.length + binary.length + 1);
  expect((await consume('--partition', '0', '--last', '2')).stdout).toBe('one\n\n');
  expect((await consume('--partition', '0', '--last', '99')).stdout).toBe('zero\none\n\n');
  const both = await consume('--last', '1', '--from', 'earliest');
  expect(both.stderr).toContain("'--last <N>' cannot be used with option '--from <WHERE>'");
});

test('a terminal is told when the command waits for records', async () => {
  const stderr = new Captured();
  stderr.isTTY = true;
  const controller = new AbortController();
  const finished = run(['consume', 't'], { stderr, signal: controller.signal, env: nodeEnv() });
  await stderr.until('waiting for new records of t; Ctrl-C ends this\n');
  controller.abort(new Interrupted('SIGINT'));
  expect((await finished).stderr).toBe('waiting for new records of t; Ctrl-C ends this\n');
});

test('a signal ends the command while it checks where to begin', async () => {
  const controller = new AbortController();
  const asked = Promise.withResolvers<void>();
  const waiting = (signal?: AbortSignal) =>
    new Promise((_, reject) => {
      signal?.addEventListener('abort', () => reject(signal.reason));
      asked.resolve();
    });
  const silent = {
    admin: () => ({
      describeTopics: async () => [],
      describeTopic: async () => ({ partitions: [{ partition: 0 }] }),
      listOffsets: (_: unknown, { signal }: { signal?: AbortSignal } = {}) => waiting(signal),
    }),
    consumer: () => ({ close: async () => {} }),
    close: async () => {},
  };
  const finished = varve(['consume', 't', '--until-end', '--from', '1'], {
    connect: async () => silent as never,
    signal: controller.signal,
  });
  await asked.promise;
  controller.abort(new Interrupted('SIGINT'));
  expect((await finished).code).toBe(130);
});

test('--group goes on where the group is, and what was printed is committed', async () => {
  const member = (...args) => run(['consume', 't', '--group', 'g', '--format', 'json', ...args]);
  const seen = [];
  for (const count of ['1', '2', '1']) {
    const { code, stdout } = await member('--max-records', count);
    expect(code).toBe(0);
    const lines = stdout
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(lines).toHaveLength(Number(count));
    seen.push(...lines.map(({ partition, offset }) => `${partition}/${offset}`));
  }
  expect(seen.sort()).toEqual(['0/0', '0/1', '0/2', '1/0']);
});

test.each([
  ['a signal', 130],
  ['a closed pipe', 0],
])('%s within a batch ends a member, which commits what it has written', async (what, code) => {
  const topic = `long-${code}`;
  await client.admin().createTopic({ name: topic, partitionCount: 1 });
  await producer.sendBatch(Array.from({ length: 8_000 }, () => ({ topic, value: 'order-1234' })));
  const controller = new AbortController();
  const stdout = what === 'a signal' ? new Captured() : new BrokenPipe(1);
  if (what === 'a signal')
    stdout.once('written', () => controller.abort(new Interrupted('SIGINT')));
  const args = ['consume', topic, '--group', topic];
  const finished = await run(args, { stdout, signal: controller.signal });
  const lines = finished.stdout.split('\n').length - 1;
  const { partitions } = await client.admin().describeGroup(topic);
  expect([finished.code, partitions[0].offset]).toEqual([code, lines]);
  expect(lines).toBeLessThan(2_000);
});

test('a member with a slow reader gives back the rest of a batch, and no line repeats', async () => {
  const topic = 'slow';
  await client.admin().createTopic({ name: topic, partitionCount: 2 });
  const lines = Array.from({ length: 8_000 }, (_, n) => `${n % 2}-order-${10_000 + n}`);
  await producer.sendBatch(lines.map((value, n) => ({ topic, partition: n % 2, value })));
  const stdout = new Captured();
  stdout._write = (...args) => {
    delete stdout._write;
    setTimeout(() => stdout._write(...args), 1_100);
  };
  const args = ['consume', topic, '--group', topic, '--max-records', '8000'];
  const finished = await run(args, { stdout, env: nodeEnv() });
  expect(finished.stdout.trimEnd().split('\n').sort()).toEqual(lines.sort());
  // The loop has gone back to its group, and so to the other partition.
  expect(stdout.chunks[1][0]).not.toBe(stdout.chunks[0][0]);
});

test('a member that is stopped leaves its group, and one whose reader has gone commits nothing', async () => {
  const args = ['consume', 't', '--group', 'leaving'];
  expect((await run(args, { stdout: new BrokenPipe(0) })).code).toBe(0);
  expect((await client.admin().describeGroup('leaving')).state).toBe('Empty');
  const stdout = new Captured();
  const controller = new AbortController();
  const running = run(args, { stdout, signal: controller.signal });
  // The partitions take turns, so any record may be the last.
  const allBytes = 'zero\none\n\n'.length + binary.length + 1;
  await expect.poll(() => Buffer.concat(stdout.chunks).length, { timeout: 30_000 }).toBe(allBytes);
  controller.abort(new Interrupted('SIGINT'));
  expect((await running).code).toBe(130);
  const { state, partitions } = await client.admin().describeGroup('leaving');
  expect([state, ...partitions.map(({ offset }) => offset)]).toEqual(['Empty', 3, 1]);
});

test.each([
  [['--partition', '0'], "cannot be used with option '--partition <P>'"],
  [['--last', '1'], "cannot be used with option '--last <N>'"],
  [['--until-end'], "cannot be used with option '--until-end'"],
  [['--from', '1'], '--from with --group is earliest or latest'],
])('%j makes no sense in a group', async (args, words) => {
  const { code, stderr } = await run(['consume', 't', '--group', 'g', ...args]);
  expect(code).toBe(2);
  expect(stderr).toContain(words);
});

test('each schema id is named once, beside the unchanged output', async () => {
  await client.admin().createTopic({ name: 'avro', partitionCount: 1 });
  const ids = [7, 7, ...Array.from({ length: 30 }, (_, at) => 8 + at)];
  const values = ids.map((id) => `\0\0\0\0${String.fromCharCode(id)}x`);
  await producer.sendBatch(values.map((value) => ({ topic: 'avro', value })));
  const { stdout, stderr } = await run(['consume', 'avro', '--until-end']);
  expect(stdout).toBe(`${values.join('\n')}\n`);
  expect(stderr).toMatch(/^the value at offset 0 of avro-0 .* id 7 .*\n.* offset 2 .* id 8 /);
  expect(stderr.match(/schema id/g)).toHaveLength(20);
});
