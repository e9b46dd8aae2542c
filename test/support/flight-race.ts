import { deepStrictEqual, strictEqual } from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { Client } from '../../src/client/main.ts';
import { type ClusterProcesses, until, within } from './cluster-processes.ts';
import { root } from './examples.ts';

export const FLIGHTS_TOPIC = 'airports';
const PARTITIONS = 3;
const WORKERS = 8;
/** A new process is also given so many of the flights that the killed one has stored. */
const REPEATS = 5;

export interface Flight {
  /** Its row in the data set. */
  readonly number: number;
  readonly date: string;
  readonly origin: string;
  readonly destination: string;
}

/** The event of a flight. */
export interface Departure extends Flight {
  /** The departures of its airport that the writer had seen. */
  readonly before: number;
  readonly worker: number;
}

/** What a worker tells when `handle` has returned. */
export interface Stored {
  readonly number: number;
  /** That of its event. Absent for a duplicate, for which `handle` tells the newest version. */
  readonly version: number | 'none' | undefined;
  readonly conflicts: number;
}

/** The events that a reader has found, by airport and in their order. */
export type Histories = ReadonlyMap<string, readonly { offset: number; value: Departure }[]>;

/**
 * Eight processes store flights as events of their airports, while they and the brokers are killed.
 */
export class FlightRace implements Disposable {
  readonly flights: readonly Flight[];
  /** The flights of each airport go to the workers in turn, so all workers compete for it. */
  readonly #workerOf: number[] = [];
  readonly #cluster: ClusterProcesses;
  readonly #workers: ChildProcess[] = [];
  readonly #responses: Stored[] = [];
  readonly #stored = new Set<number>();
  #failure: Error | undefined;

  constructor(cluster: ClusterProcesses, count: number) {
    this.#cluster = cluster;
    const file = `${root}node_modules/vega-datasets/data/flights-20k.json`;
    const rows: Omit<Flight, 'number'>[] = JSON.parse(readFileSync(file, 'utf8'));
    this.flights = rows.slice(0, count).map((row, number) => ({ number, ...row }));
    for (const flights of Map.groupBy(this.flights, ({ origin }) => origin).values()) {
      for (const [turn, { number }] of flights.entries())
        this.#workerOf[number] = (flights[0]!.number + turn) % WORKERS;
    }
  }

  get conflicts(): number {
    return this.#responses.reduce((sum, { conflicts }) => sum + conflicts, 0);
  }

  /**
   * Each round stores a part of the flights. In its course a worker and the leader of a partition
   * are killed.
   */
  async run(client: Client, rounds: number): Promise<void> {
    const admin = client.admin();
    await admin.createTopic({
      name: FLIGHTS_TOPIC,
      partitionCount: PARTITIONS,
      replicationFactor: 3,
      configs: { 'key.index': 'events' },
    });
    await Promise.all(Array.from({ length: WORKERS }, (_, worker) => this.#start(worker)));
    const size = Math.ceil(this.flights.length / rounds);
    for (let round = 0; round < rounds; round++) {
      const { partitions } = await admin.describeTopic(FLIGHTS_TOPIC);
      const { leaderId } = partitions[round % PARTITIONS]!;
      const flights = this.flights.slice(round * size, (round + 1) * size);
      const shareOf = (worker: number) =>
        flights.filter(({ number }) => this.#workerOf[number] === worker);
      for (const [worker, child] of this.#workers.entries()) child.send(shareOf(worker));

      await this.#reach(round * size + flights.length / 4);
      const victim = round % WORKERS;
      await Promise.all([this.#cluster.node(leaderId).kill(), this.#replace(victim)]);
      const [done, open] = [true, false].map((isStored) =>
        shareOf(victim).filter(({ number }) => this.#stored.has(number) === isStored),
      );
      this.#workers[victim]!.send([...done!.slice(-REPEATS), ...open!]);
      await this.#cluster.bringBack(leaderId, client);
      await this.#reach(round * size + flights.length);
    }
  }

  /** The histories as `read` gives them. */
  async read(client: Client): Promise<Histories> {
    const store = client.eventStore(FLIGHTS_TOPIC, { value: 'json' });
    const histories = new Map();
    for (const airport of new Set(this.flights.map(({ origin }) => origin)))
      histories.set(airport, await Array.fromAsync(store.read(airport)));
    return histories;
  }

  /** Throws unless these are the histories that the race must leave. */
  check(histories: Histories): void {
    const airports = Map.groupBy(this.flights, ({ origin }) => origin);
    deepStrictEqual([...histories.keys()].sort(), [...airports.keys()].sort());
    const offsets = new Map<number, number>();
    for (const [airport, flights] of airports) {
      const history = histories.get(airport)!;
      const events = history.map(({ value }) => value);
      const counts = events.map(({ before }) => before);
      deepStrictEqual(counts, [...counts.keys()], `${airport} counts without a gap or a repeat`);
      const stored = events.map(({ before, worker, ...flight }) => flight);
      stored.sort((a, b) => a.number - b.number);
      deepStrictEqual(stored, flights, `${airport} has each of its flights once`);
      const writers = new Set(events.map(({ worker }) => worker));
      strictEqual(writers.size, Math.min(WORKERS, flights.length), `the writers of ${airport}`);
      for (const { offset, value } of history) offsets.set(value.number, offset);
    }
    for (const { number, version } of this.#responses) {
      if (version !== undefined)
        strictEqual(version, offsets.get(number), `the version that flight ${number} was given`);
    }
  }

  [Symbol.dispose](): void {
    for (const child of this.#workers) child.kill('SIGKILL');
  }

  async #start(worker: number): Promise<void> {
    const brokers = [...this.#cluster.nodes.values()].map(({ address }) => address);
    const program = new URL('./flight-worker.ts', import.meta.url);
    const child = fork(program, [FLIGHTS_TOPIC, `${worker}`, ...brokers], { execArgv: [] });
    this.#workers[worker] = child;
    child.once('exit', (code) => {
      if (!child.killed) this.#failure ??= new Error(`worker ${worker} ended with ${code}`);
    });
    await within(once(child, 'message'), `worker ${worker} is ready`);
    child.on('message', (response: Stored) => {
      this.#responses.push(response);
      this.#stored.add(response.number);
    });
  }

  async #replace(worker: number): Promise<void> {
    this.#workers[worker]!.kill('SIGKILL');
    await this.#start(worker);
  }

  /** Waits as long as the workers make progress. */
  async #reach(count: number): Promise<void> {
    while (this.#stored.size < count) {
      const { size } = this.#stored;
      await until(`more than ${size} flights are stored`, () => {
        if (this.#failure !== undefined) throw this.#failure;
        return this.#stored.size > size;
      });
    }
  }
}
