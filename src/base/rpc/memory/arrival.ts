import type { MemoryOwner } from '../../model/memory-pool.ts';
import { MemoryPermit } from './permit.ts';
import type { RequestMemory } from './request-memory.ts';

/** So much of a message renews its permit. */
const PROGRESS_BYTES = 32 * 1024;
/** A permit counts for no more, as a sender may announce what it never sends. */
const MOST_COUNTED_BYTES = 2 * 1024 * 1024;

export interface Sender {
  ownerOf(): MemoryOwner;
  /** Reads nothing more until `resume`. Flow control then stops its client. */
  stall(): void;
  resume(): void;
}

/** Makes the large messages of one call wait for a permit while memory is short. */
export class Arrival {
  readonly #memory: RequestMemory;
  readonly #sender: Sender;
  #permit: MemoryPermit | undefined;
  /** What was missing when the permit was last counted. */
  #missingBytes = 0;
  #stopWaiting: (() => void) | undefined;

  constructor(memory: RequestMemory, sender: Sender) {
    this.#memory = memory;
    this.#sender = sender;
  }

  /** A part of a message has arrived. */
  ask(missingBytes: number): void {
    const memory = this.#memory;
    const bytes = Math.min(missingBytes, MOST_COUNTED_BYTES);
    if (this.#permit?.isTaken && this.#missingBytes - missingBytes < PROGRESS_BYTES) return;
    this.#missingBytes = missingBytes;
    this.#permit?.count(bytes);
    if (this.#permit?.isTaken || this.#stopWaiting !== undefined || !memory.isShort) return;
    const permit = new MemoryPermit(memory, 'arriving', this.#sender.ownerOf());
    this.#permit = permit;
    const tryBegin = (): boolean => {
      const promisedBytes = permit.pool.usedBytes();
      // One message may always arrive, as it may be the one that frees memory.
      const fits =
        promisedBytes === 0 || memory.activeBytes + promisedBytes + bytes <= memory.runningBytes;
      return fits && permit.tryTake(bytes);
    };
    if (tryBegin()) return;
    this.#sender.stall();
    this.#stopWaiting = memory.wait({
      key: `arriving ${permit.owner}`,
      tryBegin: () => !memory.isShort || tryBegin(),
      proceed: () => {
        this.#stopWaiting = undefined;
        this.#sender.resume();
      },
    });
  }

  /** The message is whole, or its call has ended. */
  end(): void {
    const [permit, stopWaiting] = [this.#permit, this.#stopWaiting];
    [this.#permit, this.#stopWaiting] = [undefined, undefined];
    stopWaiting?.();
    permit?.end();
    // Not at once, as its data would arrive within those that are being read.
    if (stopWaiting) this.#memory.timers.nextTurn(() => this.#stopWaiting ?? this.#sender.resume());
  }
}
