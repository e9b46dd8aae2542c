import type { Clock, Timer, Timers } from '../../base/env/ports.ts';
import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import { type Offset, partitionName } from '../../base/model/ids.ts';
import { type Advice, adviceText } from '../../base/model/problems.ts';
import { CoordinatorRuntime, type CoordinatorSettings, type Shard } from './coordinator-runtime.ts';
import {
  type KeyedBytes,
  type LedPartition,
  type PartitionListener,
  PartitionLog,
  visitRecords,
} from './partition-log.ts';
import type { ShardMemory, ShardWeight } from './shard-memory.ts';

/** A shard whose log is a partition. */
export interface PartitionedShard<State, Rec> extends Shard<State, Rec, KeyedBytes> {
  readonly initial: State;
  /** How much more memory a state takes than an earlier one. It costs only what differs. */
  growth(before: State, after: State): ShardWeight;
  /**
   * Tells the records whose keys nobody needs any more. A shard that has lacked memory deletes them
   * as it reads, so that deleting their owner makes it fit.
   */
  obsolete?(): (record: Rec) => boolean;
}

export interface PartitionShardSettings extends CoordinatorSettings {
  /** How long callers wait for a commit. */
  readonly commitTimeoutMs: number;
}

export interface PartitionShardDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly memory: ShardMemory;
  /** Called once, when this broker no longer leads the partition. */
  onEnded(): void;
  /** Called on an unexpected error, which ends only this shard. */
  onFailed(error: unknown): void;
  /**
   * Resolves when the shard may read on. Many shards loading at once would block the event loop.
   */
  nextTurn(): Promise<void>;
}

/** Some milliseconds of work. */
const READ_BYTES = 128 * 1024;

/**
 * A shard for as long as this broker leads its partition in one leader epoch. It first reads the
 * log. That begins when everything in it is committed, so that no response rests on what may
 * vanish.
 *
 * If a record cannot be replayed, the shard is out of service and `loaded` says why. It ends when
 * the log starts later, so that the next shard tries again. One that lacks memory waits for it.
 */
export class PartitionShard<State, Rec> {
  readonly #settings: PartitionShardSettings;
  readonly #partition: LedPartition;
  readonly #shard: PartitionedShard<State, Rec>;
  readonly #deps: PartitionShardDeps;
  readonly #safe = Promise.withResolvers<void>();
  readonly #ending = new AbortController();
  readonly #listener: PartitionListener;
  /** Resolves when the shard works. Rejects if it never will. */
  readonly loaded: Promise<CoordinatorRuntime<State, Rec, KeyedBytes>>;
  #runtime: CoordinatorRuntime<State, Rec, KeyedBytes> | null = null;
  #endedBy: ProtocolError | null = null;
  /** Set if the log has a record that cannot be replayed. */
  #unreadable: { readonly logStartOffset: Offset; readonly why: Advice<string> } | null = null;
  #timeoutCheck: Timer | undefined;
  /** The log end offset at the last timeout check. */
  #checkedEnd = 0;

  constructor(
    settings: PartitionShardSettings,
    partition: LedPartition,
    shard: PartitionedShard<State, Rec>,
    deps: PartitionShardDeps,
  ) {
    this.#settings = settings;
    this.#partition = partition;
    this.#shard = shard;
    this.#deps = deps;
    this.#listener = {
      appended: () => {},
      offsetsMoved: () => this.#offsetsMoved(),
      ended: (error) => this.end(error),
    };
    partition.subscribe(this.#listener);
    this.#offsetsMoved();
    this.loaded = this.#load();
  }

  /** Null until the log is read, and after the end. */
  get runtime(): CoordinatorRuntime<State, Rec, KeyedBytes> | null {
    return this.#endedBy === null ? this.#runtime : null;
  }

  get isEnded(): boolean {
    return this.#endedBy !== null;
  }

  /** Set while the shard is out of service. */
  get whyStopped(): Advice<string> | undefined {
    return this.whyUnreadable ?? this.whyWaiting;
  }

  get whyWaiting(): Advice<string> | undefined {
    return this.#unreadable === null ? this.#deps.memory.whyWaiting : undefined;
  }

  get whyUnreadable(): Advice<string> | undefined {
    return this.#unreadable?.why;
  }

  /**
   * Timers for the work of the shard. An error in one ends the shard instead of the process; the
   * next one reads the log again.
   */
  get timers(): Timers {
    const { timers } = this.#deps;
    const contained = (work: () => void) => () => {
      try {
        work();
      } catch (error) {
        this.fail(error);
      }
    };
    return {
      after: (ms, work) => timers.after(ms, contained(work)),
      nextTurn: (work) => timers.nextTurn(contained(work)),
    };
  }

  /** Reports an unexpected error, and ends the shard. */
  fail(error: unknown): void {
    this.#deps.onFailed(error);
    this.end(Errors.UNKNOWN_SERVER_ERROR);
  }

  /** Refuses everything from now on. Waiting clients are told to look for another coordinator. */
  end(error: ProtocolError): void {
    if (this.#endedBy !== null) return;
    this.#endedBy = error;
    this.#timeoutCheck?.cancel();
    this.#partition.unsubscribe(this.#listener);
    this.#safe.reject(ended(error));
    this.#ending.abort(ended(error));
    this.#deps.memory.release();
    this.#runtime?.retire(error);
    this.#deps.onEnded();
  }

  #offsetsMoved(): void {
    if (this.#unreadable !== null) {
      const isMended = this.#partition.log.logStartOffset > this.#unreadable.logStartOffset;
      if (isMended) this.end(Errors.COORDINATOR_LOAD_IN_PROGRESS);
      return;
    }
    if (this.#partition.knowsSafeRecords) this.#safe.resolve();
    this.#runtime?.committedTo(this.#partition.highWatermark);
  }

  async #load(): Promise<CoordinatorRuntime<State, Rec, KeyedBytes>> {
    await this.#safe.promise;
    const { memory, timers } = this.#deps;
    for (;;) {
      // The shard may have ended in the turn in which its log became safe, or its wait was over.
      this.#ending.signal.throwIfAborted();
      const runtime = await this.#tryToLoad();
      runtime?.onCommitted((before, after) => memory.add(this.#shard.growth(before, after)));
      if (runtime !== undefined) return runtime;
      await memory.awaitRoom(timers, this.#ending.signal);
    }
  }

  /** Undefined if the state does not fit. */
  async #tryToLoad(): Promise<CoordinatorRuntime<State, Rec, KeyedBytes> | undefined> {
    const { log } = this.#partition;
    const { memory, clock } = this.#deps;
    const shardLog = new PartitionLog(this.#partition, clock);
    const isObsolete = memory.whyWaiting === undefined ? undefined : this.#shard.obsolete?.();
    // Only this shard appends. Before it is loaded, it only deletes what it has left out.
    const end = log.logEndOffset;
    let state = this.#shard.initial;
    let readBytes = 0;
    for (let from = log.logStartOffset; from < end;) {
      const read = await this.#partition.read(from, {
        purpose: 'sequential',
        maxBytes: READ_BYTES,
        isolation: 'read_uncommitted',
      });
      this.#ending.signal.throwIfAborted();
      if (!read.ok) throw new ApiError(read.error, read.detail);
      const before = state;
      const deletions: KeyedBytes[] = [];
      const replay = (record: Rec, { key, value }: KeyedBytes, offset: Offset): void => {
        if (!isObsolete?.(record)) state = this.#shard.replay(state, record, offset);
        else if (value !== null) deletions.push({ key: new Uint8Array(key), value: null });
      };
      try {
        for (const batches of read.batches) {
          this.#decode(batches, replay);
          readBytes += batches.length;
        }
      } finally {
        read.release?.();
      }
      if (deletions.length > 0) shardLog.append(deletions);
      memory.add(this.#shard.growth(before, state));
      if (!memory.mayKeep(readBytes / log.sizeInBytes)) return undefined;
      from = read.nextOffset;
      await this.#deps.nextTurn();
      this.#ending.signal.throwIfAborted();
    }
    memory.loaded();
    this.#runtime = new CoordinatorRuntime(
      this.#settings,
      shardLog,
      this.#shard,
      { position: end, state },
      (cause) => ended(cause as ProtocolError),
    );
    this.#checkedEnd = end;
    this.#checkLater();
    return this.#runtime;
  }

  #decode(
    batches: Uint8Array,
    replay: (record: Rec, bytes: KeyedBytes, offset: Offset) => void,
  ): void {
    const { logStartOffset, topicPartition } = this.#partition.log;
    visitRecords(batches, (bytes, offset) => {
      if (offset < logStartOffset) return;
      try {
        const record = this.#shard.decode(bytes);
        if (record !== undefined) replay(record, bytes, offset);
      } catch (cause) {
        const why = {
          cause: `the coordinator of ${partitionName(topicPartition)} is out of service: it cannot replay the record at offset ${offset} (${cause})`,
          nextStep: `to go on without that record and all before it, delete the records of this partition before offset ${offset + 1} (kafka-delete-records, or deleteRecords of the admin client)`,
        };
        this.#unreadable = { logStartOffset, why };
        this.#deps.memory.release();
        const error = new ApiError(Errors.COORDINATOR_NOT_AVAILABLE, adviceText(why), { cause });
        this.#deps.onFailed(error);
        throw error;
      }
    });
  }

  /** A write times out if it was appended before the last check and is still not committed. */
  #checkLater(): void {
    this.#timeoutCheck = this.#deps.timers.after(this.#settings.commitTimeoutMs, () => {
      const late = new ApiError(
        Errors.REQUEST_TIMED_OUT,
        'the log of the coordinator has not been committed in time; it may be later',
      );
      this.#runtime!.expire(this.#checkedEnd, late);
      this.#checkedEnd = this.#partition.log.logEndOffset;
      this.#checkLater();
    });
  }
}

const ended = (error: ProtocolError): ApiError =>
  new ApiError(
    Errors.NOT_COORDINATOR,
    `this broker does not coordinate it any more: ${error.message}`,
  );
