import type { Timer } from '../../base/env/ports.ts';
import type { ConnectionDeps } from './connection-ports.ts';

/** The limits are checked this many times within the shortest of them. */
const CHECKS_PER_LIMIT = 4;

type Deps = Pick<ConnectionDeps, 'clock' | 'timers' | 'config'>;

export interface TimedConnection {
  isThrottled(): boolean;
  hasRequests(): boolean;
  isInFrame(): boolean;
  /** `limit` is the setting that it has exceeded. */
  end(limit: string): void;
}

/** Ends a connection that is idle, sends a request too slowly, or leaves its responses unread. */
export class ConnectionTimeouts {
  readonly #deps: Deps;
  readonly #connection: TimedConnection;
  #timer: Timer | undefined;
  #isStopped = false;
  /** The number of responses that the operating system has not taken yet. */
  #unsent = 0;
  #activeMs: number;
  #frameSinceMs: number;
  #unsentSinceMs: number;
  /** Since when the next request has been waiting for memory; null if it is not. */
  #fullSinceMs: number | null = null;
  #goneSinceMs = Number.POSITIVE_INFINITY;

  constructor(deps: Deps, connection: TimedConnection) {
    this.#deps = deps;
    this.#connection = connection;
    this.#activeMs = this.#frameSinceMs = this.#unsentSinceMs = this.#nowMs;
    this.#watch();
  }

  get hasUnsent(): boolean {
    return this.#unsent > 0;
  }

  noteActivity(): void {
    this.#activeMs = this.#nowMs;
  }

  /** A request begins, or the client could not send until now, as its responses were due. */
  restartFrame(): void {
    this.#frameSinceMs = this.#nowMs;
  }

  waitsForMemory(): void {
    this.#fullSinceMs ??= this.#nowMs;
  }

  gotMemory(): void {
    this.#fullSinceMs = null;
  }

  /** The time for which the client had to wait counts toward no limit. */
  throttleEnded(): void {
    this.#activeMs = this.#frameSinceMs = this.#nowMs;
    this.#fullSinceMs &&= this.#activeMs;
  }

  clientGone(): void {
    this.#goneSinceMs = this.#nowMs;
  }

  responseWritten(): void {
    if (this.#unsent++ === 0) this.#unsentSinceMs = this.#activeMs;
  }

  responseSent(): void {
    this.#unsent--;
    this.#unsentSinceMs = this.#nowMs;
  }

  /** Plans the next check. */
  #watch(): void {
    if (this.#isStopped) return;
    const { connectionIdleMs, requestTimeoutMs, stalledReaderMs } = this.#deps.config;
    const shortestMs = Math.min(connectionIdleMs, requestTimeoutMs, stalledReaderMs);
    this.#timer?.cancel();
    this.#timer = this.#deps.timers.after(Math.ceil(shortestMs / CHECKS_PER_LIMIT), () => {
      const limit = this.#exceeded(this.#nowMs);
      if (limit === null) this.#watch();
      else this.#connection.end(limit);
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  get #nowMs(): number {
    return this.#deps.clock.monotonicMs();
  }

  #exceeded(nowMs: number): string | null {
    const { connectionIdleMs, requestTimeoutMs, stalledReaderMs } = this.#deps.config;
    if (this.#unsent > 0)
      return nowMs - this.#unsentSinceMs >= stalledReaderMs ? 'kafka.stalled.reader.ms' : null;
    // Nobody waits for the requests of a client that has gone, and they hold memory.
    if (this.#connection.isThrottled())
      return nowMs - this.#goneSinceMs >= requestTimeoutMs ? 'kafka.request.timeout.ms' : null;
    if (this.#connection.hasRequests()) return null;
    if (this.#connection.isInFrame() || this.#fullSinceMs !== null) {
      const sinceMs = this.#fullSinceMs ?? this.#frameSinceMs;
      return nowMs - sinceMs >= requestTimeoutMs ? 'kafka.request.timeout.ms' : null;
    }
    return nowMs - this.#activeMs >= connectionIdleMs ? 'kafka.connections.max.idle.ms' : null;
  }
}
