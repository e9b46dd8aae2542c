import type { Timer, Timers } from '../env/ports.ts';
import type { Caller } from '../model/caller.ts';
import { ApiError, Errors } from '../model/errors.ts';
import { type MemoryOwner, MemoryPool, memoryOwnerOf } from '../model/memory-pool.ts';
import { MEMORY_SHARES } from '../model/memory-shares.ts';

/** A response up to this size needs no permit. Leaders announce larger ones. */
export const SMALL_RESPONSE_BYTES: number = 64 * 1024;
/** A leader that hangs, a quota, or a program that does not read holds up the others for so long. */
const PERMIT_MS = 1_000;
/** The only response of a program may leave slowly, or many slow links would fill the memory. */
const LONE_PERMIT_MS = 5_000;
const MAX_QUEUED_MS = 20_000;

/** The right of one call to make a large response. */
export interface Permit {
  /** True if the call may take records of this size now. */
  tryTake(bytes: number): boolean;
  /** Resolves when it may. Rejects when the caller hangs up, or `signal` aborts. */
  take(bytes: number, signal?: AbortSignal): Promise<void>;
  /** The records that it was taken for have turned out to have this size. */
  grow(bytes: number): void;
  isTaken(): boolean;
  /** The response is made, and has this size. */
  leave(bytes: number): void;
  /** The response has left, or the call has failed. */
  end(): void;
}

/** The call must first get a permit for records of this size. */
export interface NeedsPermit {
  readonly neededBytes: number;
}

interface Holder {
  readonly topic: string;
  readonly owner: MemoryOwner;
  /** It keeps its permit when its reservation times out. */
  hasPermit: boolean;
  timer?: Timer;
}

/** Begins the permit of a waiting call, or fails the call. */
type Waiter = (failure?: { readonly reason: unknown }) => void;

/**
 * Gives the calls of `Read`, `Consume` and `Take` permits to fetch, make and send large responses.
 * Otherwise one write that wakes many calls would take their number times its size in memory.
 * Waiting calls are served round-robin by topic, and within a topic by program (a memory owner).
 */
export class LargeResponses {
  readonly #pool: MemoryPool<Holder>;
  readonly #timers: Timers;
  /** By topic and program. The next to be served comes first. */
  readonly #waiting = new Map<string, Map<string, Map<Holder, Waiter>>>();

  /** @param memoryBytes `queued.max.request.bytes` */
  constructor(memoryBytes: number, timers: Timers) {
    this.#pool = new MemoryPool(MEMORY_SHARES.gatewayResponses * memoryBytes);
    this.#timers = timers;
  }

  permitOf(caller: Caller, topic: string): Permit {
    const holder: Holder = { topic, owner: memoryOwnerOf(caller), hasPermit: false };
    return {
      tryTake: (bytes) => this.#tryTake(holder, bytes),
      take: async (bytes, other) => {
        const signal = other ? AbortSignal.any([caller.signal, other]) : caller.signal;
        signal.throwIfAborted();
        if (!this.#tryTake(holder, bytes)) await this.#wait(holder, bytes, signal);
      },
      grow: (bytes) => {
        if (holder.hasPermit && bytes > (this.#pool.bytesOf(holder) ?? 0))
          this.#count(holder, bytes, PERMIT_MS);
      },
      isTaken: () => holder.hasPermit,
      leave: (bytes) => {
        if (!holder.hasPermit) return;
        const isLone = this.#pool.usedBytes(holder.owner) === (this.#pool.bytesOf(holder) ?? 0);
        this.#count(holder, bytes, isLone ? LONE_PERMIT_MS : PERMIT_MS);
        this.#serve();
      },
      end: () => this.#end(holder),
    };
  }

  close(): void {
    const reason = new ApiError(Errors.BROKER_STOPPING);
    const programs = [...this.#waiting.values()].flatMap((each) => [...each.values()]);
    for (const waiter of programs.flatMap((each) => [...each.values()])) waiter({ reason });
  }

  #tryTake(holder: Holder, bytes: number): boolean {
    if (holder.hasPermit || bytes <= SMALL_RESPONSE_BYTES) return true;
    // While there is capacity, only programs wait that have their half. So nobody is overtaken.
    if (this.#pool.freeBytes <= 0 || this.#hasHalf(holder)) return false;
    holder.hasPermit = true;
    this.#count(holder, bytes, PERMIT_MS);
    return true;
  }

  #hasHalf({ owner }: Holder): boolean {
    return this.#pool.usedBytes(owner) >= this.#pool.limitBytes / 2;
  }

  #wait(holder: Holder, bytes: number, signal: AbortSignal): Promise<void> {
    const { topic } = holder;
    const program = JSON.stringify(holder.owner);
    const programs = this.#waiting.get(topic) ?? new Map<string, Map<Holder, Waiter>>();
    const waiters = programs.get(program) ?? new Map<Holder, Waiter>();
    return new Promise((resolve, reject) => {
      const waiter: Waiter = (failure) => {
        timer.cancel();
        signal.removeEventListener('abort', abort);
        waiters.delete(holder);
        if (waiters.size === 0) programs.delete(program);
        if (programs.size === 0) this.#waiting.delete(topic);
        if (failure !== undefined) return reject(failure.reason);
        moveToEnd(programs, program);
        moveToEnd(this.#waiting, topic);
        this.#tryTake(holder, bytes);
        resolve();
      };
      const abort = (): void => waiter({ reason: signal.reason });
      const timer = this.#timers.after(MAX_QUEUED_MS, () => waiter({ reason: overloaded() }));
      signal.addEventListener('abort', abort);
      this.#waiting.set(topic, programs.set(program, waiters.set(holder, waiter)));
    });
  }

  #serve(): void {
    while (this.#pool.freeBytes > 0) {
      const waiter = this.#next();
      if (waiter === undefined) return;
      waiter();
    }
  }

  #next(): Waiter | undefined {
    for (const programs of this.#waiting.values())
      for (const [first] of programs.values()) {
        const [holder, waiter] = first!;
        if (!this.#hasHalf(holder)) return waiter;
      }
    return undefined;
  }

  #end(holder: Holder): void {
    if (!holder.hasPermit) return;
    holder.timer?.cancel();
    this.#pool.release(holder);
    this.#serve();
  }

  /** The holder counts for `bytes` during the next `ms`. */
  #count(holder: Holder, bytes: number, ms: number): void {
    this.#pool.reserve(holder, holder.owner, bytes);
    holder.timer?.cancel();
    holder.timer = this.#timers.after(ms, () => this.#end(holder));
  }
}

function moveToEnd<Value>(map: Map<string, Value>, key: string): void {
  const value = map.get(key);
  if (map.delete(key)) map.set(key, value!);
}

const overloaded = (): ApiError =>
  new ApiError(
    Errors.BROKER_OVERLOADED,
    `the call has waited ${MAX_QUEUED_MS} ms behind other large answers of this node; repeat it, or raise queued.max.request.bytes`,
  );
