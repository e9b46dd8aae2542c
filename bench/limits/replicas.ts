import { join } from 'node:path';
import type { Driver, ServerStart } from '../broker-measures.ts';
import type { LoadJob } from '../load/job.ts';
import type { Child } from '../run/child.ts';
import { askCounts } from '../run/counts.ts';
import { parseEvent, type Workspace } from '../run/workspace.ts';
import type { ReplicaJob } from './replica.ts';
import type { ReplicaLoadJob } from './replica-load.ts';

/** The limit of a replicated commit: a cluster on grpc-js, with nothing of a broker in it. */
export class Replicas implements Driver {
  readonly countsOf: typeof askCounts = askCounts;
  readonly #workspace: Workspace;
  /** Of the cluster that was started last. */
  #ports: readonly number[] = [];

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
  }

  async format(): Promise<void> {}

  startServer({ folder, member, deadlineMs }: ServerStart): Child {
    this.#ports = member!.peerPorts;
    const port = this.#ports[member!.id - 1]!;
    const otherPorts = this.#ports.filter((other) => other !== port);
    const job: ReplicaJob = { file: join(folder, 'journal'), port, otherPorts };
    return this.#workspace.startScript(new URL('./replica.ts', import.meta.url), job, deadlineMs);
  }

  isReady(line: string): boolean {
    return parseEvent(line)?.event === 'ready';
  }

  startLoad(load: LoadJob, deadlineMs: number): Child {
    const job: ReplicaLoadJob = { ...load, ports: this.#ports };
    const script = new URL('./replica-load.ts', import.meta.url);
    return this.#workspace.startScript(script, job, deadlineMs);
  }
}
