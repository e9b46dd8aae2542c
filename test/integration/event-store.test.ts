import { expect, test } from 'vitest';
import { ClusterProcesses, LONG_SESSIONS } from '../support/cluster-processes.ts';
import { effort } from '../support/effort.ts';
import { FLIGHTS_TOPIC, FlightRace } from '../support/flight-race.ts';

test('eight processes count the flights of each airport, while they and the brokers are killed', {
  tags: ['slow'],
  timeout: 600_000,
}, async () => {
  await using cluster = await ClusterProcesses.started([1, 2, 3], ...LONG_SESSIONS);
  await using client = await cluster.connect();
  using race = new FlightRace(cluster, effort(20_000, 1_000));
  await race.run(client, effort(8, 2));

  const store = client.eventStore(FLIGHTS_TOPIC, { value: 'json' });
  const histories = new Map();
  for (const airport of new Set(race.flights.map(({ origin }) => origin)))
    histories.set(airport, await Array.fromAsync(store.read(airport)));
  race.check(histories);
  expect(race.conflicts).toBeGreaterThanOrEqual(effort(1_000, 50));
});
