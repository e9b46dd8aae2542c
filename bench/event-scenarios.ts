import { type LatencySummary, latencyMetrics } from './load/latency-summary.ts';
import type { SteadyRun } from './load/saturation.ts';
import type { EventScenario, ProduceScenario, Scenario } from './scenario.ts';
import type { Measurement } from './system.ts';

const common = {
  group: 'events',
  kind: 'events',
  modes: ['fsync'],
  systems: ['varve', 'postgres', 'nats'],
  recordBytes: 100,
  partitions: 1,
} as const;

const many = {
  ...common,
  clients: 256,
  columns: ['throughput', 'call_p50', 'call_p99', 'client_cpu'],
} as const;
const one = { ...common, clients: 1, columns: ['call_p50', 'call_p99'] } as const;

const WRITING: readonly EventScenario[] = [
  {
    ...many,
    name: 'events-append',
    title: '256 writers append an event with an expected version',
    work: 'append',
    keyIndex: 'events',
  },
  {
    ...many,
    name: 'events-handle',
    title: '256 writers load 10 events on average, decide and append',
    work: 'handle',
    keyIndex: 'events',
  },
  {
    ...one,
    name: 'events-append-1',
    title: 'one writer appends an event with an expected version',
    work: 'append',
    keyIndex: 'events',
  },
  {
    ...one,
    name: 'events-send-1',
    title: 'one writer sends a record to a topic without an index',
    work: 'send',
    systems: ['varve'],
  },
];

const produce: ProduceScenario = {
  ...common,
  name: 'events-produce-plain',
  title: 'produce records of 100 B with a million keys, without an index',
  kind: 'produce',
  modes: ['fsync', 'no-fsync'],
  modeOf: { varve: 'fsync' },
  systems: ['varve'],
  columns: ['throughput', 'client_cpu', 'server_cpu'],
  clients: 1,
  outstandingRecords: 32_768,
  keys: 1_000_000,
};

/** A key has this many events where the bench loads them. */
export const EVENTS_OF_A_KEY = 10;

const load = (name: string, records: number): EventScenario => ({
  ...one,
  name: `events-load-${name}`,
  title: `one reader loads 10 events among ${records.toLocaleString('en-US')}`,
  work: 'load',
  systems: ['varve'],
  keyIndex: 'events',
  records,
  keys: records / EVENTS_OF_A_KEY,
  // A read takes the whole batch of an event, and appends make small ones.
  batchBytes: 4_096,
});

export const EVENT_SCENARIOS: readonly Scenario[] = [
  ...WRITING,
  produce,
  {
    ...produce,
    name: 'events-produce-indexed',
    title: 'produce records of 100 B with a million keys, with an index',
    keyIndex: 'events',
  },
  load('100k', 100_000),
  load('10m', 10_000_000),
  {
    ...load('10m-imported', 10_000_000),
    title: 'one reader loads 10 events among 10,000,000 that came in batches of 256 KiB',
    batchBytes: 256 * 1024,
  },
  ...WRITING.map((scenario) => ({
    ...scenario,
    name: `replicated-${scenario.name}`,
    group: 'replicated-events',
    title: `${scenario.title}, 3 replicas`,
    nodes: 3,
    // Any replica of NATS answers a direct get, so a load may lack the writer's own events.
    systems: scenario.systems.filter((system) => system !== 'nats' || scenario.work !== 'handle'),
  })),
];

/** What the load of an event scenario answers. `records` counts its calls. */
export interface EventResult extends SteadyRun {
  readonly call: LatencySummary;
}

export const eventMeasurement = ({ records, seconds, call }: EventResult): Measurement => ({
  records,
  seconds,
  metrics: [
    { name: 'throughput', value: records / seconds, unit: 'calls/s' },
    ...latencyMetrics('call', call),
  ],
});
