import { orAbort } from '../env/abortable.ts';
import type { Timer } from '../env/ports.ts';
import { partitionName, type TopicPartition } from '../model/ids.ts';
import type { AssignedPartition, OffsetCommit, OwnedPartition } from '../rpc/group-messages.ts';
import type { ClientEnv } from './client-env.ts';
import type { ConsumerParts } from './consumer.ts';
import type { StartPosition } from './consumer-options.ts';
import { type BatchSource, RecordPuller } from './consumer-pullers.ts';
import { argumentError, closedError, VarveError } from './errors.ts';
import { Fetcher } from './fetcher.ts';
import { type GroupConsumerOptions, type GroupSettings, groupSettings } from './group-options.ts';
import { GroupSession, partitionKey } from './group-session.ts';
import { PartitionProgress } from './partition-progress.ts';
import { PartitionReader, ReaderTable } from './partition-reader.ts';
import { type Puller, PullIterator } from './pull-iterator.ts';
import { type ConsumerRecord, RecordDecoder } from './record-decoder.ts';
import { type Progress, RecordRunner, type RunOptions } from './record-runner.ts';
import type { OutputOf, Serialization } from './serializer.ts';

/** A partition that this member reads. */
interface Held {
  readonly reader: PartitionReader;
  readonly progress: PartitionProgress;
  /** The membership in which the group gave it. */
  readonly membership: number;
  /** Called when nobody works on its records any more. */
  whenIdle: (() => void) | undefined;
}

/**
 * A member of a consumer group. It reads the partitions that the group gives to it, and the group keeps how far:
 *
 *     for await (const record of consumer) …
 *
 * A record counts as processed when the loop asks for the next one. Whatever happens, each record is
 * processed at least once.
 */
export class GroupConsumer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>
  implements AsyncIterable<ConsumerRecord<OutputOf<K>, OutputOf<V>>>
{
  readonly #options: GroupConsumerOptions<K, V>;
  readonly #settings: GroupSettings;
  readonly #env: ClientEnv;
  readonly #parts: ConsumerParts;
  readonly #decoder: RecordDecoder<OutputOf<K>, OutputOf<V>>;
  readonly #readers = new ReaderTable();
  readonly #held = new Map<PartitionReader, Held>();
  readonly #fetcher: Fetcher;
  readonly #session: GroupSession;
  readonly #stopFresh: () => void;
  /** By hand, a record that the loop works on only keeps its partition here until the loop asks for the next one. */
  readonly #inHand: Progress = {
    begin: (record) => this.begin(record),
    finish: (record) => this.#putDown(record),
    giveUp: (record) => this.#putDown(record),
  };
  /** Changes of the partitions, one after the other. */
  #changes: Promise<void> = Promise.resolve();
  /** Assignments with a lower number are outdated. */
  #assignments = 0;
  /** Rises when the group goes on without this member: what it has from before belongs to others. */
  #membership = 0;
  #committing: Promise<void> | undefined;
  #nextCommit: Promise<void> | undefined;
  #commitTimer: Timer | undefined;
  #isIterating = false;
  #isStopped = false;
  #closing: Promise<void> | undefined;
  #isLeaving = false;
  #failure: { readonly error: unknown } | undefined;

  constructor(options: GroupConsumerOptions<K, V>, env: ClientEnv, parts: ConsumerParts) {
    this.#options = options;
    this.#settings = groupSettings(options, parts);
    this.#env = env;
    this.#parts = parts;
    const { fetching, session } = this.#settings;
    this.#decoder = new RecordDecoder(options, fetching.maxDecompressedBytes);
    this.#fetcher = new Fetcher(fetching, env, parts, this.#readers);
    this.#stopFresh = parts.metadata.keepFresh(
      () => new Set(this.#readers.all.map(({ topic }) => topic)),
    );
    this.#session = new GroupSession(session, env, parts, {
      onAssigned: (partitions) => this.#assign(partitions),
      onExpelled: () => {
        this.#membership++;
        this.#assign([]);
        return this.#changes;
      },
      onFailed: (error) => this.#fail(error),
    });
    this.#commitLater();
    // A name that no topic has would leave the loop waiting for ever.
    for (const topic of session.topics) {
      const { requestTimeoutMs: timeoutMs } = fetching;
      parts.metadata.load(topic, { timeoutMs }).catch((error: unknown) => this.#fail(error));
    }
  }

  [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, undefined> {
    const puller = new MemberPuller(
      this.#pull(),
      () => this.#isStopped,
      this.#settings.isManual ? this.#inHand : this,
    );
    return new PullIterator(this.#env.tracing?.puller(puller) ?? puller);
  }

  /**
   * Works on many records at a time. Offsets are stored without gaps: a record that fails comes again, with all that
   * follow it. Ends when `stop` or `close` is called, or with the first error, after the work that is under way.
   */
  async run(
    options: RunOptions,
    handler: (record: ConsumerRecord<OutputOf<K>, OutputOf<V>>) => unknown,
  ): Promise<void> {
    const runner = new RecordRunner(options, this.#env.tracing?.handler(handler) ?? handler, this);
    const isOver = (): boolean => this.#isStopped || runner.hasFailed;
    const records = new PullIterator(new MemberPuller(this.#pull(), isOver));
    await runner.run({ [Symbol.asyncIterator]: () => records });
  }

  /** The partitions that this member reads now. */
  get assignment(): readonly TopicPartition[] {
    return this.#readers.all.map(({ topic, partition }) => ({ topic, partition }));
  }

  /** For each partition of this member, how many records it has not been handed yet. Asks the leaders. */
  async lag(): Promise<(TopicPartition & { readonly lag: number })[]> {
    const readers = [...this.#readers.all];
    const ends = await this.#findOffsets(readers, 'latest');
    return readers.map((reader, at) => ({
      ...placeOf(reader),
      lag: Math.max(0, ends[at]! - reader.position),
    }));
  }

  /**
   * Stores offsets now: that all up to this record is processed, or without one, what counts as
   * processed. Rejects if the group has given the partition to another member.
   */
  async commit(record?: TopicPartition & { readonly offset: number }): Promise<void> {
    if (record !== undefined) {
      if (this.#heldOf(record)?.membership !== this.#membership) throw lostError(record);
      this.finish(record);
    }
    await this.#commitDue();
  }

  /** Somebody works on a record: nothing from it on is stored until `finish`. */
  begin(record: TopicPartition & { readonly offset: number }): void {
    this.#heldOf(record)?.progress.begin(record.offset);
  }

  /** A record is processed. */
  finish(record: TopicPartition & { readonly offset: number }): void {
    const held = this.#heldOf(record);
    held?.progress.finish(record.offset);
    this.#settled(held);
  }

  /** A record was not processed: it is handed out again. */
  giveUp(record: TopicPartition & { readonly offset: number }): void {
    const held = this.#heldOf(record);
    // The loop ends, also if no record will ever come to this member again.
    this.#fetcher.buffer.wake();
    if (held === undefined) return;
    held.progress.giveUp(record.offset);
    this.#settled(held);
    if (held.reader.position <= record.offset) return;
    this.#fetcher.stop(held.reader);
    held.reader.moveTo(record.offset);
    this.#fetcher.wake();
  }

  /** Ends the loop after the record that it works on. `close` then stores what is processed, and leaves. */
  stop(): void {
    this.#isStopped = true;
    this.#fetcher.buffer.wake();
  }

  /** Stores what is processed, and leaves the group: others get the partitions at once. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #close(): Promise<void> {
    this.stop();
    this.#commitTimer?.cancel();
    this.#fetcher.close();
    this.#stopFresh();
    // The work on a record may go on meanwhile: a handler that calls `close` would wait for itself.
    const { assignment } = this;
    let due: readonly Due[] = [];
    try {
      if (assignment.length > 0) await this.#options.onRevoked?.(assignment);
      due = this.#dueOf(this.#held.values());
    } finally {
      // A hook that fails prevents the last commit, but the member must not keep its partitions for ever.
      this.#isLeaving = true;
      if (await this.#session.leave(due.map(commitOf))) markCommitted(due);
      this.#parts.onClosed();
    }
  }

  #pull(): Puller<ConsumerRecord<OutputOf<K>, OutputOf<V>>> {
    if (this.#closing !== undefined) throw closedError('consumer');
    if (this.#isIterating) {
      throw argumentError('the consumer is being read already; use one consumer for each loop');
    }
    this.#isIterating = true;
    const source: BatchSource = {
      take: () => {
        this.#options.signal?.throwIfAborted();
        if (this.#failure !== undefined) throw this.#failure.error;
        // After the process was frozen, records arrive before any timer fires. They belong to others by now.
        return this.#session.expireIfSilent() ? undefined : this.#fetcher.buffer.take();
      },
      wait: async () => {
        await orAbort(this.#fetcher.buffer.whenArrived(), this.#options.signal);
        return true;
      },
      advance: (reader, offset) => this.#fetcher.buffer.advance(reader, offset),
      end: () => {
        this.#isIterating = false;
      },
    };
    return new RecordPuller(source, this.#decoder);
  }

  #heldOf({ topic, partition }: TopicPartition): Held | undefined {
    const reader = this.#readers.get(topic, partition);
    return reader && this.#held.get(reader);
  }

  #putDown(record: TopicPartition & { readonly offset: number }): void {
    const held = this.#heldOf(record);
    held?.progress.putDown(record.offset);
    this.#settled(held);
  }

  #settled(held: Held | undefined): void {
    if (held?.progress.isIdle === true) held.whenIdle?.();
  }

  #assign(partitions: readonly AssignedPartition[]): void {
    const number = ++this.#assignments;
    const membership = this.#membership;
    this.#changes = this.#changes
      .then(async () => {
        // A newer one says all that is to be known.
        const isNewest = (): boolean => number === this.#assignments && this.#closing === undefined;
        try {
          if (isNewest()) await this.#take(partitions, membership);
        } finally {
          // Other members wait for this, also if a hook has failed.
          if (isNewest()) this.#session.owns(this.#readers.all.map(ownedOf));
        }
      })
      .catch((error: unknown) => this.#fail(error));
  }

  async #take(partitions: readonly AssignedPartition[], membership: number): Promise<void> {
    const wanted = new Set(partitions.map(partitionKey));
    const isKept = ({ reader, membership: since }: Held): boolean =>
      since === membership && wanted.has(partitionKey(reader));
    await this.#giveUp([...this.#held.values()].filter((held) => !isKept(held)));
    const known = new Set(this.#readers.all.map(partitionKey));
    const added = partitions.filter((each) => !known.has(partitionKey(each)));
    await Promise.all(
      [...new Set(added.map(({ topic }) => topic))].map((topic) => this.#load(topic)),
    );
    const starts = await this.#startsOf(added);
    if (added.length > 0) await this.#options.onAssigned?.(added.map(placeOf));
    // The group may have expelled this member meanwhile.
    if (this.#closing !== undefined || membership !== this.#membership) return;
    for (const [at, { topicId, committedOffset, ...place }] of added.entries()) {
      const range = { position: starts[at]!, endOffset: Number.POSITIVE_INFINITY };
      const reader = new PartitionReader(place, topicId, range);
      const progress = new PartitionProgress(range.position, committedOffset);
      this.#readers.add(reader);
      this.#held.set(reader, { reader, progress, membership, whenIdle: undefined });
    }
    this.#fetcher.wake();
  }

  async #load(topic: string): Promise<void> {
    const { requestTimeoutMs: timeoutMs } = this.#settings.fetching;
    if (this.#parts.metadata.topic(topic) === undefined) {
      await this.#parts.metadata.load(topic, { timeoutMs });
    }
  }

  async #startsOf(partitions: readonly AssignedPartition[]): Promise<number[]> {
    const unread = partitions.filter(({ committedOffset }) => committedOffset < 0);
    const starts = (await this.#findOffsets(unread, this.#settings.fetching.from)).values();
    return partitions.map(({ committedOffset: at }) => (at < 0 ? starts.next().value! : at));
  }

  async #findOffsets(partitions: readonly TopicPartition[], at: StartPosition): Promise<number[]> {
    if (partitions.length === 0) return [];
    const { readCommitted, requestTimeoutMs: timeoutMs } = this.#settings.fetching;
    return await this.#parts.offsets.find(partitions, at, { readCommitted, timeoutMs });
  }

  /** Stops reading partitions, lets the work on their records end, and stores how far it came. */
  async #giveUp(lost: readonly Held[]): Promise<void> {
    if (lost.length === 0) return;
    for (const { reader } of lost) {
      reader.isPaused = true;
      this.#fetcher.stop(reader);
    }
    await Promise.all(lost.map((held) => whenIdle(held)));
    try {
      await this.#options.onRevoked?.(lost.map(({ reader }) => placeOf(reader)));
      // Others begin where the last commit was.
      await this.#commit(lost).catch(() => {});
    } finally {
      for (const { reader } of lost) {
        this.#readers.remove(reader);
        this.#held.delete(reader);
      }
    }
  }

  #commitLater(): void {
    this.#commitTimer = this.#env.timers.after(this.#settings.commitIntervalMs, async () => {
      try {
        await this.#commitDue();
      } catch (err) {
        const { group } = this.#settings.session;
        this.#parts.logger.warn({ err, group }, 'offsets could not be stored');
      }
      if (this.#closing === undefined) this.#commitLater();
    });
  }

  /** Commits that are asked for while one is under way go together after it. */
  #commitDue(): Promise<void> {
    if (this.#committing === undefined) {
      this.#committing = this.#commit(this.#held.values()).finally(() => {
        this.#committing = undefined;
      });
      return this.#committing;
    }
    this.#nextCommit ??= this.#committing
      .catch(() => {})
      .then(() => {
        this.#nextCommit = undefined;
        return this.#commitDue();
      });
    return this.#nextCommit;
  }

  async #commit(all: Iterable<Held>): Promise<void> {
    // The request to leave carries the last commit.
    if (this.#isLeaving) await this.#closing;
    const due = this.#dueOf(all);
    if (due.length === 0) return;
    await this.#session.commit(due.map(commitOf));
    markCommitted(due);
  }

  #dueOf(all: Iterable<Held>): Due[] {
    return [...all].flatMap((held) => {
      const offset = held.progress.toCommit;
      const isDue = offset !== undefined && held.membership === this.#membership;
      return isDue ? { held, offset } : [];
    });
  }

  #fail(error: unknown): void {
    if (this.#closing !== undefined) return;
    this.#failure ??= { error };
    this.#fetcher.buffer.wake();
  }
}

/** A partition whose offset is to be stored. */
interface Due {
  readonly held: Held;
  readonly offset: number;
}

function markCommitted(due: readonly Due[]): void {
  for (const { held, offset } of due) held.progress.committed(offset);
}

const commitOf = ({ held: { reader }, offset }: Due): OffsetCommit => ({
  ...placeOf(reader),
  ...{ offset, metadata: '' },
});

const placeOf = ({ topic, partition }: TopicPartition): TopicPartition => ({ topic, partition });

const ownedOf = ({ topicId, partition }: OwnedPartition): OwnedPartition => ({
  topicId,
  partition,
});

const lostError = (of: TopicPartition): VarveError =>
  new VarveError(
    'STALE_MEMBER_EPOCH',
    `the group has given ${partitionName(of)} to another member, which gets the record again`,
  );

const whenIdle = (held: Held): Promise<void> =>
  held.progress.isIdle
    ? Promise.resolve()
    : new Promise((resolve) => {
        held.whenIdle = resolve;
      });

/** Counts a record as processed when the next one is asked for. */
class MemberPuller<T extends TopicPartition & { readonly offset: number }> implements Puller<T> {
  readonly #records: Puller<T>;
  readonly #isStopped: () => boolean;
  readonly #progress: Progress | undefined;
  #inHand: T | undefined;

  constructor(records: Puller<T>, isStopped: () => boolean, progress?: Progress) {
    this.#records = records;
    this.#isStopped = isStopped;
    this.#progress = progress;
  }

  pull(): T | undefined | Promise<T | undefined> {
    if (this.#inHand !== undefined) this.#progress?.finish(this.#inHand);
    this.#inHand = undefined;
    // More of the same batch may be at hand.
    if (this.#isStopped()) return undefined;
    const record = this.#records.pull();
    return record instanceof Promise ? record.then((each) => this.#hand(each)) : this.#hand(record);
  }

  async wait(): Promise<boolean> {
    return !this.#isStopped() && (await this.#records.wait()) && !this.#isStopped();
  }

  end(): void {
    this.#records.end();
    // The loop was left in the middle of it.
    if (this.#inHand !== undefined) this.#progress?.giveUp(this.#inHand);
    this.#inHand = undefined;
  }

  #hand(record: T | undefined): T | undefined {
    if (record !== undefined) this.#progress?.begin(record);
    this.#inHand = record;
    return record;
  }
}
