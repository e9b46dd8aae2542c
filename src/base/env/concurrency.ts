/**
 * Runs asynchronous work one piece at a time, in the order it was given. A failure does not stop
 * the work after it.
 */
export class SerialQueue {
  #last: Promise<unknown> = Promise.resolve();
  #pending = 0;

  /** Whether work is running or waiting. */
  get isBusy(): boolean {
    return this.#pending > 0;
  }

  run<T>(work: () => Promise<T>): Promise<T> {
    this.#pending++;
    const done = this.#last.then(work, work);
    const settled = (): void => {
      this.#pending--;
    };
    this.#last = done.then(settled, settled);
    return done;
  }
}

/**
 * Runs asynchronous work while what runs weighs less than `limit`. Further work begins in its order.
 */
export class Semaphore {
  readonly #waiting = new Set<() => void>();
  #free: number;

  constructor(limit: number) {
    this.#free = limit;
  }

  /** The signal ends only the wait for a permit. */
  async run<T>(work: () => Promise<T>, signal?: AbortSignal, weight = 1): Promise<T> {
    signal?.throwIfAborted();
    if (this.#free > 0) this.#free -= weight;
    else await this.#wait(signal, weight);
    try {
      return await work();
    } finally {
      this.#free += weight;
      for (const begin of this.#waiting) {
        if (this.#free <= 0) break;
        begin();
      }
    }
  }

  #wait(signal: AbortSignal | undefined, weight: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.#waiting.delete(begin);
        reject(signal!.reason);
      };
      const begin = (): void => {
        this.#waiting.delete(begin);
        this.#free -= weight;
        signal?.removeEventListener('abort', leave);
        resolve();
      };
      this.#waiting.add(begin);
      signal?.addEventListener('abort', leave, { once: true });
    });
  }
}

/** Runs `work` for every item, at most `limit` at a time. Rejects with the first failure. */
export async function forEachLimited<T>(
  items: Iterable<T>,
  limit: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const iterator = items[Symbol.iterator]();
  const worker = async (): Promise<void> => {
    for (let next = iterator.next(); next.done !== true; next = iterator.next()) {
      await work(next.value);
    }
  };
  await Promise.all(Array.from({ length: limit }, worker));
}

/**
 * Like `forEachLimited`, but rejects only when no work runs any more.
 *
 * @param mayPass after such a failure the other items go on
 */
export async function forEachSettled<T>(
  items: Iterable<T>,
  limit: number,
  work: (item: T) => Promise<void>,
  mayPass: (error: unknown) => boolean = () => false,
): Promise<void> {
  let failure: { readonly error: unknown; readonly isFinal: boolean } | undefined;
  await forEachLimited(items, limit, async (item) => {
    if (failure?.isFinal) return;
    await work(item).catch((error: unknown) => {
      const isFinal = !mayPass(error);
      if (failure === undefined || (isFinal && !failure.isFinal)) failure = { error, isFinal };
    });
  });
  if (failure !== undefined) throw failure.error;
}

/** The results of `work` for every item, in order, at most `limit` at a time. */
export async function mapLimited<In, Out>(
  items: readonly In[],
  limit: number,
  work: (item: In) => Promise<Out>,
): Promise<Out[]> {
  const results: Out[] = [];
  await forEachLimited(items.entries(), limit, async ([at, item]) => {
    results[at] = await work(item);
  });
  return results;
}
