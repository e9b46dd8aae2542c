import { currentScopes } from '../../base/env/async-scopes.ts';
import type { SkipCondition, Timer } from '../../base/env/ports.ts';
import { Slots } from '../../base/model/slots.ts';
import { AcknowledgeType } from '../../base/rpc/generated/varve/v1/queue.codec.ts';
import { closedError, VarveError } from '../errors.ts';
import { Fifo } from '../fifo.ts';
import { onceATurn } from '../once-a-turn.ts';
import { type Delivery, errorText } from './delivery.ts';
import { LeaderStreams, type WorkerDeps } from './leader-streams.ts';
import { Prefetch } from './prefetch.ts';
import { shareCapacity } from './share-capacity.ts';
import type { Suspects } from './suspects.ts';

const TICK_MS = 100;
/** An application that works on for longer after an uncaught error does not close because of it. */
const CRASH_MS = 10_000;
const CLOSED = 'the worker has closed';
/** How long a closing worker waits for its last confirmations. */
const CONFIRM_TIMEOUT_MS = 5_000;

export interface WorkLimits {
  readonly concurrency: number;
  /**
   * The handler timeout. It is checked at each tick, as a timer for each job would cost a tenth of
   * a quick one.
   */
  readonly timeoutMs: number;
  readonly suspects: Suspects;
  /**
   * For an application that begins only the jobs that come first. Those would be the nearest
   * broker's.
   */
  readonly asksOneBroker?: boolean;
  /** A handler has thrown or timed out. */
  onError?(error: unknown, delivery: Delivery, given: object): void;
}

/** Takes jobs from the brokers of a queue, as many as its application can begin soon. */
export class Worker {
  /** Resolves when the worker has left. */
  readonly closed: Promise<void>;
  /** Why the worker has ended by itself. */
  failure: { readonly error: unknown } | undefined;
  #concurrency: number;
  readonly #timeoutMs: number;
  readonly #asksOneBroker: boolean | undefined;
  readonly #deps: WorkerDeps;
  readonly #leaders: LeaderStreams;
  readonly #prefetch: Prefetch;
  readonly #arrived = new Fifo<Delivery>();
  readonly #running = new Slots<Delivery>();
  readonly #closed = Promise.withResolvers<void>();
  readonly #onError: WorkLimits['onError'];
  readonly #suspects: Suspects;
  /**
   * These suspects begin a tick late, so that the brokers have taken back the other suspects by
   * then.
   */
  #waitingSuspects: Delivery[] = [];
  /** What the last suspect has allowed, until the process has capacity for another like it. */
  #maxSuspects: number | undefined;
  readonly #unwatch: (() => void) | undefined;
  readonly #unlisten: (() => void) | undefined;
  readonly #flushSoon: () => void;
  #startedJobs = 0;
  #tick: Timer;
  #tickMs = TICK_MS;
  #ticks = 0;
  #wake: (() => void) | undefined;
  #state: 'working' | 'finishing' | 'leaving' | 'closed' = 'working';
  #limit: Timer | undefined;

  constructor(queue: string, limits: WorkLimits, deps: WorkerDeps) {
    const { concurrency, timeoutMs, suspects } = limits;
    this.#suspects = suspects;
    this.#onError = limits.onError;
    this.#unwatch = deps.env.uncaughtErrors?.watch((error) => this.#blame(error));
    this.#unlisten = deps.env.clock.test?.onSkip('before', () => this.#outcomesStored());
    this.closed = this.#closed.promise;
    this.#concurrency = concurrency;
    this.#timeoutMs = timeoutMs;
    this.#asksOneBroker = limits.asksOneBroker;
    this.#deps = deps;
    this.#flushSoon = onceATurn(deps.env.timers, () => this.#flush());
    this.#prefetch = new Prefetch(deps.env.clock);
    this.#tick = deps.env.timers.after(TICK_MS, () => this.#onTick());
    this.#leaders = new LeaderStreams(queue, deps, {
      onJobs: (deliveries) => this.#onJobs(deliveries),
      onLost: (deliveries, why) => this.#onLost(deliveries, why),
      onChange: this.#flushSoon,
      onFailed: (error) => {
        this.failure ??= { error };
        this.close(0);
      },
    });
  }

  /**
   * The next job that may begin, which counts as running until `finish`. Undefined once the worker
   * closes.
   *
   * @param work gets all jobs instead, which saves a promise for each
   */
  async next(work?: (delivery: Delivery) => void): Promise<Delivery | undefined> {
    while (this.#state === 'working') {
      const wait = this.#mayBegin ? this.#deps.yielder.pause() : this.changed();
      const delivery = wait === undefined ? this.begin() : await wait;
      if (delivery === undefined) continue;
      if (work === undefined) return delivery;
      work(delivery);
    }
    return undefined;
  }

  /** Like `next`, but undefined if no job may begin now, or if the next one is too large. */
  begin(maxBytes?: number): Delivery | undefined {
    while (this.#mayBegin) {
      if (maxBytes !== undefined && this.#arrived.peek()!.contentBytes > maxBytes) break;
      const delivery = this.#arrived.shift()!;
      if (!delivery.isHeld) continue;
      // A job that goes back does not count as served.
      delivery.holder?.began(++this.#startedJobs);
      delivery.hasBegun = true;
      delivery.beganMs = this.#deps.env.clock.monotonicMs();
      delivery.slot = this.#running.add(delivery);
      this.#prefetch.began();
      return delivery;
    }
    return undefined;
  }

  /** Whether it runs in this worker. `close` also meets the jobs of others. */
  #runs(delivery: Delivery): boolean {
    return this.#running.at(delivery.slot) === delivery;
  }

  get #mayBegin(): boolean {
    return this.#arrived.size > 0 && this.#running.size < this.#concurrency;
  }

  /** The size of the jobs that have not begun. */
  get waitingBytes(): number {
    let sum = 0;
    for (const { contentBytes } of this.#arrived) sum += contentBytes;
    return sum;
  }

  setConcurrency(concurrency: number): void {
    this.#concurrency = concurrency;
    this.#flushSoon();
  }

  /** Sends an outcome, unless the job has one. Only the first call for a job counts. */
  finish(delivery: Delivery, type: number, reason?: unknown): void {
    if (!this.#runs(delivery)) return;
    this.#running.remove(delivery.slot);
    delivery.isOver = true;
    delivery.acknowledge(type, reason);
    this.#prefetch.finished(this.#running.size + this.#arrived.size === 0);
    this.#wake?.();
    this.#flushSoon();
    const { given } = delivery;
    // The delivery lives on until it is confirmed.
    delivery.given = undefined;
    if (given !== undefined && type === AcknowledgeType.retry && !delivery.isAborted)
      this.#onError?.(reason, delivery, given);
  }

  /**
   * Begins no more jobs, and leaves when those that run have finished. It does not wait for its
   * caller.
   */
  close(timeoutMs: number): void {
    for (const scope of currentScopes() as Delivery[]) this.#abort(scope);
    this.stop();
    if (this.#state === 'finishing')
      this.#limit ??= this.#deps.env.timers.after(timeoutMs, () => this.#abortRunning());
  }

  /** Begins no more jobs, and leaves when those that run have ended. */
  stop(): void {
    if (this.#state !== 'working') return;
    this.#state = 'finishing';
    const sinceMs = this.#deps.env.clock.monotonicMs() - CRASH_MS;
    for (const each of this.#running)
      if (each.crash && each.crash.atMs < sinceMs) each.crash = undefined;
    this.#releaseArrived(Number.POSITIVE_INFINITY);
    for (const each of this.#waitingSuspects.splice(0)) each.acknowledge(AcknowledgeType.release);
    this.#wake?.();
    this.#flushSoon();
  }

  /** Stops waiting for jobs and confirmations. */
  giveUp(): void {
    this.#abortRunning();
    this.#flush();
    if (this.#state === 'closed') return;
    // The last message leaves in this turn.
    this.#limit?.cancel();
    this.#limit = this.#deps.env.timers.after(TICK_MS, () => this.#abandonStreams());
  }

  /** Resolves when a job may begin, or the worker stops. Only the last caller is woken. */
  changed(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  /** A retry that reached its broker after a test's skip would wait for its whole backoff. */
  #outcomesStored(): SkipCondition {
    const { streams, claims } = this.#leaders;
    const unconfirmed = (): Delivery[] =>
      [...streams.all, claims]
        .flatMap(({ deliveries }) => [...deliveries])
        .filter(({ outcome, isEnded }) => outcome !== undefined && !isEnded);
    const awaited = new Set(unconfirmed());
    return () => {
      const delivery = unconfirmed().find((each) => awaited.has(each));
      return delivery && `the outcome of ${delivery.name} is not stored`;
    };
  }

  #onJobs(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) {
      delivery.arrivedTick = this.#ticks;
      if (this.#state !== 'working') delivery.acknowledge(AcknowledgeType.release);
      else if (delivery.job.suspect) this.#onSuspect(delivery);
      else this.#arrived.push(delivery);
    }
    this.#wake?.();
    this.#flushSoon();
  }

  #onSuspect(delivery: Delivery): void {
    this.#maxSuspects = delivery.job.maxSuspects;
    if (this.#suspects.admit(delivery)) this.#waitingSuspects.push(delivery);
    else delivery.acknowledge(AcknowledgeType.release);
  }

  /** If the application now closes the worker, that is not an ordinary deploy for these jobs. */
  #blame(error: unknown): void {
    if (this.#state !== 'working') return;
    const scopes = currentScopes().filter(({ isOver }) => !isOver);
    const crash = { error, atMs: this.#deps.env.clock.monotonicMs() };
    for (const delivery of this.#running)
      if (scopes.length === 0 || scopes.includes(delivery)) delivery.crash = crash;
  }

  #onLost(deliveries: readonly Delivery[], why: string): void {
    const begun = deliveries.filter(({ hasBegun }) => hasBegun);
    const count = begun.filter(({ type }) => type !== AcknowledgeType.release).length;
    for (const delivery of deliveries) delivery.lost(why);
    if (count > 0)
      this.#deps.logger.warn({ count, why }, 'a worker has lost jobs, which may run again');
    this.#flushSoon();
  }

  #onTick(): void {
    const passedMs = this.#tickMs;
    const { streams, claims } = this.#leaders;
    this.#prefetch.update();
    claims.tick();
    this.#tickIn(this.#restMs);
    this.#endOverdue();
    // Each broker may fill all the capacity. What cannot begin here soon may begin elsewhere.
    const free = this.#concurrency - this.#running.size;
    // A handler that only computes never runs at a tick, however slow it is.
    this.#releaseArrived(this.#ticks, free > 0 ? free + this.#prefetch.jobs : 0);
    const late = this.#waitingSuspects.filter(({ arrivedTick }) => arrivedTick < this.#ticks);
    for (const suspect of this.#waitingSuspects.splice(0, late.length)) {
      suspect.arrivedTick = this.#ticks;
      this.#arrived.push(suspect);
      this.#wake?.();
    }
    this.#ticks++;
    this.#flush();
    streams.tick(passedMs);
    for (const stream of streams.all) stream.tick(passedMs, this.#deps.env.clock.monotonicMs());
  }

  /** A worker without jobs only sends heartbeats. */
  get #restMs(): number {
    const { streams, claims } = this.#leaders;
    const hasWork = this.#jobCount + this.#prefetch.jobs > 0 || this.#maxSuspects !== undefined;
    if (hasWork || streams.all.length === 0 || !claims.isEmpty) return TICK_MS;
    return Math.max(TICK_MS, Math.floor(Math.min(...streams.all.map(({ restMs }) => restMs))));
  }

  #tickIn(ms: number): void {
    this.#tick.cancel();
    this.#tickMs = ms;
    this.#tick = this.#deps.env.timers.after(ms, () => this.#onTick());
  }

  get #jobCount(): number {
    return this.#running.size + this.#arrived.size + this.#waitingSuspects.length;
  }

  #endOverdue(): void {
    const overdueMs = this.#deps.env.clock.monotonicMs() - this.#timeoutMs;
    for (const delivery of this.#running) {
      if (delivery.beganMs > overdueMs) continue;
      const message = `${delivery.name} was not finished within ${this.#timeoutMs} ms`;
      const error = new VarveError('REQUEST_TIMED_OUT', message);
      delivery.acknowledge(AcknowledgeType.retry, message);
      this.finish(delivery, AcknowledgeType.retry, error);
      delivery.abort(error);
    }
  }

  #releaseArrived(beforeTick: number, keptJobs = 0): void {
    while (this.#arrived.size > keptJobs && this.#arrived.peek()!.arrivedTick < beforeTick)
      this.#arrived.shift()!.acknowledge(AcknowledgeType.release);
  }

  #abortRunning(): void {
    for (const delivery of this.#running) this.#abort(delivery);
  }

  /** A job that has no outcome yet goes to another worker. */
  #abort(delivery: Delivery): void {
    if (!this.#runs(delivery)) return;
    const { isHeld, crash } = delivery;
    if (crash !== undefined) {
      const reason = `the worker has closed after an uncaught error: ${errorText(crash.error)}`;
      delivery.acknowledge(AcknowledgeType.retry, reason, undefined, 'crashed');
    }
    this.finish(delivery, AcknowledgeType.release);
    if (isHeld) delivery.abort(closedError('queue'));
  }

  #abandonStreams(): void {
    this.#leaders.abandon(CLOSED);
    this.#flushSoon();
  }

  #flush(): void {
    if (this.#state === 'closed') return;
    const streams = this.#leaders.streams.all;
    const free = this.#concurrency + this.#prefetch.jobs - this.#jobCount;
    const freeCapacity = this.#state === 'working' ? Math.max(0, free) : 0;
    const capacities = shareCapacity(streams, freeCapacity, this.#asksOneBroker);
    if (this.#maxSuspects !== undefined && this.#suspects.hasCapacity(this.#maxSuspects))
      this.#maxSuspects = undefined;
    for (const [at, stream] of streams.entries())
      stream.flush(capacities[at]!, this.#prefetch.batchSize, this.#maxSuspects !== undefined);
    if (this.#tickMs > TICK_MS && this.#tickMs > this.#restMs) this.#tickIn(TICK_MS);
    if (this.#state === 'finishing' && this.#running.size === 0) {
      this.#state = 'leaving';
      this.#limit?.cancel();
      this.#limit = this.#deps.env.timers.after(CONFIRM_TIMEOUT_MS, () => this.#abandonStreams());
    }
    // Until its outcomes are stored, it may have to take them to a new leader.
    if (this.#state !== 'leaving' || this.#leaders.claims.hasOutcomes) return;
    if (streams.some(({ hasJobs }) => hasJobs)) return;
    this.#leaders.stop(CLOSED);
    for (const stream of streams) stream.leave();
    if (streams.length > 0) return;
    this.#state = 'closed';
    this.#unwatch?.();
    this.#unlisten?.();
    this.#limit?.cancel();
    this.#tick.cancel();
    this.#closed.resolve();
  }
}
