import { currentScopes } from '../../env/async-scopes.ts';
import type { Timer } from '../../env/ports.ts';
import { AcknowledgeType } from '../../rpc/api/queue-service.ts';
import { closedError, VarveError } from '../errors.ts';
import { Fifo } from '../fifo.ts';
import type { Delivery } from './delivery.ts';
import { LeaderStreams, type WorkerParts } from './leader-streams.ts';
import { Prefetch } from './prefetch.ts';
import { HEARTBEATS_PER_LOCK } from './work-stream.ts';

const TICK_MS = 100;
/** A worker without jobs only sends heartbeats. */
const IDLE_TICK_MS = 1_000;
/** How long a closing worker waits for its last confirmations. */
const CONFIRM_TIMEOUT_MS = 5_000;

export interface WorkLimits {
  readonly concurrency: number;
  /** It is checked at each tick, as a timer for each job would cost a tenth of a quick one. */
  readonly timeoutMs: number;
}

/** Takes jobs from the brokers of a queue, as many as its program can begin soon. */
export class Worker {
  /** Resolves when the worker has left. */
  readonly closed: Promise<void>;
  /** Why the worker has ended by itself. */
  failure: { readonly error: unknown } | undefined;
  #concurrency: number;
  readonly #timeoutMs: number;
  readonly #parts: WorkerParts;
  readonly #leaders: LeaderStreams;
  readonly #prefetch: Prefetch;
  readonly #arrived = new Fifo<Delivery>();
  readonly #running = new Set<Delivery>();
  readonly #closed = Promise.withResolvers<void>();
  /** The only job of this worker that may have killed other workers. */
  #suspect: Delivery | undefined;
  /** It begins a tick late, so that the brokers have taken back the other suspects by then. */
  #waitingSuspect: Delivery | undefined;
  #tick: Timer;
  #tickMs = TICK_MS;
  #ticks = 0;
  #isFlushDue = false;
  #wake: (() => void) | undefined;
  #state: 'working' | 'finishing' | 'leaving' = 'working';
  #limit: Timer | undefined;

  constructor(queue: string, { concurrency, timeoutMs }: WorkLimits, parts: WorkerParts) {
    this.closed = this.#closed.promise;
    this.#concurrency = concurrency;
    this.#timeoutMs = timeoutMs;
    this.#parts = parts;
    this.#prefetch = new Prefetch(parts.env.clock);
    this.#tick = parts.env.timers.after(TICK_MS, () => this.#onTick());
    this.#leaders = new LeaderStreams(queue, parts, {
      onJobs: (deliveries) => this.#onJobs(deliveries),
      onLost: (deliveries, why) => this.#onLost(deliveries, why),
      onAcknowledged: () => this.#flushSoon(),
      onChange: () => this.#flushSoon(),
      onFailed: (error) => {
        this.failure ??= { error };
        this.close(0);
      },
    });
  }

  /**
   * The next job that may begin, which counts as running until `finish`. Undefined once the worker
   * closes.
   */
  async next(): Promise<Delivery | undefined> {
    while (this.#state === 'working') {
      const wait = this.#mayBegin ? this.#parts.pacer.pause() : this.changed();
      const delivery = wait === undefined ? this.begin() : await wait;
      if (delivery !== undefined) return delivery;
    }
    return undefined;
  }

  /** Like `next`, but undefined if no job may begin now. */
  begin(): Delivery | undefined {
    while (this.#mayBegin) {
      const delivery = this.#arrived.shift()!;
      if (!delivery.isHeld) continue;
      delivery.beganMs = this.#parts.env.clock.monotonicMs();
      this.#running.add(delivery);
      this.#prefetch.began();
      return delivery;
    }
    return undefined;
  }

  get #mayBegin(): boolean {
    return this.#arrived.size > 0 && this.#running.size < this.#concurrency;
  }

  /** The size of the values of the jobs that have not begun. */
  get waitingBytes(): number {
    let sum = 0;
    for (const { job } of this.#arrived) sum += job.record.value?.length ?? 0;
    return sum;
  }

  setConcurrency(concurrency: number): void {
    this.#concurrency = concurrency;
    this.#flushSoon();
  }

  /** Sends an outcome, unless the job has one. Only the first call for a job counts. */
  finish(delivery: Delivery, type: number, reason?: unknown): void {
    if (!this.#running.delete(delivery)) return;
    delivery.isOver = true;
    delivery.acknowledge(type, reason);
    this.#prefetch.finished(this.#running.size + this.#arrived.size === 0);
    this.#wake?.();
    this.#flushSoon();
  }

  /**
   * Begins no more jobs, and leaves when those that run have finished. It does not wait for its
   * caller.
   */
  close(timeoutMs: number): void {
    for (const scope of currentScopes() as Delivery[]) this.#abort(scope);
    this.stop();
    if (this.#state === 'finishing')
      this.#limit ??= this.#parts.env.timers.after(timeoutMs, () => this.#abortRunning());
  }

  /** Begins no more jobs, and leaves when those that run have ended. */
  stop(): void {
    if (this.#state !== 'working') return;
    this.#state = 'finishing';
    this.#leaders.stop();
    this.#releaseArrived(Number.POSITIVE_INFINITY);
    this.#waitingSuspect?.acknowledge(AcknowledgeType.release);
    this.#wake?.();
    this.#flushSoon();
  }

  /** Stops waiting for jobs and confirmations. */
  giveUp(): void {
    this.#abortRunning();
    this.#flush();
    // The last message leaves in this turn.
    this.#limit?.cancel();
    this.#limit = this.#parts.env.timers.after(TICK_MS, () => this.abandonStreams());
  }

  /** Resolves when a job may begin, or the worker stops. Only the last caller is woken. */
  changed(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  #onJobs(deliveries: readonly Delivery[]): void {
    if (this.#tickMs > TICK_MS) this.#tickIn(TICK_MS);
    for (const delivery of deliveries) {
      delivery.arrivedTick = this.#ticks;
      if (!delivery.job.suspect) this.#arrived.push(delivery);
      else if (this.#suspect?.isHeld) delivery.acknowledge(AcknowledgeType.release);
      else this.#suspect = this.#waitingSuspect = delivery;
    }
    if (this.#state !== 'working') this.#releaseArrived(Number.POSITIVE_INFINITY);
    this.#wake?.();
    this.#flushSoon();
  }

  #onLost(deliveries: readonly Delivery[], why: string): void {
    const begun = deliveries.filter((each) => each.isOver || this.#running.has(each));
    const count = begun.filter(({ type }) => type !== AcknowledgeType.release).length;
    for (const delivery of deliveries) delivery.lost(why);
    if (count > 0)
      this.#parts.logger.warn({ count, why }, 'a worker has lost jobs, which may run again');
    this.#flushSoon();
  }

  #onTick(): void {
    const passedMs = this.#tickMs;
    const { streams, lockMs } = this.#leaders;
    this.#prefetch.update();
    const isIdle = streams.size > 0 && this.#jobCount + this.#prefetch.jobs === 0;
    const idleMs = Math.min(IDLE_TICK_MS, Math.floor(lockMs / HEARTBEATS_PER_LOCK));
    this.#tickIn(isIdle ? Math.max(TICK_MS, idleMs) : TICK_MS);
    this.#endOverdue();
    // Each broker may fill all the room. What cannot begin here soon may begin elsewhere.
    if (this.#running.size >= this.#concurrency) this.#releaseArrived(this.#ticks);
    if (this.#waitingSuspect !== undefined && this.#waitingSuspect.arrivedTick < this.#ticks) {
      this.#waitingSuspect.arrivedTick = this.#ticks;
      this.#arrived.push(this.#waitingSuspect);
      this.#waitingSuspect = undefined;
      this.#wake?.();
    }
    this.#ticks++;
    this.#flush();
    for (const stream of streams)
      stream.tick(passedMs, this.#parts.env.clock.monotonicMs(), lockMs);
  }

  #tickIn(ms: number): void {
    this.#tick.cancel();
    this.#tickMs = ms;
    this.#tick = this.#parts.env.timers.after(ms, () => this.#onTick());
  }

  get #jobCount(): number {
    return this.#running.size + this.#arrived.size + (this.#waitingSuspect ? 1 : 0);
  }

  #endOverdue(): void {
    const overdueMs = this.#parts.env.clock.monotonicMs() - this.#timeoutMs;
    for (const delivery of this.#running) {
      if (delivery.beganMs > overdueMs) return;
      const message = `${delivery.name} was not finished within ${this.#timeoutMs} ms`;
      this.finish(delivery, AcknowledgeType.retry, message);
      delivery.abort(new VarveError('REQUEST_TIMED_OUT', message));
    }
  }

  #releaseArrived(beforeTick: number): void {
    while ((this.#arrived.peek()?.arrivedTick ?? beforeTick) < beforeTick)
      this.#arrived.shift()!.acknowledge(AcknowledgeType.release);
  }

  #abortRunning(): void {
    for (const delivery of this.#running) this.#abort(delivery);
  }

  /** A job that has no outcome yet goes to another worker. */
  #abort(delivery: Delivery): void {
    if (!this.#running.has(delivery)) return;
    const { isHeld } = delivery;
    this.finish(delivery, AcknowledgeType.release);
    if (isHeld) delivery.abort(closedError('queue'));
  }

  /** Breaks the streams, as the death of a worker does. */
  abandonStreams(): void {
    for (const stream of this.#leaders.streams) stream.abandon('the worker has closed');
  }

  #flushSoon(): void {
    if (!this.#isFlushDue) this.#parts.env.timers.nextTurn(() => this.#flush());
    this.#isFlushDue = true;
  }

  #flush(): void {
    this.#isFlushDue = false;
    const { streams } = this.#leaders;
    const room = Math.max(0, this.#concurrency + this.#prefetch.jobs - this.#jobCount);
    for (const stream of streams)
      stream.flush(this.#state === 'working' ? room : 0, this.#suspect?.isHeld === true);
    if (this.#state === 'finishing' && this.#running.size === 0) {
      this.#state = 'leaving';
      for (const stream of streams) stream.leave();
      this.#limit?.cancel();
      this.#limit = this.#parts.env.timers.after(CONFIRM_TIMEOUT_MS, () => this.abandonStreams());
    }
    if (this.#state !== 'leaving' || streams.size > 0) return;
    this.#limit?.cancel();
    this.#tick.cancel();
    this.#closed.resolve();
  }
}
