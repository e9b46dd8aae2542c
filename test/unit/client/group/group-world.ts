import { delay } from '../../../../src/base/env/abortable.ts';
import { anotherClient, brokerWorld, type ClusterOptions } from '../../../support/client-world.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';

export const numbers = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, at) => from + at);

/** Partition 0 of the topic of `groupWorld`. */
export const T0 = { topic: 't', partition: 0 };

/** A broker on virtual time with a topic `t`, and a client whose members join the group `g`. */
export async function groupWorld(partitionCount = 1, options: ClusterOptions = {}) {
  const settings = { 'offsets.topic.num.partitions': '1', ...options.settings };
  const world = await brokerWorld({ ...options, settings });
  const lines: LogLine[] = [];
  const client = await anotherClient(world, { logger: recordingLogger(lines) });
  await world.cluster.addTopic('t', partitionCount);
  const producer = client.producer({ key: 'string', value: 'string' });
  const admin = client.admin();
  return {
    ...world,
    client,
    admin,
    warnings: () =>
      lines
        .filter(({ level }) => level === 'warn')
        .map(({ message, fields }) => `${message} ${fields['err'] ?? ''}`.trim()),
    /** Sends the values in one batch, to partition 0 unless `placeOf` says otherwise. */
    send: (values: readonly unknown[], placeOf = (_value: never): object => ({})) =>
      world.run(
        producer.sendBatch(
          values.map((value) => ({ ...T0, value: `${value}`, ...placeOf(value as never) })),
        ),
      ),
    join: (more: object = {}) =>
      client.consumer({ group: 'g', topics: ['t'], value: 'json', ...more }),
    sleep: (ms: number, signal?: AbortSignal) => delay(ms, world.env.timers, signal),
    /** The offsets of the group, by partition. */
    offsets: async () =>
      (await world.run(admin.describeGroup('g'))).partitions.map(({ offset }) => offset),
  };
}

/** The three ways to read, each one record at a time. */
export const ways = Object.entries({
  'for await': async (member, work) => {
    for await (const record of member) await work(record);
  },
  'batches()': async (member, work) => {
    for await (const { records } of member.batches())
      for (const record of records) await work(record);
  },
  'run()': (member, work) => member.run({ order: 'partition' }, work),
});

/** Reads in the background; the list fills with the values. */
export function valuesOf(member): unknown[] {
  const values: unknown[] = [];
  void member.run({ order: 'partition' }, ({ value }) => values.push(value));
  return values;
}
