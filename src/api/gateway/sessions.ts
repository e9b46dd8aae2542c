import type { Random } from '../../base/env/ports.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { MemoryPool } from '../../base/model/memory-pool.ts';
import { SMALL_RESPONSE_BYTES } from './response-permit.ts';

/** What a node keeps for a caller between its calls: a reader, a group member or a worker. */
export interface Session {
  readonly principal: string;
  /** The memory of its partitions. It does not change. */
  readonly partitionBytes: number;
  /**
   * The size of the session's cache: the rest of its last fetch, and the response that it keeps for
   * a retry.
   */
  readonly recordBytes: number;
  /** Whether the caller works on records that would be redelivered if the session ended. */
  readonly hasUnfinished: boolean;
  /** Empties its cache, unless a running call needs it. An idle reader is ended instead. */
  dropRecords?(): void;
  /** Must `delete` the session at once. Its waiting calls fail with the reason. */
  end(reason: ApiError): void;
}

/** A session without records: its streams at both ends, its timers and its waiting call. */
const SESSION_BYTES = 64 * 1024;

/**
 * Keeps the sessions of `TopicReads` and `Members` within `gateway.memory.bytes`, at the cost of the
 * user who takes most. Their caches get the memory that is left, so records never end a member.
 */
export class Sessions {
  readonly #sessions: MemoryPool<Session>;
  readonly #caches: MemoryPool<Session>;
  readonly #random: Random;
  readonly #endIdleReader: () => boolean;
  #isClosed = false;

  /** @param endIdleReader ends a session that only saves time; false if there is none */
  constructor(limitBytes: number, random: Random, endIdleReader: () => boolean) {
    this.#sessions = new MemoryPool(limitBytes);
    this.#caches = new MemoryPool(limitBytes);
    this.#random = random;
    this.#endIdleReader = endIdleReader;
  }

  /** @throws ApiError if the memory is full, and this user would take most of it */
  add<T extends Session>(principal: string, make: () => T): T {
    if (this.#isClosed) throw new ApiError(Errors.BROKER_STOPPING);
    const pool = this.#sessions;
    if (!this.#tryFree(SESSION_BYTES)) {
      const victim = this.#victim();
      if (pool.usedBytes([principal]) + SESSION_BYTES >= pool.usedBytes([victim.principal]))
        throw this.#full();
      victim.end(this.#full());
    }
    const session = make();
    pool.reserve(session, [principal], SESSION_BYTES + session.partitionBytes);
    return session;
  }

  /** Notes a call, which makes the session the last of its user to be evicted. */
  touch(session: Session): void {
    const pool = this.#sessions;
    const bytes = pool.bytesOf(session);
    if (bytes === undefined) return;
    pool.reserve(session, [session.principal], bytes);
    this.resize(session);
  }

  /**
   * The session's `recordBytes` have changed. Evicts what no longer fits, perhaps its own cache.
   */
  resize(session: Session): void {
    const [sessions, caches] = [this.#sessions, this.#caches];
    if (sessions.bytesOf(session) === undefined) return;
    caches.reserve(session, [session.principal], session.recordBytes);
    // The only session stays, or a topic with very many partitions could never be read.
    while (!this.#tryFree(0) && sessions.size > 1) this.#victim().end(this.#full());
    const fits = (): boolean => caches.usedBytes() <= sessions.freeBytes;
    while (!fits()) if (!this.#endIdleReader()) break;
    if (fits()) return;
    for (const each of this.#evictableCaches()) {
      each.dropRecords?.();
      if (each.recordBytes === 0) caches.release(each);
      if (fits()) return;
    }
  }

  delete(session: Session): void {
    this.#sessions.release(session);
    this.#caches.release(session);
  }

  /** Takes no new sessions. */
  close(): void {
    this.#isClosed = true;
  }

  /**
   * Those of the largest user first, in random order. Callers take turns, so the oldest cache is the
   * one that is needed next, and evicting it would make every call fetch again.
   */
  *#evictableCaches(): Generator<Session> {
    const caches = this.#caches;
    // A few records are not worth a second fetch.
    const large = caches
      .evictionOrder()
      .filter((each) => caches.bytesOf(each)! > SMALL_RESPONSE_BYTES);
    for (const own of Map.groupBy(large, ({ principal }) => principal).values())
      while (own.length > 0) yield* own.splice(this.#random.uint32() % own.length, 1);
  }

  #tryFree(bytes: number): boolean {
    while (this.#sessions.freeBytes < bytes) if (!this.#endIdleReader()) return false;
    return true;
  }

  /** A worker in a long job is silent longest, but its end would repeat the job. */
  #victim(): Session {
    const [oldest] = this.#sessions.evictionOrder();
    const idle = this.#sessions.evictionOrder().find((each) => !each.hasUnfinished);
    return idle?.principal === oldest!.principal ? idle : oldest!;
  }

  #full(): ApiError {
    return new ApiError(
      Errors.BROKER_OVERLOADED,
      `the readers, members and workers of this node take all ${this.#sessions.limitBytes} bytes of gateway.memory.bytes; return each cursor, leave when you are done, or raise that setting`,
    );
  }
}
