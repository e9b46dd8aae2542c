import { NodeClock } from '../base/env/node-clock.ts';
import type { Clock, SkipCondition, TestTime, Timer, Timers } from '../base/env/ports.ts';
import { realTime } from '../base/env/real-time.ts';
import { argumentError } from '../client/errors.ts';
import { onlyKnown, wholeNumber } from '../client/options.ts';
import { isDateFake } from './fake-timers.ts';
import { waitUntil } from './wait-until.ts';

/** Far more than a skip takes, because parallel tests may share the machine. */
const TIMEOUT_MS = 30_000;
/** Ten years. A larger number is probably a point in time. */
const MAX_SKIP_MS = 3_660 * 86_400_000;
/** Smaller steps may come from a fake `Date` that ticks by itself. */
const JUMP_MS = 500;

const nextTurn = (): Promise<void> => new Promise((resolve) => realTime.setImmediate(resolve));

/** What else a skip moves. */
export interface SkipOptions {
  /** Lets the `rate` of each queue and key recover, as after an idle time; false by default. */
  readonly rates?: boolean;
}

/**
 * The time that the nodes and clients of one test broker or cluster share. A skip moves the wall
 * clock, and on request the rates of queues. Sessions and locks use the monotonic clock, and so
 * survive it.
 */
export class TestClock {
  readonly #base: Clock;
  readonly #participants = new Set<Participant>();
  #skippedMs = 0;
  #skippedRateMs = 0;
  #last = { dateMs: Number.POSITIVE_INFINITY, monotonicMs: 0 };
  #stalledMs = 0;
  #lastSkip: Promise<unknown> = Promise.resolve();

  constructor(base: Clock = new NodeClock()) {
    this.#base = base;
  }

  get skippedMs(): number {
    return this.#skippedMs;
  }

  get skippedRateMs(): number {
    return this.#skippedRateMs;
  }

  now(): number {
    return this.#base.wallMs() + this.#skippedMs;
  }

  /** `now`, plus the real time for which a fake `Date` has stood still. */
  runningMs(): number {
    const [dateMs, monotonicMs] = [this.#base.wallMs(), this.#base.monotonicMs()];
    const stepMs = dateMs - this.#last.dateMs;
    const lostMs = monotonicMs - this.#last.monotonicMs - stepMs;
    this.#last = { dateMs, monotonicMs };
    if (stepMs < 0 || !isDateFake()) this.#stalledMs = 0;
    // A jump counts in full, so that advancing `Date` by a delay makes that delay due.
    else if (lostMs > -JUMP_MS) this.#stalledMs = Math.max(0, this.#stalledMs + lostMs);
    return dateMs + Math.floor(this.#stalledMs) + this.#skippedMs;
  }

  /**
   * The clock for one run of a node, or for clients.
   *
   * @param canProgress whether a skip should wait for its owner
   */
  join(canProgress: () => boolean = () => true, ended?: AbortSignal): Clock {
    const test = new Participant(this, canProgress);
    this.#participants.add(test);
    ended?.addEventListener('abort', () => this.#participants.delete(test));
    return { monotonicMs: () => this.#base.monotonicMs(), wallMs: () => this.now(), test };
  }

  /** Ends the waits of a skip that is under way. */
  close(): void {
    this.#participants.clear();
  }

  /** Skips run one after the other. */
  async skip(ms: number, options: SkipOptions = {}): Promise<void> {
    if (wholeNumber('the milliseconds of `skip`', ms, { min: 0 }) > MAX_SKIP_MS) {
      throw argumentError(
        `\`skip\` takes a duration of up to ten years, not ${ms} ms; to reach a point in time, subtract \`now()\` from it`,
      );
    }
    onlyKnown('`skip`', options, { rates: true });
    const { rates = false } = options;
    if (typeof rates !== 'boolean')
      throw argumentError('option `rates` of `skip` must be true or false');
    const skipped = this.#lastSkip.then(() => this.#skip(ms, rates));
    this.#lastSkip = skipped.catch(() => {});
    await skipped;
  }

  async #skip(ms: number, movesRates: boolean): Promise<void> {
    // A handler may have woken the test just before it throws.
    await nextTurn();
    await this.#waitFor((each) => each.begin('before'));
    this.#skippedMs += ms;
    if (movesRates) this.#skippedRateMs += ms;
    // These checks have read the old time, and set their next timers only when they end.
    await this.#waitFor((each) => [each.runningChecks()]);
    await this.#waitFor((each) => {
      each.fireTimers();
      return [each.runningChecks(), ...each.begin('after')];
    });
    // A producer reuses its timestamp within a turn.
    await nextTurn();
  }

  #waitFor(begin: (participant: Participant) => SkipCondition[]): Promise<void> {
    const waits = [...this.#participants].map((each) => [each, begin(each)] as const);
    return waitUntil('`skip` has not finished', TIMEOUT_MS, () =>
      waits
        .filter(([each]) => this.#participants.has(each) && each.canProgress())
        .flatMap(([, conditions]) => conditions.flatMap((missing) => missing() ?? []))
        .at(0),
    );
  }
}

class Participant implements TestTime {
  readonly canProgress: () => boolean;
  readonly #clock: TestClock;
  readonly #timers = new Set<() => void>();
  readonly #checks = new Set<Promise<unknown>>();
  readonly #listeners = {
    before: new Set<() => SkipCondition>(),
    after: new Set<() => SkipCondition>(),
  };

  constructor(clock: TestClock, canProgress: () => boolean) {
    this.#clock = clock;
    this.canProgress = canProgress;
  }

  skippedMs(): number {
    return this.#clock.skippedMs;
  }

  skippedRateMs(): number {
    return this.#clock.skippedRateMs;
  }

  runningMs(): number {
    return this.#clock.runningMs();
  }

  after(timers: Timers, ms: number, check: () => unknown): Timer {
    const cancel = (): void => {
      this.#timers.delete(fire);
      timer.cancel();
    };
    const fire = (): void => {
      cancel();
      const ended: Promise<unknown> = Promise.resolve(check()).finally(() =>
        this.#checks.delete(ended),
      );
      this.#checks.add(ended);
    };
    const timer = timers.after(ms, fire);
    this.#timers.add(fire);
    return { cancel, unref: () => timer.unref() };
  }

  onSkip(when: 'before' | 'after', listener: () => SkipCondition): () => void {
    this.#listeners[when].add(listener);
    return () => this.#listeners[when].delete(listener);
  }

  begin(when: 'before' | 'after'): SkipCondition[] {
    return [...this.#listeners[when]].map((listener) => listener());
  }

  fireTimers(): void {
    for (const fire of [...this.#timers]) if (this.#timers.has(fire)) fire();
  }

  runningChecks(): SkipCondition {
    const checks = [...this.#checks];
    return () =>
      checks.some((check) => this.#checks.has(check))
        ? 'retention, compaction or another periodic check still runs'
        : undefined;
  }
}
