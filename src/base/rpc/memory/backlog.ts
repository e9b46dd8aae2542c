import type { MemoryOwner, MemoryPool } from '../../model/memory-pool.ts';
import type { Evictable, RequestMemory } from './request-memory.ts';

/** Fewer unsent bytes take less memory than their open call does, and never end it. */
const SMALL_UNSENT_BYTES = 16 * 1024;

/** What one side of a call or connection has sent, and the other has not read. */
export class Backlog implements Evictable {
  idleSeconds = 0;
  readonly #memory: RequestMemory;
  readonly #pool: MemoryPool<Evictable>;
  readonly #smallBytes: number;
  readonly #ownerOf: () => MemoryOwner;
  readonly #endCall: () => void;
  #bytes = 0;
  #isClosed = false;

  constructor(
    memory: RequestMemory,
    kind: 'unread' | 'unsent',
    ownerOf: () => MemoryOwner,
    endCall: () => void,
  ) {
    this.#memory = memory;
    this.#pool = memory[kind];
    this.#smallBytes = kind === 'unsent' ? SMALL_UNSENT_BYTES : 0;
    this.#ownerOf = ownerOf;
    this.#endCall = endCall;
  }

  /** Negative for bytes that were read. `enforce` must follow a growth. Hot path. */
  add(growth: number): void {
    if (this.#isClosed || growth === 0) return;
    const wasListed = this.#bytes > this.#smallBytes;
    this.#bytes += growth;
    if (growth > 0) this.#memory.hold(growth);
    else this.#memory.give(-growth);
    if (this.#bytes <= this.#smallBytes) {
      if (wasListed) this.#pool.release(this);
    } else if (wasListed && growth > 0) this.#pool.resize(this, this.#bytes);
    else {
      this.idleSeconds = 0;
      this.#pool.reserve(this, this.#ownerOf(), this.#bytes);
    }
  }

  set(bytes: number): void {
    this.add(bytes - this.#bytes);
  }

  /** Ends calls, perhaps its own, while there is too much. */
  enforce(): void {
    if (this.#bytes > this.#smallBytes) this.#memory.enforce();
  }

  /** Gives all back, and counts nothing more. */
  close(): void {
    this.set(0);
    this.#isClosed = true;
  }

  evict(): void {
    this.close();
    this.#endCall();
  }
}
