import { expect, test } from 'vitest';
import { connect } from '../../../../src/client/main.ts';
import { startBroker } from '../../../../src/testing/main.ts';
import { varve } from '../../cli/run-varve.ts';
import { bytes, gatewayWorld } from './gateway-world.ts';

test('HTTP and the command report the jobs of an erased key, or refuse', async () => {
  await using broker = await startBroker({ httpApi: true });
  await using client = await broker.connect();
  await client.admin().createEventStore('s', { snapshots: true });
  await client.admin().createQueue('q', { topics: ['s'] });
  for (const key of ['a', 'b'])
    await client.eventStore('s').append(key, ['1'], { expected: 'any' });
  const post = async (more: object) => {
    const body = JSON.stringify({
      topic: 's',
      key: 'a',
      expectedVersion: -2,
      erase: true,
      ...more,
    });
    const url = `${broker.httpApiUrl}/varve.records.v1.RecordService/Append`;
    return await (
      await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body })
    ).json();
  };
  expect((await post({ ifFinished: true, erase: false })).message).toContain('only with erase');
  expect((await post({ id: 'x' })).message).toContain('takes no');
  expect((await post({ topic: 's.snapshots' })).message).toContain('is a table');
  expect(await post({ ifFinished: false })).toMatchObject({
    warning: expect.stringContaining('1 waiting in queue q'),
  });
  expect(await Array.fromAsync(client.eventStore('s').read('a'))).toEqual([]);
  const erase = (...flags: string[]) =>
    varve(['events', 'erase', 's', 'b', '--yes', ...flags], {
      connect,
      variables: { VARVE_BROKERS: broker.address },
    });
  expect((await erase('--timeout', '1s')).code).toBe(4);
  const { stdout, stderr } = await erase('--json', '--no-if-finished');
  expect(JSON.parse(stdout).unfinishedJobs).toMatchObject([{ queue: 'q', waiting: 1 }]);
  expect(stderr).toContain('drops unfinished jobs');
});

test('Append refuses to erase a key with a job, unless that job calls it', async () => {
  const { ask, refusal, admin, root, run } = await gatewayWorld();
  await run(admin.createEventStore('s'));
  await run(admin.createQueue('q', { topics: ['s'] }));
  await run(root.eventStore('s').append('a', ['1'], { expected: 'any' }));
  const erase = { topic: 's', key: bytes('a'), expectedVersion: -2, erase: true };
  expect(await refusal('append', erase)).toMatch(/nothing was erased.*1 waiting in queue q/);
  const { jobs } = await ask('take', { waitMs: 5_000 });
  const callingJob = { queue: 'q', offset: jobs[0].offset };
  expect(await ask('append', { ...erase, callingJob })).toMatchObject({ version: 1 });
});
