import type { Timer, Timers } from '../env/ports.ts';
import { ApiError, Errors } from '../model/errors.ts';

/** What a node keeps for a caller between its calls. */
export interface Session {
  readonly principal: string;
  /** The memory of its records and partitions. */
  readonly heldBytes: number;
  /** Its caller works on records that would come again after its end. */
  readonly hasUnfinished: boolean;
  /** Must `delete` the session at once. Its waiting calls fail with the reason. */
  end(reason: ApiError): void;
}

interface User {
  bytes: number;
  /** Their bytes when they were last counted. The one that was silent longest comes first. */
  readonly sessions: Map<Session, number>;
}

/** A session without records: its streams at both ends, its timers and its waiting call. */
const SESSION_BYTES = 64 * 1024;
/** A member counts the whole buffer that its records have come in, so even tiny ones may take half. */
const SPARED_BYTES = 128 * 1024;
/** Records arrive also for a caller that has vanished. */
const RECOUNT_MS = 1_000;

/** Keeps all sessions within a limit, at the cost of the user who takes most. */
export class Sessions {
  readonly #limitBytes: number;
  readonly #timers: Timers;
  readonly #dropCached: () => boolean;
  readonly #users = new Map<string, User>();
  #bytes = 0;
  #timer: Timer | undefined;
  #isClosed = false;

  /** @param dropCached ends a session that only saves time; false if there is none */
  constructor(limitBytes: number, timers: Timers, dropCached: () => boolean) {
    this.#dropCached = dropCached;
    this.#limitBytes = limitBytes;
    this.#timers = timers;
  }

  /** @throws ApiError if there is no room */
  add<T extends Session>(principal: string, make: () => T): T {
    if (this.#isClosed) throw new ApiError(Errors.BROKER_STOPPING);
    const isFull = this.#isOver(this.#limitBytes - SESSION_BYTES);
    const user = this.#users.get(principal) ?? { bytes: 0, sessions: new Map() };
    if (isFull && user.bytes + SESSION_BYTES >= this.#largest().bytes) throw this.#full();
    if (isFull) this.#endOldestOf(this.#largest());
    const session = make();
    this.#users.set(principal, user);
    user.sessions.set(session, 0);
    this.#count(user, session, SESSION_BYTES + session.heldBytes);
    this.#recountLater();
    return session;
  }

  /** Its caller has called. Other sessions end if it has grown too much. */
  touch(session: Session): void {
    const user = this.#users.get(session.principal);
    if (!user?.sessions.has(session)) return;
    const bytes = this.#count(user, session, SESSION_BYTES + session.heldBytes);
    user.sessions.delete(session);
    user.sessions.set(session, bytes);
    this.#shrink();
  }

  delete(session: Session): void {
    const user = this.#users.get(session.principal);
    if (!user?.sessions.has(session)) return;
    this.#count(user, session, 0);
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
    user.bytes += growth;
    this.#bytes += growth;
    return bytes;
  }

  #recount(): void {
    for (const user of this.#users.values())
      for (const session of user.sessions.keys())
        this.#count(user, session, SESSION_BYTES + session.heldBytes);
  }

  #shrink(): void {
    // Sessions whose next calls wait have let go of their last answers.
    if (this.#isOver(this.#limitBytes)) this.#recount();
    while (this.#isOver(this.#limitBytes)) {
      const user = this.#largest();
      // A batch above the whole limit could never be read otherwise.
      if (this.#users.size === 1 && user.sessions.size === 1) return;
      this.#endOldestOf(user);
    }
  }

  /** A worker in a long job is silent longest, but its end would repeat the job and free little. */
  #endOldestOf({ sessions }: User): void {
    const isSpared = (each: Session): boolean =>
      each.hasUnfinished && each.heldBytes < SPARED_BYTES;
    const oldest = sessions.keys().find((each) => !isSpared(each)) ?? sessions.keys().next().value!;
    oldest.end(this.#full());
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
