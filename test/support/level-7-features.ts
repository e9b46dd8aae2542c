import { deepStrictEqual } from 'node:assert';
import type { Client } from '../../src/client/main.ts';
import { loadedQueue, valuesOf } from './every-feature.ts';

const HOOKS = ['a 1', 'a 2', 'a 3', 'b 1', 'b 2'];
const DONE = ['a 1', 'b 1', 'b 2'];

const sendHooks = (client: Client) =>
  client
    .producer()
    .sendBatch(
      HOOKS.map((value) => ({ topic: 'hooks', key: value[0], value, deduplicationId: value })),
    );

/** Leaves state of the formats that came with metadata.version 7 in a cluster. */
export async function useLevel7(client: Client): Promise<void> {
  const admin = client.admin();
  const configs = { 'deduplication.window.ms': '1d', 'compression.type': 'zstd' };
  await admin.createTopic({ name: 'hooks', partitionCount: 1, configs });
  await admin.createQueue('callers', { topics: ['hooks'], perKey: { concurrency: 1 } });
  await sendHooks(client);
  let taken = 0;
  for await (const job of client.queue('callers', { value: 'string' })) {
    await (DONE.includes(job.value!) ? job.accept() : job.postpone({ delayMs: 3_600_000 }));
    if (++taken === HOOKS.length) break;
  }
}

/** Checks what `useLevel7` has left, and changes nothing. */
export async function checkLevel7(client: Client): Promise<void> {
  const { perKey, retrying, waiting } = await loadedQueue(client, 'callers');
  deepStrictEqual(
    {
      duplicates: (await sendHooks(client)).map(({ duplicate }) => duplicate),
      hooks: (await valuesOf(client, 'hooks')).sort(),
      queue: [perKey?.concurrency, retrying + waiting],
    },
    { duplicates: HOOKS.map(() => true), hooks: HOOKS, queue: [1, HOOKS.length - DONE.length] },
  );
}
