import { INTERFACE_AIMS } from './interfaces/aims.ts';
import { QUEUE_SCENARIOS } from './queue-scenarios.ts';
import type { Row } from './rows.ts';
import type { SystemName } from './scenario.ts';
import { scenarios } from './scenarios.ts';
import { SERVICE } from './service-scenario.ts';
import { formatNumber, renderColumns } from './table.ts';

/** One figure of a run. */
export type Figure = Pick<Row, 'scenario' | 'system' | 'mode' | 'metric'>;

/** What Varve is to reach, measured in one run. */
export interface Aim {
  readonly work: string;
  /** In words. */
  readonly aim: string;
  readonly of: Figure;
  readonly isAtLeast: boolean;
  /**
   * Reached if one of them is: `factor` times the figure of another system or scenario, or, without
   * such a figure, `factor` itself.
   */
  readonly bounds: readonly Bound[];
}

interface Bound {
  readonly factor: number;
  readonly of?: Figure;
}

const figure =
  (system: SystemName, mode: Row['mode'] = 'default') =>
  (scenario: string, metric: string): Figure => ({ scenario, system, mode, metric });

const durable = figure('varve', 'fsync');
const varve = figure('varve');
const kafka = figure('kafka');
const kafkaNoFsync = figure('kafka', 'no-fsync');
const nats = figure('nats', 'fsync');
const postgres = figure('postgres', 'fsync');
const limit = figure('limit', 'fsync');

/** At least so many times the throughput of Kafka without fsync. */
const aheadOfKafka = (work: string, of: Figure, factor: number, scenario = of.scenario): Aim => ({
  work,
  of,
  isAtLeast: true,
  aim: `≥ ${factor}× Kafka${of.mode === 'fsync' ? ' without fsync' : ''}`,
  bounds: [{ factor, of: (of.mode === 'fsync' ? kafkaNoFsync : kafka)(scenario, of.metric) }],
});

const manyClients: readonly Aim[] = (['varve', 'varve-kafka'] as const).flatMap((system) => [
  aheadOfKafka(
    `50 producers, ${system}`,
    figure(system, 'fsync')('produce-c50', 'throughput'),
    1.5,
  ),
  aheadOfKafka(`50 readers, ${system}`, figure(system)('fetch-c50', 'throughput'), 1.5),
]);

const atOneThousandASecond = (name: string, factor: number): Aim => ({
  work: `one record end to end, durable, ${name}`,
  aim: `≤ ${factor}× the machine's append and fsync`,
  of: durable('latency-1000ps', `end_to_end_${name}`),
  isAtLeast: false,
  bounds: [{ factor, of: limit('latency-1000ps', `end_to_end_${name}`) }],
});

const besideNats = (work: string, scenario: string, name: string, factor: number): Aim =>
  times(work, factor, 'NATS with fsync', nats(scenario, `end_to_end_${name}`), scenario);

const replicated: readonly Aim[] = [
  ...(
    [
      ['100 B', 'produce-100b', 2.5, 'kafka-defaults'],
      ['100 B', 'produce-100b', 2, 'kafka'],
      ['1 KiB', 'produce-1k', 2.5, 'kafka'],
    ] as const
  ).map(([size, name, factor, system]) => ({
    work: `produce ${size}, 3 replicas, durable`,
    aim: `≥ ${factor}× Kafka with ${system === 'kafka' ? '256-KiB' : 'default'} batches without fsync`,
    of: durable(`replicated-${name}`, 'throughput'),
    isAtLeast: true,
    bounds: [{ factor, of: figure(system, 'no-fsync')(`replicated-${name}`, 'throughput') }],
  })),
  ...['p50', 'p99'].map((name) => ({
    work: `one record end to end, 3 replicas, durable, ${name}`,
    aim: '≤ 0.5× Kafka without fsync',
    of: durable('replicated-latency-1000ps', `end_to_end_${name}`),
    isAtLeast: false,
    bounds: [{ factor: 0.5, of: kafkaNoFsync('replicated-latency-1000ps', `end_to_end_${name}`) }],
  })),
  besideNats(
    'one record end to end, 3 replicas, durable, p99',
    'replicated-latency-1000ps',
    'p99',
    1.5,
  ),
];

const toTheLimit = (work: string, factor: number, scenario: string): Aim =>
  times(
    `${work}, 3 replicas, p50`,
    factor,
    'the limit',
    limit(scenario, 'end_to_end_p50'),
    scenario,
  );

const smallCommits: readonly Aim[] = [
  toTheLimit('one record', 1.3, 'commit-1'),
  toTheLimit('12 records to 12 partitions', 1.8, 'commit-12'),
  toTheLimit('10,000 events a second', 2, 'commit-10000ps'),
  {
    work: 'durable writes for 12 records every 300 ms, 3 replicas',
    aim: '≤ 9',
    of: durable('commit-quiet', 'durable_writes_per_call'),
    isAtLeast: false,
    bounds: [{ factor: 9 }],
  },
];

/** A figure of Varve as a multiple of another. A time is to be below it, and a rate above. */
function times(work: string, factor: number, name: string, other: Figure, scenario: string): Aim {
  const isAtLeast = other.metric === 'throughput';
  return {
    work,
    isAtLeast,
    of: durable(scenario, other.metric),
    aim: `${isAtLeast ? '≥' : '≤'} ${factor}× ${name}`,
    bounds: [{ factor, of: other }],
  };
}

function eventWriters(prefix: string, nodes: string): Aim[] {
  const [append, handle] = [`${prefix}-append`, `${prefix}-handle`];
  const appends = `conditional appends, 256 writers, ${nodes}`;
  const handles = `load 10 events, decide, append, ${nodes}`;
  const send = durable(`${prefix}-send-1`, 'call_p50');
  return [
    times(appends, 3, 'PostgreSQL', postgres(append, 'throughput'), append),
    times(appends, 2, 'NATS', nats(append, 'throughput'), append),
    times(handles, 2, 'PostgreSQL', postgres(handle, 'throughput'), handle),
    times(`one writer's append, p50, ${nodes}`, 1.2, 'send()', send, `${prefix}-append-1`),
  ];
}

const eventStore: readonly Aim[] = [
  ...eventWriters('events', '1 node'),
  ...eventWriters('replicated-events', '3 nodes'),
  times(
    'produce to a topic with an index',
    0.5,
    'one without',
    durable('events-produce-plain', 'throughput'),
    'events-produce-indexed',
  ),
  times(
    'load 10 events among 10 million, p50',
    1.5,
    'among 100,000',
    durable('events-load-100k', 'call_p50'),
    'events-load-10m',
  ),
];

const QUEUE_PEERS = [
  ['rabbitmq', 'RabbitMQ', 5],
  ['bullmq', 'BullMQ', 5],
  ['nats', 'NATS', 2],
  ['kafka', "Kafka's share groups", 1],
] as const;

/** A latency that is no higher than each peer's is no higher than the best one's. */
const queues: readonly Aim[] = QUEUE_SCENARIOS.flatMap(({ name: scenario, clients }) => {
  const workers = clients === 1 ? 'one worker' : `${clients} workers`;
  const against = (work: string, metric: string, factorOf: (factor: number) => number): Aim[] =>
    QUEUE_PEERS.map(([system, name, factor]) =>
      times(work, factorOf(factor), name, figure(system, 'fsync')(scenario, metric), scenario),
    );
  return [
    ...against(`jobs a second, ${workers}`, 'throughput', (factor) => factor),
    ...against(`from send to handler, p50, ${workers}`, 'to_handler_p50', () => 1),
  ];
});

/** What beats each peer by a factor beats the best one by it. */
const service: readonly Aim[] = SERVICE.systems
  .filter((system) => system !== 'varve')
  .flatMap((system) => {
    const against = (work: string, factor: number, metric: string): Aim => ({
      ...times(work, factor, system, figure(system)('service', metric), 'service'),
      of: varve('service', metric),
    });
    return [
      against('a service, events a second', 3, 'throughput'),
      against('a service, CPU for each event', 0.5, 'cpu_per_event'),
    ];
  });

const byJava = figure('varve-kafka', 'fsync');

const transactions: readonly Aim[] = [
  aheadOfKafka('transactions of one record', byJava('transactions-c1', 'throughput'), 2),
  aheadOfKafka('the same, 16 producers', byJava('transactions-c16', 'throughput'), 2),
  {
    work: 'produce in transactions of 100 ms',
    aim: '≥ 0.9× the rate without',
    of: byJava('transactions-100ms', 'throughput'),
    isAtLeast: true,
    bounds: [{ factor: 0.9, of: byJava('transactions-100ms', 'plain_throughput') }],
  },
  {
    work: 'commits go on after kill -9 of their coordinator',
    aim: '≤ 1 s',
    of: byJava('transactions-failover', 'pause'),
    isAtLeast: false,
    bounds: [{ factor: 1_000 }],
  },
];

/** Every pair of a scenario that sets systems against each other. */
const pairs: readonly Aim[] = scenarios
  .filter(({ kind }) => kind !== 'interfaces')
  .flatMap(({ name, against = {} }) =>
    Object.entries(against).map(([own, other]) => ({
      work: `${name}, ${own}`,
      aim: `≥ 1.0× ${other}`,
      of: figure(own as SystemName)(name, 'throughput'),
      isAtLeast: true,
      bounds: [{ factor: 1, of: figure(other)(name, 'throughput') }],
    })),
  );

export const aims: readonly Aim[] = [
  aheadOfKafka('produce 100 B, durable, send()', durable('produce-100b', 'throughput'), 2),
  aheadOfKafka(
    'produce 100 B, durable, sendBatch()',
    durable('produce-100b-batches', 'throughput'),
    4,
    'produce-100b',
  ),
  {
    work: 'produce 1 KiB, durable',
    aim: '≥ the lower of 2× Kafka without fsync and 0.7 of the limit',
    of: durable('produce-1k', 'throughput'),
    isAtLeast: true,
    bounds: [
      { factor: 2, of: kafkaNoFsync('produce-1k', 'throughput') },
      { factor: 0.7, of: limit('produce-1k', 'throughput') },
    ],
  },
  aheadOfKafka('read 100 B, for await', varve('fetch-100b', 'throughput'), 1.1),
  aheadOfKafka('read 100 B, batches()', varve('fetch-100b-batches', 'throughput'), 2, 'fetch-100b'),
  aheadOfKafka('read 1 KiB, every value touched', varve('fetch-1k', 'throughput'), 1.5),
  aheadOfKafka('read 16 KiB', varve('fetch-16k', 'throughput'), 1.5),
  atOneThousandASecond('p50', 1.3),
  atOneThousandASecond('p99', 2),
  besideNats('one record end to end, durable, p50', 'latency-1000ps', 'p50', 1.1),
  besideNats('one record end to end, durable, p99', 'latency-1000ps', 'p99', 1.5),
  besideNats('the same after heavy writing, p50', 'latency-after-writing', 'p50', 1.5),
  ...manyClients,
  {
    work: '1,000 partitions, durable',
    aim: '≥ 0.7 of 10 partitions',
    of: durable('produce-p1000', 'throughput'),
    isAtLeast: true,
    bounds: [{ factor: 0.7, of: durable('produce-p10', 'throughput') }],
  },
  {
    work: 'process start to first acknowledged record, built package',
    aim: '≤ 6× node -e 0',
    of: varve('startup', 'first_ack'),
    isAtLeast: false,
    bounds: [{ factor: 6, of: figure('limit')('startup', 'first_ack') }],
  },
  {
    work: 'idle memory',
    aim: "≤ 1/4 of Kafka's",
    of: varve('memory', 'idle_rss'),
    isAtLeast: false,
    bounds: [{ factor: 0.25, of: kafka('memory', 'idle_rss') }],
  },
  {
    work: 'restart after kill -9, all scanned',
    aim: '≤ 2 s per GiB',
    of: varve('restart-scan', 'first_ack_per_gib'),
    isAtLeast: false,
    bounds: [{ factor: 2 }],
  },
  {
    work: 'clean restart with 1,000 partitions',
    aim: '≤ 3 s',
    of: varve('restart-p1000', 'first_ack'),
    isAtLeast: false,
    bounds: [{ factor: 3_000 }],
  },
  ...replicated,
  ...smallCommits,
  ...pairs,
  {
    work: 'a new consumer group, from connecting to its first record',
    aim: '≤ 100 ms',
    of: varve('group-member', 'first_record'),
    isAtLeast: false,
    bounds: [{ factor: 100 }],
  },
  ...eventStore,
  ...queues,
  ...service,
  ...transactions,
  ...INTERFACE_AIMS,
];

/** All figures that the aims need. */
export const figuresOfAims: readonly Figure[] = aims
  .flatMap(({ of, bounds }) => [of, ...bounds.map((bound) => bound.of)])
  .filter((needed) => needed !== undefined);

export interface Finding {
  readonly work: string;
  readonly aim: string;
  readonly measured: string;
  /** `undefined` where a figure is missing. */
  readonly isMet: boolean | undefined;
}

/** How an aim is met by the rows of one run. */
export function judge({ work, aim, of, isAtLeast, bounds }: Aim, rows: readonly Row[]): Finding {
  const own = find(of, rows);
  const against = bounds.map((bound) =>
    bound.of === undefined ? undefined : find(bound.of, rows),
  );
  if (own === undefined || bounds.some((bound, i) => bound.of && against[i] === undefined)) {
    return { work, aim, measured: 'not measured', isMet: undefined };
  }
  const isMet = bounds.some(({ factor }, i) => {
    const bar = factor * (against[i]?.value ?? 1);
    return isAtLeast ? own.value >= bar : own.value <= bar;
  });
  const measured = bounds.map((_, i) => describe(own, against[i])).join(' and ');
  return { work, aim, measured, isMet };
}

function describe(own: Row, against: Row | undefined): string {
  const figureOf = ({ value, unit }: Row) => `${formatNumber(value)} ${unit}`;
  if (against === undefined) return figureOf(own);
  const other = (['system', 'scenario', 'metric'] as const)
    .map((key) => against[key] !== own[key] && against[key])
    .find(Boolean);
  return `${formatNumber(own.value / against.value, 2)}× ${other} (${figureOf(own)}, ${figureOf(against)})`;
}

function find(figure: Figure, rows: readonly Row[]): Row | undefined {
  return rows.find((row) =>
    (['scenario', 'system', 'mode', 'metric'] as const).every((key) => row[key] === figure[key]),
  );
}

export function renderFindings(findings: readonly Finding[]): string {
  return renderColumns([
    ['work', 'aim', 'measured', 'met?'],
    ...findings.map(({ work, aim, measured, isMet }) => [work, aim, measured, verdict(isMet)]),
  ]);
}

export function verdict(isMet: boolean | undefined): string {
  return isMet === undefined ? '–' : isMet ? 'yes' : 'NO';
}
