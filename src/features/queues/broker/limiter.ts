import type { Timer } from '../../../base/env/ports.ts';
import { afterOrSkip } from '../../../base/env/test-time.ts';
import { controlsOf, type QueueImage } from '../../../core/metadata/queues.ts';
import { ALLOWANCE_MS, type QueueLimits } from '../rules/allowances.ts';
import type { QueueDeps } from './queue-deps.ts';
import { QueueRetrier } from './queue-retrier.ts';

/** How many `jobs` wait, the `count` of them that workers would take now, and their top priority. */
export interface Wanted {
  readonly count: number;
  readonly jobs: number;
  readonly priority: number;
}

/** The queue on this broker, as its limiter sees it. */
export interface Limited {
  queue(): QueueImage;
  /** The partitions that are open. */
  partitions(): readonly { readonly running: number }[];
  /** With those that rest. */
  loadedCount(): number;
  wanted(): Wanted;
  wake(): void;
}

/** Holds one broker to its share of the rate and the concurrency of a queue. */
export class Limiter {
  readonly #limited: Limited;
  readonly #deps: QueueDeps;
  readonly #ending = new AbortController();
  readonly #retrier: QueueRetrier;
  readonly #incarnation: number;
  #serial = 0;
  #tokens = 0;
  #slots = 0;
  #expiresMs = 0;
  #begun = 0;
  /** Tokens of released jobs. They go back to the coordinator, which allows no burst of them. */
  #refunds = 0;
  #hasHandedOver = false;
  /** What the coordinator believes may run here. Undefined if it must be told in any case. */
  #toldSlots: number | undefined;
  #toldWanted = 0;
  /** Whether the coordinator has given all the tokens that were asked for. */
  #wasServed = true;
  #pause: Timer | undefined;
  #isAsking = false;

  constructor(limited: Limited, deps: QueueDeps) {
    this.#limited = limited;
    this.#deps = deps;
    this.#incarnation = deps.random.uint32();
    this.#retrier = new QueueRetrier('its limits cannot be checked', deps, this.#ending.signal);
  }

  get obstacle(): string {
    return this.#retrier.obstacle;
  }

  /** How many jobs may begin now. */
  get freeCapacity(): number {
    const { rateJobs, concurrency } = this.#limits;
    if (this.#deps.clock.monotonicMs() > this.#expiresMs) return 0;
    const free = concurrency > 0 ? this.#slots - this.#running : Number.POSITIVE_INFINITY;
    return Math.max(0, rateJobs > 0 ? Math.min(this.#tokens, free) : free);
  }

  began(count: number): void {
    if (this.#limits.rateJobs > 0) this.#tokens -= count;
    this.#begun += count;
  }

  /** Nothing has begun, so the next job takes the token. Late requests would use up all. */
  skipped(): void {
    if (this.#limits.rateJobs > 0) this.#tokens++;
  }

  /** A worker has given a job back. */
  released(): void {
    if (this.#limits.rateJobs > 0) this.#refunds++;
  }

  /** A partition has left. Its running jobs go on, so their slots are not free. */
  handOver(running: number): void {
    this.#hasHandedOver ||= running > 0;
    this.#slots = Math.max(0, this.#slots - running);
    this.tellAgain();
  }

  /** The limits, the partitions or the coordinator have changed. */
  tellAgain(): void {
    this.#toldSlots = undefined;
    this.update();
  }

  /** Asks the coordinator if that is of use now. */
  update(): void {
    if (this.#isAsking || this.#ending.signal.aborted) return;
    const wanted = this.#limited.wanted();
    const { count } = wanted;
    const hasFreed = this.#held < (this.#toldSlots ?? Number.POSITIVE_INFINITY);
    const isHungry =
      count > 0 && this.freeCapacity === 0 && (this.#wasServed || this.#toldWanted === 0);
    const isInUse =
      count > 0 || this.#tokens + this.#refunds + this.#slots > 0 || this.#toldWanted > 0;
    if (hasFreed || isHungry || (isInUse && this.#pause === undefined))
      this.#deps.background('ask for the limits of a queue', this.#ask(wanted));
  }

  end(): void {
    this.#ending.abort();
    this.#pause?.cancel();
  }

  get #running(): number {
    return this.#limited.partitions().reduce((sum, { running }) => sum + running, 0);
  }

  get #limits(): QueueLimits {
    return controlsOf(this.#limited.queue());
  }

  get #held(): number {
    return this.#limits.concurrency > 0 ? Math.max(this.#running, this.#slots) : 0;
  }

  async #ask({ count, jobs, priority }: Wanted): Promise<void> {
    const { clock, nodeId } = this.#deps;
    const { queueId, name } = this.#limited.queue();
    const [begun, hasHandedOver] = [this.#begun, this.#hasHandedOver];
    // Workers have capacity for few quick jobs at a time, and a call for each few would slow them
    // down.
    const wanted = Math.min(jobs, Math.max(count, 2 * begun));
    const demand = {
      nodeId,
      incarnation: this.#incarnation,
      serial: ++this.#serial,
      partitions: this.#limited.loadedCount(),
      running: this.#running,
      slots: this.#slots,
      wanted,
      priority,
      begun,
      unused: this.#tokens + this.#refunds,
      hasHandedOver,
    };
    const askedMs = clock.monotonicMs();
    this.#isAsking = true;
    this.#pause?.cancel();
    this.#toldSlots = this.#held;
    [this.#tokens, this.#begun, this.#toldWanted] = [0, 0, wanted];
    [this.#refunds, this.#hasHandedOver] = [0, false];
    try {
      const coordinator = await this.#deps.coordinatorOf(queueId);
      const { tokens, slots, waitMs } = await coordinator.allowJobs({ queueId, name, ...demand });
      if (this.#ending.signal.aborted) return;
      this.#retrier.succeeded();
      this.#tokens += tokens;
      // These slots may count on jobs of a partition that has left meanwhile.
      this.#slots = this.#hasHandedOver ? 0 : slots;
      this.#expiresMs = askedMs + ALLOWANCE_MS;
      // `tellAgain` may have come meanwhile.
      if (this.#toldSlots !== undefined) this.#toldSlots = Math.max(this.#toldSlots, this.#held);
      const { rateJobs, concurrency } = this.#limits;
      this.#wasServed =
        (rateJobs === 0 || tokens >= wanted) &&
        (concurrency === 0 || slots >= demand.running + wanted);
      this.#pause = afterOrSkip(this.#deps, waitMs, () => {
        this.#pause = undefined;
        this.update();
      });
    } catch (error) {
      this.#toldSlots = undefined;
      this.#hasHandedOver ||= hasHandedOver;
      await this.#retrier.failed(error);
    } finally {
      this.#isAsking = false;
    }
    this.#limited.wake();
  }
}
