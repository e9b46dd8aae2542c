import type { AsyncScope } from '../../../base/env/async-scopes.ts';
import { type Backoff, backoffMs } from '../../../base/env/backoff.ts';
import type { Handler } from '../../api/group.ts';
import type { AnyRecord, ClientEnv } from '../../client-env.ts';
import type { EventLoopYielder } from '../../consumer/event-loop-yielder.ts';
import type { Failure } from '../../consumer/pull-iterator.ts';
import type { RecordDecoder } from '../../consumer/record-decoder.ts';
import { every } from '../../every.ts';
import type { ClientLogger } from '../../warnings.ts';
import type { GroupDriver, View } from '../group-driver.ts';
import { HandlerCall } from './handler-call.ts';
import { HandlerPool, type Outcome, placeOfRecord } from './handler-pool.ts';
import { ItemQueue, type ItemQueueDeps } from './item-queue.ts';
import { ItemReader, readAgain } from './item-reader.ts';
import type { RunItem } from './partition-items.ts';
import { ReadPacer } from './read-pacer.ts';
import type { RunSettings } from './run-options.ts';
import { StallWatch } from './stall-watch.ts';

const TICK_MS = 1_000;
const RETRY_BACKOFF: Backoff = { firstMs: 100, maxMs: 30_000 };

export interface RecordRunnerDeps extends Partial<Pick<ItemQueueDeps, 'mayStart'>> {
  readonly env: ClientEnv;
  readonly driver: GroupDriver;
  readonly decoder: RecordDecoder<unknown, unknown>;
  readonly yielder: EventLoopYielder;
  readonly logger: ClientLogger;
}

/**
 * `run`: works on many records of a member at a time, in the order that was asked for. Records go
 * from the `ItemReader` through the `ItemQueue` to the `HandlerPool`.
 */
export class RecordRunner implements View {
  readonly kind = 'concurrent';
  readonly #settings: RunSettings;
  readonly #deps: RecordRunnerDeps;
  readonly #driver: GroupDriver;
  readonly #queue: ItemQueue;
  readonly #handlers: HandlerPool;
  readonly #pacer: ReadPacer;
  #recalls = 0;
  #failure: Failure | undefined;
  #isEnded = false;

  constructor(settings: RunSettings, handler: Handler<AnyRecord>, deps: RecordRunnerDeps) {
    const { driver, env, logger, mayStart } = deps;
    const { fetching, session, closeTimeoutMs } = driver.settings;
    const onFailed = (error: unknown): void => {
      this.#failure ??= { error };
      this.#wake();
    };
    this.#settings = settings;
    this.#deps = deps;
    this.#driver = driver;
    this.#pacer = new ReadPacer(settings.concurrency, env.timers, () => this.#wake());
    this.#queue = new ItemQueue(settings, {
      maxBytes: fetching.prefetchBytes,
      partitionCount: () => driver.state.held.all.length,
      storesGaps: () => driver.commits.storesGaps,
      mayStart,
      unblock: (held) => driver.fetcher.unblock(held),
      onFailed,
    });
    const traced = env.tracing?.handler(handler, session.group) ?? handler;
    this.#handlers = new HandlerPool(settings, traced, {
      env,
      logger,
      group: session.group,
      closeTimeoutMs,
      readAgain: (item) => readAgain(item, deps.decoder),
      onEnded: (call, outcome) => this.#ended(call, outcome),
      onFailed,
    });
  }

  async run(): Promise<void> {
    const { env, decoder, logger } = this.#deps;
    const { fetcher, settings } = this.#driver;
    const source = this.#driver.open(this);
    const queue = this.#queue;
    const stalls = new StallWatch(fetcher, logger, settings.session.group);
    const stopTicks = every(env.timers, TICK_MS, () => {
      this.#handlers.tick(TICK_MS);
      if (!this.#isOver) stalls.tick(queue.partitions, this.#handlers.hasFreeSlot);
      this.review();
    });
    const { buffer } = fetcher;
    await this.#work(new ItemReader(this.#settings, { source, buffer, decoder, queue }));
    await this.#handlersEnded();
    this.#isEnded = true;
    stopTicks();
    queue.close();
    try {
      if (this.#failure === undefined) this.#driver.throwIfFailed();
    } catch (error) {
      this.#failure = { error };
    }
    source.end(this.#failure);
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** Must be called when `mayStart` may have another answer. */
  review(): void {
    if (this.#isEnded) return;
    this.#queue.review();
    this.#wake();
  }

  onChange(): void {
    const { recalls } = this.#driver.state;
    if (recalls !== this.#recalls) this.review();
    this.#recalls = recalls;
  }

  onClosedBy(scopes: readonly AsyncScope[]): void {
    for (const call of this.#handlers.running)
      if (scopes.includes(call)) this.#driver.state.abandon(call);
  }

  onAbort(reason: unknown, which: 'all' | 'lost'): void {
    for (const call of this.#handlers.running) {
      if (which === 'lost' && !call.held.isLost) continue;
      call.isGivenUp = true;
      call.controller.abort(reason);
    }
  }

  get #isOver(): boolean {
    return this.#failure !== undefined || this.#driver.isInterrupted;
  }

  /** `run` has one wait, which new records and changes of the member end, too. */
  #wake(): void {
    this.#driver.fetcher.buffer.wake();
  }

  async #work(reader: ItemReader): Promise<void> {
    const { buffer } = this.#driver.fetcher;
    while (!this.#isOver) {
      let wait = this.#deps.yielder.pause();
      if (wait === undefined) {
        const hasRead = this.#pacer.read(reader);
        if (this.#isOver || this.#startItem() || hasRead) continue;
        this.#pacer.idle();
        wait = buffer.whenWoken();
      }
      await wait;
      this.#driver.checkSession();
    }
  }

  /** False if no handler is free, or no item ready. */
  #startItem(): boolean {
    const item = this.#handlers.hasFreeSlot ? this.#queue.take() : undefined;
    if (item === undefined) return false;
    const retries = item.partition.held.retries.get(item.offset);
    const leftMs = retries === undefined ? 0 : retries.dueMs - this.#deps.env.clock.monotonicMs();
    const call = new HandlerCall(item, (retries?.count ?? 0) + 1);
    // The record was read again during its backoff.
    if (leftMs > 0) this.#postpone(item, leftMs);
    else if (this.#driver.state.beginWork(call)) void this.#handlers.run(call);
    else this.#queue.remove(item);
    return true;
  }

  #postpone(item: RunItem, ms: number): void {
    this.#queue.suspend(item);
    item.retryTimer = this.#deps.env.timers.after(ms, () => {
      this.#queue.setReady(item);
      this.#wake();
    });
  }

  #ended(call: HandlerCall, outcome: Outcome): void {
    const { item, held, attempt } = call;
    const { clock, random } = this.#deps.env;
    this.#pacer.handlerEnded();
    // Recalled items leave first, or this one would be taken for one of them.
    this.onChange();
    const ms = outcome === 'retry' ? backoffMs(RETRY_BACKOFF, attempt - 1, random) : 0;
    if (outcome === 'retry')
      held.retries.set(item.offset, { count: attempt, dueMs: clock.monotonicMs() + ms });
    else if (attempt > 1 && outcome === 'finished') held.retries.delete(item.offset);
    if (outcome === 'retry' && this.#driver.state.suspendWork(call)) this.#postpone(item, ms);
    else {
      this.#driver.state.endWork(call, outcome === 'finished');
      this.#queue.remove(item);
      // The member may wait for this work to give up the partition.
      if (outcome !== 'finished' || held.isPaused) this.#driver.update();
    }
    this.#wake();
  }

  /** A handler that hangs must not hide the error with which `run` is about to end. */
  async #handlersEnded(): Promise<void> {
    const { state, fetcher, settings } = this.#driver;
    const { running } = this.#handlers;
    let warning: { cancel(): void } | undefined;
    while (running.size > 0 && !state.hasStoppedWaiting) {
      const failure = this.#failure ?? state.failure;
      if (failure !== undefined)
        warning ??= this.#deps.env.timers.after(settings.closeTimeoutMs, () => {
          const waitsFor = [...running].slice(0, 3).map(({ record }) => placeOfRecord(record));
          this.#deps.logger.warn(
            { err: failure.error, group: settings.session.group, waitsFor },
            '`run` has failed and begins no more records, but still waits for other handlers',
          );
        });
      await fetcher.buffer.whenWoken();
    }
    warning?.cancel();
  }
}
