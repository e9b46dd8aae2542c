import type { Clock, Timer, Timers } from './ports.ts';

/** A timeout grows to at most this many times its configured value. */
export const MAX_TIMEOUT_FACTOR = 4;
/** A session outlasts this many of the longest recent pause. */
const PAUSES_PER_SESSION = 3;
const REMEMBERED_MS = 300_000;
/** Neither one freeze nor a few hiccups of a busy machine count as starvation. */
const STARVED = { pauses: 5, totalMs: 10_000, withinMs: 60_000 };

interface Pause {
  readonly ms: number;
  readonly endMs: number;
}

/** The session timeout for a node whose event loop has recently paused for `pauseMs`. */
export const stretchedSessionMs = (sessionMs: number, pauseMs: number): number =>
  Math.min(Math.max(sessionMs, PAUSES_PER_SESSION * pauseMs), MAX_TIMEOUT_FACTOR * sessionMs);

/** What timeouts need to know of the pauses of this process. */
export interface PauseStats {
  /** The longest recent pause of the event loop, in whole ms; 0 if none was long enough to matter. */
  readonly pauseMs: number;
  /** By how much to stretch timeouts, from 1 to `MAX_TIMEOUT_FACTOR`. */
  readonly factor: number;
  /** Repeated pauses have taken much of the last minute. */
  readonly isStarved: boolean;
}

export const NO_PAUSES: PauseStats = { pauseMs: 0, factor: 1, isStarved: false };

/**
 * Measures the pauses of the event loop by how late a timer fires. A node that waits for the CPU
 * cannot tell a dead peer from one that waits too, so it stretches its timeouts.
 */
export class PauseWatch implements PauseStats {
  readonly #sessionMs: number;
  /** The period of the timer, and the longest pause that changes no timeout. */
  readonly #intervalMs: number;
  readonly #clock: Clock;
  readonly #timers: Timers;
  /** Oldest and longest first: a pause replaces all shorter ones before it. */
  #pauses: Pause[] = [];
  /** Every pause of the last minute. */
  #latest: Pause[] = [];
  #dueMs = Number.POSITIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(sessionMs: number, env: { readonly clock: Clock; readonly timers: Timers }) {
    this.#sessionMs = sessionMs;
    this.#intervalMs = sessionMs / PAUSES_PER_SESSION;
    this.#clock = env.clock;
    this.#timers = env.timers;
  }

  get pauseMs(): number {
    // After a pause, other timers may ask before the one of this class has fired.
    this.#update();
    return this.#pauses[0]?.ms ?? 0;
  }

  get factor(): number {
    return stretchedSessionMs(this.#sessionMs, this.pauseMs) / this.#sessionMs;
  }

  get isStarved(): boolean {
    const totalMs = this.#latest.reduce((sum, { ms }) => sum + ms, 0);
    return this.#latest.length >= STARVED.pauses && totalMs >= STARVED.totalMs;
  }

  /** Call it after start-up, whose pauses say nothing about the machine. */
  start(): void {
    this.#dueMs = this.#clock.monotonicMs() + this.#intervalMs;
    this.#timer = this.#timers.after(this.#intervalMs, () => {
      this.#update();
      this.#countPause();
      this.start();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#dueMs = Number.POSITIVE_INFINITY;
  }

  #countPause(): void {
    const endMs = this.#clock.monotonicMs();
    const ms = endMs - this.#dueMs;
    this.#latest = this.#latest.filter((pause) => endMs - pause.endMs < STARVED.withinMs);
    if (ms > this.#intervalMs) this.#latest.push({ ms, endMs });
  }

  #update(): void {
    const endMs = this.#clock.monotonicMs();
    while (endMs - (this.#pauses[0]?.endMs ?? endMs) > REMEMBERED_MS) this.#pauses.shift();
    const ms = Math.round(endMs - this.#dueMs);
    // No session would outlast a longer pause, such as that of a suspended machine.
    if (ms <= this.#intervalMs || ms > MAX_TIMEOUT_FACTOR * this.#sessionMs) return;
    this.#pauses = [...this.#pauses.filter((pause) => pause.ms > ms), { ms, endMs }];
  }
}
