import { CorruptError } from '../../codec/reader.ts';
import type { Clock } from '../../env/ports.ts';
import { hasVersions } from '../../log/topic-config.ts';
import { COORDINATOR_TOPICS } from '../../metadata/image.ts';
import { queueOfRedriveTopic } from '../../metadata/queues.ts';
import { ApiError, Errors, type ProtocolError } from '../../model/errors.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  offsetAfter,
  partitionName,
  type TopicPartition,
} from '../../model/ids.ts';
import type { Refusal, Refused } from '../../model/refusal.ts';
import { BatchView } from '../../records/batch-view.ts';
import type { Partition, RequiredAcks } from '../../replication/partition.ts';
import type { PartitionLookup } from '../../replication/partition-lookup.ts';
import { type Erasure, erasureOfBatches } from '../keys/erasure.ts';
import { findMisplacedKey } from '../keys/misplaced-keys.ts';
import type { MemoryBudget } from '../limits/memory-budget.ts';
import type { PartitionMeters } from '../monitoring/partition-meters.ts';
import type {
  Proceed,
  TransactionClaim,
  TransactionGate,
  TransactionTerms,
} from '../transactions/transaction-gate.ts';
import type { CompressionQueue, Converted } from './compression-queue.ts';
import { type BatchId, FirstBatches } from './first-batches.ts';

/**
 * The batches for one partition. The log takes `records` over, which is a view of the request, and
 * writes into it.
 */
export interface ProduceItem {
  readonly topic: string;
  readonly partition: number;
  /** 16 bytes, or empty for "whatever topic has that name". */
  readonly topicId: Uint8Array;
  readonly records: Uint8Array;
}

/** The outcome for the batches of one partition. A number that does not apply is -1. */
export interface ProduceResult {
  error: ProtocolError;
  detail: string;
  baseOffset: number;
  logAppendTimeMs: number;
  logStartOffset: number;
  leaderId: number;
  leaderEpoch: LeaderEpoch;
  /** As in `Refusal`. */
  invalidRecords?: readonly number[] | undefined;
}

/** The memory that the unanswered batches of one partition take beside their bytes. */
export const ITEM_OVERHEAD_BYTES = 512;
/** The append ends before the call of the broker that has asked for it. */
const OWN_OPTIONS = { acks: 'all', timeoutMs: 4_000 } as const;

export interface ProduceOptions {
  readonly acks: RequiredAcks;
  /** How long the response may wait for the batches to become safe. */
  readonly timeoutMs: number;
  /** Without it transactional batches are refused. */
  readonly transaction?: TransactionTerms | undefined;
  /** Of scheduled records. Their producer numbers its batches by topic id, and clients do by name. */
  readonly isDelivery?: boolean;
  /** The producer sends more batches before its first is answered, as Kafka's do. */
  readonly pipelinesFirst?: boolean;
}

/** Decides about the erase markers in the batches for an event store, and hears how they end. */
export interface EraseGuard {
  refusal(topic: string): Refusal | undefined;
  record(place: TopicPartition, erasure: Erasure, result: ProduceResult): void;
}

/**
 * What a broker writes by itself, such as a dead letter, has no caller who could have the right.
 */
const NO_ERASING: EraseGuard = {
  refusal: (topic) => ({
    error: Errors.INVALID_RECORD,
    detail: `the record is an erase marker, and ${topic} is an event store; use an ordinary topic`,
  }),
  record() {},
};

export interface ProduceDeps {
  readonly clock: Clock;
  readonly lookup: PartitionLookup;
  readonly budget: MemoryBudget;
  readonly meters: PartitionMeters;
  readonly gate: Pick<TransactionGate, 'admit'>;
  readonly compression: CompressionQueue;
  partitionCount(topic: string): number;
  checkRedriven(records: Uint8Array): Refusal | null;
}

/** How the items of a request wait. */
interface Waiting {
  readonly acks: RequiredAcks;
  readonly deadlineMs: number;
  readonly isDelivery: boolean;
  /** Only with `pipelinesFirst`. */
  readonly batchId?: BatchId;
  readonly guard: EraseGuard;
  /** As in `Converted`. */
  readonly content?: Uint8Array | undefined;
  readonly transaction: TransactionTerms | undefined;
  /** Called once for each item. */
  settled(): void;
  /** Ends the whole request with an unexpected error. */
  failed(error: unknown): void;
}

/**
 * Appends batches. It answers each item, in order, when all are as safe as `acks` asks or have
 * failed.
 */
export class Produce {
  readonly #deps: ProduceDeps;
  readonly #firstBatches: FirstBatches;

  constructor(deps: ProduceDeps) {
    this.#deps = deps;
    this.#firstBatches = new FirstBatches(deps.clock);
  }

  // Hot path: per item one lookup, one append and one waiter.
  run(
    items: readonly ProduceItem[],
    options: ProduceOptions,
    guard: EraseGuard = NO_ERASING,
  ): Promise<ProduceResult[]> {
    const batchIds = options.pipelinesFirst
      ? items.map((item) => this.#firstBatches.arrived(item, firstOfProducer(item.records)))
      : [];
    let bytes = 0;
    for (const item of items) bytes += item.records.length + ITEM_OVERHEAD_BYTES;
    const { budget } = this.#deps;
    if (!budget.tryTake(bytes)) {
      const detail = `requests of ${budget.usedBytes} bytes are being worked on, ${budget.limitBytes} are allowed`;
      return Promise.resolve(items.map(() => failedProduce(Errors.BROKER_OVERLOADED, detail)));
    }
    return this.#appendAll(items, batchIds, options, guard).finally(() => budget.give(bytes));
  }

  /** Appends a batch that a broker has made itself. Rejects with `ApiError`. */
  async appendOwn(
    item: ProduceItem,
    options: Pick<ProduceOptions, 'isDelivery'> = {},
  ): Promise<void> {
    const { error, detail } = (await this.run([item], { ...OWN_OPTIONS, ...options }))[0]!;
    if (error !== Errors.NONE)
      throw new ApiError(error, `${item.topic}-${item.partition}: ${detail}`);
  }

  /** The waiters must not refer to an item, or its whole request would stay in memory. */
  async #appendAll(
    items: readonly ProduceItem[],
    batchIds: readonly (BatchId | undefined)[],
    options: ProduceOptions,
    guard: EraseGuard,
  ): Promise<ProduceResult[]> {
    const response = Promise.withResolvers<ProduceResult[]>();
    const results: ProduceResult[] = [];
    // The count is one higher than the items, so that responses that come at once do not end the
    // request early.
    let pending = items.length + 1;
    const settle = (): void => {
      pending--;
      if (pending === 0) response.resolve(results);
    };
    const deadlineMs = this.#deps.clock.monotonicMs() + options.timeoutMs;
    const { acks, isDelivery = false, transaction } = options;
    const shared = {
      acks,
      deadlineMs,
      isDelivery,
      guard,
      transaction,
      settled: settle,
      failed: response.reject,
    };
    for (const [at, item] of items.entries()) {
      const result = failedProduce(Errors.NONE, '');
      results.push(result);
      const waiting = this.#withBatchId(shared, batchIds[at], result);
      const partition = this.#find(item, result);
      if (partition === undefined) waiting.settled();
      else if (this.#deps.compression.mustQueue(partition, item.records))
        this.#appendConverted(partition, item, waiting, result);
      else this.#append(partition, item, waiting, result);
    }
    settle();
    return response.promise;
  }

  /** Every outcome of an item passes `settled`, so `FirstBatches` learns of it there. */
  #withBatchId(waiting: Waiting, batchId: BatchId | undefined, result: ProduceResult): Waiting {
    if (batchId === undefined) return waiting;
    const settled = (): void => {
      this.#firstBatches.settled(batchId, result.error);
      waiting.settled();
    };
    return { ...waiting, batchId, settled };
  }

  /** Returns the item's partition, or writes into the result why it takes no batches here. */
  #find({ topic, partition, topicId }: ProduceItem, result: ProduceResult): Partition | undefined {
    const kept = COORDINATOR_TOPICS.get(topic);
    if (kept !== undefined) {
      result.error = Errors.INVALID_TOPIC_EXCEPTION;
      result.detail = `${topic} keeps ${kept}; only their coordinators write to it`;
      return undefined;
    }
    const found = this.#deps.lookup({ topic, partition, topicId, leaderEpoch: NO_LEADER_EPOCH });
    if (!('refusal' in found)) return found.partition;
    const { error, detail, leaderId, leaderEpoch } = found.refusal;
    Object.assign(result, { error, detail, leaderId, leaderEpoch });
    return undefined;
  }

  /**
   * Every check follows the conversion. So for sequences, transactions and elections, the wait is
   * like a delay in the network. A late batch is appended too: if it is its producer's first, no
   * sequence check would keep the next one from overtaking it.
   */
  #appendConverted(
    partition: Partition,
    item: ProduceItem,
    waiting: Waiting,
    result: ProduceResult,
  ): void {
    const { budget, clock, compression } = this.#deps;
    const append = ({ records: converted, content }: Converted): void => {
      const current = this.#find(item, result);
      if (current !== partition) {
        if (current !== undefined) Object.assign(result, REPLACED);
        waiting.settled();
        return;
      }
      const growth = converted.length - item.records.length;
      const takenBytes = growth > 0 && budget.tryTake(growth) ? growth : 0;
      const records = growth > takenBytes ? item.records : converted;
      const settled = (): void => {
        budget.give(takenBytes);
        waiting.settled();
      };
      const own = { ...waiting, settled, content };
      this.#append(partition, { ...item, records }, own, result);
      // No budget counts it, so a batch that waits for its transaction's coordinator lets it go.
      own.content = undefined;
    };
    // Half of the timeout is left for replication.
    const beginByMs = (clock.monotonicMs() + waiting.deadlineMs) / 2;
    compression.add(partition, item.records, beginByMs, append).catch(waiting.failed);
  }

  #append(partition: Partition, item: ProduceItem, waiting: Waiting, result: ProduceResult): void {
    const { settled, transaction } = waiting;
    const wrong = this.#checkRecords(partition, item);
    if (wrong !== null) {
      Object.assign(result, wrong);
      settled();
      return;
    }
    const first = transaction && firstOfProducer(item.records);
    if (transaction === undefined || !first?.isTransactional) {
      if (partition.log.config.keyIndex === 'events')
        this.#storeEvents(partition, item.records, waiting, result);
      else this.#store(partition, item.records, 'client', waiting, result);
      return;
    }
    const claim = {
      ...transaction,
      producerId: first.producerId,
      producerEpoch: first.producerEpoch,
    };
    const proceed: Proceed = (refusal) => {
      const why = refusal === null ? refusalOfFirst(partition, first, claim) : forProducer(refusal);
      if (why === null)
        return this.#store(
          partition,
          item.records,
          'transaction',
          { ...waiting, acks: 'all' },
          result,
        );
      Object.assign(result, why);
      settled();
    };
    if (hasVersions(partition.log.config)) proceed(noTransactions(item.topic));
    else this.#deps.gate.admit(partition, claim, proceed);
  }

  #checkRecords(
    { log: { config } }: Partition,
    { topic, partition, records }: ProduceItem,
  ): Refusal | null {
    if (hasVersions(config))
      return findMisplacedKey(records, partition, this.#deps.partitionCount(topic));
    const isRedrive = config.hasDeadLetters && queueOfRedriveTopic(topic) !== undefined;
    return isRedrive ? this.#deps.checkRedriven(records) : null;
  }

  #storeEvents(
    partition: Partition,
    records: Uint8Array,
    waiting: Waiting,
    result: ProduceResult,
  ): void {
    const erasure = erasureOfBatches(records);
    if (erasure === undefined) {
      this.#store(partition, records, 'client', waiting, result);
      return;
    }
    const { guard } = waiting;
    const place = partition.topicPartition;
    const settled = (): void => {
      if ('keys' in erasure) guard.record(place, erasure, result);
      waiting.settled();
    };
    const refusal = 'error' in erasure ? erasure : guard.refusal(place.topic);
    if (refusal === undefined) {
      this.#store(partition, records, 'client', { ...waiting, settled }, result);
      return;
    }
    Object.assign(result, refusal);
    settled();
  }

  /** Appends, and fills in the result when the batches are safe or have failed. */
  #store(
    partition: Partition,
    records: Uint8Array,
    origin: 'client' | 'transaction',
    { acks, deadlineMs, isDelivery, batchId, content, settled }: Waiting,
    result: ProduceResult,
  ): void {
    const overtakes = this.#firstBatches.wouldOvertake(partition, batchId);
    const from = isDelivery ? 'delivery' : origin;
    let outcome = overtakes ? OVERTAKES : partition.append(records, from, acks, content);
    if (
      outcome.ok &&
      outcome.duplicate &&
      !isDelivery &&
      partition.predatesName(outcome.baseOffset)
    )
      outcome = OF_FORMER_NAME;
    if (!outcome.ok) {
      result.error = outcome.error;
      result.detail = outcome.detail;
      result.invalidRecords = outcome.invalidRecords;
      result.logStartOffset = partition.log.logStartOffset;
      settled();
      return;
    }
    if (!outcome.duplicate) {
      const { producedRecords, producedBytes } = this.#deps.meters.of(partition.topicPartition);
      producedRecords.add(outcome.lastOffset - outcome.baseOffset + 1);
      producedBytes.add(records.length);
    }
    partition.whenSafe(acks, {
      offset: offsetAfter(outcome.lastOffset, 1),
      deadlineMs,
      settle: (error) => {
        if (error === null) {
          result.baseOffset = outcome.baseOffset;
          result.logAppendTimeMs = outcome.logAppendTimeMs;
          result.logStartOffset = partition.log.logStartOffset;
        } else {
          result.error = afterAppend(error);
          result.detail = `appended to ${partitionName(partition.topicPartition)}, but not known to be safe: ${error.message}`;
        }
        settled();
      },
    });
  }
}

/** Undefined also for bytes that are not a batch. The log says what is wrong with those. */
function firstOfProducer(records: Uint8Array): BatchView | undefined {
  try {
    const first = new BatchView(records, 0);
    return first.hasProducer ? first : undefined;
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return undefined;
  }
}

/**
 * In the second protocol each transaction begins at sequence 0, so any other means that a batch was
 * overtaken.
 */
function refusalOfFirst(
  { log }: Partition,
  { baseSequence }: BatchView,
  claim: TransactionClaim,
): Refusal | null {
  if (!claim.adds || baseSequence === 0 || log.hasProducer(claim.producerId)) return null;
  const detail = `producer ${claim.producerId} begins with sequence ${baseSequence}, it must begin with 0`;
  return { error: Errors.OUT_OF_ORDER_SEQUENCE_NUMBER, detail };
}

/**
 * Producers know no errors of coordinators. They all repeat a batch after this one, which Kafka
 * gives, too.
 */
const forProducer = (refusal: Refusal): Refusal =>
  refusal.error.retriable
    ? {
        error: Errors.NOT_ENOUGH_REPLICAS,
        detail: `the transaction coordinator has not agreed yet: ${refusal.detail}`,
      }
    : refusal;

/**
 * Under the new name a producer counts from 0 again, so its batch only looks like a repeat. It
 * begins a new epoch after this error.
 */
const OF_FORMER_NAME: Refused = {
  ok: false,
  error: Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
  detail: 'the producer has used this sequence while the topic had another name',
};

/** Every producer retries after this error. One about sequences would be fatal for some. */
const OVERTAKES: Refused = {
  ok: false,
  error: Errors.NOT_ENOUGH_REPLICAS,
  detail: 'the first batch of the producer was refused; retry in order',
};

const REPLACED: Refusal = {
  error: Errors.NOT_LEADER_OR_FOLLOWER,
  detail: 'the partition was replaced while its batches were compressed',
};

const noTransactions = (topic: string): Refusal => ({
  error: Errors.INVALID_RECORD,
  detail: `topic ${topic} has key.index, and takes no transactions; an append with expected versions changes several of its keys at once`,
});

/**
 * The error for batches that were appended, but may not be safe. It is never
 * UNKNOWN_TOPIC_OR_PARTITION, which tells producers that nothing was appended.
 */
const afterAppend = (error: ProtocolError): ProtocolError =>
  error === Errors.UNKNOWN_TOPIC_OR_PARTITION ? Errors.NOT_LEADER_OR_FOLLOWER : error;

/** The outcome for batches that are not appended. */
export function failedProduce(error: ProtocolError, detail: string): ProduceResult {
  return {
    error,
    detail,
    baseOffset: -1,
    logAppendTimeMs: -1,
    logStartOffset: -1,
    leaderId: -1,
    leaderEpoch: NO_LEADER_EPOCH,
  };
}
