import { NodeTimers } from '../base/env/node-timers.ts';
import type { Clock, Timer, Timers } from '../base/env/ports.ts';
import type { Client, ConnectOptions } from '../client/api/client.ts';
import { connectWith } from '../client/connect.ts';

const NEVER_MS = Number.MAX_SAFE_INTEGER;

interface Closable {
  close(...args: never[]): Promise<void>;
}

/**
 * Makes the clients of a test broker. A client keeps the process alive while it waits for its
 * broker. Once the broker is closed it would do so for ever, and a test that failed before it
 * closed its client would never exit.
 */
export class TestClients implements Timers {
  readonly #timers = new NodeTimers({ keepProcess: true });
  /** The timers that keep the process alive. */
  readonly #pending = new Set<Timer>();
  readonly #clock: Clock;
  #isReleased = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async connect(options: ConnectOptions): Promise<Client> {
    // A broker in memory is a new cluster at each start.
    const connecting = connectWith(options, this, this.#clock, { takesAnyCluster: true });
    const client = await this.#keepProcess(connecting);
    for (const name of ['producer', 'consumer', 'projection', 'databaseProjection'] as const) {
      const make = client[name].bind(client) as (...args: unknown[]) => Closable;
      Object.assign(client, { [name]: (...args: unknown[]) => this.#guardClose(make(...args)) });
    }
    return this.#guardClose(client);
  }

  /** From now on the clients let the process end. They go on trying to reach their broker. */
  release(): void {
    this.#isReleased = true;
    for (const timer of this.#pending) timer.unref();
    this.#pending.clear();
  }

  after(ms: number, fn: () => void): Timer {
    const timer = this.#timers.after(ms, () => {
      this.#pending.delete(timer);
      fn();
    });
    if (this.#isReleased) timer.unref();
    else this.#pending.add(timer);
    return {
      cancel: () => {
        this.#pending.delete(timer);
        timer.cancel();
      },
      unref: () => timer.unref(),
    };
  }

  nextTurn(fn: () => void): void {
    this.#timers.nextTurn(fn);
  }

  /**
   * A test may close its client after its broker. The process must not end in the middle of that.
   */
  #guardClose<T extends Closable>(closable: T): T {
    const close = closable.close.bind(closable);
    return Object.assign(closable, {
      close: (...args: never[]) => this.#keepProcess(close(...args)),
    });
  }

  #keepProcess<T>(work: Promise<T>): Promise<T> {
    const timer = this.#timers.after(NEVER_MS, () => {});
    const done = (): void => timer.cancel();
    work.then(done, done);
    return work;
  }
}
