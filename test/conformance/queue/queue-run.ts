import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { Client } from '../../../src/client/main.ts';
import { type ClusterProcesses, until, within } from '../../support/cluster-processes.ts';
import { alwaysFails, type Flight, PROCESSES, QUEUE, TOPIC } from './flight-jobs.ts';
import { Journal } from './journal.ts';

const PARTITIONS = 3;

/** Workers share flights as jobs, while they and the brokers are killed. */
export class QueueRun implements Disposable {
  readonly journal: Journal;
  readonly #cluster: ClusterProcesses;
  readonly #client: Client;
  readonly #flights: readonly Flight[];
  readonly #processes: ChildProcess[] = [];
  #failure: Error | undefined;

  constructor(cluster: ClusterProcesses, client: Client, flights: readonly Flight[]) {
    this.#cluster = cluster;
    this.#client = client;
    this.#flights = flights;
    this.journal = new Journal(`${cluster.folder.path}/journal`);
    writeFileSync(`${cluster.folder.path}/failures`, new Uint8Array(flights.length));
  }

  /**
   * Each round kills a worker process and a leader, and later gives that node its partitions back,
   * both amid jobs.
   */
  async run(rounds: number): Promise<void> {
    const admin = this.#client.admin();
    await admin.createTopic({ name: TOPIC, partitionCount: PARTITIONS, replicationFactor: 3 });
    await admin.createQueue(QUEUE, { topics: [TOPIC], order: 'key', backoff: { firstMs: 10 } });
    await Promise.all(Array.from({ length: PROCESSES }, (_, index) => this.#start(index)));
    const producer = this.#client.producer({ key: 'string', value: 'json' });
    const size = Math.ceil(this.#flights.length / (2 * rounds));
    const amidJobs = async (part: number, act: () => Promise<unknown>): Promise<void> => {
      const flights = this.#flights.slice(part * size, (part + 1) * size);
      const records = flights.map((value) => ({ topic: TOPIC, key: `${value.distance}`, value }));
      await Promise.all([producer.sendBatch(records), this.#reach((part + 0.25) * size).then(act)]);
    };
    for (let round = 0; round < rounds; round++) {
      const { partitions } = await admin.describeTopic(TOPIC);
      const node = this.#cluster.node(partitions[round % PARTITIONS]!.replicaIds[0]!);
      await amidJobs(2 * round, () => Promise.all([node.kill(), this.#replace(round % PROCESSES)]));
      await within(node.start(), 'the killed node serves again');
      const probe = `http://${node.httpAddress}/readyz/replicas`;
      await until('the killed node is in sync', async () => (await fetch(probe)).ok);
      await amidJobs(2 * round + 1, () => admin.electLeaders());
    }
    await this.#reach(this.#flights.filter(({ number }) => !alwaysFails(number)).length);
    await until('no job is unfinished', async () => {
      const { waiting, running, retrying, obstacles } = await admin.describeQueue(QUEUE);
      return waiting + running + retrying + obstacles.length === 0;
    });
    this.journal.follow();
  }

  [Symbol.dispose](): void {
    for (const child of this.#processes) child.kill('SIGKILL');
    this.journal[Symbol.dispose]();
  }

  async #start(index: number): Promise<void> {
    const { nodes, folder } = this.#cluster;
    const brokers = [...nodes.values()].map(({ address }) => address);
    const program = new URL('./worker.ts', import.meta.url);
    const child = fork(program, [folder.path, ...brokers], { execArgv: [] });
    this.#processes[index] = child;
    child.once('exit', (code) => {
      if (!child.killed) this.#failure ??= new Error(`worker process ${index} ended with ${code}`);
    });
    await within(once(child, 'message'), `worker process ${index} is ready`);
  }

  async #replace(index: number): Promise<void> {
    this.#processes[index]!.kill('SIGKILL');
    await this.#start(index);
  }

  /** Waits until so many flights are accepted, as long as the workers make progress. */
  async #reach(count: number): Promise<void> {
    const { accepted } = this.journal;
    while (accepted.size < count) {
      const { size } = accepted;
      await until(`more than ${size} flights are accepted`, () => {
        if (this.#failure !== undefined) throw this.#failure;
        this.journal.follow();
        return accepted.size > size;
      });
    }
  }
}
