import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, expect, test } from 'vitest';
import { Interrupted } from '../../../../src/cli/exit-code.ts';
import { fileCheckpoints } from '../../../../src/client/main.ts';
import { varveAtBroker } from '../at-broker.ts';
import { BrokenPipe, Captured } from '../run-varve.ts';

const { broker, run } = await varveAtBroker();
const client = await broker.connect();
const producer = client.producer();
const folder = mkdtempSync(`${tmpdir()}/varve-replay-`);
afterAll(async () => {
  await client.close();
  rmSync(folder, { recursive: true });
});

async function topicWith(topic, ...values) {
  await client.admin().createTopic({ name: topic, partitionCount: 1 });
  const send = (value) => producer.send({ topic, value });
  await Promise.all(values.map(send));
  const args = ['replay', topic, '--checkpoint', `${folder}/${topic}`];
  return { send, args, untilEnd: (...more) => run([...args, '--until-end', ...more]) };
}

test('each run prints what has come since the checkpoint', async () => {
  const { send, untilEnd } = await topicWith('runs', 'a', 'b', 'c');
  expect(await untilEnd('--from', '1')).toEqual({
    code: 0,
    stdout: 'b\nc\n',
    stderr: '',
  });
  expect(await untilEnd()).toMatchObject({ code: 0, stdout: '' });
  await send('d');
  expect((await untilEnd('--from', '1')).stdout).toBe('d\n');
});

test('a start beyond the end, and the file of a projection, are refused', async () => {
  const { untilEnd } = await topicWith('traps', 'a');
  expect((await untilEnd('--from', '1700000000')).stderr).toContain('write 1700000000000ms');
  const store = fileCheckpoints(`${folder}/traps`);
  const count = client.projection('traps', {
    initial: 0,
    apply: (n) => n + 1,
    store,
    onIncomplete: 'warn',
  });
  await count.caughtUp;
  await count.close();
  expect(await untilEnd()).toMatchObject({
    code: 4,
    stderr: expect.stringContaining('projection'),
  });
  expect((await store.load()).state).toBe(1);
});

test('it goes on live, and Ctrl-C saves the position', async () => {
  const { send, args, untilEnd } = await topicWith('live', 'old');
  const stdout = new Captured();
  const controller = new AbortController();
  const running = run(args, { stdout, signal: controller.signal });
  await stdout.until('old');
  await send('new');
  await stdout.until('new');
  controller.abort(new Interrupted('SIGINT'));
  const { code, stderr } = await running;
  expect(code).toBe(130);
  expect(stderr).toContain('caught up with live');
  expect((await untilEnd()).stdout).toBe('');
});

test('it fails if the first records are deleted, unless it accepts that', async () => {
  const { untilEnd } = await topicWith('cut', 'a', 'b');
  await client.admin().deleteRecords([{ topic: 'cut', partition: 0, beforeOffset: 1 }]);
  const { code, stdout, stderr } = await untilEnd();
  expect([code === 0, stdout]).toEqual([false, '']);
  expect(stderr).toContain('--on-incomplete warn');
  expect(await untilEnd('--on-incomplete', 'warn')).toMatchObject({ code: 0, stdout: 'b\n' });
});

test('records that could not be written come again', async () => {
  const { args, untilEnd } = await topicWith('broken', 'a');
  await run(args, { stdout: new BrokenPipe(0) });
  expect((await untilEnd()).stdout).toBe('a\n');
});

test('a wrong start or checkpoint is refused by name', async () => {
  const { untilEnd } = await topicWith('wrong');
  expect((await untilEnd('--from', 'latest')).stderr).toContain('leaves nothing to replay');
  writeFileSync(`${folder}/wrong`, '{"name":"my-package"}');
  expect((await untilEnd()).stderr).toContain('is not a saved state');
  writeFileSync(`${folder}/wrong`, '{"checkpoint":{"topic":"other","topicId":"","offsets":[0]}}');
  expect((await untilEnd()).stderr).toContain('belongs to topic other, not to wrong');
});

test('it ends at a time, or at the checkpoint in a file', async () => {
  const { untilEnd } = await topicWith('ranges');
  const firstMs = Date.now() - 1_000;
  const send = (ms) =>
    producer.send({ topic: 'ranges', value: `${ms}`, timestampMs: firstMs + ms });
  for (const ms of [5, 1, 9, 6]) await send(ms);
  await untilEnd();
  await send(7);
  const replay = (...more) => run(['replay', 'ranges', '--from', `${firstMs + 5}ms`, ...more]);
  expect(await replay('--until', `${firstMs + 9}ms`)).toMatchObject({
    code: 0,
    stdout: '5\n6\n7\n',
  });
  expect((await replay('--until-checkpoint', `${folder}/ranges`)).stdout).toBe('5\n9\n6\n');
  expect((await replay('--until-checkpoint', `${folder}/missing`)).code).toBe(2);
  expect((await replay('--until', '3')).code).toBe(2);
});
