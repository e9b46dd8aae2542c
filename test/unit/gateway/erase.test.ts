import { expect, test } from 'vitest';
import { connect } from '../../../src/client/main.ts';
import { startBroker } from '../../../src/testing/main.ts';
import { varve } from '../cli/run-varve.ts';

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
  expect((await post({ ifFinished: true })).message).toMatch(
    /nothing was erased.*1 waiting in queue q/,
  );
  expect((await post({ ifFinished: true, erase: false })).message).toContain('only with erase');
  expect((await post({ id: 'x' })).message).toContain('takes no');
  expect((await post({ topic: 's.snapshots' })).message).toContain('is a table');
  expect(await post({})).toMatchObject({
    warning: expect.stringContaining('1 waiting in queue q'),
  });
  expect(await Array.fromAsync(client.eventStore('s').read('a'))).toEqual([]);
  const erase = (flag: string) =>
    varve(['events', 'erase', 's', 'b', '--yes', flag], {
      connect,
      variables: { VARVE_BROKERS: broker.address },
    });
  expect((await erase('--if-finished')).code).toBe(4);
  const { stdout, stderr } = await erase('--json');
  expect(JSON.parse(stdout).unfinishedJobs).toMatchObject([{ queue: 'q', waiting: 1 }]);
  expect(stderr).toContain('drops unfinished jobs');
});
