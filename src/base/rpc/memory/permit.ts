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
  protected readonly memory: RequestMemory;
  #timer: Timer | undefined;

  constructor(memory: RequestMemory, kind: 'arriving' | 'leaving', owner: MemoryOwner) {
    this.memory = memory;
    this.pool = memory.permits[kind];
    this.owner = owner;
  }

  /** What it counts for. */
  get bytes(): number {
    return this.pool.bytesOf(this) ?? 0;
  }

  /**
   * The size does not decide, or small messages would overtake a large one for ever. One that is
   * taken fails while the others have outgrown the pool, as a small batch may decompress to more.
   */
  tryTake(bytes: number): boolean {
    if (this.isTaken) return this.pool.freeBytes + this.bytes >= 0;
    this.isTaken = this.pool.admits(this.owner, 1);
    this.count(bytes);
    return this.isTaken;
  }

  /** If it is taken, it counts for `bytes` during the next `ms`. */
  count(bytes: number, ms: number = PERMIT_MS): void {
    if (!this.isTaken) return;
    this.pool.reserve(this, this.owner, bytes);
    this.#timer?.cancel();
    this.#timer = this.memory.timers.after(ms, () => this.#release());
  }

  end(): void {
    if (!this.isTaken) return;
    this.isTaken = false;
    this.#timer?.cancel();
    this.#release();
  }

  #release(): void {
    this.pool.release(this);
    // At once, or its caller's next message would overtake those that wait.
    this.memory.serve();
  }
}
