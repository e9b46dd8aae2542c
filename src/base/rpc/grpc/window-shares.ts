import type { Http2Session } from 'node:http2';
import { PeriodicTask } from '../../env/periodic-task.ts';
import type { Timers } from '../../env/ports.ts';
import type { RequestMemory } from '../memory/request-memory.ts';
import {
  MIN_WINDOW_BYTES,
  type ReceiveWindow,
  SERVER_WINDOW_BYTES,
  windowOf,
} from './receive-window.ts';

/** A stream is busy until it has got little for one to two such periods. */
const PERIOD_MS = 1_000;

export interface BusyStream {
  readonly window: ReceiveWindow | undefined;
  /** What has arrived, and is not read. */
  readonly unreadBytes: number;
}

/**
 * Divides memory among the HTTP/2 windows of a listener. All that the windows allow can arrive in
 * one turn of the event loop, before anything can be refused, and that is what hundreds of clients
 * send after an outage. So each connection gets an equal share. One with a busy stream gets a share
 * among the busy streams instead, which lets idle clients slow nobody down.
 */
export class WindowShares {
  readonly #memory: RequestMemory;
  readonly #timers: Timers;
  readonly #periods: PeriodicTask;
  readonly #windows = new Set<ReceiveWindow>();
  /** With whether it was busy in this period. */
  readonly #busy = new Map<BusyStream, boolean>();
  /** Those that were busy in this turn. */
  readonly #noted = new Set<BusyStream>();
  #idleShare = Number.POSITIVE_INFINITY;
  #busyShare = Number.POSITIVE_INFINITY;

  constructor(memory: RequestMemory, timers: Timers) {
    this.#memory = memory;
    this.#timers = timers;
    this.#periods = new PeriodicTask(
      { timers },
      {
        name: 'narrow the windows of idle streams',
        intervalMs: PERIOD_MS,
        run: () => this.#endPeriod(),
        isNeeded: () => this.#busy.size > 0,
      },
    );
  }

  windowOf(session: Http2Session): ReceiveWindow {
    const window = windowOf(
      session,
      SERVER_WINDOW_BYTES,
      this.#idleShareOf(this.#windows.size + 1),
    );
    if (this.#windows.has(window) || session.destroyed) return window;
    this.#windows.add(window);
    session.once('close', () => this.#windows.delete(window));
    if (this.#idleShareOf(this.#windows.size) !== this.#idleShare) this.#divide();
    return window;
  }

  /** More than small messages have arrived on a stream. */
  noteBusy(stream: BusyStream): void {
    this.#busy.set(stream, true);
    // A window cannot be taken back in time, so all streams of this turn are counted first.
    if (this.#noted.size === 0) this.#timers.nextTurn(() => this.#widenNoted());
    this.#noted.add(stream);
    this.#periods.start();
  }

  #widenNoted(): void {
    if (this.#newBusyShare !== this.#busyShare) this.#divide();
    for (const stream of this.#noted)
      if (this.#busy.has(stream)) stream.window?.setShare(this.#busyShare);
    this.#noted.clear();
  }

  /** It waits for a permit. Those that have one need the wide windows, to finish soon. */
  noteStalled(stream: BusyStream): void {
    if (!this.#busy.delete(stream)) return;
    if (this.#newBusyShare !== this.#busyShare) this.#divide();
    else stream.window?.setShare(this.#idleShare);
  }

  #endPeriod(): void {
    const { size } = this.#busy;
    for (const [stream, wasBusy] of this.#busy) {
      if (wasBusy || stream.unreadBytes > 0) this.#busy.set(stream, false);
      else this.#busy.delete(stream);
    }
    if (this.#busy.size < size || this.#newBusyShare !== this.#busyShare) this.#divide();
  }

  #divide(): void {
    this.#idleShare = this.#idleShareOf(this.#windows.size);
    this.#busyShare = this.#newBusyShare;
    const busy = new Set(this.#busy.keys().map(({ window }) => window));
    for (const window of this.#windows)
      window.setShare(busy.has(window) ? this.#busyShare : this.#idleShare);
  }

  #idleShareOf(count: number): number {
    // Connections that open together use their first, wider windows before these have shrunk.
    return windowFor(this.#memory.stepBytes / 2 / count);
  }

  /** What a busy stream brings may stay unread, so they divide half of what running requests leave. */
  get #newBusyShare(): number {
    const { unread, limitBytes, runningBytes } = this.#memory;
    if (limitBytes === Number.POSITIVE_INFINITY) return limitBytes;
    const freeBytes = limitBytes - runningBytes - unread.usedBytes();
    return windowFor(freeBytes / 2 / Math.max(1, this.#busy.size));
  }
}

/** A power of two, so that it changes rarely. From the usual window on, there is no limit. */
function windowFor(bytes: number): number {
  if (bytes >= SERVER_WINDOW_BYTES) return Number.POSITIVE_INFINITY;
  return 2 ** Math.floor(Math.log2(Math.max(MIN_WINDOW_BYTES, bytes)));
}
