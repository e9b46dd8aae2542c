import type { Clock } from '../env/ports.ts';
import { hasVersions } from '../log/topic-config.ts';
import { COORDINATOR_TOPICS } from '../metadata/image.ts';
import { Errors, type ProtocolError } from '../model/errors.ts';
import { type LeaderEpoch, NO_LEADER_EPOCH, offsetAfter, partitionName } from '../model/ids.ts';
import type { RequiredAcks } from '../replication/partition.ts';
import type { PartitionLookup } from '../replication/partition-lookup.ts';
import { findMisplacedKey } from './keys/misplaced-keys.ts';
import type { MemoryBudget } from './memory-budget.ts';
import type { PartitionMeters } from './partition-meters.ts';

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
}

/** The memory that the unanswered batches of one partition take beside their bytes. */
export const ITEM_OVERHEAD_BYTES = 512;

export interface ProduceOptions {
  readonly acks: RequiredAcks;
  /** How long the answer may wait for the batches to become safe. */
  readonly timeoutMs: number;
}

/**
 * Appends batches. It answers each item, in order, when all are as safe as `acks` asks or have
 * failed.
 */
export class Produce {
  readonly #clock: Clock;
  readonly #lookup: PartitionLookup;
  readonly #budget: MemoryBudget;
  readonly #meters: PartitionMeters;
  readonly #partitionCount: (topic: string) => number;

  constructor(
    clock: Clock,
    lookup: PartitionLookup,
    budget: MemoryBudget,
    meters: PartitionMeters,
    partitionCount: (topic: string) => number,
  ) {
    this.#partitionCount = partitionCount;
    this.#clock = clock;
    this.#lookup = lookup;
    this.#budget = budget;
    this.#meters = meters;
  }

  // Hot path: per item one lookup, one append and one waiter.
  run(items: readonly ProduceItem[], options: ProduceOptions): Promise<ProduceResult[]> {
    let bytes = 0;
    for (const item of items) bytes += item.records.length + ITEM_OVERHEAD_BYTES;
    const budget = this.#budget;
    if (!budget.tryTake(bytes)) {
      const detail = `requests of ${budget.usedBytes} bytes are being worked on, ${budget.limitBytes} are allowed`;
      return Promise.resolve(items.map(() => failedProduce(Errors.BROKER_OVERLOADED, detail)));
    }
    return this.#appendAll(items, options).finally(() => budget.give(bytes));
  }

  /** The waiters must not refer to an item, or its whole request would stay in memory. */
  async #appendAll(
    items: readonly ProduceItem[],
    options: ProduceOptions,
  ): Promise<ProduceResult[]> {
    const answer = Promise.withResolvers<ProduceResult[]>();
    const results: ProduceResult[] = [];
    // The count is one higher than the items, so that answers that come at once do not end the
    // request early.
    let pending = items.length + 1;
    const settle = (): void => {
      pending--;
      if (pending === 0) answer.resolve(results);
    };
    const deadlineMs = this.#clock.monotonicMs() + options.timeoutMs;
    for (const item of items) {
      results.push(this.#append(item, options.acks, deadlineMs, settle));
    }
    settle();
    return answer.promise;
  }

  #append(
    item: ProduceItem,
    acks: RequiredAcks,
    deadlineMs: number,
    settled: () => void,
  ): ProduceResult {
    const kept = COORDINATOR_TOPICS.get(item.topic);
    if (kept !== undefined) {
      settled();
      const detail = `${item.topic} keeps ${kept}; only their coordinators write to it`;
      return failedProduce(Errors.INVALID_TOPIC_EXCEPTION, detail);
    }
    const found = this.#lookup({
      topic: item.topic,
      partition: item.partition,
      topicId: item.topicId,
      leaderEpoch: NO_LEADER_EPOCH,
    });
    if ('refusal' in found) {
      settled();
      const { error, detail, leaderId, leaderEpoch } = found.refusal;
      return { ...failedProduce(error, detail), leaderId, leaderEpoch };
    }
    const { partition } = found;
    const misplaced = hasVersions(partition.log.config)
      ? findMisplacedKey(item.records, item.partition, this.#partitionCount(item.topic))
      : null;
    if (misplaced !== null) {
      settled();
      return failedProduce(misplaced.error, misplaced.detail);
    }
    const outcome = partition.append(item.records, 'client', acks);
    if (!outcome.ok) {
      settled();
      const result = failedProduce(outcome.error, outcome.detail);
      result.logStartOffset = partition.log.logStartOffset;
      return result;
    }
    if (!outcome.duplicate) {
      const { producedRecords, producedBytes } = this.#meters.of(partition.topicPartition);
      producedRecords.add(outcome.lastOffset - outcome.baseOffset + 1);
      producedBytes.add(item.records.length);
    }
    const result = failedProduce(Errors.NONE, '');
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
    return result;
  }
}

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
