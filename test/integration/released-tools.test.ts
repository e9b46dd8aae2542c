import { expect, test } from 'vitest';
import { startBroker } from '../../src/testing/main.ts';
import { command } from '../support/command.ts';
import { finished, TemporaryFolder, varveWith } from '../support/processes.ts';
import { releasedClient, releasedProgram } from '../support/released-program.ts';

test('the last release keeps topic kinds, and its readers continue in a copy', async () => {
  using folder = new TemporaryFolder();
  const program = releasedProgram(folder.path, 'd656a34e');
  const { connect } = releasedClient(folder.path);
  await using first = await startBroker();
  await using second = await startBroker();
  await using client = await connect({ brokers: [first.address] });
  await using restored = await connect({ brokers: [second.address] });
  const released = async ({ address }, ...args: string[]) => {
    const { code, stderr } = await finished(
      varveWith({}, [...args, '--brokers', address], program),
    );
    expect(code, stderr).toBe(0);
  };
  const declare = async (on, store: string) => {
    const configs = { 'max.compaction.lag.ms': '7200000' };
    await on.admin().createEventStore(store, { snapshots: true, configs });
    await on.admin().createQueue('q', { topics: [store] });
  };
  const append = (store: string, event: string) =>
    client.eventStore(store, { value: 'string' }).append('k', [event], { expected: 'any' });
  const next = async (on, topic: string) => {
    await using member = on.consumer({ group: 'g', topics: [topic], value: 'string' });
    const { promise, resolve, reject } = Promise.withResolvers();
    member.run(({ value }) => resolve(value)).catch(reject);
    return await promise;
  };
  const settings = async (on, topic: string) =>
    (await on.admin().describeConfigs([topic]))[0].entries
      .filter(({ name }) => !name.startsWith('copy.'))
      .map(({ name, value, source }) => `${name}=${value} (${source})`);

  await declare(client, 'a');
  await declare(client, 'a');
  await append('a', '1');
  expect(await next(client, 'a')).toBe('1');
  expect((await command(['events', 'copy', 'a', 'b', '--brokers', first.address])).code).toBe(0);
  await append('b', '2');
  await declare(client, 'b');

  await released(first, 'backup', 'create', `${folder.path}/backups`);
  await released(second, 'backup', 'restore', `${folder.path}/backups`);
  await declare(restored, 'b');
  for (const topic of ['a', 'b', 'b.snapshots', 'q.dead-letters'])
    expect(await settings(restored, topic)).toEqual(await settings(client, topic));
  for (const on of [client, restored]) {
    expect(await next(on, 'b')).toBe('2');
    expect((await on.admin().describeQueue('q')).waiting).toBe(2);
  }

  const letters = ['--topic', 'q.dead-letters', '--as', 'letters'];
  await released(first, 'backup', 'restore', `${folder.path}/backups`, ...letters);
  expect(await settings(client, 'letters')).toEqual(await settings(client, 'q.dead-letters'));
  await expect(released(first, 'events', 'copy', 'b', 'c')).rejects.toThrow('--remove-topic a');
  await released(first, 'queue', 'alter', 'q', '--remove-topic', 'a', '--drop-jobs');
  await released(first, 'events', 'copy', 'b', 'c');
  expect(await settings(client, 'c')).toEqual(await settings(restored, 'b'));
}, 120_000);
