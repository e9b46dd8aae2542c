import { MemoryPool } from './memory-pool.ts';
import type { StateStep } from './state-steps.ts';

/** Eviction frees this share of the limit beyond the excess, so that it runs seldom. */
const EVICTION_MARGIN = 0.05;
/** Caches may always take this share of the limit: without any, each record would cost I/O. */
const MIN_CACHE_SHARE = 0.1;

export interface StateHolder {
  /** A label of metrics, from a small fixed set: `jobs`, `producers`. */
  readonly kind: string;
  /** The queue, topic or group that health names. Holders of one kind and name count as one. */
  readonly name: string;
  /** True if `giveWay` can free all of it. A cache causes neither a warning nor a refusal. */
  readonly isCache?: boolean;
  /**
   * Frees what it can of `wantedBytes`, or more. Returns the bytes that it has freed, or that work
   * under way will free. It runs in a turn of its own, never inside a charge.
   */
  giveWay?(wantedBytes: number): number;
}

/** Runs `work` later, outside the current call. */
type Defer = (work: () => void) => void;

/**
 * The state of a node in one kind of memory. Holders charge fixed weights, not measured sizes, so
 * that a simulation repeats. A charge never fails: ask `admits` before taking on something new.
 */
export class StatePool {
  readonly limitBytes: number;
  readonly #defer: Defer;
  readonly #held = new MemoryPool<StateHolder>(Infinity);
  readonly #caches = new MemoryPool<StateHolder>(Infinity);
  #isEvictionDue = false;

  constructor(limitBytes: number, defer: Defer) {
    this.limitBytes = limitBytes;
    this.#defer = defer;
  }

  /** Sets the total of a holder, in constant time. */
  charge(holder: StateHolder, bytes: number): void {
    const pool = holder.isCache ? this.#caches : this.#held;
    const before = pool.bytesOf(holder) ?? 0;
    if (bytes === before) return;
    if (bytes === 0) pool.release(holder);
    else if (before === 0) pool.reserve(holder, [holder.kind, holder.name], bytes);
    else pool.resize(holder, bytes);
    // A cache may give way in steps, so each of them is followed by another look.
    if ((bytes > before || holder.isCache) && this.freeBytes < 0) this.#evictSoon();
  }

  release(holder: StateHolder): void {
    this.charge(holder, 0);
  }

  /** Whether so much more fits, once caches have given way. If not, holders are asked to. */
  admits(bytes: number): boolean {
    const fits = this.heldBytes() + bytes <= this.limitBytes;
    if (!fits) this.#evictSoon();
    return fits;
  }

  /** Whether the step applies to a kind that grows by `bytes`. If so, holders are asked to give way. */
  hasReached({ full, own, minBytes }: StateStep, kind: string, bytes = 0): boolean {
    const isCause = this.heldBytes(kind) + bytes > Math.max(minBytes, own * this.limitBytes);
    return isCause && !this.admits(bytes + (1 - full) * this.limitBytes);
  }

  /** Caches count as used. Below zero while the pool is over its limit. */
  get freeBytes(): number {
    return this.limitBytes - this.#held.usedBytes() - this.#caches.usedBytes();
  }

  /** Without caches: of all holders, of a kind, or of a kind and a name. */
  heldBytes(...owner: string[]): number {
    return this.#held.usedBytes(owner);
  }

  /** The share that a kind takes of the room for caches. */
  cacheShareOf(kind: string): number {
    const roomBytes = Math.max(
      this.limitBytes - this.heldBytes(),
      MIN_CACHE_SHARE * this.limitBytes,
    );
    return this.#caches.usedBytes([kind]) / roomBytes;
  }

  /** With caches. */
  bytesByKind(): Map<string, number> {
    const kinds = this.#held.bytesBelow([]);
    for (const [kind, bytes] of this.#caches.bytesBelow([]))
      kinds.set(kind, bytes + (kinds.get(kind) ?? 0));
    return kinds;
  }

  /** The largest name of the largest kind, without caches. */
  largest(): { kind: string; name: string; bytes: number } | undefined {
    const [first] = this.#held.evictionOrder();
    if (first === undefined) return undefined;
    const { kind, name } = first;
    return { kind, name, bytes: this.heldBytes(kind, name) };
  }

  #evictSoon(): void {
    if (this.#isEvictionDue) return;
    this.#isEvictionDue = true;
    this.#defer(() => {
      const { freeBytes } = this;
      try {
        const targetBytes = (1 - EVICTION_MARGIN) * this.limitBytes;
        shrink(this.#held, targetBytes);
        const leftBytes = targetBytes - this.heldBytes();
        shrink(this.#caches, Math.max(leftBytes, MIN_CACHE_SHARE * this.limitBytes));
      } finally {
        this.#isEvictionDue = false;
      }
      if (this.freeBytes < 0 && this.freeBytes > freeBytes) this.#evictSoon();
    });
  }
}

/** Asks the largest holders first. */
function shrink(pool: MemoryPool<StateHolder>, targetBytes: number): void {
  let wantedBytes = pool.usedBytes() - targetBytes;
  if (wantedBytes <= 0) return;
  const holders = [...pool.evictionOrder().filter((holder) => holder.giveWay !== undefined)];
  for (const holder of holders.sort((a, b) => pool.bytesOf(b)! - pool.bytesOf(a)!)) {
    // An earlier holder may have released it.
    if (pool.bytesOf(holder) !== undefined) wantedBytes -= holder.giveWay!(wantedBytes);
    if (wantedBytes <= 0) return;
  }
}

export interface StateLimits {
  readonly heapBytes: number;
  readonly offHeapBytes: number;
  readonly tlsBytes: number;
}

/** The one budget for all that grows with the use of a node. Pure. */
export class StateBudget {
  /** Objects, strings and maps. */
  readonly heap: StatePool;
  /** Typed arrays. */
  readonly offHeap: StatePool;
  /** What Node holds for the TLS connections of clients. */
  readonly tls: StatePool;

  constructor({ heapBytes, offHeapBytes, tlsBytes }: StateLimits, defer: Defer) {
    this.heap = new StatePool(heapBytes, defer);
    this.offHeap = new StatePool(offHeapBytes, defer);
    this.tls = new StatePool(tlsBytes, defer);
  }
}
