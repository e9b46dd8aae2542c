import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';

import { metricsOf } from '../support/processes.ts';

const topic = 'due';

test('scheduled records arrive once and not early while each node in turn gets kill -9', async () => {
  await using cluster = await ClusterProcesses.prepared(
    [1, 2, 3],
    '--set',
    'schedule.memory.bytes=262144',
  );
  await cluster.start(1, 2, 3);
  await using client = await cluster.connect();
  await client.admin().createTopic({ name: topic, partitionCount: 3 });
  const producer = client.producer({ value: 'json' });
  const owed: string[] = [];
  let isOver = false;
  const scheduling = (async () => {
    for (let round = 0; !isOver; round++) {
      const calls = Array.from({ length: 50 }, (_, n) => {
        const [id, delayMs] = [`${round}.${n}`, n * 60];
        owed.push(id);
        return producer.schedule({
          topic,
          key: Buffer.from(id),
          value: { id, dueMs: Date.now() + delayMs },
          delayMs,
        });
      });
      const doomed = { topic, id: `doomed ${round}` };
      const scheduled = producer.schedule({
        ...doomed,
        value: { id: doomed.id },
        delayMs: 3_600_000,
      });
      await Promise.all([...calls, scheduled, producer.cancel(doomed), sleep(50)]);
    }
  })();
  for (const id of [1, 2, 3]) {
    const before = owed.length;
    await until('more is scheduled', () => owed.length > before + 500);
    await cluster.node(id).kill();
    await cluster.bringBack(id, client);
  }
  isOver = true;
  await scheduling;

  const waiting = async (id: number) =>
    /^varve_schedule_waiting_records (.*)$/m.exec(await metricsOf(cluster.node(id)))![1];
  const read = () =>
    Array.fromAsync(
      client.consumer({ topics: [topic], from: 'earliest', until: 'end', value: 'json' }),
    );
  await until(
    'all have arrived',
    async () => new Set((await read()).map(({ value }) => value.id)).size >= owed.length,
  );
  await until(
    'nothing waits',
    async () => `${await Promise.all([1, 2, 3].map(waiting))}` === '0,0,0',
  );
  const records = await read();
  expect(records.map(({ value }) => value.id).sort()).toEqual(owed.sort());
  expect(records.filter(({ value, timestampMs }) => timestampMs < value.dueMs)).toEqual([]);
});
