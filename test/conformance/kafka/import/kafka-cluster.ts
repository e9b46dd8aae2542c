import { join } from 'node:path';
import { Kafka } from '../../../../bench/peers/kafka.ts';
import type { Workspace } from '../../../../bench/run/workspace.ts';
import { freePort } from '../../../support/ports.ts';
import { mavenJars } from '../maven-jars.ts';

interface Options {
  /** Of another version than the bench's. */
  readonly jars?: string;
  readonly deadlineMs?: number;
  /** More lines of the brokers' settings. */
  readonly properties?: readonly string[];
}

export const kafka3Jars = (): Promise<string> =>
  mavenJars('kafka-3', join(import.meta.dirname, 'kafka-3'));

/** Brokers of Apache Kafka that can be killed and started again. They end with the workspace. */
export async function startKafkaCluster(
  workspace: Workspace,
  ids: readonly number[],
  { jars, deadlineMs = 30 * 60_000, properties = [] }: Options = {},
) {
  const kafka = new Kafka(workspace);
  for (const line of [
    `offsets.topic.replication.factor=${ids.length}`,
    'offsets.topic.num.partitions=3',
    'transaction.state.log.num.partitions=3',
    'group.initial.rebalance.delay.ms=0',
    'auto.create.topics.enable=false',
    'log.cleaner.backoff.ms=200',
    'log.cleaner.dedupe.buffer.size=4000000',
    ...properties,
  ])
    kafka.withProperty(line);
  await kafka.prepare(jars === undefined ? undefined : { classPath: [jars] });
  const peerPorts = await Promise.all(ids.map(freePort));
  const ports = await Promise.all(ids.map(freePort));
  const places = ids.map((id) => ({
    folder: workspace.makeFolder('kafka'),
    port: ports[id - 1]!,
    member: { id, peerPorts },
  }));
  const children = new Map();
  const start = async (id: number) => {
    const options = { mode: 'no-fsync', settings: [], deadlineMs } as const;
    const child = kafka.startServer({ ...places[id - 1]!, ...options });
    children.set(id, child);
    await child.seek((line) => (kafka.isReady(line) ? line : undefined));
  };
  await Promise.all(places.map((place) => kafka.format(place, deadlineMs)));
  await Promise.all(ids.map(start));
  return {
    ids,
    dataFolders: places.map(({ folder }) => join(folder, 'data')),
    address: ports.map((port) => `127.0.0.1:${port}`).join(),
    start,
    async kill(id: number) {
      children.get(id).kill();
      await children.get(id).ended;
    },
  };
}
