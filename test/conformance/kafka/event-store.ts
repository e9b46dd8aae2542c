import { ok } from 'node:assert/strict';
import { type Departure, FLIGHTS_TOPIC, FlightRace } from '../../support/flight-race.ts';
import type { Suite } from '../check.ts';
import { type ClusterWithKafkajs, clusterWithKafkajs, readByKafkajs } from './read-by-kafkajs.ts';

/** An event store is an ordinary topic to a Kafka client. */
export const eventStoreSuite: Suite<ClusterWithKafkajs> = {
  name: 'event store',
  prepare: clusterWithKafkajs,
  checks: {
    '`read` and kafkajs get each of 20,000 flights once, after a race with kills': async (
      prepared,
    ) => {
      await using client = await prepared.cluster.connect();
      using race = new FlightRace(prepared.cluster, 20_000);
      await race.run(client, 8);
      race.check(await race.read(client));
      const records = await readByKafkajs<Departure>(prepared, FLIGHTS_TOPIC);
      race.check(Map.groupBy(records, ({ key }) => key));
      ok(race.conflicts >= 1_000, `only ${race.conflicts} conflicts occurred`);
    },
  },
};
