import { delay } from '../../../base/env/abortable.ts';
import type { Clock, Random, Timer, Timers } from '../../../base/env/ports.ts';
import { unskippedMs } from '../../../base/env/test-time.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { ProducerId } from '../../../base/model/ids.ts';
import type { StateAccount } from '../../../base/model/state-account.ts';
import type { EnlistResponse } from '../../../base/rpc/generated/varve/internal/v1/transaction_peer.ts';
import type { Background } from '../../../base/telemetry/background.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { CoordinatorRuntime } from '../../coordinator/coordinator-runtime.ts';
import type { KeyedBytes } from '../../coordinator/partition-log.ts';
import type { PartitionedShard } from '../../coordinator/partition-shard.ts';
import { coordinatorError, rethrow } from '../../coordinator/shard-errors.ts';
import { onHeap } from '../../coordinator/shard-memory.ts';
import {
  decodeTransactionRecord,
  encodeTransactionRecord,
} from '../../transaction/transaction-record-codec.ts';
import {
  abortTransaction,
  completeTransaction,
  type EndRequest,
  type EnlistedPartition,
  endTransaction,
  enlist,
  initTransactions,
  isExhausted,
  isExpired,
  isOutdated,
  type Moment,
  markerEpochOf,
  ownerOf,
  timeLeftMs,
} from '../../transaction/transaction-rules.ts';
import {
  isEnding,
  noTransactions,
  type ProducerEpoch,
  replayTransaction,
  type StoredTransaction,
  type Transaction,
  type TransactionRecord,
  type Transactions,
} from '../../transaction/transaction-state.ts';
import { Retrier } from '../retrier.ts';
import type { MarkerSender } from './marker-sender.ts';
import type { TransactionMeters } from './transaction-meters.ts';

/** What a transactional id takes in the heap. */
const bytesOf = (id: string): number => 480 + 2 * id.length;

export const transactionShard: PartitionedShard<Transactions, TransactionRecord> = {
  initial: noTransactions,
  replay: replayTransaction,
  encode: encodeTransactionRecord,
  decode: decodeTransactionRecord,
  growth(before, after) {
    let bytes = 0;
    after.forEachChange(before, (id, old, now) => {
      if (old === undefined) bytes += bytesOf(id);
      if (now === undefined) bytes -= bytesOf(id);
    });
    return onHeap(bytes);
  },
};

/**
 * How long a request waits for the markers of the previous transaction. Clients back off for longer
 * than that takes.
 */
const ENDING_MAX_WAIT_MS = 1_000;
const SWEEP_MS = 60_000;
const EXPIRED_AT_A_TIME = 500;
const SWEPT_PER_TURN = 10_000;

export interface TransactionShardDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly background: Background;
  readonly meters: TransactionMeters;
  readonly memory: StateAccount;
  readonly markers: Pick<MarkerSender, 'send'>;
  /** The leader epoch of the shard's partition. */
  readonly coordinatorEpoch: number;
  /** See `Moment`. */
  readonly uncleanEpoch: number;
  readonly idExpirationMs: number;
  nextProducerId(above: ProducerId | undefined): Promise<ProducerId>;
  /** Confirms that no other broker leads the shard's partition by now. */
  isCurrent(): boolean | Promise<boolean>;
}

type Decide = (known: Transaction | undefined, moment: Moment) => Transaction;

/**
 * The transactional ids of one partition of `__transaction_state`, for as long as this broker
 * coordinates them. Markers and timeouts follow from the committed state alone, so a new
 * coordinator goes on where the last one was. Its methods throw `ApiError`.
 */
export class TransactionShard {
  /** The transactions whose markers are being written. */
  endingCount = 0;
  readonly #runtime: CoordinatorRuntime<Transactions, TransactionRecord, KeyedBytes>;
  /** By transactional id, while it is under way. */
  readonly #newestInits = new Map<string, Decide>();
  readonly #deps: TransactionShardDeps;
  readonly #ended = new AbortController();
  readonly #timeouts = new Map<string, Timer>();
  /** The requests that wait until the transaction of an id is complete. */
  readonly #waiting = new Map<string, Set<() => void>>();

  constructor(
    runtime: CoordinatorRuntime<Transactions, TransactionRecord, KeyedBytes>,
    deps: TransactionShardDeps,
  ) {
    this.#runtime = runtime;
    this.#deps = deps;
    deps.meters.shards.add(this);
    for (const [id, transaction] of runtime.committed) this.#follow(id, undefined, transaction);
    runtime.onCommitted((before, after) =>
      after.forEachChange(before, (id, old, now) => this.#follow(id, old, now)),
    );
    this.#run('expire transactional ids', () => this.#sweep());
  }

  get committed(): Transactions {
    return this.#runtime.committed;
  }

  get ongoingCount(): number {
    return this.#timeouts.size;
  }

  async describe(id: string): Promise<Transaction | undefined> {
    await this.#confirm();
    return this.committed.get(id);
  }

  end(): void {
    this.#deps.meters.shards.delete(this);
    this.#ended.abort(new ApiError(Errors.NOT_COORDINATOR));
    for (const timer of this.#timeouts.values()) timer.cancel();
    for (const id of this.#waiting.keys()) this.#wake(id);
  }

  async init(id: string, claim: ProducerEpoch | null, timeoutMs: number): Promise<ProducerEpoch> {
    const init: Decide = (known, moment) => {
      if (known === undefined && this.#deps.memory.isFull) throw noMemory(this.#deps.memory);
      return initTransactions(known, claim, timeoutMs, moment);
    };
    this.#newestInits.set(id, init);
    try {
      for (;;) {
        await this.#whenComplete(id);
        // The caller may have died or asked again meanwhile. This request would then fence the one
        // that came after it.
        if (this.#newestInits.get(id) !== init)
          throw new ApiError(Errors.CONCURRENT_TRANSACTIONS, 'a newer request asks for this id');
        const { next } = await this.#write(id, init, { creates: true });
        if (next.status === 'Empty') return ownerOf(next);
      }
    } finally {
      if (this.#newestInits.get(id) === init) this.#newestInits.delete(id);
    }
  }

  async enlist(
    id: string,
    claim: ProducerEpoch,
    asked: { readonly partitions: readonly EnlistedPartition[]; readonly adds: boolean },
  ): Promise<EnlistResponse> {
    await this.#whenComplete(id);
    const add: Decide = (known, moment) => enlist(known, claim, asked, moment);
    // The leader tells an old agreement by its position.
    const { offset } = await this.#write(id, add, { mayBeStale: true });
    return { coordinatorEpoch: this.#deps.coordinatorEpoch, offset };
  }

  /** Answers when the decision is committed, with the epoch of the next transaction. */
  async endTransaction(id: string, request: EndRequest): Promise<ProducerEpoch> {
    await this.#whenComplete(id);
    const { next } = await this.#write(id, (known, moment) =>
      endTransaction(known, request, moment),
    );
    return ownerOf(next);
  }

  /**
   * Returns false if the id has no ongoing transaction.
   *
   * @param late the transaction that has timed out; a later one is not meant
   */
  async abort(id: string, late?: Transaction): Promise<boolean> {
    let isAborted = false;
    const abort: Decide = (known, moment) => {
      if (known === undefined) throw unknownId(id);
      isAborted =
        known.status === 'Ongoing' && (late === undefined || isSameTransaction(known, late));
      return isAborted ? abortTransaction(known, moment) : known;
    };
    await this.#write(id, abort, { isLate: late !== undefined });
    return isAborted;
  }

  async #write(
    transactionalId: string,
    decide: Decide,
    { creates = false, isLate = false, mayBeStale = false } = {},
  ): Promise<{ readonly next: Transaction; readonly offset: number }> {
    const latest = this.#runtime.latest.get(transactionalId);
    const { uncleanEpoch, clock } = this.#deps;
    const needsId =
      latest === undefined
        ? creates
        : isExhausted(latest) || (creates && isOutdated(latest, uncleanEpoch));
    // Without this wait the state stays as it was seen. With it, any state has the id that it may
    // need.
    const spareId = needsId ? await this.#deps.nextProducerId(latest?.producerId) : undefined;
    try {
      const written = await this.#runtime.write((state, offset) => {
        const known = state.get(transactionalId);
        const next = decide(known, { nowMs: unskippedMs(clock), spareId, uncleanEpoch });
        const records = next === known ? [] : [{ transactionalId, transaction: next }];
        return { records, response: { next, offset, isStored: next !== known } };
      });
      if (!written.isStored && !mayBeStale) await this.#confirm();
      if (written.isStored && isEnding(written.next)) {
        const { committed, aborted, timedOut } = this.#deps.meters;
        (written.next.status === 'PrepareCommit' ? committed : isLate ? timedOut : aborted).add(1);
      }
      return written;
    } catch (error) {
      if (!coordinatorError(error).retriable) await this.#confirm();
      return rethrow(error);
    }
  }

  /**
   * A response that stores nothing may come from a deposed coordinator, which has missed later
   * transactions.
   */
  async #confirm(): Promise<void> {
    if (!(await this.#deps.isCurrent()) || this.#ended.signal.aborted)
      throw new ApiError(
        Errors.NOT_COORDINATOR,
        'the broker cannot confirm that it still coordinates the id',
      );
  }

  #follow(id: string, before: Transaction | undefined, now: StoredTransaction | undefined): void {
    if (now?.status === 'Ongoing' && before?.status === 'Ongoing' && isSameTransaction(before, now))
      return;
    this.#timeouts.get(id)?.cancel();
    this.#timeouts.delete(id);
    if (now === undefined) return;
    if (isEnding(now)) this.#run('end a transaction', () => this.#complete(id, now));
    if (now.status !== 'Ongoing') return;
    const { clock, timers } = this.#deps;
    const timeOut = () => this.#run('abort a transaction', () => this.#timeOut(id, now));
    this.#timeouts.set(id, timers.after(timeLeftMs(now, unskippedMs(clock)), timeOut));
  }

  async #complete(transactionalId: string, ending: StoredTransaction): Promise<void> {
    const { markers, coordinatorEpoch, uncleanEpoch, clock } = this.#deps;
    const producerEpoch = markerEpochOf(ending, uncleanEpoch);
    this.endingCount++;
    await markers.send({ ...ending, producerEpoch }, coordinatorEpoch, this.#ended.signal);
    this.endingCount--;
    // Nothing else changes an id while it is ending. The requests that wait need no commit of this:
    // theirs covers it.
    await this.#persevere(async () => {
      const transaction = completeTransaction(ending, unskippedMs(clock));
      this.#runtime.append([{ transactionalId, transaction }]);
    });
    this.#wake(transactionalId);
  }

  async #timeOut(transactionalId: string, late: Transaction): Promise<void> {
    const isAborted = await this.#persevere(() => this.abort(transactionalId, late));
    const { timeoutMs } = late;
    if (isAborted)
      this.#deps.logger.warn(
        { transactionalId, timeoutMs },
        'a transaction has timed out, and is aborted',
      );
  }

  async #sweep(): Promise<never> {
    const { timers, idExpirationMs } = this.#deps;
    for (;;) {
      await delay(Math.min(SWEEP_MS, idExpirationMs), timers, this.#ended.signal);
      let expired: string[] = [];
      let seen = 0;
      for (const id of this.#runtime.committed.keys()) {
        if (this.#isExpired(id)) expired.push(id);
        if (++seen % SWEPT_PER_TURN !== 0 && expired.length < EXPIRED_AT_A_TIME) continue;
        await this.#remove(expired);
        expired = [];
        await delay(0, timers, this.#ended.signal);
      }
      await this.#remove(expired);
    }
  }

  #isExpired(id: string): boolean {
    const known = this.#runtime.latest.get(id);
    return (
      known !== undefined &&
      isExpired(known, this.#deps.idExpirationMs, unskippedMs(this.#deps.clock))
    );
  }

  #remove(ids: readonly string[]): Promise<void> {
    return this.#persevere(async () => {
      const expired = ids.filter((id) => this.#isExpired(id));
      this.#runtime.append(
        expired.map((transactionalId) => ({ transactionalId, transaction: null })),
      );
    });
  }

  /** Repeats a write that the log refuses for now, until the shard ends. */
  async #persevere<Result>(write: () => Promise<Result>): Promise<Result> {
    for (const retrier = new Retrier(this.#deps); ; await retrier.pause(this.#ended.signal)) {
      try {
        return await write();
      } catch (error) {
        if (!(error instanceof ApiError) || error.error === Errors.TRANSACTIONAL_ID_NOT_FOUND)
          throw error;
      }
    }
  }

  /** The next coordinator takes up work that the end of this shard interrupts. */
  #run(what: string, work: () => Promise<unknown>): void {
    const done = work().catch((error: unknown) => {
      if (!(error instanceof ApiError)) throw error;
    });
    this.#deps.background(what, done);
  }

  /** Resolves when the transaction of an id is no longer ending, or the wait times out. */
  #whenComplete(id: string): Promise<void> | undefined {
    if (!isEnding(this.#runtime.latest.get(id)) || this.#ended.signal.aborted) return undefined;
    return new Promise((resolve) => {
      const waiting = this.#waiting.get(id) ?? new Set();
      const wake = (): void => {
        timer.cancel();
        waiting.delete(wake);
        if (waiting.size === 0) this.#waiting.delete(id);
        resolve();
      };
      const timer = this.#deps.timers.after(ENDING_MAX_WAIT_MS, wake);
      this.#waiting.set(id, waiting.add(wake));
    });
  }

  #wake(id: string): void {
    for (const wake of this.#waiting.get(id) ?? []) wake();
  }
}

/** In the first protocol, transactions share an epoch. */
const isSameTransaction = (a: Transaction, b: Transaction): boolean =>
  a.producerId === b.producerId &&
  a.producerEpoch === b.producerEpoch &&
  a.startedMs === b.startedMs;

export const unknownId = (id: string): ApiError =>
  new ApiError(
    Errors.TRANSACTIONAL_ID_NOT_FOUND,
    `there is no transactional id ${JSON.stringify(id)}`,
  );

const noMemory = (memory: StateAccount): ApiError =>
  new ApiError(
    Errors.POLICY_VIOLATION,
    memory.whyRefused(
      'a new transactional id',
      'use ids again, lower transactional.id.expiration.ms',
    ),
  );
