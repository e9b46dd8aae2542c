import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { NamespaceWires } from '../../../bench/cluster/wires.ts';
import { type Client, json, VarveError } from '../../../src/client/main.ts';
import { type ClusterProcesses, until, within } from '../../support/cluster-processes.ts';
import { type Flight, TIMEOUT_MS, TOPICS } from './stages.ts';

/** The end of the wires at which the second worker process runs. */
export const WORKER_END = 4;
const FLIGHTS_PER_TRANSACTION = 1_000;
/** Spreads the flights of one fault over its duration. */
const FEED_PAUSE_MS = 100;
/** Longer than a broker's session. */
const BROKER_FAULT_MS = 3_000;
const WORKER_FAULT_MS = TIMEOUT_MS + 1_500;

type Fault = () => Promise<unknown>;

/** Two processes run both pipelines, while they and the brokers are killed, frozen and cut off. */
export class PipelineRun implements Disposable {
  readonly #cluster: ClusterProcesses;
  readonly #wires: NamespaceWires | undefined;
  readonly #client: Client;
  readonly #workers: ChildProcess[] = [];
  readonly #killed = new Set<ChildProcess>();
  #failure: Error | undefined;
  #isFeeding = false;

  /** @param wires without them no network is cut */
  constructor(cluster: ClusterProcesses, wires: NamespaceWires | undefined, client: Client) {
    this.#cluster = cluster;
    this.#wires = wires;
    this.#client = client;
  }

  /** Resolves when both groups have committed all flights. */
  async run(flights: readonly Flight[]): Promise<void> {
    const admin = this.#client.admin();
    for (const name of TOPICS)
      await admin.createTopic({ name, partitionCount: 3, replicationFactor: 3 });
    await Promise.all([this.#start(0), this.#start(1)]);
    const producer = this.#client.producer({
      transactionalId: 'feeder',
      key: 'string',
      value: json<Flight>(),
    });
    const send = (some: readonly Flight[], commits: boolean): Promise<void> =>
      producer.transaction(async (tx) => {
        await tx.sendBatch(
          some.map((value) => ({ topic: TOPICS[0], key: `${value.distance}`, value })),
        );
        if (!commits) throw new VarveError('TRANSACTION_ABORTED', 'on purpose');
      });
    const feed = async (part: readonly Flight[]): Promise<void> => {
      this.#isFeeding = true;
      for (let at = 0; at < part.length; at += FLIGHTS_PER_TRANSACTION) {
        const some = part.slice(at, at + FLIGHTS_PER_TRANSACTION);
        if (at % (5 * FLIGHTS_PER_TRANSACTION) === 0)
          await succeeds(
            send(
              some.map((each) => ({ ...each, number: -1 })),
              false,
            ),
          );
        while (!(await succeeds(send(some, true))));
        await sleep(FEED_PAUSE_MS);
      }
      this.#isFeeding = false;
    };
    const faults = this.#faults();
    const size = Math.ceil(flights.length / faults.length);
    for (const [at, fault] of faults.entries()) {
      await Promise.all([feed(flights.slice(at * size, (at + 1) * size)), sleep(500).then(fault)]);
      if (this.#failure !== undefined) throw this.#failure;
    }
    for (const group of TOPICS.slice(0, 2)) await this.#caughtUp(group);
  }

  [Symbol.dispose](): void {
    for (const index of this.#workers.keys()) this.#kill(index);
  }

  #faults(): Fault[] {
    const cluster = this.#cluster;
    const wires = this.#wires;
    const lasting = async (ms: number, end: () => unknown): Promise<unknown> => sleep(ms).then(end);
    const replace = (index: number) => async () => {
      await this.#freezeInTransaction(index);
      this.#kill(index);
      await this.#start(index);
    };
    const faults: Fault[] = [
      async () => {
        const id = await this.#coordinator();
        await cluster.node(id).kill();
        await lasting(1_000, () => cluster.start(id));
      },
      replace(0),
      async () => {
        await this.#freezeInTransaction(1);
        await lasting(WORKER_FAULT_MS, () => this.#workers[1]!.kill('SIGCONT'));
      },
      async () => {
        const id = await this.#coordinator();
        cluster.signal(id, 'SIGSTOP');
        await lasting(BROKER_FAULT_MS, () => cluster.signal(id, 'SIGCONT'));
      },
      replace(1),
    ];
    if (wires === undefined) return faults;
    return [
      ...faults,
      async () => {
        const id = await this.#coordinator();
        wires.setApart(id);
        await lasting(BROKER_FAULT_MS, () => wires.mend(id));
      },
      async () => {
        wires.cut(WORKER_END);
        await lasting(WORKER_FAULT_MS, () => wires.mend(WORKER_END));
      },
    ];
  }

  /** That of the first process's first pipeline. */
  async #coordinator(): Promise<number> {
    let id = -1;
    await until('the first pipeline has its transactional id', async () => {
      const { transactions } = await this.#client.admin().listTransactions();
      id =
        transactions.find(({ transactionalId }) => transactionalId === 'first-0')?.coordinatorId ??
        -1;
      return id >= 0;
    });
    return id;
  }

  /**
   * Tries until the process is frozen with results that it has not committed, or no more flights
   * come.
   */
  async #freezeInTransaction(index: number): Promise<void> {
    const worker = this.#workers[index]!;
    for (;;) {
      worker.kill('SIGSTOP');
      await sleep(300);
      const { transactions } = await this.#client.admin().listOpenTransactions();
      const isCaught = transactions.some(
        ({ topic, ageMs }) => TOPICS.indexOf(topic as never) > 0 && ageMs >= 300,
      );
      if (isCaught || !this.#isFeeding) return;
      worker.kill('SIGCONT');
      await sleep(10 + Math.random() * 100);
    }
  }

  /** The first process has stable ids, and the second one random ones. */
  async #start(index: number): Promise<void> {
    const brokers = [...this.#cluster.nodes.values()].map(({ address }) => address);
    const program = fileURLToPath(new URL('./worker.ts', import.meta.url));
    const prefix = (index === 1 && this.#wires?.prefix(WORKER_END)) || [];
    const [command, ...args] = [
      ...prefix,
      process.execPath,
      program,
      index === 0 ? 'first' : '',
      ...brokers,
    ];
    const child = spawn(command!, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.#workers[index] = child;
    child.once('exit', (code) => {
      if (!this.#killed.has(child))
        this.#failure ??= new Error(`worker process ${index} ended with ${code}`);
    });
    await within(once(child, 'message'), `worker process ${index} is ready`);
  }

  #kill(index: number): void {
    this.#killed.add(this.#workers[index]!);
    this.#workers[index]!.kill('SIGKILL');
  }

  /** Its offsets must pass markers and aborted records, too. */
  async #caughtUp(group: string): Promise<void> {
    await until(`group ${group} is at the end`, async () => {
      if (this.#failure !== undefined) throw this.#failure;
      const { partitions } = await this.#client.admin().describeGroup(group);
      return (
        partitions.filter(({ offset, endOffset }) => offset > 0 && offset === endOffset).length ===
        3
      );
    });
  }
}

/** False if the transaction is aborted. */
const succeeds = (transaction: Promise<void>): Promise<boolean> =>
  transaction.then(
    () => true,
    (error: unknown) =>
      VarveError.is(error) && error.code === 'TRANSACTION_ABORTED' ? false : Promise.reject(error),
  );
