import type { Workload } from './workloads.ts';

export type PeerClient = 'kafkajs' | 'confluent' | 'platformatic';

/** What a process of `load.ts` is told. */
export interface HandlersJob extends Workload {
  readonly step: 'fill' | 'measure';
  readonly client: 'varve' | PeerClient;
  /** HOST:PORT */
  readonly server: string;
  readonly serverPid: number;
  readonly topic: string;
  /** The folder in which Confluent's client was built. */
  readonly packages?: string | undefined;
}

export type Figures = Record<string, number>;
export type Handle = (id: number) => Promise<void> | undefined;

export interface BacklogClient {
  fill(job: HandlersJob): Promise<void>;
  /** Starts the only member of a new group. It runs until the process ends. */
  consume(job: HandlersJob, handle: Handle): Promise<void>;
}

export const RATE = 'records/s';
