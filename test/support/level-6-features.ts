import { deepStrictEqual, rejects } from 'node:assert';
import type { Client } from '../../src/client/main.ts';
import { until } from './cluster-processes.ts';
import { valuesOf } from './every-feature.ts';

const HISTORY = Array.from({ length: 30 }, (_, n) => `record ${n}`);
const NIGHTLY = { cron: '30 2 * * *', timeZone: 'Europe/Berlin' };
const CONTROLS = { rate: { jobs: 5, perMs: 2_000 }, concurrency: 3, paused: true };
const TIERED = { 'remote.storage.enable': true, 'local.retention.ms': 0, 'segment.ms': 50 };

export const bucketOptions = (folder: string): string[] => [
  ...['--set', `remote.storage.url=${folder}`],
  ...['--set', 'remote.log.manager.task.interval.ms=100'],
];

/** Resolves when no leader has a tiered record on its disk. */
export const allEvicted = (client: Client): Promise<void> =>
  until('all records are in the bucket', async () => {
    const { partitions } = await client.admin().describeTiers();
    return partitions.length === 2 && partitions.every(({ localBytes }) => localBytes === 0);
  });

/** Leaves state of the formats that came with metadata.version 6 in a cluster and its bucket. */
export async function useLevel6(client: Client): Promise<void> {
  const admin = client.admin();
  const producer = client.producer({ value: 'string' });
  await admin.createTopic({ name: 'history', partitionCount: 1, configs: TIERED });
  for (const value of HISTORY) await producer.send({ topic: 'history', value });
  await admin.createEventStore('archive', { partitionCount: 1, configs: TIERED });
  const archive = client.eventStore('archive', { value: 'json' });
  for (const key of ['erased', 'ann']) await archive.append(key, [1, 2], { expected: 'none' });
  await allEvicted(client);
  await archive.erase('erased');
  await allEvicted(client);

  const configs = { 'deletion.protection': true };
  await admin.createTopic({ name: 'reports', partitionCount: 1, configs });
  await admin.createQueue('reporters', { topics: ['reports'], ...CONTROLS });
  await producer.schedule({ topic: 'reports', id: 'nightly', ...NIGHTLY });
}

/** Checks what `useLevel6` has left, and changes nothing. */
export async function checkLevel6(client: Client): Promise<void> {
  const admin = client.admin();
  const archive = client.eventStore('archive', { value: 'json' });
  const events = async (key: string) =>
    (await Array.fromAsync(archive.read(key))).map(({ value }) => value);
  const { rate, concurrency, paused } = await admin.describeQueue('reporters');
  deepStrictEqual(
    {
      history: await valuesOf(client, 'history'),
      events: [await events('ann'), await events('erased')],
      controls: { rate, concurrency, paused },
      repeats: (await admin.listSchedules('reports')).schedules.map(({ repeat }) => repeat),
    },
    { history: HISTORY, events: [[1, 2], []], controls: CONTROLS, repeats: [NIGHTLY] },
  );
  await rejects(admin.deleteTopic('reports'), /deletion.protection/);
}
