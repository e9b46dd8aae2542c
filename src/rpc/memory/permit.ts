import type { Timer } from '../../env/ports.ts';
import type { MemoryOwner, MemoryPool } from '../../model/memory-pool.ts';
import type { RequestMemory } from './request-memory.ts';

/** A holder that makes no progress holds up the others for so long. */
const PERMIT_MS = 1_000;

/**
 * The right of one call to a large message that does not exist yet. Without permits, hundreds would
 * begin at once, and fill the memory before one is whole.
 */
export class MemoryPermit {
  /** It stays taken when its time is up, and only counts no longer. */
  isTaken = false;
  readonly owner: MemoryOwner;
  readonly pool: MemoryPool<object>;
  readonly #memory: RequestMemory;
  #timer: Timer | undefined;

  constructor(memory: RequestMemory, kind: 'arriving' | 'leaving', owner: MemoryOwner) {
    this.#memory = memory;
    this.pool = memory.permits[kind];
    this.owner = owner;
  }

  /** The size does not decide, or small messages would overtake a large one for ever. */
  tryTake(bytes: number): boolean {
    if (this.isTaken) return true;
    this.isTaken = this.pool.admits(this.owner, 1);
    this.count(bytes);
    return this.isTaken;
  }

  /** If it is taken, it counts for `bytes` during the next `ms`. */
  count(bytes: number, ms: number = PERMIT_MS): void {
    if (!this.isTaken) return;
    this.pool.reserve(this, this.owner, bytes);
    this.#timer?.cancel();
    this.#timer = this.#memory.timers.after(ms, () => this.end());
  }

  end(): void {
    if (!this.isTaken) return;
    this.#timer?.cancel();
    this.pool.release(this);
    // At once, or its caller's next message would overtake those that wait.
    this.#memory.serve();
  }
}
