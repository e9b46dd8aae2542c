import { ok } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ClusterProcesses, until } from '../../support/cluster-processes.ts';
import { freePort } from '../../support/ports.ts';
import { RunningProgram } from '../running-program.ts';
import type { poolOf } from './project.ts';

/** An order may wait for a new instance of the ledger, and then for new leaders. */
const REQUEST_MS = 20_000;

export interface Instance {
  readonly name: string;
  readonly port: number;
  program: RunningProgram;
  /** A balancer would send it no new requests. */
  isOut: boolean;
}

/** Three processes of an example, the requests to them, and the faults that they meet. */
export class ServiceRun implements AsyncDisposable {
  readonly instances: Instance[] = [];
  readonly #folder: string;
  readonly #cluster: ClusterProcesses;
  readonly #url: string;
  readonly pool: ReturnType<typeof poolOf>;
  #requests = 0;
  #brokersKilled = 0;

  constructor(
    folder: string,
    cluster: ClusterProcesses,
    url: string,
    pool: ReturnType<typeof poolOf>,
  ) {
    this.#folder = folder;
    this.#cluster = cluster;
    this.#url = url;
    this.pool = pool;
  }

  async start(): Promise<void> {
    for (const name of ['a', 'b', 'c']) {
      const port = await freePort();
      this.instances.push({ name, port, program: this.#spawn(name, port), isOut: false });
    }
    await Promise.all(this.instances.map((each) => this.#ready(each)));
  }

  /** Repeats a request at one instance after the other, until one has answered it. */
  async post(path: string, signal: AbortSignal): Promise<void> {
    for (; ; await sleep(50, undefined, { signal })) {
      const serving = this.instances.filter(({ isOut }) => !isOut);
      if (serving.length === 0) continue;
      const { port } = serving[this.#requests++ % serving.length]!;
      const result = await fetch(`http://127.0.0.1:${port}${path}`, {
        method: 'POST',
        signal: AbortSignal.timeout(REQUEST_MS),
      })
        .then(async (response) => ({ status: response.status, text: await response.text() }))
        .catch(() => ({ status: 503, text: '' }));
      if (result.status === 200) return;
      ok(result.status === 503, `${path} is answered with ${result.status} ${result.text}`);
    }
  }

  /**
   * Stops instances gracefully, and starts them with the code that the folder has now.
   *
   * @param crash the end of the error output with which they may have ended by themselves
   */
  async replace(instances: readonly Instance[], crash?: RegExp): Promise<void> {
    if (crash === undefined) await this.expectAlive();
    for (const each of instances) this.hit(each, 'SIGTERM');
    await Promise.all(
      instances.map(async (each) => {
        await each.program.stop().catch((error: unknown) => {
          if (!crash?.test(each.program.complaints)) throw error;
        });
        await this.restart(each);
      }),
    );
  }

  /** Fails if an instance has ended by itself. */
  async expectAlive(): Promise<void> {
    for (const each of this.instances) await this.#ready(each);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { program } of this.instances) await program[Symbol.asyncDispose]();
  }

  #spawn(name: string, port: number): RunningProgram {
    const env = {
      ...process.env,
      VARVE_BROKERS: [...this.#cluster.nodes.values()].map(({ address }) => address).join(),
      DATABASE_URL: this.#url,
      PGAPPNAME: name,
      PORT: `${port}`,
    };
    return new RunningProgram([process.execPath, 'main.ts'], { cwd: this.#folder, env });
  }

  #ready({ program }: Instance): Promise<void> {
    return program.until('the service listens', () => program.lines.length > 0);
  }

  hit(victim: Instance, signal: NodeJS.Signals): void {
    victim.isOut = true;
    victim.program.signal(signal);
  }

  async restart(victim: Instance): Promise<void> {
    await victim.program[Symbol.asyncDispose]();
    victim.program = this.#spawn(victim.name, victim.port);
    await this.#ready(victim);
    victim.isOut = false;
  }

  thaw(victim: Instance): void {
    victim.program.signal('SIGCONT');
    victim.isOut = false;
  }

  /** Takes a lock, and hits the instance whose session then meets the condition. */
  async hitWhileWaiting(
    lock: string,
    condition: string,
    signal: NodeJS.Signals,
    beforeUnlock?: () => Promise<unknown>,
  ): Promise<Instance> {
    const connection = await this.pool.connect();
    try {
      await connection.query(`BEGIN; ${lock}`);
      const waiting = `SELECT application_name FROM pg_stat_activity WHERE ${condition}`;
      let victim: Instance | undefined;
      await until('an instance waits for the lock', async () => {
        const [row] = (await this.pool.query(waiting)).rows;
        victim = this.instances.find(({ name }) => name === row?.application_name);
        return victim !== undefined;
      });
      this.hit(victim!, signal);
      await beforeUnlock?.();
      return victim!;
    } finally {
      await connection.query('ROLLBACK');
      connection.release();
    }
  }

  async withoutBroker<T>(meanwhile: () => Promise<T>): Promise<T> {
    const id = 1 + (this.#brokersKilled++ % 3);
    await this.#cluster.node(id).kill();
    const result = await meanwhile();
    await this.#cluster.start(id);
    const probe = `http://${this.#cluster.node(id).httpAddress}/readyz/replicas`;
    await until(`node ${id} is in sync`, async () => (await fetch(probe)).ok);
    return result;
  }
}
