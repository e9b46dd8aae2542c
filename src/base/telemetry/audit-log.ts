import type { Clock, Timer, Timers } from '../env/ports.ts';
import type { Counter, Family, Metrics } from './metrics.ts';

/** One line of the audit log, without its time. It must hold no secret. */
export interface AuditEvent {
  readonly event: 'login' | 'denial' | 'change';
  /** Missing for a login that has not shown whose it is. */
  readonly principal?: string | undefined;
  readonly host: string;
  /** `ok`, `would be denied`, or the name of an error. */
  readonly outcome: string;
  readonly [detail: string]: unknown;
}

/** Takes a line. False means that it had no space for it. */
export type AuditSink = (line: Readonly<Record<string, unknown>>) => boolean;

/** The repeats of a login or denial are counted for this long. */
const WINDOW_MS = 60_000;
/**
 * Different lines of one kind in a window. Each kind has its own, so that failed logins push out no
 * denial.
 */
const MAX_DIFFERENT = 10_000;
/**
 * The limit for one principal, or for one address if there is none, so that one caller hides no
 * other.
 */
const MAX_DIFFERENT_OF_CALLER = 500;

/** The events of one kind in this window. */
interface Counted {
  /** By the text of the event. */
  readonly repeats: Map<string, number>;
  readonly byCaller: Map<string, number>;
}

/** Records who logged in, who was denied what, and who changed what. */
export class AuditLog {
  readonly #sink: AuditSink;
  readonly #env: { readonly clock: Clock; readonly timers: Timers };
  readonly #events: Family<Counter>;
  readonly #drops: Counter;
  readonly #kinds = new Map<string, Counted>();
  #dropped = 0;
  #timer: Timer | undefined;

  constructor(
    sink: AuditSink,
    env: { readonly clock: Clock; readonly timers: Timers },
    metrics: Metrics,
  ) {
    this.#sink = sink;
    this.#env = env;
    this.#events = metrics.counter(
      'varve_audit_events_total',
      'Logins, denials and changes in the audit log, with repeats, by whether they succeeded.',
      ['event', 'ok'],
    );
    this.#drops = metrics
      .counter('varve_audit_dropped_total', 'Events for which the audit log had no room.')
      .labels();
  }

  /**
   * @param countsRepeats whether equal events within a minute share a line. Changes do not, as
   *   their order matters.
   */
  record(event: AuditEvent, countsRepeats: boolean = event.event !== 'change'): void {
    const isOk = `${event.outcome === 'ok'}`;
    this.#events.labels(event.event, isOk).add(1);
    if (countsRepeats) this.#count(`${event.event} ${isOk}`, event);
    else this.#write(event);
  }

  /** Notes events that are lost. */
  drop(count: number): void {
    this.#dropped += count;
    this.#drops.add(count);
    this.#flushLater();
  }

  /** Writes what was counted, and begins a new window. */
  flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const { repeats } of this.#kinds.values())
      for (const [text, count] of repeats)
        if (count > 0) this.#write({ ...JSON.parse(text), repeats: count });
    this.#kinds.clear();
    if (this.#dropped === 0) return;
    if (this.#sink({ time: this.#time, event: 'dropped', count: this.#dropped })) this.#dropped = 0;
    else this.#flushLater();
  }

  #count(kind: string, event: AuditEvent): void {
    const counted = this.#kinds.get(kind) ?? { repeats: new Map(), byCaller: new Map() };
    this.#kinds.set(kind, counted);
    const { repeats, byCaller }: Counted = counted;
    const text = JSON.stringify(event);
    const count = repeats.get(text);
    // A failed login has not proved its principal.
    const caller = (event.event === 'login' ? undefined : event.principal) ?? event.host;
    const own = byCaller.get(caller) ?? 0;
    if (count !== undefined) {
      repeats.set(text, count + 1);
    } else if (
      repeats.size >= MAX_DIFFERENT ||
      (own >= MAX_DIFFERENT_OF_CALLER && event.outcome !== 'ok')
    ) {
      this.drop(1);
    } else {
      repeats.set(text, 0);
      byCaller.set(caller, own + 1);
      this.#write(event);
    }
    this.#flushLater();
  }

  #write(event: object): void {
    if (!this.#sink({ time: this.#time, ...event })) this.drop(1);
  }

  #flushLater(): void {
    this.#timer ??= this.#env.timers.after(WINDOW_MS, () => this.flush());
  }

  get #time(): string {
    return new Date(this.#env.clock.wallMs()).toISOString();
  }
}
