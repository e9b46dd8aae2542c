import type { Timer, Timers } from './ports.ts';

const MAX_AGE_MS = 60_000;

export interface RenewableSource<T> {
  /** Reads and validates. It throws for what is half-written. */
  read(previous: T | undefined): T | Promise<T>;
  /** A reload has failed. Called once until one succeeds. */
  onFailed(error: unknown): void;
  /** A read that takes longer counts as failed. */
  readonly timeoutMs?: number;
}

/**
 * A credential that may be replaced while the process runs. After the first read it always has a
 * value: a reload that fails keeps the last good one. It reads only on demand, so it needs no close.
 */
export class Renewable<T> {
  readonly #source: RenewableSource<T>;
  readonly #timers: Timers;
  #value: T | undefined;
  #reading: Promise<T> | undefined;
  /** Runs while the value is fresh. */
  #ageing: Timer | undefined;
  #hasFailed = false;

  constructor(source: RenewableSource<T>, timers: Timers) {
    this.#source = source;
    this.#timers = timers;
  }

  /** Undefined until a read has succeeded. */
  get value(): T | undefined {
    return this.#value;
  }

  /** Concurrent calls share one read. Rejects only if there is no value yet. */
  reload(): Promise<T> {
    this.#reading ??= this.#read().finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  /** Reloads in the background if the last read was over a minute ago. */
  reloadIfOld(): void {
    if (this.#ageing === undefined && this.#value !== undefined) void this.reload();
  }

  async #read(): Promise<T> {
    const { timeoutMs } = this.#source;
    const late = Promise.withResolvers<never>();
    const expire = (): void =>
      late.reject(new Error(`reading credentials took over ${timeoutMs} ms`));
    const limit = timeoutMs === undefined ? undefined : this.#timers.after(timeoutMs, expire);
    try {
      this.#value = await Promise.race([this.#source.read(this.#value), late.promise]);
      this.#hasFailed = false;
    } catch (error) {
      if (this.#value === undefined) throw error;
      if (!this.#hasFailed) this.#source.onFailed(error);
      this.#hasFailed = true;
    } finally {
      limit?.cancel();
    }
    this.#ageing?.cancel();
    this.#ageing = this.#timers.after(MAX_AGE_MS, () => {
      this.#ageing = undefined;
    });
    this.#ageing.unref();
    return this.#value;
  }
}
