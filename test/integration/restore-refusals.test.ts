import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { startBroker } from '../../src/testing/main.ts';
import { command } from '../support/command.ts';
import { TemporaryFolder } from '../support/processes.ts';

const ending = (code: number, text: string) => ({ code, stderr: expect.stringContaining(text) });

test('the exit codes of backups and restores tell a script what has not worked', async () => {
  using folder = new TemporaryFolder();
  await using broker = await startBroker({ topics: { t: 1 } });
  await using client = await broker.connect();
  const place = `${folder.path}/backups`;
  const backup = (verb: string, line = '', { address } = broker) =>
    command(['backup', verb, place, '--brokers', address, ...line.split(' ').filter(Boolean)]);
  const producer = client.producer({ value: 'string' });
  const untilMs = Date.now() - 60_000;
  for (const timestampMs of [untilMs + 1_000, untilMs, untilMs])
    await producer.send({ topic: 't', value: 'x', timestampMs });
  await producer.schedule({ topic: 't', id: 'large', value: 'x'.repeat(5_000), delayMs: 3e6 });
  expect((await backup('create')).code).toBe(0);
  rmSync(place, { recursive: true });
  expect(await backup('create')).toMatchObject(ending(4, 'mounted'));
  expect((await backup('create', '--yes')).code).toBe(0);

  const until = `--topic t --as u --until ${new Date(untilMs).toISOString()}`;
  expect(await backup('restore', until)).toMatchObject(ending(4, '--no-strict'));
  expect((await backup('restore', `${until} --no-strict`)).code).toBe(0);

  await using fresh = await startBroker();
  expect(await backup('restore', '--promote', fresh)).toMatchObject(ending(1, 'is no standby'));
  expect(await backup('restore', '--config max.message.bytes=1000', fresh)).toMatchObject({
    ...ending(1, 'scheduled record large of t'),
    stdout: expect.stringContaining('the cluster is restored'),
  });
});
