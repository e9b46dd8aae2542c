import type { EventLoopYielder } from './event-loop-yielder.ts';

export interface Puller<T> {
  /**
   * The next item if it is here; `undefined` if none is, and a promise of either if it takes time
   * to make. May throw, which ends the iteration.
   */
  pull(): T | undefined | Promise<T | undefined>;
  /** Waits until `pull` may have one; false at the end. */
  wait(): Promise<boolean>;
  /** The iteration is over, however it ended. `failure` is what `pull` or `wait` has thrown. */
  end(failure?: Failure): void;
}

export interface Failure {
  readonly error: unknown;
}

const DONE: IteratorReturnResult<undefined> = { done: true, value: undefined };

/** Iterates over what a puller gives, without waiting while it has items at hand. */
export class PullIterator<T> implements AsyncIterator<T, undefined> {
  readonly #puller: Puller<T>;
  readonly #yielder: EventLoopYielder | undefined;
  /** The last call of `next` that is under way: later ones come after it. */
  #pending: Promise<unknown> | undefined;
  #isDone = false;

  constructor(puller: Puller<T>, yielder?: EventLoopYielder) {
    this.#puller = puller;
    this.#yielder = yielder;
  }

  // Hot path: one promise an item.
  next(): Promise<IteratorResult<T, undefined>> {
    if (this.#pending !== undefined) return this.#serially(this.#pending, undefined);
    if (this.#isDone) return Promise.resolve(DONE);
    const turn = this.#yielder?.pause();
    if (turn !== undefined) return this.#serially(turn, undefined);
    try {
      const item = this.#puller.pull();
      if (item === undefined) return this.#serially(undefined, undefined);
      if (isPromise(item)) return this.#serially(undefined, item);
      // In this order the object has the shape of V8's own results, for which it skips the search
      // for `then`.
      return Promise.resolve({ value: item, done: false });
    } catch (error) {
      this.#end({ error });
      return Promise.reject(error);
    }
  }

  /** The loop was left. */
  async return(): Promise<IteratorReturnResult<undefined>> {
    this.#end();
    return DONE;
  }

  #serially(
    before: Promise<unknown> | undefined,
    first: Promise<T | undefined> | undefined,
  ): Promise<IteratorResult<T, undefined>> {
    const result = this.#nextLater(before, first);
    const over = (): void => {
      if (this.#pending === settled) this.#pending = undefined;
    };
    const settled: Promise<void> = result.then(over, over);
    this.#pending = settled;
    return result;
  }

  async #nextLater(
    before: Promise<unknown> | undefined,
    first: Promise<T | undefined> | undefined,
  ): Promise<IteratorResult<T, undefined>> {
    await before;
    try {
      let item = await first;
      while (item === undefined && !this.#isDone) {
        item = await this.#puller.pull();
        // The loop may have been left during the wait.
        if (item !== undefined || this.#isDone) break;
        if (!(await this.#puller.wait())) this.#end();
        // A puller that leaves out record after record never has to wait.
        const turn = this.#yielder?.pause();
        if (turn !== undefined) await turn;
      }
      return item === undefined || this.#isDone ? DONE : { done: false, value: item };
    } catch (error) {
      this.#end({ error });
      throw error;
    }
  }

  #end(failure?: Failure): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#puller.end(failure);
  }
}

const isPromise = <T>(item: T | Promise<T | undefined>): item is Promise<T | undefined> =>
  item instanceof Promise;
