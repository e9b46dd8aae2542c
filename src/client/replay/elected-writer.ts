import { delay, orAbort } from '../../env/abortable.ts';
import type { NamedProjectionOptions } from '../api/projection.ts';
import type { Checkpoint } from '../api/replay.ts';
import type { Serialization } from '../api/serialization.ts';
import type { AnyRecord } from '../client-env.ts';
import { argumentError, VarveError } from '../errors.ts';
import type { Election } from '../group/election.ts';
import { text, wholeNumber } from '../options.ts';
import {
  type AnyReplay,
  DatabaseFeed,
  type DatabaseWriter,
  type WriterDeps,
} from './database-feed.ts';
import { Fenced, FencedStore, type Stored, Unreachable } from './fenced-store.ts';
import { type ProjectionDeps, withVersion } from './projection.ts';
import { MissedTombstones } from './replay.ts';
import { StoredProgress } from './stored-progress.ts';

export type NamedOptions = NamedProjectionOptions<unknown, Serialization, Serialization>;

const RETRY_MS = 200;
const RIVAL_POLL_MS = 1_000;
const WARN_AGAIN_MS = 60_000;

/**
 * Writes for a projection with a name, while it is elected. The election only avoids wasted work:
 * the compare-and-set in each transaction is what keeps a record from counting twice.
 */
export class ElectedWriter implements DatabaseWriter {
  readonly #options: NamedOptions;
  readonly #deps: WriterDeps & ProjectionDeps;
  readonly #sessionTimeoutMs: number;
  readonly #store: FencedStore<unknown>;
  readonly #progress: StoredProgress;
  readonly #end = new AbortController();
  /** Aborts when the projection ends, for whatever reason. */
  readonly #ended: AbortSignal;
  #election: Election | undefined;
  /** Set while this instance follows the topics. */
  #term: AbortSignal | undefined;
  #isStoreChecked = false;
  /** The last transaction may have failed only because the database has ended it. */
  #wasOverdue = false;
  /** The last transaction has failed for the first time. */
  #mayRepeat = false;
  #hasFailed = false;
  /** When this instance found the database down or last made way for that, and when it warned. */
  #outage: { sinceMs: number; warnedMs: number } | undefined;
  #hasResigned = false;
  /**
   * How long the last write took, also one that failed. The next may take twice as long: a successor
   * can end a slow write, and no instance would ever finish it.
   */
  #lastWriteMs = 0;

  constructor(options: NamedOptions, deps: WriterDeps & ProjectionDeps) {
    const { name, store, version, sessionTimeoutMs = 5_000, signal } = options;
    if (text('name', name) === '')
      throw argumentError('option `name` is empty; give the name that all instances share');
    // Two such names would share a group and a checkpoint.
    if (!name.isWellFormed())
      throw argumentError('option `name` has half a surrogate pair; give valid Unicode');
    const bounds = { min: 1, max: 2 ** 31 - 1 };
    this.#sessionTimeoutMs = wholeNumber('sessionTimeoutMs', sessionTimeoutMs, bounds);
    this.#options = options;
    this.#deps = deps;
    this.#store = new FencedStore(store, name, sessionTimeoutMs);
    this.#ended = AbortSignal.any([deps.stopped, this.#end.signal, signal ?? []].flat());
    this.#progress = new StoredProgress(
      this.#store,
      { version, sessionTimeoutMs },
      this.#ended,
      deps,
    );
  }

  get isActive(): boolean {
    return this.#term?.aborted === false;
  }

  async run(): Promise<void> {
    try {
      let election = await this.#start();
      for (;;) {
        await this.#serve(election, await election.elected(this.#ended));
        if (!this.#hasResigned) continue;
        this.#hasResigned = false;
        await election.leave();
        election = this.#join();
      }
    } catch (error) {
      if (!this.#deps.stopped.aborted || error !== this.#ended.reason) throw error;
    } finally {
      await this.release();
    }
  }

  settle(): void {
    this.#progress.settle();
  }

  async release(): Promise<void> {
    this.#end.abort();
    await this.#election?.leave();
  }

  /** A wrong option, topic or database fails a standby now, and not when it has to take over. */
  async #start(): Promise<Election> {
    const { open, logger } = this.#deps;
    await using replay = open('earliest', () => undefined);
    const places = await orAbort(replay.lastPlaces(), this.#ended);
    let stored: Stored | undefined;
    try {
      stored = await this.#store.load();
      await this.#store.checkComparison(stored);
    } catch (err) {
      if (!(err instanceof Unreachable)) throw err;
      if (stored === undefined || this.#store.hasEverBegun) throw err.cause;
      // In SQLite, the active instance may just have the only lock.
      logger.warn({ err }, 'the store cannot begin a transaction; that fails an active instance');
    }
    const election = this.#join();
    this.#progress.begin(places);
    return election;
  }

  #join(): Election {
    const { topics, requestTimeoutMs } = this.#deps;
    this.#ended.throwIfAborted();
    this.#election = this.#deps.election({
      // A consumer group of the same name must not lose partitions to the projection.
      group: `${this.#options.name}.projection`,
      topic: topics[0]!,
      version: this.#options.version,
      sessionTimeoutMs: this.#sessionTimeoutMs,
      requestTimeoutMs: this.#options.requestTimeoutMs ?? requestTimeoutMs,
    });
    return this.#election;
  }

  /** Works until the term ends, or until a failure after which it may try again. */
  async #serve(election: Election, elected: AbortSignal): Promise<void> {
    const term = AbortSignal.any([elected, this.#ended]);
    const { logger, timers } = this.#deps;
    this.#wasOverdue = false;
    this.#mayRepeat = false;
    try {
      const stored = await this.#timed(() => this.#store.load());
      // An instance that was frozen before the load must not clear the rows of a newer version.
      await orAbort(election.confirm(), term);
      if (term.aborted) return;
      if (await this.#standBack(election, stored, term)) return;
      await this.#follow(stored, term);
    } catch (err) {
      // The two reasons differ if the term was lost before the projection ended.
      if (term.aborted && err === term.reason) return;
      if (this.#ended.aborted && (err === this.#ended.reason || err instanceof Unreachable)) return;
      // Only a second try could tell a deadlock from a bug, and none follows the end.
      const willRepeat = this.#mayRepeat && !this.#ended.aborted;
      if (!elected.aborted && !this.#wasOverdue && !willRepeat && !isPassing(err)) throw err;
      if (err instanceof Unreachable) await this.#noteOutage(err, term);
      else logger.warn({ err }, 'the projection goes on from the stored checkpoint, or stands by');
      await delay(RETRY_MS, timers, term).catch(() => {});
    } finally {
      this.#term = undefined;
      this.#progress.poll();
    }
  }

  /** @throws what the store has failed with, if it has never worked */
  async #noteOutage(err: Unreachable, term: AbortSignal): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs();
    if (!this.#store.hasEverBegun) throw err.cause;
    if (this.#outage === undefined || nowMs - this.#outage.warnedMs > WARN_AGAIN_MS) {
      this.#outage = { sinceMs: this.#outage?.sinceMs ?? nowMs, warnedMs: nowMs };
      this.#deps.logger.warn({ err }, 'the projection waits for its database');
    }
    if (nowMs - this.#outage.sinceMs < this.#sessionTimeoutMs) return;
    this.#outage.sinceMs = nowMs;
    await this.#makeWay(term);
  }

  /**
   * Another instance may reach the database. This one joins again when its call has ended. It makes
   * way for no other version, which would clear the rows.
   */
  async #makeWay(signal: AbortSignal): Promise<void> {
    const mayLeave = await orAbort(this.#election!.hasOnlyEquals(), signal).catch(() => false);
    if (!mayLeave || signal.aborted) return;
    this.#hasResigned = true;
    void this.#election!.leave();
  }

  /**
   * The group elects one instance for each first topic, and two versions would clear each other's
   * rows for ever. So the one that has built the rows goes first. True if this one has waited.
   */
  async #standBack(
    election: Election,
    { checkpoint }: Stored,
    term: AbortSignal,
  ): Promise<boolean> {
    const { topics, logger, timers } = this.#deps;
    if (checkpoint === undefined || checkpoint.version === this.#options.version) return false;
    const { topic } = checkpoint;
    const hasRival = (): Promise<boolean> => orAbort(election.hasMemberFor(topic), term);
    if (topic === topics[0] || !(await hasRival())) return false;
    logger.warn(
      { topic },
      'an instance with another `version` and another first topic has the rows; this one stands by until that has ended',
    );
    do await delay(RIVAL_POLL_MS, timers, term);
    while (await hasRival());
    return true;
  }

  async #follow(loaded: Stored, term: AbortSignal): Promise<void> {
    const { version } = this.#options;
    let stored = loaded;
    // Rows without a checkpoint would count twice.
    let mustClear = stored.checkpoint === undefined || stored.checkpoint.version !== version;
    const write = async (records: readonly AnyRecord[], replay: AnyReplay): Promise<void> => {
      // Standbys trust the stored checkpoint, so it never passes a tombstone that was missed.
      const isWhole = await orAbort(replay.confirmTombstones(), term).catch(() => false);
      if (!isWhole || term.aborted) return;
      const checkpoint = withVersion(replay.checkpoint(), this.#options);
      if (records.length === 0 && !mustClear && JSON.stringify(checkpoint) === stored.text) return;
      stored = await this.#commit(stored, checkpoint, mustClear, records);
      mustClear = false;
      this.#hasFailed = false;
      this.#outage = undefined;
      this.#progress.committed(stored.checkpoint);
    };
    this.#term = term;
    this.#progress.committed(mustClear ? undefined : stored.checkpoint);
    if (!this.#isStoreChecked) await this.#timed(() => this.#store.check(stored));
    this.#isStoreChecked = true;
    while (!term.aborted) {
      const from = mustClear ? undefined : stored.checkpoint;
      try {
        await new DatabaseFeed(this.#deps.open, from, write).run(term);
      } catch (err) {
        if (!(err instanceof MissedTombstones)) throw err;
        this.#deps.logger.warn({ err }, 'the projection rebuilds its state');
        mustClear = true;
      }
    }
  }

  async #commit(
    from: Stored,
    to: Checkpoint,
    mustClear: boolean,
    records: readonly AnyRecord[],
  ): Promise<Stored> {
    const work = async (tx: unknown): Promise<void> => {
      if (mustClear) await this.#options.clear(tx);
      if (records.length > 0) await this.#options.write(records as never, tx);
    };
    const { clock } = this.#deps;
    const startMs = clock.monotonicMs();
    try {
      return await this.#timed(() => this.#store.commit(from, to, work));
    } finally {
      this.#lastWriteMs = clock.monotonicMs() - startMs;
    }
  }

  /** A call that takes long may hang on its connection. */
  async #watchCall(answered: AbortSignal): Promise<void> {
    const { timers, logger } = this.#deps;
    logger.warn(
      {},
      'a transaction takes long; it is slow, waits for a lock, or has lost its database',
    );
    while (!answered.aborted && !this.#hasResigned && !this.#ended.aborted) {
      await this.#makeWay(answered);
      await delay(this.#sessionTimeoutMs, timers, answered).catch(() => {});
    }
  }

  async #timed<T>(transaction: () => Promise<T>): Promise<T> {
    const { clock, timers } = this.#deps;
    const startMs = clock.monotonicMs();
    let watch: AbortController | undefined;
    const timer = timers.after(2 * Math.max(this.#sessionTimeoutMs, this.#lastWriteMs), () => {
      watch = new AbortController();
      void this.#watchCall(watch.signal);
    });
    try {
      return await transaction();
    } catch (error) {
      // One lost connection or deadlock looks like a bug of `write`, but does not come again.
      this.#mayRepeat = !this.#hasFailed && !VarveError.is(error);
      this.#wasOverdue = clock.monotonicMs() - startMs >= this.#sessionTimeoutMs;
      this.#hasFailed ||= !this.#wasOverdue && !isPassing(error);
      throw error;
    } finally {
      timer.cancel();
      watch?.abort();
    }
  }
}

/** An outage of brokers or of the database must not end one instance after the other as they take over. */
const isPassing = (error: unknown): boolean =>
  error instanceof Fenced ||
  error instanceof Unreachable ||
  (VarveError.is(error) && error.retriable && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION');
