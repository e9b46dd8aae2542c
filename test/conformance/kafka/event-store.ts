import { ok } from 'node:assert/strict';
import { createRequire } from 'node:module';
import { ClusterProcesses, LONG_SESSIONS, until } from '../../support/cluster-processes.ts';
import { type Departure, FLIGHTS_TOPIC, FlightRace } from '../../support/flight-race.ts';
import type { Suite } from '../check.ts';
import { nodeProgram } from './node-clients.ts';

interface Prepared extends AsyncDisposable {
  readonly cluster: ClusterProcesses;
  /** The folder in which kafkajs is installed. */
  readonly packages: string;
}

interface Read {
  readonly key: string;
  readonly offset: number;
  readonly value: Departure;
}

/** Reads each partition to the end that the broker names. */
async function readByKafkajs({ cluster, packages }: Prepared): Promise<Read[]> {
  const { Kafka, logLevel } = createRequire(packages)('kafkajs');
  const brokers = [...cluster.nodes.values()].map(({ kafkaAddress }) => kafkaAddress);
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
  const [admin, consumer] = [kafka.admin(), kafka.consumer({ groupId: 'readers' })];
  const records: Read[] = [];
  try {
    await Promise.all([admin.connect(), consumer.connect()]);
    const ends: { high: string }[] = await admin.fetchTopicOffsets(FLIGHTS_TOPIC);
    const count = ends.reduce((sum, { high }) => sum + Number(high), 0);
    await consumer.subscribe({ topic: FLIGHTS_TOPIC, fromBeginning: true });
    await consumer.run({
      async eachMessage({ message: { key, offset, value } }) {
        records.push({ key: `${key}`, offset: Number(offset), value: JSON.parse(value) });
      },
    });
    await until('kafkajs has read all records', () => records.length >= count);
    return records;
  } finally {
    await Promise.all([admin.disconnect(), consumer.disconnect()]);
  }
}

/** An event store is an ordinary topic to a Kafka client. */
export const eventStoreSuite: Suite<Prepared> = {
  name: 'event store',
  async prepare() {
    const packages = (await nodeProgram('kafkajs')).env!['CLIENT_PACKAGES']!;
    const cluster = await ClusterProcesses.started([1, 2, 3], ...LONG_SESSIONS);
    return { cluster, packages, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
  },
  checks: {
    '`read` and kafkajs get each of 20,000 flights once, after a race with kills': async (
      prepared,
    ) => {
      await using client = await prepared.cluster.connect();
      using race = new FlightRace(prepared.cluster, 20_000);
      await race.run(client, 8);
      race.check(await race.read(client));
      race.check(Map.groupBy(await readByKafkajs(prepared), ({ key }) => key));
      ok(race.conflicts >= 1_000, `only ${race.conflicts} conflicts occurred`);
    },
  },
};
