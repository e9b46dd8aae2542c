import { expect } from 'vitest';
import { anotherClient, brokerWorld, NO_RETENTION } from './client-world.ts';
import { type LogLine, recordingLogger } from './recording-logger.ts';

export const STRINGS = { key: 'string', value: 'string' } as const;
export const KEYS = Array.from({ length: 30 }, (_, at) => `k${at}`);

/**
 * Fills the topic `t` and grows it to each of these counts. The values of each key count up from 0,
 * and the timestamps go down.
 */
export async function fillAndGrow({ run, pass, env }, client, counts: number[], spec = {}) {
  const admin = client.admin();
  const producer = client.producer(STRINGS);
  const startMs = env.clock.wallMs();
  let rounds = 0;
  const send = () => {
    const [value, timestampMs] = [`${rounds}`, startMs - rounds++];
    return producer.sendBatch(KEYS.map((key) => ({ topic: 't', key, value, timestampMs })));
  };
  for (const [at, totalCount] of counts.entries()) {
    if (at === 0) await run(admin.createTopic({ name: 't', partitionCount: totalCount, ...spec }));
    else await run(admin.createPartitions([{ name: 't', totalCount }]));
    for (let round = at === 0 ? 0 : 15; round < 18; round++) await run(send());
  }
  await pass(100);
  /** A record may repeat after a rebalance, so only its first delivery counts. */
  const firstsOf = (records) => [...new Set(records.map(({ key, value }) => `${key} ${value}`))];
  return {
    send,
    /** Reads as many records as were sent. */
    take: (records) =>
      run(
        (async () => {
          const taken = [];
          for await (const record of records)
            if (taken.push(record) === rounds * KEYS.length) break;
          return taken;
        })(),
      ),
    /** Waits until `seen` has all records. */
    async until(seen) {
      for (let ms = 0; ms < 120_000 && firstsOf(seen).length < rounds * KEYS.length; ms += 500)
        await pass(500);
      expect(firstsOf(seen)).toHaveLength(rounds * KEYS.length);
    },
    expectOrder(records) {
      const byKey = Object.groupBy(firstsOf(records), (text) => text.split(' ')[0]);
      const inOrder = (key) => Array.from({ length: rounds }, (_, round) => `${key} ${round}`);
      expect({ ...byKey }).toEqual(Object.fromEntries(KEYS.map((key) => [key, inOrder(key)])));
    },
  };
}

/** Three nodes with such a topic. */
export async function grownWorld(counts: number[], spec = {}) {
  const settings = { ...NO_RETENTION.settings, 'offsets.topic.num.partitions': '1' };
  const world = await brokerWorld({ nodes: 3, settings });
  const lines: LogLine[] = [];
  const newClient = () => anotherClient(world, { logger: recordingLogger(lines) });
  const client = await newClient();
  return {
    ...world,
    ...(await fillAndGrow(world, client, counts, spec)),
    client,
    newClient,
    admin: client.admin(),
    sleep: (ms: number) => new Promise((resolve) => world.env.timers.after(ms, resolve)),
    warnings: () => lines.filter(({ level }) => level === 'warn').map(({ message }) => message),
  };
}
