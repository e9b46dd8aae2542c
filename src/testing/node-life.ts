import { NodeTimers } from '../base/env/node-timers.ts';
import type { Env, File, KeyValueStore, Timer, Timers } from '../base/env/ports.ts';

const NO_TIMER: Timer = { cancel() {}, unref() {} };

/**
 * One run of a node, from its start to its death: what a process is to a real node. After `kill` no
 * timer of the node fires and no operation on its disk returns, so its code stops where it is.
 */
export class NodeLife {
  /** The env that the node runs on. */
  readonly env: Env;
  readonly #killed = new AbortController();
  readonly #timers = new Set<Timer>();
  readonly #stores = new Set<Promise<KeyValueStore>>();

  /** @param machine outlives the node, with its disk */
  constructor(machine: Env) {
    const { files, stores } = machine;
    this.env = {
      ...machine,
      timers: this.#mortalTimers(),
      files: this.#mortal(files, {
        open: async (path, mode): Promise<File> => this.#mortal(await files.open(path, mode)),
      }),
      stores: this.#mortal(stores, {
        open: async (path) => {
          const opening = stores.open(path);
          this.#stores.add(opening);
          return this.#mortal(await opening);
        },
      }),
    };
  }

  get killed(): AbortSignal {
    return this.#killed.signal;
  }

  /** Takes effect at once. Resolves when the locks of the node are free. */
  async kill(): Promise<void> {
    this.#killed.abort();
    for (const timer of this.#timers) timer.cancel();
    await Promise.allSettled([...this.#stores].map(async (store) => (await store).close()));
  }

  #mortalTimers(): Timers {
    // A node that waits for its peers has no listener yet that would keep the process alive.
    const timers = new NodeTimers({ keepProcess: true });
    return {
      after: (ms, fn) => {
        if (this.killed.aborted) return NO_TIMER;
        const timer = timers.after(ms, () => {
          this.#timers.delete(timer);
          fn();
        });
        this.#timers.add(timer);
        return {
          cancel: () => {
            this.#timers.delete(timer);
            timer.cancel();
          },
          unref: () => timer.unref(),
        };
      },
      nextTurn: (fn) =>
        timers.nextTurn(() => {
          if (!this.killed.aborted) fn();
        }),
    };
  }

  /**
   * A wrapper of the object, with some methods replaced. After `kill` its methods hang for ever.
   */
  #mortal<T extends object>(target: T, replaced: Partial<T> = {}): T {
    return new Proxy(target, {
      get: (_, name) => {
        const member = Reflect.get(name in replaced ? replaced : target, name);
        if (typeof member !== 'function') return member;
        return (...args: unknown[]) =>
          this.killed.aborted ? new Promise(() => {}) : member.apply(target, args);
      },
    });
  }
}
