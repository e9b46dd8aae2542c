import { delay } from '../../env/abortable.ts';
import { Semaphore } from '../../env/concurrency.ts';
import type { Clock, Timers } from '../../env/ports.ts';
import { TimeSlices } from '../../env/time-slices.ts';
import type { MemoryBudget } from './memory-budget.ts';

const MIN_READS = 4;
const POLL_MS = 20;
/** The waiting requests themselves may be what fills the memory. */
const MOST_POLLS = 50;

/**
 * Lets one kind of read for clients take turns on a node. A response counts in the memory of requests
 * only once it is sent, so many clients that read at once would make responses without limit.
 */
export class ClientReads {
  readonly #permits: Semaphore;
  readonly #memory: MemoryBudget;
  readonly #timers: Timers;
  /** Reads from a cache would otherwise follow each other without a turn of the event loop. */
  readonly #slices: TimeSlices;

  /** @param usualBytes what one large read takes */
  constructor(
    usualBytes: number,
    memory: MemoryBudget,
    { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  ) {
    this.#permits = new Semaphore(Math.max(MIN_READS, Math.floor(memory.limitBytes / usualBytes)));
    this.#memory = memory;
    this.#timers = timers;
    this.#slices = new TimeSlices(clock, timers);
  }

  /** Also waits a while for unsent responses that fill the memory. */
  run<T>(read: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const memory = this.#memory;
    return this.#permits.run(async () => {
      for (let polls = 0; polls < MOST_POLLS && memory.usedBytes > memory.limitBytes; polls++)
        await delay(POLL_MS, this.#timers);
      return await this.#slices.run(read);
    }, signal);
  }

  /** Like `run`. The turn lasts until the result is called. */
  take(): Promise<() => void> {
    return new Promise((granted) => void this.run(() => new Promise<void>((end) => granted(end))));
  }
}
