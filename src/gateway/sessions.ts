import type { Timer, Timers } from '../env/ports.ts';
import { ApiError, Errors } from '../model/errors.ts';

/** What a node keeps for a caller between its calls. */
export interface Session {
  readonly principal: string;
  /** The memory of its partitions. It does not change. */
  readonly partitionBytes: number;
  readonly recordBytes: number;
  /** Its caller works on records that would come again after its end. */
  readonly hasUnfinished: boolean;
  /** Lets go of the records that it can fetch again. */
  dropRecords?(): void;
  /** Must `delete` the session at once. Its waiting calls fail with the reason. */
  end(reason: ApiError): void;
}

interface User {
  /** Without records. */
  bytes: number;
  recordBytes: number;
  /** Their `recordBytes` when they were last counted. The one that was silent longest comes first. */
  readonly sessions: Map<Session, number>;
}

/** A session without records: its streams at both ends, its timers and its waiting call. */
const SESSION_BYTES = 64 * 1024;
/** Records arrive also for a caller that has vanished. */
const RECOUNT_MS = 1_000;

const bytesOf = ({ partitionBytes }: Session): number => SESSION_BYTES + partitionBytes;

/**
 * Keeps all sessions within a limit, at the cost of the user who takes most. Records get the
 * capacity that the sessions leave. The node drops them when that is full, and ends no member for
 * them.
 */
export class Sessions {
  readonly #limitBytes: number;
  readonly #timers: Timers;
  readonly #dropCached: () => boolean;
  readonly #users = new Map<string, User>();
  /** Without records. */
  #bytes = 0;
  #recordBytes = 0;
  #timer: Timer | undefined;
  #isClosed = false;

  /** @param dropCached ends a session that only saves time; false if there is none */
  constructor(limitBytes: number, timers: Timers, dropCached: () => boolean) {
    this.#dropCached = dropCached;
    this.#limitBytes = limitBytes;
    this.#timers = timers;
  }

  /** @throws ApiError if there is no capacity */
  add<T extends Session>(principal: string, make: () => T): T {
    if (this.#isClosed) throw new ApiError(Errors.BROKER_STOPPING);
    const isFull = this.#isOver(this.#limitBytes - SESSION_BYTES);
    const user = this.#users.get(principal) ?? { bytes: 0, recordBytes: 0, sessions: new Map() };
    if (isFull && user.bytes + SESSION_BYTES >= this.#largest().bytes) throw this.#full();
    if (isFull) this.#endOldestOf(this.#largest());
    const session = make();
    this.#users.set(principal, user);
    user.sessions.set(session, 0);
    user.bytes += bytesOf(session);
    this.#bytes += bytesOf(session);
    this.#recountLater();
    return session;
  }

  /** Its caller has called. Other sessions make room if it has grown too much. */
  touch(session: Session): void {
    const user = this.#users.get(session.principal);
    if (!user?.sessions.has(session)) return;
    const bytes = this.#count(user, session, session.recordBytes);
    user.sessions.delete(session);
    user.sessions.set(session, bytes);
    this.#shrink();
  }

  delete(session: Session): void {
    const user = this.#users.get(session.principal);
    if (!user?.sessions.has(session)) return;
    this.#count(user, session, 0);
    user.bytes -= bytesOf(session);
    this.#bytes -= bytesOf(session);
    user.sessions.delete(session);
    if (user.sessions.size === 0) this.#users.delete(session.principal);
  }

  /** Takes no new sessions. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #count(user: User, session: Session, bytes: number): number {
    const growth = bytes - user.sessions.get(session)!;
    user.sessions.set(session, bytes);
    user.recordBytes += growth;
    this.#recordBytes += growth;
    return bytes;
  }

  #recount(): void {
    for (const user of this.#users.values())
      for (const session of user.sessions.keys()) this.#count(user, session, session.recordBytes);
  }

  #shrink(): void {
    while (this.#isOver(this.#limitBytes)) {
      const user = this.#largest();
      // A topic with very many partitions could never be read otherwise.
      if (this.#users.size === 1 && user.sessions.size === 1) break;
      this.#endOldestOf(user);
    }
    if (this.#hasCapacity) return;
    // Sessions whose next calls wait have let go of their last responses.
    this.#recount();
    while (!this.#hasCapacity) if (!this.#dropCached()) break;
    this.#dropRecords();
  }

  get #hasCapacity(): boolean {
    return this.#bytes + this.#recordBytes <= this.#limitBytes;
  }

  #dropRecords(): void {
    for (const user of [...this.#users.values()].sort((a, b) => b.recordBytes - a.recordBytes))
      for (const session of user.sessions.keys()) {
        if (this.#hasCapacity) return;
        session.dropRecords?.();
        this.#count(user, session, session.recordBytes);
      }
  }

  /** A worker in a long job is silent longest, but its end would repeat the job. */
  #endOldestOf({ sessions }: User): void {
    const oldest = sessions.keys().find((each) => !each.hasUnfinished);
    (oldest ?? sessions.keys().next().value!).end(this.#full());
  }

  #isOver(bytes: number): boolean {
    while (this.#bytes > bytes) if (!this.#dropCached()) return true;
    return false;
  }

  #largest(): User {
    return [...this.#users.values()].reduce((most, user) =>
      user.bytes > most.bytes ? user : most,
    );
  }

  #recountLater(): void {
    this.#timer ??= this.#timers.after(RECOUNT_MS, () => {
      this.#timer = undefined;
      this.#recount();
      this.#shrink();
      if (this.#users.size > 0) this.#recountLater();
    });
  }

  #full(): ApiError {
    return new ApiError(
      Errors.BROKER_OVERLOADED,
      `the readers, members and workers of this node take all ${this.#limitBytes} bytes of gateway.memory.bytes; return each cursor, leave when you are done, or raise that setting`,
    );
  }
}
