import type { Clock, Timers } from '../../../base/env/ports.ts';
import { TimeSlices } from '../../../base/env/time-slices.ts';
import type { RequestMemory } from '../../../base/rpc/memory/request-memory.ts';

const MIN_READS = 4;

/**
 * Lets one kind of read for clients take turns on a node. A response counts in the memory of requests
 * only once it is sent, so many clients that read at once would make responses without limit.
 */
export class ClientReads {
  readonly #most: number;
  #running = 0;
  readonly #memory: RequestMemory;
  /** Reads from a cache would otherwise follow each other without a turn of the event loop. */
  readonly #slices: TimeSlices;

  /** @param usualBytes what one large read takes */
  constructor(
    usualBytes: number,
    memory: RequestMemory,
    { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  ) {
    this.#most = Math.max(MIN_READS, Math.floor(memory.runningBytes / usualBytes));
    this.#memory = memory;
    this.#slices = new TimeSlices(clock, timers);
  }

  /** While the memory is full, one runs at a time. The waiting requests may be what fills it. */
  async run<T>(read: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const memory = this.#memory;
    let hasBegun = false;
    const tryBegin = (): boolean => {
      hasBegun = this.#running < (memory.activeBytes > memory.runningBytes ? 1 : this.#most);
      if (hasBegun) this.#running++;
      return hasBegun;
    };
    try {
      if (!tryBegin()) await memory.until({ key: this, tryBegin }, signal);
      return await this.#slices.run(read);
    } finally {
      if (hasBegun) this.#running--;
      memory.serve();
    }
  }

  /** Like `run`. The read counts until the result is called. */
  take(): Promise<() => void> {
    return new Promise((granted) => void this.run(() => new Promise<void>((end) => granted(end))));
  }
}
