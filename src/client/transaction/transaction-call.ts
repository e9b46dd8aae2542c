import { unwatchAbort, watchAbort } from '../abort-watch.ts';
import type { Deadline } from '../deadline.ts';
import { VarveError } from '../errors.ts';
import type { Writes } from './writes.ts';

/** One call of `transaction`. Its signal lets the caller go at once, and the abort follows. */
export class TransactionCall {
  readonly signal: AbortSignal | undefined;
  /** Of the wait for earlier transactions. */
  wait: Deadline | undefined;
  /** Set once the transaction has begun. */
  writes: Writes | undefined;

  constructor(signal: AbortSignal | undefined) {
    this.signal = signal;
  }

  outcomeOf<T>(running: Promise<T>): Promise<T> {
    const { signal } = this;
    if (signal === undefined) return running;
    return new Promise((resolve, reject) => {
      const watch = { end: (reason: unknown) => reject(this.#abort(reason)) };
      watchAbort(signal, watch);
      void running.then(resolve, reject).then(() => unwatchAbort(signal, watch));
    });
  }

  /** Returns the error for the caller. */
  #abort(reason: unknown): unknown {
    const { wait, writes } = this;
    wait?.end(reason);
    writes?.fail(reason);
    if (writes === undefined || writes.failure !== undefined) return reason;
    return new VarveError(
      'OUTCOME_UNKNOWN',
      'the signal has aborted while the transaction was being committed; it is stored whole or not at all',
      { cause: reason },
    );
  }
}
