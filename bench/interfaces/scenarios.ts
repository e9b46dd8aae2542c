import type { InterfaceScenario, SystemName } from '../scenario.ts';
import type { Measurement, Metric } from '../system.ts';
import type { InputName } from './inputs.ts';

/** The interfaces to a node. `bare-grpc` calls a grpc-js server that does nothing. */
export const INTERFACES = [
  'varve',
  'varve-command',
  'varve-grpc',
  'varve-http',
  'varve-kafkajs',
  'bare-grpc',
] as const satisfies readonly SystemName[];

export type Interface = (typeof INTERFACES)[number];

const [CLIENT, COMMAND, GRPC, HTTP, KAFKA, BARE] = INTERFACES;
const CALLS = [CLIENT, GRPC, HTTP] as const;
const ALL = [CLIENT, COMMAND, GRPC, HTTP, KAFKA] as const;

/** What is done, what counts as one operation, and the interfaces that can do it. */
const WORKS = {
  send: ['send 500 records in a call', 'record', ALL],
  'send-lines': ['run a script that sends the keyed lines of a file', 'record', [CLIENT]],
  'send-json': ['send lines of JSON with key and value', 'record', [COMMAND]],
  'send-headers': ['send with 20 headers', 'record', [CLIENT]],
  'send-padded': ['send with the bytes of those headers in the value', 'record', [CLIENT]],
  'send-each': ['send one record in a call, 64 at a time', 'record', [...CALLS, KAFKA, BARE]],
  'send-one': ['send one record after the other', 'record', [...CALLS, KAFKA]],
  transaction: ['one transaction of one record after the other', 'record', [CLIENT, KAFKA]],
  schedule: ['send with a delay of a day', 'record', [CLIENT, COMMAND, GRPC, HTTP]],
  read: ['read a backlog with the defaults', 'record', [CLIENT, COMMAND, GRPC, HTTP]],
  'read-most': ['read a backlog with the largest limit', 'record', [GRPC, HTTP]],
  'read-headers': ['read with 20 headers, and not look at them', 'record', [CLIENT]],
  'read-padded': ['read with the bytes of those headers in the value', 'record', [CLIENT]],
  consume: ['read a backlog in a new group with the defaults', 'record', ALL],
  'consume-most': ['read a backlog in a new group with the largest limit', 'record', [GRPC]],
  take: ['work off a backlog in a new queue', 'job', CALLS],
  append: ['append with an expected version, 64 at a time', 'event', CALLS],
  load: ['load a key with 10 events, 64 at a time', 'key', CALLS],
  handle: ['one command after the other, on a counter', 'command', [CLIENT]],
  'handle-list': ['the same on a state that lists 10,000 events', 'command', [CLIENT]],
  'handle-list-uncopied': ['that list with `copyState: false`', 'command', [CLIENT]],
  put: ['set a key of a table, 64 at a time', 'key', CALLS],
  get: ['get a key of a table, 64 at a time', 'key', CALLS],
  scan: ['read a whole table', 'record', [CLIENT]],
  view: ['fill a view of a table', 'record', [CLIENT]],
  find: ['find the 70 records of a key in 12 partitions', 'key', [CLIENT]],
  start: ['start a process and send one record', 'process', [CLIENT, COMMAND, KAFKA]],
} as const satisfies Record<string, readonly [string, string, readonly Interface[]]>;

export type InterfaceWork = keyof typeof WORKS;

/** The works that an interface must have. */
export type WorkOf<Name extends Interface> = {
  [Work in InterfaceWork]: Name extends (typeof WORKS)[Work][2][number] ? Work : never;
}[InterfaceWork];

export const INTERFACE_SCENARIOS: readonly InterfaceScenario[] = Object.entries(WORKS).map(
  ([work, [title, operation, systems]]) => ({
    name: `interfaces-${work}`,
    group: 'interfaces',
    title: `${title}; CPU for each ${operation}`,
    kind: 'interfaces',
    work: work as InterfaceWork,
    modes: ['default'],
    systems,
    against: Object.fromEntries(systems.slice(1).map((system) => [system, systems[0]])),
    columns: ['small_node', 'small_client', 'large_node', 'large_client'],
  }),
);

/** What the operations on one input have cost together. */
export interface Cost {
  readonly input: InputName;
  readonly operations: number;
  readonly seconds: number;
  readonly clientCpuSeconds: number;
  readonly nodeCpuSeconds: number;
}

export const interfaceMeasurement = (costs: readonly Cost[]): Measurement => ({
  records: costs.reduce((sum, { operations }) => sum + operations, 0),
  seconds: costs.reduce((sum, { seconds }) => sum + seconds, 0),
  metrics: costs.flatMap(({ input, operations, clientCpuSeconds, nodeCpuSeconds }) =>
    Object.entries({
      node: nodeCpuSeconds,
      client: clientCpuSeconds,
      both: nodeCpuSeconds + clientCpuSeconds,
    }).map(
      ([side, seconds]): Metric => ({
        name: `${input}_${side}`,
        value: (1e6 * seconds) / operations,
        unit: 'µs',
      }),
    ),
  ),
});
