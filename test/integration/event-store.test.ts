import { expect, test } from 'vitest';
import { ClusterProcesses, LONG_SESSIONS } from '../support/cluster-processes.ts';
import { effort } from '../support/effort.ts';
import { FlightRace } from '../support/flight-race.ts';

// The conformance suite `event-store` runs this race with all 20,000 flights.
test('eight processes count the flights of each airport, while they and the brokers are killed', {
  timeout: 600_000,
}, async () => {
  await using cluster = await ClusterProcesses.started([1, 2, 3], ...LONG_SESSIONS);
  await using client = await cluster.connect();
  using race = new FlightRace(cluster, effort(1_000, 400));
  await race.run(client, 2);
  race.check(await race.read(client));
  expect(race.conflicts).toBeGreaterThanOrEqual(effort(50));
});
