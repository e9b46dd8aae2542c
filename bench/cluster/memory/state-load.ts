import type { Client } from '../../../src/client/main.ts';
import type { ClusterNodes } from '../nodes.ts';
import type { Limits } from './limits.ts';

export const TOPIC = 'load';
export const PARTITIONS = 64;

export interface Scene {
  readonly nodes: ClusterNodes;
  readonly client: Client;
  readonly limits: Limits;
  /** Scales a count that is ten times what three nodes of 512 MiB hold, by --mib and --percent. */
  scaled(count: number): number;
}

/**
 * Fills the nodes with one kind of state. `TOPIC` exists. What it returns runs after a node was
 * killed: it ends the cause, throws if something is lost, and gives a line for the report.
 */
export type StateLoad = (scene: Scene) => Promise<() => Promise<string>>;
