import { makeRoom, noteGarbage } from '../../codec/garbage.ts';
import { orAbort } from '../../env/abortable.ts';
import { PeriodicTask } from '../../env/periodic-task.ts';
import type { Timers } from '../../env/ports.ts';
import { assert } from '../../model/assert.ts';
import { MemoryPool } from '../../model/memory-pool.ts';

/** Fractions of the limit. All other amounts follow from them. */
const SHARES = {
  /** The most of one read, or of all permits of one kind; and what reads leave to writes. */
  step: 1 / 8,
  /** Above it memory is short, and what can wait does. Unread requests may take as much. */
  short: 1 / 2,
  /** Requests begin to run up to here. */
  running: 3 / 4,
  /** Bytes arrive up to here, so a request can be refused without ending its stream. */
  arriving: 7 / 8,
} as const;

/** While memory is short, a client may take nothing for so many seconds. */
const FROZEN_SECONDS = 5;

/** Holds memory that only a client can free. */
export interface Evictable {
  /** Since its client last took anything. */
  idleSeconds: number;
  /** Ends its call, and gives its memory back at once. */
  evict(): void;
}

export interface Waiter {
  /** Waiters with one key are served in their order, and the keys round-robin. */
  readonly key?: string | object;
  readonly maxMs?: number;
  /** Whether the wait is over. It may take memory, and must do nothing else. */
  tryBegin(): boolean;
  /** Called in a later turn; with false if `maxMs` has passed. */
  proceed(hasBegun: boolean): void;
}

/**
 * The one account for the requests and responses of all listeners (`queued.max.request.bytes`). It
 * keeps requests that arrive, requests that run and responses that leave within one limit. See the
 * README of `rpc/` for its rules.
 */
export class RequestMemory {
  readonly limitBytes: number;
  readonly runningBytes: number;
  readonly stepBytes: number;
  readonly timers: Timers;
  /** What clients have sent to paused calls, and the responses that they have not read. */
  readonly unread: MemoryPool<Evictable>;
  readonly unsent: MemoryPool<Evictable>;
  /** Requests that hold memory and will need more. The other half of `runningBytes` is for that. */
  readonly queued: MemoryPool<object>;
  /** The gateway's writes, which wait for leaders. In `queued` they could keep out their own items. */
  readonly forwarded: MemoryPool<object>;
  /** What is promised to large messages that are still to arrive, or to be made. */
  readonly permits: Readonly<Record<'arriving' | 'leaving', MemoryPool<object>>>;
  readonly #line = new Map<unknown, Set<() => boolean>>();
  readonly #frozenReaders: PeriodicTask;
  #usedBytes = 0;
  #isSettleDue = false;

  constructor(limitBytes: number, timers: Timers) {
    this.limitBytes = limitBytes;
    this.runningBytes = SHARES.running * limitBytes;
    this.stepBytes = SHARES.step * limitBytes;
    this.timers = timers;
    this.unread = new MemoryPool(SHARES.short * limitBytes);
    this.unsent = new MemoryPool((SHARES.running - SHARES.step) * limitBytes);
    this.queued = new MemoryPool(this.runningBytes / 2);
    this.forwarded = new MemoryPool(this.queued.limitBytes / 2);
    const permits = () => new MemoryPool<object>(this.stepBytes);
    this.permits = { arriving: permits(), leaving: permits() };
    this.#frozenReaders = new PeriodicTask(
      { timers },
      {
        name: 'end frozen readers',
        intervalMs: 1_000,
        run: () => this.#endFrozenReaders(),
        isNeeded: () => this.unsent.size > 0,
      },
    );
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Without unread requests. They keep nothing from running, or their calls might never go on. */
  get activeBytes(): number {
    return this.#usedBytes - this.unread.usedBytes();
  }

  get isShort(): boolean {
    return this.activeBytes > SHARES.short * this.limitBytes;
  }

  /** Takes memory for arriving bytes, or returns false. */
  tryHold(bytes: number): boolean {
    if (this.activeBytes + bytes > SHARES.arriving * this.limitBytes) return false;
    this.#usedBytes += bytes;
    if (this.#usedBytes > this.limitBytes) this.#settleSoon();
    return true;
  }

  /**
   * Takes memory for a request that runs, or returns false. Any size fits while no memory is in use.
   *
   * @param spareBytes what must stay free beside it
   */
  tryTake(bytes: number, spareBytes = 0): boolean {
    if (!this.#mayRun(bytes + spareBytes)) return false;
    this.#usedBytes += bytes;
    return true;
  }

  /** Whether a read of this size may begin. Reads leave a reserve to writers. */
  mayRead(bytes: number): boolean {
    const isBacklogged = this.unsent.usedBytes() > SHARES.short * this.limitBytes;
    return !isBacklogged && this.#mayRun(bytes + this.stepBytes);
  }

  /** Counts bytes that exist already. */
  hold(bytes: number): void {
    this.#usedBytes += bytes;
  }

  give(bytes: number): void {
    assert(bytes <= this.#usedBytes, 'only what was taken is given back');
    this.#usedBytes -= bytes;
    makeRoom();
    noteGarbage(bytes);
    if (this.#line.size > 0) this.#settleSoon();
  }

  /** Joins the line. The result ends the wait, also after `tryBegin` has succeeded. */
  wait(waiter: Waiter): () => void {
    const { key = waiter, maxMs } = waiter;
    const fellows = this.#line.get(key) ?? new Set();
    let isOver = false;
    const leave = (): void => {
      timer?.cancel();
      if (fellows.delete(begin) && fellows.size === 0) this.#line.delete(key);
    };
    const end = (hasBegun: boolean): true => {
      leave();
      this.timers.nextTurn(() => isOver || waiter.proceed(hasBegun));
      return true;
    };
    const begin = (): boolean => waiter.tryBegin() && end(true);
    const timer = maxMs === undefined ? undefined : this.timers.after(maxMs, () => end(false));
    this.#line.set(key, fellows.add(begin));
    if (fellows.size === 1) begin();
    return () => {
      isOver = true;
      leave();
    };
  }

  /** Like `wait`. Resolves with false if `maxMs` has passed. */
  until(waiter: Omit<Waiter, 'proceed'>, signal?: AbortSignal): Promise<boolean> {
    const { promise, resolve: proceed } = Promise.withResolvers<boolean>();
    const stop = this.wait({ ...waiter, proceed });
    return orAbort(promise, signal).finally(stop);
  }

  /** Lets those in the line begin that can. One that cannot holds up only those with its key. */
  serve(): void {
    for (const [key, fellows] of this.#line) {
      const [begin] = fellows;
      // The loop reaches the key again at its new place.
      if (begin!() && this.#line.delete(key)) this.#line.set(key, fellows);
    }
  }

  /** While `unread`, `unsent` or the whole has too much, its largest owner loses its oldest call. */
  enforce(): void {
    const { unread, unsent } = this;
    this.#frozenReaders.start();
    while (unread.freeBytes < 0) victimIn(unread).evict();
    // One response may pass this limit, so that none is too large to be sent.
    while (unsent.freeBytes < 0 && unsent.freeBytes + unsent.bytesOf(victimIn(unsent))! < 0)
      victimIn(unsent).evict();
    while (this.#usedBytes > this.limitBytes && unread.size + unsent.size > 0)
      victimIn(unread.usedBytes() > unsent.usedBytes() ? unread : unsent).evict();
  }

  /** Not at once, as the caller is in the middle of a call that this may end or resume. */
  #settleSoon(): void {
    if (this.#isSettleDue) return;
    this.#isSettleDue = true;
    this.timers.nextTurn(() => {
      this.#isSettleDue = false;
      this.enforce();
      this.serve();
    });
  }

  #mayRun(bytes: number): boolean {
    const { activeBytes } = this;
    return activeBytes === 0 || activeBytes + bytes <= this.runningBytes;
  }

  /**
   * A slow link looks the same until its message has left. So the newest go first, and the last
   * eighth stays: some always finish, and then leave their places to those that try again.
   */
  #endFrozenReaders(): void {
    const { unsent } = this;
    let restBytes = unsent.usedBytes();
    for (const each of [...unsent.evictionOrder('newest')]) {
      restBytes -= unsent.bytesOf(each) ?? 0;
      const isFrozen = ++each.idleSeconds > FROZEN_SECONDS;
      if (isFrozen && this.isShort && restBytes >= this.stepBytes) each.evict();
    }
  }
}

const victimIn = (pool: MemoryPool<Evictable>): Evictable => pool.evictionOrder().next().value!;
