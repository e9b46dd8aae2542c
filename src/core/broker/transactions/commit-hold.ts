import type { Timer, Timers } from '../../../base/env/ports.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';

/** A backup that dies holds nothing up for longer. */
const HOLD_MS = 3_000;

interface Hold {
  readonly id: string;
  readonly timer: Timer;
  readonly over: PromiseWithResolvers<void>;
}

/**
 * Holds back the work that changes several partitions as one, while a backup notes where all
 * partitions end. Every transaction then has all its markers before those ends, or none.
 */
export class CommitHold {
  readonly #timers: Timers;
  readonly #running = new Set<Promise<void>>();
  /** The work that the last hold has waited for. */
  #awaited: readonly Promise<void>[] = [];
  #hold: Hold | undefined;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Names the hold; undefined if there is none. */
  get id(): string | undefined {
    return this.#hold?.id;
  }

  /** Resolves at the end of the hold; undefined if there is none. */
  get over(): Promise<void> | undefined {
    return this.#hold?.over.promise;
  }

  /** Begins `work` outside a hold. A hold that comes later waits for it. */
  run(work: () => Promise<void>): Promise<void> {
    const { over } = this;
    if (over !== undefined) return over.then(() => this.run(work));
    const running = work();
    const forget = (): void => void this.#running.delete(running);
    this.#running.add(running);
    running.then(forget, forget);
    return running;
  }

  /** Resolves when no work is half done. @throws ApiError, after which the backup tries again */
  async begin(id: string): Promise<void> {
    if (this.#hold !== undefined) throw notNow('another backup holds them');
    // A backup keeps trying, so one stuck marker would hold up all other commits again and again.
    if (this.#awaited.some((work) => this.#running.has(work))) throw notDrained();
    this.#awaited = [...this.#running];
    const timer = this.#timers.after(HOLD_MS, () => this.release(id));
    const hold = { id, timer, over: Promise.withResolvers<void>() };
    this.#hold = hold;
    const isDrained = await Promise.race([Promise.all(this.#running), hold.over.promise]).then(
      () => this.#hold === hold,
      () => false,
    );
    if (isDrained) return;
    this.release(id);
    throw notDrained();
  }

  /** False if the hold had ended before. */
  release(id: string): boolean {
    const hold = this.#hold;
    if (hold?.id !== id) return false;
    this.#hold = undefined;
    hold.timer.cancel();
    hold.over.resolve();
    return true;
  }
}

const notDrained = (): ApiError => notNow('a transaction still waits for a marker');

const notNow = (reason: string): ApiError =>
  new ApiError(Errors.CONCURRENT_TRANSACTIONS, `commits cannot be held: ${reason}`);
