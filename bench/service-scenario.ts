import type { TimedPart } from './load/clock.ts';
import { type LatencySummary, latencyMetrics } from './load/latency-summary.ts';
import type { SteadyRun } from './load/saturation.ts';
import type { ServiceScenario } from './scenario.ts';
import type { Measurement, Metric } from './system.ts';

export const SERVICE: ServiceScenario = {
  name: 'service',
  group: 'service',
  title: 'JSON events of 300 B to a group of three, 3 replicas; Varve and nats-fsync call fsync',
  kind: 'service',
  modes: ['default'],
  // The slowest first, which saves `atOneRate` a second round.
  systems: ['nats-fsync', 'nats', 'kafkajs', 'platformatic', 'varve'],
  nodes: 3,
  columns: [
    ...['throughput', 'cpu_per_event', 'end_to_end_p50', 'end_to_end_p99'],
    ...['steady_rate', 'client_cpu_per_event', 'server_cpu_per_event', 'loaded_rss'],
  ],
  chartedColumns: 4,
  recordBytes: 300,
  partitions: 12,
  clients: 3,
  outstandingRecords: 30_000,
  batchRecords: 500,
};

/** Kafka has the faster of its two clients. */
const FASTEST: ServiceScenario['systems'] = ['nats-fsync', 'nats', 'platformatic', 'varve'];

export const SERVICE_IN_ZONES: ServiceScenario = {
  ...SERVICE,
  name: 'zones',
  group: 'zones',
  title: 'the service with TLS and a round trip of 2 ms on all links',
  systems: FASTEST,
  roundTripMs: 2,
};

const CURVE_RATES = [100, 300, 1_000, 3_000, 10_000, 20_000, 30_000, 60_000];
export const CURVE_FIGURES = {
  p50: 'p50, ms',
  p99: 'p99, ms',
  cpu: 'CPU, µs/event',
} as const;
export const curveMetric = (figure: string, rate: number): string => `${figure}_at_${rate}`;

export const CURVES: readonly ServiceScenario[] = [1, 12].map((partitions) => ({
  ...SERVICE,
  name: `curve-${partitions}`,
  group: 'curve',
  title: `the service from 100 events a second up to saturation; partitions: ${partitions}`,
  systems: FASTEST,
  columns: [
    'throughput',
    ...Object.keys(CURVE_FIGURES).flatMap((figure) =>
      CURVE_RATES.map((rate) => curveMetric(figure, rate)),
    ),
  ],
  partitions,
  clients: Math.min(partitions, SERVICE.clients),
  curveRates: CURVE_RATES,
}));

/** Three servers and their clients share the cores, so they warm up for longer than one does. */
export const SERVICE_WARMUP_FACTOR = 4;

/** What the load answers. `records` and `seconds` are those of its part at full speed. */
export interface ServiceResult extends SteadyRun {
  /** The events a second at which `endToEnd` was measured. */
  readonly steadyRate: number;
  readonly endToEnd: LatencySummary;
}

export interface CurveResult extends SteadyRun {
  readonly steps: readonly (TimedPart & {
    readonly rate: number;
    readonly endToEnd: LatencySummary;
  })[];
}

/** @param coresDuring of the clients and all servers */
export const curveMeasurement = (
  { records, seconds, steps }: CurveResult,
  coresDuring: (part: TimedPart) => number | undefined,
): Measurement => ({
  records,
  seconds,
  metrics: [
    { name: 'throughput', value: records / seconds, unit: 'events/s' },
    ...steps.flatMap(({ rate, endToEnd, ...part }): Metric[] => {
      const cores = coresDuring(part);
      return [
        { name: curveMetric('p50', rate), value: endToEnd.p50!, unit: 'ms' },
        { name: curveMetric('p99', rate), value: endToEnd.p99!, unit: 'ms' },
        ...(cores
          ? [{ name: curveMetric('cpu', rate), value: (cores * 1e6) / rate, unit: 'µs' } as const]
          : []),
      ];
    }),
  ],
});

export const serviceMeasurement = (result: ServiceResult): Measurement => ({
  records: result.records,
  seconds: result.seconds,
  metrics: [
    { name: 'throughput', value: result.records / result.seconds, unit: 'events/s' },
    { name: 'steady_rate', value: result.steadyRate, unit: 'events/s' },
    ...latencyMetrics('end_to_end', result.endToEnd),
  ],
});

/**
 * Turns the cores that clients and servers took into their time for each event, and adds the sum.
 */
export function withCpuPerEvent({ metrics, records, seconds }: Measurement): Measurement {
  const parts = metrics
    .filter(({ unit }) => unit === 'cores')
    .map(({ name, value }): Metric => {
      return { name: `${name}_per_event`, value: (value * seconds * 1e6) / records, unit: 'µs' };
    });
  const value = parts.reduce((sum, part) => sum + part.value, 0);
  const sum: Metric[] = parts.length === 2 ? [{ name: 'cpu_per_event', value, unit: 'µs' }] : [];
  return { records, seconds, metrics: [...metrics, ...parts, ...sum] };
}

/**
 * Measures the latencies of all systems at half the rate of the slowest. Each runs at half its own
 * rate, or at the lowest steady rate before it. So a system that came before the slowest is
 * measured again, unless the two are close.
 *
 * @param measure gives undefined if it has failed
 */
export async function atOneRate<System, Outcome extends { readonly measurement: Measurement }>(
  systems: readonly System[],
  measure: (system: System, mostPerSecond: number) => Promise<Outcome | undefined>,
): Promise<Outcome[]> {
  const rateOf = (outcome: Outcome | undefined): number =>
    outcome?.measurement.metrics.find(({ name }) => name === 'steady_rate')?.value ?? NO_LIMIT;
  const outcomes: (Outcome | undefined)[] = [];
  const lowest = (): number => Math.min(NO_LIMIT, ...outcomes.map(rateOf));
  for (const system of systems) outcomes.push(await measure(system, lowest()));
  const rate = lowest();
  for (const [at, outcome] of outcomes.entries()) {
    if (outcome !== undefined && rateOf(outcome) > rate * TOLERANCE)
      outcomes[at] = await measure(systems[at]!, rate);
  }
  return outcomes.filter((outcome) => outcome !== undefined);
}

/** The rates of one system differ by more from run to run. */
const TOLERANCE = 1.05;
/** Jobs travel as JSON, which has no infinity. */
export const NO_LIMIT: number = Number.MAX_SAFE_INTEGER;
