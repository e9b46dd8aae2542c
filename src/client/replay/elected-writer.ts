import { delay, orAbort } from '../../base/env/abortable.ts';
import { runCommitting } from '../../base/env/async-scopes.ts';
import { orNothing } from '../admin/briefly.ts';
import type { NamedProjectionOptions } from '../api/projection.ts';
import type { Checkpoint } from '../api/replay.ts';
import type { Serialization } from '../api/serialization.ts';
import { argumentError, VarveError } from '../errors.ts';
import type { Election } from '../group/election.ts';
import { text, wholeNumber } from '../options.ts';
import { checkpointsOf } from './checkpoints.ts';
import { type AnyReplay, DatabaseFeed, type WriterDeps } from './database-feed.ts';
import { checkDroppedTopics } from './dropped-topics.ts';
import { Fenced, FencedStore, isMistake, type Stored, Unreachable } from './fenced-store.ts';
import { LagReport, reportUnread } from './lag-report.ts';
import { type ProjectionDeps, withVersion } from './projection.ts';
import { MissedTombstones } from './replay.ts';
import { untilRewound } from './rewind-watch.ts';
import { watchSharedDatabase } from './shared-database.ts';
import { StoredProgress } from './stored-progress.ts';
import { withCauses } from './wrapped-errors.ts';
import { type Batch, NO_RECORDS, Retry, reportRefusal, WriteRetries } from './write-retries.ts';

export type NamedOptions = NamedProjectionOptions<unknown, Serialization, Serialization>;

const RIVAL_POLL_MS = 1_000;
const WAITING = 'the projection waits for its database';

/**
 * Writes for a database projection, while it is elected. The election only avoids wasted work:
 * the compare-and-set in each transaction is what keeps a record from counting twice.
 */
export class ElectedWriter {
  readonly #options: NamedOptions;
  readonly #deps: WriterDeps & ProjectionDeps;
  readonly #sessionTimeoutMs: number;
  readonly #store: FencedStore<unknown>;
  readonly #progress: StoredProgress;
  readonly #lag: LagReport;
  readonly #retries: WriteRetries;
  readonly #end = new AbortController();
  /** Aborts when the projection ends, for whatever reason. */
  readonly #ended: AbortSignal;
  #election: Election | undefined;
  /** Set while this instance follows the topics. */
  #term: AbortSignal | undefined;
  #isStoreChecked = false;
  /** When this instance found the database down, or last made way for that. */
  #outageSinceMs: number | undefined;
  #hasResigned = false;
  /** The group was seen with offsets. Nobody can delete it while it has members. */
  #hasOffsets = false;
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
    this.#lag = new LagReport(deps.timers, (offsets) => this.#election?.report(offsets));
    this.#retries = new WriteRetries(sessionTimeoutMs);
    this.#ended = AbortSignal.any([deps.stopped, this.#end.signal, signal ?? []].flat());
    this.#progress = new StoredProgress(
      { load: () => this.#store.load(), loadInUse: () => this.#loadInUse() },
      { version, sessionTimeoutMs },
      this.#ended,
      deps,
    );
  }

  get isActive(): boolean {
    return this.#term?.aborted === false;
  }

  /** Resolves after `stopped` has aborted, and the last write has ended. */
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

  /** There is a new wait. */
  settle(): void {
    this.#progress.settle();
  }

  /** Leaves the election, although a write may still run. */
  async release(): Promise<void> {
    this.#end.abort();
    this.#lag.pause();
    await this.#election?.leave();
  }

  /** A wrong option, topic or database fails a standby now, and not when it has to take over. */
  async #start(): Promise<Election> {
    await using replay = this.#deps.open('earliest', () => undefined);
    const places = await orAbort(replay.lastPlaces(), this.#ended);
    while (!(await this.#tryStore())) {
      await orNothing(reportUnread(this.#deps.admin, this.#group, this.#deps.topics, this.#ended));
      await this.#backOff(this.#ended);
    }
    const election = this.#join();
    this.#progress.begin(places);
    this.#lag.begin(places);
    watchSharedDatabase({
      ...this.#deps,
      group: this.#group,
      signal: this.#ended,
      load: () => this.#store.load(),
      isTrusted: () => this.#progress.isTrustedStandby,
      fail: (error) => this.#end.abort(error),
    });
    return election;
  }

  /** False after a transient error. */
  async #tryStore(): Promise<boolean> {
    const { logger, clock } = this.#deps;
    let stored: Stored | undefined;
    try {
      stored = await this.#store.load();
      await this.#store.checkComparison(stored);
    } catch (err) {
      if (!(err instanceof Unreachable)) throw err;
      if (stored === undefined || this.#store.hasEverBegun) {
        if (!this.#store.isTransient(err)) throw err.cause;
        if (this.#retries.shouldWarn(clock.monotonicMs())) logger.warn({ err }, WAITING);
        return false;
      }
      // In SQLite, the active instance may just have the only lock.
      if (!this.#store.isTransient(err))
        logger.warn({ err }, 'the store cannot begin a transaction; that fails an active instance');
    }
    return true;
  }

  #backOff(signal: AbortSignal): Promise<void> {
    return delay(this.#retries.nextBackoffMs(this.#deps.random), this.#deps.timers, signal);
  }

  /** A consumer group of the same name must not lose partitions to the projection. */
  get #group(): string {
    return `${this.#options.name}.projection`;
  }

  #join(): Election {
    const { topics, requestTimeoutMs } = this.#deps;
    this.#ended.throwIfAborted();
    this.#election = this.#deps.election({
      group: this.#group,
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
    try {
      const stored = await this.#attempt(() => this.#store.load());
      // An instance that was frozen before the load must not clear the rows of a newer version.
      await orAbort(election.confirm(), term);
      if (term.aborted) return;
      if (await this.#standBack(election, stored, term)) return;
      await this.#follow(stored, await orAbort(this.#wasRetired(stored), term), term);
    } catch (error) {
      // The two reasons differ if the term was lost before the projection ended.
      if ([term, this.#ended].some(({ aborted, reason }) => aborted && error === reason)) return;
      if (!(error instanceof Retry) && !elected.aborted && !isPassing(error)) throw error;
      await this.#noteFailure(error instanceof Retry ? error : new Retry(error, NO_RECORDS), term);
      await this.#backOff(term).catch(() => {});
    } finally {
      this.#term = undefined;
      this.#progress.poll();
      this.#lag.pause();
    }
  }

  /** @throws what the store has failed with, if it has never worked */
  async #noteFailure({ cause: err, logFields }: Retry, term: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    const nowMs = clock.monotonicMs();
    const isTransient = this.#store.isTransient(err);
    if (!isTransient && !(err instanceof Unreachable))
      return logger.warn(
        logFields,
        'the projection goes on from the stored checkpoint, or stands by',
      );
    if (this.#ended.aborted) return;
    if (!isTransient && !this.#store.hasEverBegun) throw (err as Unreachable).cause;
    if (this.#retries.shouldWarn(nowMs)) logger.warn(logFields, WAITING);
    this.#outageSinceMs ??= nowMs;
    if (nowMs - this.#outageSinceMs < this.#sessionTimeoutMs) return;
    this.#outageSinceMs = nowMs;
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
    if (checkpoint === undefined || this.#canResume(checkpoint)) return false;
    const { topic } = checkpoint;
    const hasRival = (): Promise<boolean> => orAbort(election.hasMemberFor(topic), term);
    if (topic === topics[0] || !(await hasRival())) return false;
    logger.warn(
      { topic },
      'an instance with another first topic has the rows; this one stands by until that has ended',
    );
    do await delay(RIVAL_POLL_MS, timers, term);
    while (await hasRival());
    return true;
  }

  /** False if the rows are from other code, or from a topic that this instance does not read. */
  #canResume(checkpoint: Checkpoint): boolean {
    const isRead = checkpointsOf(checkpoint).every(({ topic }) =>
      this.#deps.topics.includes(topic),
    );
    return isRead && checkpoint.version === this.#options.version;
  }

  /**
   * Whoever has deleted the group may have dropped the tables, and left the checkpoint. One that
   * was copied from another name, or stored by 0.5.0, does not prove that there was a group. A group
   * also goes with its topics, and then the rows may be all that is left.
   */
  async #wasRetired({ checkpoint }: Stored): Promise<boolean> {
    if (this.#hasOffsets || Object(checkpoint).group !== this.#group) return false;
    if (!this.#canResume(checkpoint!)) return false;
    const group = await this.#deps.admin
      .describeGroup(this.#group, { signal: this.#ended })
      .catch((error: unknown) => {
        if (!VarveError.is(error) || error.code !== 'GROUP_ID_NOT_FOUND') throw error;
      });
    this.#hasOffsets ||=
      group?.hasHiddenOffsets ?? group?.partitions.some(({ offset }) => offset >= 0) ?? false;
    if (this.#hasOffsets) return false;
    for (const { topic, topicId } of checkpointsOf(checkpoint!)) {
      const present = await this.#deps.admin.describeTopic(topic, { signal: this.#ended });
      if (present.topicId !== topicId) return false;
    }
    return true;
  }

  /** For a standby, a retired projection has no checkpoint until its rebuild has begun. */
  async #loadInUse(): Promise<Stored> {
    const hadOffsets = this.#hasOffsets;
    const stored = await this.#store.load();
    if (await this.#wasRetired(stored)) return { ...stored, checkpoint: undefined };
    // The rebuild may have begun after that load.
    return this.#hasOffsets === hadOffsets ? stored : await this.#store.load();
  }

  async #follow(loaded: Stored, wasRetired: boolean, term: AbortSignal): Promise<void> {
    let stored = loaded;
    let isCommitting = false;
    // Rows without a checkpoint would count twice.
    let mustClear = stored.checkpoint === undefined || !this.#canResume(stored.checkpoint);
    if (mustClear && stored.checkpoint && stored.checkpoint.version === this.#options.version) {
      await checkDroppedTopics(this.#deps.admin, stored.checkpoint, this.#deps.topics);
      this.#deps.logger.warn(
        {},
        'the rows are from a topic that this instance does not read, so it rebuilds them',
      );
    }
    if (wasRetired) {
      this.#deps.logger.warn(
        {},
        'the group of the projection was deleted, so it rebuilds its rows',
      );
      mustClear = true;
    }
    const write = async (batch: Batch, replay: AnyReplay): Promise<void> => {
      // The old rows stay until the log has given records in their place, or has none.
      if (mustClear && batch.records.length === 0 && !replay.isLive) return;
      // Standbys trust the stored checkpoint, so it never passes a tombstone that was missed.
      const isWhole = await orAbort(replay.confirmTombstones(), term).catch(() => false);
      if (!isWhole || term.aborted) return;
      const checkpoint = { ...withVersion(replay.checkpoint(), this.#options), group: this.#group };
      if (batch.records.length === 0 && !mustClear && JSON.stringify(checkpoint) === stored.text)
        return;
      isCommitting = true;
      stored = await this.#commit(stored, checkpoint, mustClear, batch);
      isCommitting = false;
      mustClear = false;
      this.#retries.committed(this.#lastWriteMs);
      this.#outageSinceMs = undefined;
      this.#reached(stored.checkpoint);
    };
    this.#term = term;
    // Offsets in the group would make the next instance trust the old checkpoint.
    if (wasRetired) this.#progress.committed(undefined);
    else this.#reached(mustClear ? undefined : stored.checkpoint);
    if (!this.#isStoreChecked) await this.#attempt(() => this.#store.check(stored));
    this.#isStoreChecked = true;
    const over = new AbortController();
    const signal = AbortSignal.any([term, over.signal]);
    untilRewound({
      timers: this.#deps.timers,
      signal,
      load: () => this.#store.load(),
      own: () => (isCommitting ? undefined : stored),
    }).then(
      () => over.abort(),
      () => {},
    );
    while (!signal.aborted) {
      const from = mustClear ? undefined : stored.checkpoint;
      try {
        await new DatabaseFeed(this.#deps.open, from, this.#retries, write).run(signal);
      } catch (err) {
        if (!(err instanceof MissedTombstones)) {
          over.abort();
          throw err;
        }
        this.#deps.logger.warn({ err }, 'the projection rebuilds its state');
        mustClear = true;
      }
    }
    if (!term.aborted) throw new Fenced();
  }

  #reached(checkpoint: Checkpoint | undefined): void {
    this.#progress.committed(checkpoint);
    this.#lag.committed(checkpoint);
  }

  async #commit(from: Stored, to: Checkpoint, mustClear: boolean, batch: Batch): Promise<Stored> {
    const options = this.#options;
    const { clock, logger } = this.#deps;
    const startMs = clock.monotonicMs();
    /** The records are not to blame for a failure before `write`. */
    let blamed = NO_RECORDS;
    const commit = (write: (records: never, tx: unknown) => unknown): Promise<Stored> => {
      const work = async (tx: unknown): Promise<void> => {
        if (mustClear) await options.clear(tx);
        blamed = batch;
        // A copy, as the function may sort or empty its list.
        if (batch.records.length > 0) await write([...batch.records] as never, tx);
      };
      return this.#attempt(
        () => this.#store.commit(from, to, work),
        () => blamed,
      );
    };
    const fail = (error: unknown): never => {
      if (!(error instanceof Retry)) reportRefusal(error, blamed, logger);
      throw error;
    };
    try {
      return await commit((records, tx) => options.write(records, tx));
    } catch (err) {
      if (err instanceof Retry || isMistake(err) || this.#term!.aborted) throw err;
      // A closed client, producer or view would fail all later records too.
      if (withCauses(err).some(isClosed)) throw err;
      if (options.onRefused === undefined || blamed.records.length === 0) return fail(err);
      return await commit((records, tx) => options.onRefused!(records, err, tx)).catch(fail);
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

  /** @throws `Retry`, or the error itself if no retry follows */
  async #attempt<T>(transaction: () => Promise<T>, blamed = (): Batch => NO_RECORDS): Promise<T> {
    const { clock, timers } = this.#deps;
    const startMs = clock.monotonicMs();
    let watch: AbortController | undefined;
    const timer = timers.after(2 * Math.max(this.#sessionTimeoutMs, this.#lastWriteMs), () => {
      watch = new AbortController();
      void this.#watchCall(watch.signal);
    });
    try {
      return await runCommitting(transaction);
    } catch (error) {
      const tookMs = clock.monotonicMs() - startMs;
      const isTransient = isPassing(error) || this.#store.isTransient(error);
      const isExcused = isTransient || tookMs >= this.#sessionTimeoutMs;
      // Only a second try could tell a deadlock from a bug, and none follows the end.
      if (!isExcused && (isMistake(error) || this.#ended.aborted)) throw error;
      throw this.#retries.failed(blamed(), tookMs, isTransient)
        ? new Retry(error, blamed())
        : error;
    } finally {
      timer.cancel();
      watch?.abort();
    }
  }
}

const isClosed = (error: unknown): boolean => VarveError.is(error) && error.code === 'CLOSED';

/** An outage of brokers or of the database must not end one instance after the other as they take over. */
const isPassing = (error: unknown): boolean =>
  error instanceof Fenced ||
  error instanceof Unreachable ||
  (VarveError.is(error) && error.retriable && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION');
