import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { ClusterProcesses } from './cluster-processes.ts';
import { entryOf } from './processes.ts';

export const WORK_TOPIC = 'work';
export const WORK_GROUP = 'workers';
export const SESSION_MS = 2_000;

const client = entryOf('client');

/** A program that prints what it has processed, as soon as it has. */
const program = (brokers: readonly string[]): string => `
import { connect } from '${client}';
const client = await connect({ brokers: ${JSON.stringify(brokers)} });
const tell = (event) => console.log(JSON.stringify({ ...event, atMs: Date.now() }));
const consumer = client.consumer({
  ...{ group: '${WORK_GROUP}', topics: ['${WORK_TOPIC}'], value: 'string', sessionTimeoutMs: ${SESSION_MS} },
  commitIntervalMs: 50,
  onRevoked: (partitions) => partitions.forEach(({ partition }) => tell({ partition })),
});
process.once('SIGTERM', () => consumer.stop());
for await (const { partition, offset, value } of consumer) tell({ partition, record: { offset, value } });
await client.close();
`;

/** A worker has processed a record or, without one, has stopped reading the partition. */
export interface WorkerEvent {
  readonly partition: number;
  readonly record?: { readonly offset: number; readonly value: string };
  /** In ms since 1970. */
  readonly atMs: number;
  readonly worker: ChildProcess;
}

/** Members of one group, a process each, and what they have processed. */
export class GroupWorkers {
  readonly #path: string;
  readonly #living = new Set<ChildProcess>();
  /** The values of the records that were processed. */
  readonly processed = new Set<string>();
  readonly events: WorkerEvent[] = [];

  constructor(cluster: ClusterProcesses) {
    this.#path = `${cluster.folder.path}/worker.ts`;
    writeFileSync(this.#path, program([...cluster.nodes.values()].map(({ address }) => address)));
  }

  /** Those that were not killed, the oldest first. */
  get living(): readonly ChildProcess[] {
    return [...this.#living];
  }

  start(): ChildProcess {
    const child = spawn(process.execPath, [this.#path], { stdio: ['ignore', 'pipe', 'inherit'] });
    this.#living.add(child);
    let rest = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      const lines = `${rest}${text}`.split('\n');
      rest = lines.pop()!;
      for (const line of lines) {
        const event: WorkerEvent = { ...JSON.parse(line), worker: child };
        this.events.push(event);
        if (event.record !== undefined) this.processed.add(event.record.value);
      }
    });
    child.once('exit', () => this.#living.delete(child));
    return child;
  }

  async kill(child: ChildProcess): Promise<void> {
    child.kill('SIGKILL');
    await once(child, 'close');
  }

  async killAll(): Promise<void> {
    await Promise.all(this.living.map((child) => this.kill(child)));
  }
}
