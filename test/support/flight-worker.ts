// A process of `flight-race.ts`: it stores the flights that its parent sends as events of their
// airports.
import type { Departure, Flight, Stored } from './flight-race.ts';
import { entryOf } from './processes.ts';

const { connect, VarveError } = await import(entryOf('client'));

const AT_A_TIME = 8;

const [topic, worker, ...brokers] = process.argv.slice(2);
const client = await connect({ brokers });
const airports = client
  .eventStore(topic!, { value: 'json' })
  .entity({ initial: 0, apply: (count: number) => count + 1 });

async function store(flight: Flight): Promise<void> {
  const counts = new Set<number>();
  const decide = (before: number): Departure[] => {
    counts.add(before);
    return [{ ...flight, before, worker: Number(worker) }];
  };
  const handle = async (): Promise<Stored['version']> => {
    try {
      const handled = await airports.handle(flight.origin, decide, { id: `${flight.number}` });
      return handled.duplicate ? undefined : handled.version;
    } catch (error) {
      // On a busy machine a command can time out. Its id makes the repeat safe.
      if (!VarveError.is(error) || !error.retriable) throw error;
      return await handle();
    }
  };
  const version = await handle();
  // Only a conflict makes `handle` decide again on a newer state.
  const conflicts = Math.max(0, counts.size - 1);
  process.send!({ number: flight.number, version, conflicts } satisfies Stored);
}

process.on('disconnect', () => process.exit(1));
process.on('message', (flights: Flight[]) => {
  const queue = flights.values();
  const work = async (): Promise<void> => {
    for (const flight of queue) await store(flight);
  };
  // A failure ends the process, which fails the test.
  for (let lane = 0; lane < AT_A_TIME; lane++) void work();
});
process.send!('ready');
