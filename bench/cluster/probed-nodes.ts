import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterNodes, ENTRY } from './nodes.ts';
import { loopback } from './wires.ts';

/** Other addresses than those of the other measures, so that those can run beside these. */
const wires = { ...loopback, host: (id: number) => `127.0.22.${id}` };

export interface LongestPause {
  readonly longestMs: number;
  /** The longest pause less the time in which the main thread waited for a core. */
  readonly longestOwnMs: number;
  /** The most CPU time that a main thread spent in one pause. */
  readonly mostCpuMs: number;
}

/** Three nodes that record the pauses of their event loops. */
export class ProbedNodes extends ClusterNodes {
  readonly #file: string;

  constructor(folder: string, settings: readonly string[] = [], entry: string = ENTRY) {
    const file = join(folder, 'pauses.txt');
    const probe = new URL('pause-probe.ts', import.meta.url);
    probe.searchParams.set('file', file);
    const program = ['--import', probe.href, entry];
    super(folder, [1, 2, 3], wires, { settings, program, servesHttp: true });
    this.#file = file;
  }

  longestPauseSince(fromUs: number): LongestPause {
    const pauses = readFileSync(this.#file, 'utf8')
      .split('\n')
      .map((line) => line.split(' ').map(Number) as [number, number, number, number])
      .filter(([endMs]) => endMs >= fromUs / 1_000);
    return {
      longestMs: Math.max(0, ...pauses.map(([, ms]) => ms)),
      longestOwnMs: Math.max(0, ...pauses.map(([, ms, , queuedMs]) => ms - queuedMs)),
      mostCpuMs: Math.max(0, ...pauses.map(([, , cpuMs]) => cpuMs)),
    };
  }
}
