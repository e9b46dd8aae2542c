import { Semaphore } from '../../env/concurrency.ts';
import type { Clock, Timers } from '../../env/ports.ts';
import { TimeSlices } from '../../env/time-slices.ts';
import type { RequestMemory } from '../../rpc/memory/request-memory.ts';

const MIN_READS = 4;
/** The waiting requests themselves may be what fills the memory. */
const MAX_WAIT_MS = 1_000;

/**
 * Lets one kind of read for clients take turns on a node. A response counts in the memory of requests
 * only once it is sent, so many clients that read at once would make responses without limit.
 */
export class ClientReads {
  readonly #permits: Semaphore;
  readonly #memory: RequestMemory;
  /** Reads from a cache would otherwise follow each other without a turn of the event loop. */
  readonly #slices: TimeSlices;

  /** @param usualBytes what one large read takes */
  constructor(
    usualBytes: number,
    memory: RequestMemory,
    { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
  ) {
    this.#permits = new Semaphore(
      Math.max(MIN_READS, Math.floor(memory.runningBytes / usualBytes)),
    );
    this.#memory = memory;
    this.#slices = new TimeSlices(clock, timers);
  }

  /** Also waits a while for unsent responses that fill the memory. */
  run<T>(read: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const memory = this.#memory;
    const tryBegin = (): boolean => memory.activeBytes <= memory.runningBytes;
    return this.#permits.run(async () => {
      if (!tryBegin())
        await new Promise((proceed) => memory.wait({ maxMs: MAX_WAIT_MS, tryBegin, proceed }));
      return await this.#slices.run(read);
    }, signal);
  }

  /** Like `run`. The turn lasts until the result is called. */
  take(): Promise<() => void> {
    return new Promise((granted) => void this.run(() => new Promise<void>((end) => granted(end))));
  }
}
