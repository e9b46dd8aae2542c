import type { Aim, Figure } from '../aims.ts';
import { INPUT_NAMES } from './inputs.ts';
import type { Interface, InterfaceWork } from './scenarios.ts';

type Way = `${InterfaceWork} by ${Interface}`;

/** Whose CPU time counts, and which way may cost at most so many times another. */
const BOUNDS: readonly (readonly ['node' | 'client' | 'both', Way, number, Way])[] = [
  ['node', 'send-each by varve-grpc', 2, 'send-each by bare-grpc'],
  ['node', 'append by varve-grpc', 2, 'send-each by bare-grpc'],
  ['node', 'get by varve-grpc', 2, 'send-each by bare-grpc'],
  ['node', 'read by varve-grpc', 1.5, 'read-most by varve-grpc'],
  ['node', 'read by varve-grpc', 5, 'read by varve'],
  ['node', 'consume by varve-grpc', 1.5, 'consume-most by varve-grpc'],
  ['node', 'consume by varve-grpc', 5, 'consume by varve'],
  ['node', 'read-most by varve-http', 2, 'read-most by varve-grpc'],
  ['node', 'take by varve-grpc', 2, 'take by varve'],
  ['both', 'transaction by varve', 3, 'send-one by varve'],
  ['client', 'send by varve-command', 1.3, 'send-lines by varve'],
  ['client', 'send-json by varve-command', 2, 'send-lines by varve'],
  ['client', 'consume by varve-command', 1.1, 'read by varve-command'],
  ['both', 'handle-list by varve', 1.5, 'handle by varve'],
  ['both', 'handle-list-uncopied by varve', 1.5, 'handle by varve'],
  ['client', 'send-headers by varve', 2, 'send-padded by varve'],
  ['client', 'read-headers by varve', 1.3, 'read-padded by varve'],
  ['both', 'view by varve', 1.3, 'scan by varve'],
  ['client', 'start by varve', 1.1, 'start by varve-kafkajs'],
];

export const INTERFACE_AIMS: readonly Aim[] = BOUNDS.flatMap(([side, way, factor, other]) =>
  INPUT_NAMES.map((input) => ({
    work: `${way}, ${input} records`,
    aim: `CPU of ${side} ≤ ${factor}× ${other}`,
    of: figureOf(way, `${input}_${side}`),
    isAtLeast: false,
    bounds: [{ factor, of: figureOf(other, `${input}_${side}`) }],
  })),
);

function figureOf(way: Way, metric: string): Figure {
  const [work, system] = way.split(' by ') as [InterfaceWork, Interface];
  return { scenario: `interfaces-${work}`, system, mode: 'default', metric };
}
