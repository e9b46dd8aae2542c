import type { Timer, Timers } from '../../base/env/ports.ts';
import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { nameList } from '../../base/model/name-list.ts';
import type { Admin } from '../api/admin.ts';
import type { OffsetSpec, PartitionOffset } from '../api/admin-records.ts';
import type { CallOptions, CloseOptions } from '../api/calls.ts';
import type { ConsumerOptions, SeekTarget, StartPosition } from '../api/consumer.ts';
import type { ConsumerRecord, RecordPlace } from '../api/records.ts';
import type * as api from '../api/replay.ts';
import type { Checkpoint, ReplayOptions } from '../api/replay.ts';
import type { Serialization } from '../api/serialization.ts';
import type { AtomicWrite, BeforeAppend } from '../consumer/append-puller.ts';
import { type Consumer, type ConsumerDeps, positionOf } from '../consumer/consumer.ts';
import { deletedSince } from '../consumer/offset-lookup.ts';
import { ReaderTable } from '../consumer/partition-reader.ts';
import { argumentError, closedError, VarveError } from '../errors.ts';
import { loopGuard } from '../loop-guard.ts';
import { oneOf, topicName } from '../options.ts';
import { quietResolvers } from '../quiet-resolvers.ts';
import type { ClientLogger } from '../warnings.ts';
import { checkOrigin, isCheckpoint } from './checkpoints.ts';
import { offsetsAt } from './positions.ts';
import { checkpointIn, ReplayRange } from './replay-range.ts';
import { TombstoneWatch } from './tombstone-watch.ts';

/** The names of one topic or several. */
export function topicsOf(given: string | readonly string[]): string[] {
  const topics = Array.isArray(given) && given.length > 0 ? given : [given];
  return [...new Set(topics.map(topicName))];
}

export interface LastPlace extends RecordPlace {
  readonly topicId: string;
}

/** What a replay knows of one of its topics. The lists go by partition. */
interface Track {
  readonly topic: string;
  readonly topicId: string;
  readonly isStore: boolean;
  /** The ends that were seen at the start. */
  readonly ends: readonly number[];
  /** What the watch of the tombstones begins with. */
  readonly seenAtStart: readonly number[];
  readonly watches: TombstoneWatch[];
}

/** The part of a consumer that a replay uses. */
type Reading<K, V> = Pick<Consumer, 'position' | 'seek' | 'stop' | 'close' | 'done'> & {
  guardedLoop(cutShort: () => void): AsyncIterator<ConsumerRecord<K, V>, undefined>;
  atomicWrites(
    stores: ReadonlySet<string>,
    before?: BeforeAppend,
  ): AsyncIterator<AtomicWrite<K, V>, undefined>;
};

export interface ReplayDeps<K, V> {
  readonly admin: Admin;
  readonly logger: ClientLogger;
  readonly timers: Timers;
  /** Makes the consumer below the replay. */
  readonly consume: (
    options: ConsumerOptions<Serialization, Serialization>,
    hooks: Required<
      Pick<ConsumerDeps, 'readers' | 'timesOf' | 'onWaiting' | 'onFailed' | 'onClosed'>
    > &
      Pick<ConsumerDeps, 'endOf'>,
  ) => Reading<K, V>;
  /** Missed tombstones end the loop with `MissedTombstones`, whatever `onIncomplete` says. */
  readonly needsTombstones: boolean;
  /** Called when the loop has processed all records at hand. The loop waits for its promise. */
  readonly onWaiting?: (() => Promise<void> | undefined) | undefined;
}

/** Compaction has dropped tombstones before the replay has read them. */
export class MissedTombstones extends VarveError {
  constructor(partition: string) {
    super(
      'INCOMPLETE_REPLAY',
      `compaction has dropped tombstones of ${partition} that were not read within delete.retention.ms, so deleted keys would stay; replay it from earliest into an empty state`,
    );
  }
}

/** Checks for the end after this many records, even if the buffer never runs empty. */
const RECORDS_PER_CHECK = 256;
/** Longer than the cluster takes to replace a leader that is cut off. */
const CONFIRMATION_MS = 5_000;
const TOMBSTONE_CHECK_MS = 60_000;
const TOMBSTONE_RETRY_MS = 500;
const WAYS_OUT =
  "retention.ms=-1 and retention.bytes=-1 keep all records of a topic, and `onIncomplete: 'warn'` (--on-incomplete warn) accepts what is left";
const EXPIRY_WARNING = `a replay or rebuild from the first record will fail once retention has deleted that; ${WAYS_OUT}`;

/** Reads the history of topics, and tracks a checkpoint from which to resume. */
export class Replay<K, V> implements api.Replay<K, V> {
  readonly #topics: readonly string[];
  readonly #range: ReplayRange;
  readonly #maySkip: boolean;
  readonly #mustBeWhole: boolean;
  readonly #deps: ReplayDeps<K, V>;
  readonly #callOptions: CallOptions;
  readonly #isolation: 'read_uncommitted' | 'read_committed';
  readonly #consumer: Reading<K, V>;
  readonly #readers = new ReaderTable();
  readonly #done = quietResolvers<void>();
  readonly #stopped = Promise.withResolvers<void>();
  #caughtUp = quietResolvers<Checkpoint>();
  #hasFailed = false;
  #start: Promise<void> | undefined;
  #isLive = false;
  #isClosed = false;
  /** Empty until the replay has begun. */
  #tracks: readonly Track[] = [];
  #recordsUntilCheck = RECORDS_PER_CHECK;
  #checkTimer: Timer | undefined;
  /** Whether the leaders have answered the last check of tombstones. */
  #wasAnswered = true;
  #lastCheck = Promise.resolve(true);
  /** Ends the loop with the error that a background check has found. */
  readonly #interruption = new AbortController();

  /** `Client.replay` makes replays. */
  constructor(
    topics: string | readonly string[],
    options: ReplayOptions<Serialization, Serialization>,
    deps: ReplayDeps<K, V>,
  ) {
    if (Object(options).topics !== undefined)
      throw argumentError('a replay has no `topics`; name them in its first argument');
    const maySkip = (options.onOutOfRange ?? 'error') !== 'error';
    const {
      from = 'earliest',
      until,
      onIncomplete = maySkip ? 'warn' : 'fail',
      ...others
    } = options;
    this.#topics = topicsOf(topics);
    this.#range = new ReplayRange(from, until);
    this.#maySkip = maySkip;
    this.#mustBeWhole = oneOf('onIncomplete', onIncomplete, ['warn', 'fail']) === 'fail';
    if (this.#mustBeWhole && maySkip) {
      throw argumentError(
        "`onOutOfRange` would pass records that `onIncomplete: 'fail'` needs; leave one out",
      );
    }
    this.#deps = deps;
    this.#callOptions = options.signal === undefined ? {} : { signal: options.signal };
    this.#isolation = options.isolation ?? 'read_committed';
    const signal = AbortSignal.any([this.#interruption.signal, options.signal ?? []].flat());
    this.#consumer = deps.consume(
      {
        ...others,
        ...(until !== undefined && { until: 'end' }),
        signal,
        topics: this.#topics,
        from: isCheckpoint(from) ? 'earliest' : from,
      },
      {
        readers: this.#readers,
        timesOf: (place) => this.#range.timesOf(place),
        endOf: this.#range.endOf,
        onWaiting: () => {
          this.#checkCaughtUp();
          return deps.onWaiting?.();
        },
        onFailed: (error) => this.#failed(error),
        onClosed: () => this.#closed(),
      },
    );
    this.#consumer.done.then(() => {
      // A consumer with an end stops there, and does not wait.
      if (!this.#isClosed) this.#checkCaughtUp();
      this.#done.resolve();
    }, this.#done.reject);
  }

  get caughtUp(): Promise<Checkpoint> {
    return this.#caughtUp.promise;
  }

  get isLive(): boolean {
    return this.#isLive;
  }

  checkpoint(): Checkpoint {
    if (!this.hasBegun)
      throw argumentError('the replay has not begun; make a checkpoint from its first record on');
    const [first, ...others] = this.#tracks.map((track) => this.#checkpointOf(track));
    return others.length === 0 ? first! : { ...first!, others };
  }

  get hasBegun(): boolean {
    return (
      this.#tracks.length > 0 &&
      this.#tracks.every((track) => this.#positions(track).length >= track.ends.length)
    );
  }

  position(partition: TopicPartition): number | undefined {
    return this.#tracks.length === 0 ? undefined : this.#consumer.position(partition);
  }

  async seek(target: SeekTarget): Promise<void> {
    await this.#started();
    if (this.#topics.includes(target.topic))
      await this.#checkTime(target.topic, [target.partition], positionOf(target));
    await this.#consumer.seek(target);
    this.#readers.get(target.topic, target.partition)!.times = this.#range.timesAfterSeek;
  }

  checkTombstones(): Promise<boolean> {
    this.#lastCheck = this.#lastCheck.then(() => this.#check());
    return this.#lastCheck;
  }

  async confirmTombstones(): Promise<boolean> {
    while (await this.checkTombstones()) {
      if (this.#wasAnswered || this.#isClosed) return this.#wasAnswered;
      await new Promise<void>((resolve) =>
        this.#deps.timers.after(TOMBSTONE_RETRY_MS, resolve).unref(),
      );
    }
    return false;
  }

  [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord<K, V>, undefined> {
    const cutShort = loopGuard();
    return this.#loop(() => this.#consumer.guardedLoop(cutShort));
  }

  /** The loop of a projection, whose checkpoints never stand within an append. */
  atomicWrites(before?: BeforeAppend): AsyncIterable<AtomicWrite<K, V>> {
    const open = (): AsyncIterator<AtomicWrite<K, V>, undefined> => {
      const stores = this.#tracks.filter(({ isStore }) => isStore).map(({ topic }) => topic);
      return this.#consumer.atomicWrites(new Set(stores), before);
    };
    return { [Symbol.asyncIterator]: () => this.#loop(open) };
  }

  /** The last offset that each partition has now. It reads no record. */
  async lastPlaces(): Promise<LastPlace[]> {
    const places: LastPlace[] = [];
    for (const topic of this.#topics) {
      const { topicId, partitions } = await this.#deps.admin.describeTopic(
        topic,
        this.#callOptions,
      );
      const ends = await this.#findEnds(topic, [...partitions.keys()]);
      for (const [partition, end] of ends.entries())
        places.push({ topic, topicId, partition, offset: end - 1 });
    }
    return places;
  }

  #loop<T>(open: () => AsyncIterator<T, undefined>): AsyncIterator<T, undefined> {
    // The loop before has failed, and this one may yet catch up.
    if (this.#hasFailed && !this.#isLive && !this.#isClosed) this.#caughtUp = quietResolvers();
    this.#hasFailed = false;
    let records: AsyncIterator<T, undefined> | undefined;
    const begin = async (): Promise<IteratorResult<T, undefined>> => {
      await Promise.race([this.#started(), this.#stopped.promise]).catch((error: unknown) => {
        this.#failed(error);
        throw error;
      });
      records = open();
      return await records.next();
    };
    return {
      // Hot path: no promise beside that of the consumer.
      next: () => {
        if (records === undefined) return begin();
        if (--this.#recordsUntilCheck <= 0) this.#checkCaughtUp();
        return records.next();
      },
      return: async () => (await records?.return?.()) ?? { done: true, value: undefined },
    };
  }

  get done(): Promise<void> {
    return this.#done.promise;
  }

  stop(): void {
    this.#consumer.stop();
    this.#closed();
  }

  close(options?: CloseOptions): Promise<void> {
    return this.#consumer.close(options);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #failed(error: unknown): void {
    this.#hasFailed = true;
    this.#done.reject(error);
    this.#caughtUp.reject(error);
  }

  #closed(): void {
    this.#isClosed = true;
    this.#stopped.resolve();
    this.#checkTimer?.cancel();
    this.#caughtUp.reject(closedError('replay'));
  }

  #started(): Promise<void> {
    this.#start ??= this.#begin().catch((error: unknown) => {
      // The next loop tries again.
      this.#start = undefined;
      throw error;
    });
    return this.#start;
  }

  async #begin(): Promise<void> {
    this.#range.checkTopics(this.#topics);
    const tracks: Track[] = [];
    for (const topic of this.#topics) tracks.push(await this.#beginTopic(topic));
    this.#tracks = tracks;
    this.#checkLater();
  }

  async #beginTopic(topic: string): Promise<Track> {
    const range = this.#range;
    const from = checkpointIn(range.from, topic);
    const described = await this.#deps.admin.describeTopic(topic, this.#callOptions);
    const { topicId, partitions } = described;
    for (const one of [from, checkpointIn(range.until, topic)])
      if (one !== undefined) checkOrigin(one, described);
    const indexes = partitions.map(({ partition }) => partition);
    const [firsts, ends] = await Promise.all([
      this.#ask(topic, 'earliest', indexes),
      this.#findEnds(topic, indexes),
    ]);
    // The topic has opened meanwhile. A standby learns where its origins end only at its promotion.
    if (described.restore?.isRunning) return await this.#beginTopic(topic);
    if (range.hasOffsets) {
      // An offset behind an open transaction exists, although it cannot be read yet.
      const written = await this.#ask(topic, 'latest', indexes, 'read_uncommitted');
      const logs = firsts.map(({ offset: first }, at) => ({
        first,
        end: Math.max(ends[at]!, written[at]!.offset),
      }));
      range.checkOffsets(topic, logs, this.#maySkip);
    }
    const known = from?.offsets.slice(0, ends.length) ?? [];
    // The offsets from which the application expects all records. A checkpoint that retention has
    // passed is out of range.
    const wanted =
      isCheckpoint(range.from) || range.from === 'earliest' ? firsts.slice(known.length) : [];
    const cut = wanted.find(({ offset, onlyCompacted }) => offset > 0 && !onlyCompacted);
    if (cut !== undefined) this.#incomplete(deletedRecords(cut));
    await this.#checkTime(topic, indexes, range.from);
    if (this.#mustBeWhole && known.length === 0 && wanted.some(({ expires }) => expires))
      this.#deps.logger.warn({ topic }, EXPIRY_WARNING);
    const seen = known.map((offset, at) => from?.tombstonesSeenTo?.[at] ?? offset);
    // A replay that has read no record of a partition needs none of its tombstones.
    const missed = firsts.find(
      ({ tombstonesFrom }, at) => known[at]! > 0 && tombstonesFrom > seen[at]!,
    );
    if (missed !== undefined) this.#incomplete(new MissedTombstones(partitionName(missed)));
    // The consumer would look up the first offsets anew, and pass what was deleted since the check.
    const checked = wanted.filter(({ onlyCompacted }) => this.#mustBeWhole && !onlyCompacted);
    const starts = [...known.map((offset, partition) => ({ partition, offset })), ...checked];
    await Promise.all(
      starts.map(({ partition, offset }) => this.#consumer.seek({ topic, partition, offset })),
    );
    // Nor does it need those in the compacted part, where the records that they delete are gone.
    const seenAtStart = firsts.map(({ tombstonesFrom, compactedTo }, at) =>
      Math.max(tombstonesFrom, known[at]! > 0 ? seen[at]! : compactedTo),
    );
    return {
      topic,
      topicId,
      isStore: described.keyIndex === 'events',
      ends,
      seenAtStart,
      watches: [],
    };
  }

  /**
   * A leader that was replaced without knowing would report an old end, and `caughtUp` would
   * resolve too early.
   */
  async #findEnds(topic: string, indexes: readonly number[]): Promise<number[]> {
    const { admin, logger } = this.#deps;
    const told = await this.#ask(topic, 'latest', indexes);
    const asked = indexes.map((partition) => ({
      topic,
      partition,
      at: 'latest' as const,
    }));
    const options = {
      ...this.#callOptions,
      isolation: this.#isolation,
      confirmed: true,
      timeoutMs: CONFIRMATION_MS,
    };
    const confirmed = await admin.listOffsets(asked, options).catch((error: unknown) => {
      if (VarveError.is(error) && error.retriable) return [];
      throw error;
    });
    const isConfirmed = (at: number): boolean =>
      confirmed.length > 0 && confirmed[at]!.error === undefined;
    const doubted = told.filter((_, at) => !isConfirmed(at)).map(partitionName);
    if (doubted.length > 0) {
      logger.warn(
        { partitions: nameList(doubted) },
        'the leaders cannot confirm that they still lead; the replay may lack the newest records when it has caught up',
      );
    }
    return told.map((each, at) => (isConfirmed(at) ? confirmed[at]! : each).offset);
  }

  #ask(
    topic: string,
    at: OffsetSpec,
    indexes: readonly number[],
    isolation: 'read_uncommitted' | 'read_committed' = this.#isolation,
  ): Promise<PartitionOffset[]> {
    const places = indexes.map((partition) => ({ topic, partition }));
    return offsetsAt(this.#deps.admin, places, at, { ...this.#callOptions, isolation });
  }

  /** A start at a time needs all records from then on. */
  async #checkTime(
    topic: string,
    indexes: readonly number[],
    from: StartPosition | Checkpoint,
  ): Promise<void> {
    if (typeof from !== 'object' || !('timestampMs' in from)) return;
    const lacking = (await this.#ask(topic, from, indexes)).find((each) => each.isIncomplete);
    if (lacking !== undefined) this.#incomplete(notWhole(deletedSince(lacking)));
  }

  #incomplete(err: VarveError): void {
    if (this.#mustBeWhole || (err instanceof MissedTombstones && this.#deps.needsTombstones))
      throw err;
    this.#deps.logger.warn({ err }, 'the replay is not whole, as its options allow');
  }

  /** A replay that is slow or cut off may miss tombstones while it runs. */
  #checkLater(): void {
    if (this.#isClosed) return;
    this.#checkTimer = this.#deps.timers.after(TOMBSTONE_CHECK_MS, async () => {
      if (await this.checkTombstones()) this.#checkLater();
    });
    this.#checkTimer.unref();
  }

  async #check(): Promise<boolean> {
    let wasAnswered = true;
    for (const track of this.#tracks) {
      const all = [...this.#positions(track).keys()];
      const doubted = all.filter((at) => this.#watchOf(track, at).beginCheck());
      // The next check makes up for one that fails.
      const responses =
        doubted.length === 0
          ? []
          : await this.#ask(track.topic, 'earliest', doubted).catch(() => []);
      wasAnswered &&= responses.length === doubted.length;
      try {
        for (const response of responses) this.#judge(track, response);
      } catch (error) {
        this.#interruption.abort(error);
      }
    }
    this.#wasAnswered = wasAnswered;
    return !this.#interruption.signal.aborted;
  }

  /**
   * After a failure the watch stays in doubt, so a replay from a later checkpoint finds the same.
   */
  #judge(track: Track, response: PartitionOffset): void {
    const watch = this.#watchOf(track, response.partition);
    if (response.tombstonesFrom > watch.seenTo)
      this.#incomplete(new MissedTombstones(partitionName(response)));
    watch.endCheck(response.tombstonesFrom);
  }

  #watchOf({ topic, watches, seenAtStart }: Track, partition: number): TombstoneWatch {
    const reader = this.#readers.get(topic, partition)!;
    watches[partition] ??= new TombstoneWatch(reader, seenAtStart[partition] ?? 0);
    return watches[partition];
  }

  #checkpointOf(track: Track): Checkpoint {
    const offsets = this.#positions(track);
    const { topic, topicId } = track;
    const times = offsets.map((_, partition) => this.#readers.get(topic, partition)!.times);
    const checkpoint = { topic, topicId, offsets, ...this.#range.savedTimes(times) };
    const tombstonesSeenTo = offsets.map((_, partition) => this.#watchOf(track, partition).seenTo);
    const isSame = tombstonesSeenTo.every((offset, at) => offset === offsets[at]);
    return isSame ? checkpoint : { ...checkpoint, tombstonesSeenTo };
  }

  /** Includes partitions that were added since the start. */
  #positions({ topic }: Track): number[] {
    const offsets: number[] = [];
    for (;;) {
      const at = this.#consumer.position({ topic, partition: offsets.length });
      if (at === undefined) return offsets;
      offsets.push(at);
    }
  }

  /** The loop has asked for more, so all records handed out so far are processed. */
  #checkCaughtUp(): void {
    this.#recordsUntilCheck = RECORDS_PER_CHECK;
    if (this.#isLive || this.#tracks.length === 0) return;
    const isBehind = (track: Track): boolean => {
      const positions = this.#positions(track);
      if (this.#range.until !== undefined)
        return track.ends.some((_, at) => this.#readers.get(track.topic, at)?.isFinished !== true);
      return track.ends.some((end, partition) => (positions[partition] ?? -1) < end);
    };
    if (this.#tracks.some(isBehind)) return;
    this.#isLive = true;
    this.#caughtUp.resolve(this.checkpoint());
  }
}

const notWhole = (why: string): VarveError =>
  new VarveError('INCOMPLETE_REPLAY', `${why}, so the result would not be whole; ${WAYS_OUT}`);

const deletedRecords = (first: PartitionOffset): VarveError =>
  notWhole(`the records of ${partitionName(first)} before offset ${first.offset} are deleted`);
