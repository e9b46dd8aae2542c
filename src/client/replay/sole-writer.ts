import { delay } from '../../env/abortable.ts';
import { runCommitting } from '../../env/async-scopes.ts';
import type { DatabaseProjectionOptions } from '../api/projection.ts';
import type { Checkpoint } from '../api/replay.ts';
import type { Serialization } from '../api/serialization.ts';
import { argumentError } from '../errors.ts';
import {
  type AnyReplay,
  DatabaseFeed,
  type DatabaseWriter,
  type WriterDeps,
} from './database-feed.ts';
import { type ProjectionDeps, withVersion } from './projection.ts';
import { MissedTombstones, offsetIn } from './replay.ts';
import { isNetworkError, isOutage, isTransientDatabaseError } from './transient-errors.ts';
import { type Batch, NO_RECORDS, Retry, reportRefusal, WriteRetries } from './write-retries.ts';

export type SoleOptions = DatabaseProjectionOptions<Serialization, Serialization>;

/** Writes for a projection without a name, whose application stores the checkpoint itself. */
export class SoleWriter implements DatabaseWriter {
  readonly isActive = true;
  readonly #options: SoleOptions;
  readonly #deps: WriterDeps & ProjectionDeps;
  readonly #retries = new WriteRetries();
  #replay: AnyReplay | undefined;
  /** How far the database is. */
  #written: Checkpoint | undefined;
  #isCaughtUp = false;
  #hasWorked = false;

  constructor(options: SoleOptions, deps: WriterDeps & ProjectionDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  async run(): Promise<void> {
    const { stopped, clock, timers, random, logger } = this.#deps;
    const { signal } = this.#options;
    const ended = AbortSignal.any([stopped, signal ?? []].flat());
    while (!stopped.aborted) {
      try {
        return await this.#follow();
      } catch (error) {
        if (!(error instanceof Retry)) throw error;
        if (this.#retries.shouldWarn(clock.monotonicMs()))
          logger.warn(error.logFields, 'the projection retries from the stored checkpoint');
        await delay(this.#retries.nextBackoffMs(random), timers, ended).catch(() => {});
        signal?.throwIfAborted();
      }
    }
  }

  /**
   * Retries only on request. A retry calls `load` again, and nothing here could fence a `load` that
   * returns the checkpoint from the program's start.
   */
  async #attempt<T>(call: () => T | Promise<T>, batch = NO_RECORDS): Promise<T> {
    try {
      const result = await runCommitting(call);
      this.#hasWorked = true;
      return result;
    } catch (error) {
      const { retry = false } = this.#options;
      const isTransient =
        isTransientDatabaseError(error) ||
        (this.#hasWorked ? isOutage(error) : isNetworkError(error)) ||
        (typeof retry === 'function' && retry(error) === true);
      const mayRetry = retry !== false && (isTransient || !this.#deps.stopped.aborted);
      if (mayRetry && this.#retries.failed(batch, 0, isTransient)) throw new Retry(error, batch);
      const advice = retry
        ? 'fix `write`'
        : '`retry: true` outlasts transient errors, and finds a refused event';
      reportRefusal(error, batch, advice, this.#deps.logger);
      throw error;
    }
  }

  async #follow(): Promise<void> {
    const { load, clear, version } = this.#options;
    const { open, stopped } = this.#deps;
    let from = (await this.#attempt(load)) ?? undefined;
    if (from !== undefined && !Array.isArray(from.offsets))
      throw argumentError('`load` must return the checkpoint that `write` got, or undefined');
    for (let mustClear = from !== undefined && from.version !== version; !stopped.aborted; ) {
      if (mustClear) {
        from = undefined;
        this.#written = undefined;
        await this.#attempt(clear);
        if (stopped.aborted) return;
      }
      const feed = new DatabaseFeed(open, from, this.#retries, (batch, replay) =>
        this.#write(batch, replay),
      );
      this.#replay = feed.replay;
      try {
        return await feed.run(stopped);
      } catch (err) {
        if (!(err instanceof MissedTombstones)) throw err;
        this.#deps.logger.warn({ err }, 'the projection rebuilds its state');
        mustClear = true;
      }
    }
  }

  settle(): void {
    if (this.#replay !== undefined)
      this.#deps.waits.settle(this.#replay, (place) => offsetIn(this.#written, place));
  }

  async #write(batch: Batch, replay: AnyReplay): Promise<void> {
    const { isLive } = replay;
    const checkpoint = withVersion(replay.checkpoint(), this.#options);
    if (batch.records.length > 0) {
      await this.#attempt(
        () => this.#options.write([...batch.records] as never, checkpoint),
        batch,
      );
      this.#retries.committed(0);
    }
    this.#written = checkpoint;
    this.settle();
    if (!isLive || this.#isCaughtUp || !(await replay.checkTombstones())) return;
    this.#isCaughtUp = true;
    this.#deps.onCaughtUp();
  }
}
