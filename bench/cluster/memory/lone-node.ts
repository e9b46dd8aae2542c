import { readFileSync } from 'node:fs';
import type { ClusterNodes } from '../nodes.ts';

/** A run on one node, whose id is 1. */
export interface LoneRun {
  /** As in `NodeOptions`. It may write files into the folder. */
  settingsIn(folder: string): readonly string[];
  /** The node runs. Throws if it does not hold. */
  run(nodes: ClusterNodes): Promise<void>;
}

/** The highest RSS so far, in MiB. Throws if the node has died. */
export function peakMibOf(nodes: ClusterNodes, id: number): number {
  if (!nodes.isRunning(id)) throw new Error(`node ${id} has died`);
  const status = readFileSync(`/proc/${nodes.pid(id)}/status`, 'utf8');
  return Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)![1]) / 1024);
}

export async function stateOf(nodes: ClusterNodes, id: number): Promise<string> {
  const mib = (bytes: unknown): number => Math.round(Number(bytes) / 1024 ** 2);
  const response = await fetch(`http://${nodes.httpAddress(id)}/metrics`);
  const text = await response.text();
  if (!response.ok) return `no metrics (status ${response.status} ${text})`;
  const heap = /^nodejs_heap_size_used_bytes (\d+)/m.exec(text)![1];
  const kinds = [...text.matchAll(/^varve_state_bytes\{memory="(.+)",kind="(.+)"\} (.+)/gm)]
    .filter(([, , , bytes]) => Number(bytes) >= 1024 ** 2)
    .map(([, memory, kind, bytes]) => `${kind} (${memory}) ${mib(bytes)}`);
  return [`highest RSS ${peakMibOf(nodes, id)}`, `heap ${mib(heap)}`, ...kinds].join(', ');
}

export const secondsSince = (startMs: number): string =>
  `${((performance.now() - startMs) / 1000).toFixed(1)} s`;
