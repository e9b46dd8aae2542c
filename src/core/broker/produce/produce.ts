import type { Clock } from '../../../base/env/ports.ts';
import { ApiError, Errors, KEYS_MOVED, type ProtocolError } from '../../../base/model/errors.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  offsetAfter,
  partitionName,
} from '../../../base/model/ids.ts';
import type { Refusal, Refused } from '../../../base/model/refusal.ts';
import { REHEARSED } from '../../../base/model/rehearsal.ts';
import type { RequestMemory } from '../../../base/rpc/memory/request-memory.ts';
import { checkWriter } from '../../log/write/allowed-writes.ts';
import { checkLedBatches } from '../../log/write/append-check.ts';
import { COORDINATOR_TOPICS, topicByName } from '../../metadata/image.ts';
import { splitBatches } from '../../records/validate-batch.ts';
import type { Partition, RequiredAcks } from '../../replication/partition.ts';
import type { PartitionLookup } from '../../replication/partition-lookup.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { PartitionMeters } from '../monitoring/partition-meters.ts';
import type { TransactionGate, TransactionTerms } from '../transactions/transaction-gate.ts';
import type { CompressionQueue, Converted } from './compression-queue.ts';
import { type BatchId, FirstBatches } from './first-batches.ts';
import { admitToTransaction, firstOfProducer } from './transactional-batches.ts';
import type { PolicyOf, Verdict } from './write-policy.ts';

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
  /** That by which its writer has routed the keys; 0 for no check. */
  readonly partitionCount?: number | undefined;
}

/** The outcome for the batches of one partition. A number that does not apply is -1. */
export interface ProduceResult {
  readonly error: ProtocolError;
  readonly detail: string;
  readonly baseOffset: number;
  readonly logAppendTimeMs: number;
  readonly logStartOffset: number;
  readonly leaderId: number;
  readonly leaderEpoch: LeaderEpoch;
  /** As in `Refusal`. */
  readonly invalidRecords?: readonly number[] | undefined;
}

/** What an entry of a request counts beside its bytes, so that many small ones meet the limits, too. */
export const ITEM_OVERHEAD_BYTES = 512;
/** Measured: the objects of a request and of each item, while they wait for their commit. */
const WAITING_BYTES = { request: 1_700, item: 1_000 };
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
  /** The batches pass all checks that need no waiting, and are then refused. */
  readonly isRehearsal?: boolean;
}

export interface ProduceDeps {
  readonly clock: Clock;
  readonly lookup: PartitionLookup;
  readonly replicas: Pick<ReplicaManager, 'image'>;
  readonly budget: RequestMemory;
  readonly meters: PartitionMeters;
  readonly gate: Pick<TransactionGate, 'admit'>;
  readonly compression: CompressionQueue;
  /** For what a broker writes by itself. */
  readonly ownPolicyOf: PolicyOf;
}

/** A request whose items are on their way. */
interface Request {
  readonly options: ProduceOptions;
  readonly policyOf: PolicyOf;
  readonly deadlineMs: number;
  readonly results: ProduceResult[];
  unfinished: number;
  readonly response: PromiseWithResolvers<ProduceResult[]>;
}

/** An item on its way. It refers to no records, or its whole request would stay in memory. */
interface Pending {
  readonly request: Request;
  readonly index: number;
  /** Only with `pipelinesFirst`. */
  readonly batchId: BatchId | undefined;
  /** Of the budget, for batches that have grown in their conversion, or were rewritten. */
  takenBytes: number;
  /** The first batch's records as its conversion has decompressed them, so the log need not again. */
  content: Uint8Array | undefined;
  onFinished: Verdict['onFinished'];
  readonly partitionCount: number;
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

  run(
    items: readonly ProduceItem[],
    options: ProduceOptions,
    policyOf: PolicyOf,
  ): Promise<ProduceResult[]> {
    const batchIds = options.pipelinesFirst
      ? items.map((item) => this.#firstBatches.arrived(item, firstOfProducer(item.records)))
      : [];
    let bytes = WAITING_BYTES.request;
    for (const item of items) bytes += item.records.length + WAITING_BYTES.item;
    const { budget } = this.#deps;
    if (!budget.tryTake(bytes)) {
      const detail = `requests of ${budget.activeBytes} bytes are being worked on, ${budget.runningBytes} are allowed`;
      return Promise.resolve(items.map(() => failedProduce(Errors.BROKER_OVERLOADED, detail)));
    }
    return this.#runAll(items, batchIds, options, policyOf).finally(() => budget.give(bytes));
  }

  /** Appends a batch that a broker has made itself. Rejects with `ApiError`. */
  async appendOwn(
    item: ProduceItem,
    options: Pick<ProduceOptions, 'isDelivery'> = {},
  ): Promise<void> {
    const results = await this.run([item], { ...OWN_OPTIONS, ...options }, this.#deps.ownPolicyOf);
    const { error, detail } = results[0]!;
    if (error !== Errors.NONE)
      throw new ApiError(error, `${item.topic}-${item.partition}: ${detail}`);
  }

  async #runAll(
    items: readonly ProduceItem[],
    batchIds: readonly (BatchId | undefined)[],
    options: ProduceOptions,
    policyOf: PolicyOf,
  ): Promise<ProduceResult[]> {
    if (items.length === 0) return [];
    const request: Request = {
      options,
      policyOf,
      deadlineMs: this.#deps.clock.monotonicMs() + options.timeoutMs,
      results: new Array(items.length),
      unfinished: items.length,
      response: Promise.withResolvers(),
    };
    for (const [index, item] of items.entries())
      this.#process(item, {
        request,
        index,
        batchId: batchIds[index],
        takenBytes: 0,
        content: undefined,
        onFinished: undefined,
        partitionCount: item.partitionCount ?? 0,
      });
    return request.response.promise;
  }

  /**
   * The five stages of an item. A stage either passes it on, or ends it with `#finish`. The
   * conversion, the check and the admission may wait, but a plain item is appended within this call.
   */
  // Hot path: per item one lookup, one append and one waiter.
  #process(item: ProduceItem, pending: Pending): void {
    const partition = this.#find(item, pending);
    if (partition === undefined) return;
    this.#convert(partition, item, pending, (records) =>
      this.#check(partition, records, pending, (checked) =>
        this.#admit(partition, checked, pending, (origin) =>
          this.#append(partition, checked, origin, pending),
        ),
      ),
    );
  }

  /** Finds the partition, which this broker must lead. */
  #find({ topic, partition, topicId }: ProduceItem, pending: Pending): Partition | undefined {
    const kept = COORDINATOR_TOPICS.get(topic);
    if (kept !== undefined) {
      const detail = `${topic} keeps ${kept}; only their coordinators write to it`;
      return this.#refuse(pending, { error: Errors.INVALID_TOPIC_EXCEPTION, detail });
    }
    const found = this.#deps.lookup({ topic, partition, topicId, leaderEpoch: NO_LEADER_EPOCH });
    if (!('refusal' in found)) return found.partition;
    const { error, detail, leaderId, leaderEpoch } = found.refusal;
    // Unlike an error about the leader, this one tells the writer that nothing was appended.
    if (pending.partitionCount !== 0 && this.#countOf(topic, pending) !== pending.partitionCount)
      return this.#refuse(pending, { error: Errors.STALE_METADATA, detail });
    return this.#finish(pending, { ...failedProduce(error, detail), leaderId, leaderEpoch });
  }

  /**
   * Gives the batches the codec of their topic, if it has one.
   *
   * Every check follows that. So for sequences, transactions and elections, the wait is like a delay
   * in the network. A late batch is appended too: if it is its producer's first, no sequence check
   * would keep the next one from overtaking it.
   */
  #convert(
    partition: Partition,
    item: ProduceItem,
    pending: Pending,
    next: (records: Uint8Array) => void,
  ): void {
    const { budget, clock, compression } = this.#deps;
    if (!compression.mustQueue(partition, item.records)) {
      next(item.records);
      return;
    }
    const converted = ({ records, content }: Converted): void => {
      const current = this.#find(item, pending);
      if (current !== partition) {
        if (current !== undefined) this.#refuse(pending, REPLACED);
        return;
      }
      const growth = records.length - item.records.length;
      if (growth > 0 && budget.tryTake(growth)) pending.takenBytes = growth;
      pending.content = content;
      next(growth > pending.takenBytes ? item.records : records);
      // No budget counts it, so a batch that waits for its transaction's coordinator lets it go.
      pending.content = undefined;
    };
    const { deadlineMs, response } = pending.request;
    // Half of the timeout is left for replication.
    const beginByMs = (clock.monotonicMs() + deadlineMs) / 2;
    compression.add(partition, item.records, beginByMs, converted).catch(response.reject);
  }

  /** Applies the `WritePolicy` of the topic's kind. */
  #check(
    partition: Partition,
    records: Uint8Array,
    pending: Pending,
    next: (records: Uint8Array) => void,
  ): void {
    const { policyOf, options, response } = pending.request;
    const policy = policyOf(partition);
    if (policy === undefined) {
      next(records);
      return;
    }
    const first = firstOfProducer(records);
    const isTransactional = options.transaction && first?.isTransactional;
    const verdict = policy(partition, records, isTransactional === true);
    const { refusal, rewrite, wait, onFinished } = verdict;
    if (!options.isRehearsal) pending.onFinished = onFinished;
    // The producer of a stored batch must not hear that it was refused.
    const isSkipped = first !== undefined && partition.log.skips(first);
    const checked = refusal ?? (isSkipped ? records : this.#rewritten(records, rewrite, pending));
    if ('error' in checked) this.#refuse(pending, checked);
    else if (wait === undefined || isSkipped || options.isRehearsal) next(checked);
    else {
      const waited = wait(() => next(checked)).catch((error: unknown) =>
        error instanceof ApiError
          ? this.#refuse(pending, { error: error.error, detail: error.message })
          : response.reject(error),
      );
      this.#deps.compression.hold(partition, waited);
    }
  }

  #rewritten(
    records: Uint8Array,
    rewrite: Verdict['rewrite'],
    pending: Pending,
  ): Uint8Array | Refusal {
    const rewritten = rewrite?.() ?? records;
    if (rewritten === records || 'error' in rewritten) return rewritten;
    // The log would check and index the records from before.
    pending.content = undefined;
    // The request keeps its own bytes meanwhile.
    if (!this.#deps.budget.tryTake(rewritten.length))
      return { error: Errors.BROKER_OVERLOADED, detail: Errors.BROKER_OVERLOADED.message };
    pending.takenBytes += rewritten.length;
    return rewritten;
  }

  /** Lets transactional batches wait for their coordinator. */
  #admit(
    partition: Partition,
    records: Uint8Array,
    pending: Pending,
    next: (origin: Origin) => void,
  ): void {
    const { transaction, isDelivery } = pending.request.options;
    const first = transaction && firstOfProducer(records);
    if (transaction === undefined || !first?.isTransactional) {
      next(isDelivery ? 'delivery' : 'client');
      return;
    }
    admitToTransaction(this.#deps.gate, partition, first, transaction, (refusal) =>
      refusal === null ? next('transaction') : this.#refuse(pending, refusal),
    );
  }

  /** Appends, and waits until the batches are safe. */
  #append(partition: Partition, records: Uint8Array, origin: Origin, pending: Pending): void {
    const { log, topicPartition } = partition;
    const { options, deadlineMs } = pending.request;
    if (options.isRehearsal) {
      const batches = splitBatches(records);
      const nowMs = this.#deps.clock.wallMs();
      const refusal =
        checkLedBatches(batches, log.config, origin, nowMs, log.decompressedMaxBytes) ??
        checkWriter(batches, log.config, origin);
      this.#refuse(pending, refusal ?? REHEARSED);
      return;
    }
    const misrouted =
      pending.partitionCount !== 0 && this.#checkRouting(partition, records, pending);
    if (misrouted) {
      this.#refuse(pending, misrouted);
      return;
    }
    const acks = origin === 'transaction' ? 'all' : options.acks;
    const overtakes = this.#firstBatches.wouldOvertake(partition, pending.batchId);
    let outcome = overtakes ? OVERTAKES : partition.append(records, origin, acks, pending.content);
    if (outcome.ok && outcome.duplicate && origin !== 'delivery')
      if (partition.predatesName(outcome.baseOffset)) outcome = OF_FORMER_NAME;
    if (!outcome.ok) {
      this.#refuse(pending, outcome, log.logStartOffset);
      return;
    }
    if (!outcome.duplicate) {
      const { producedRecords, producedBytes } = this.#deps.meters.of(topicPartition);
      producedRecords.add(outcome.lastOffset - outcome.baseOffset + 1);
      producedBytes.add(records.length);
    }
    partition.whenSafe(acks, {
      offset: offsetAfter(outcome.lastOffset, 1),
      deadlineMs,
      outlastsLeader: true,
      settle: (error) =>
        this.#finish(
          pending,
          error === null ? appended(outcome, log.logStartOffset) : unsafe(partition, error),
        ),
    });
  }

  /**
   * Writers that disagree on the number of partitions would spread a key over two. A repeat is
   * answered as usual. Another batch is stored nowhere once all replicas that may lead have matched
   * this log: every later leader knows of the growth, too, and refuses a late copy.
   */
  #checkRouting(partition: Partition, records: Uint8Array, pending: Pending): Refusal | null {
    const count = this.#countOf(partition.topicPartition.topic, pending);
    if (count === pending.partitionCount) return null;
    const first = firstOfProducer(records);
    if (first !== undefined && partition.log.mayHavePassed(first)) return null;
    const isFinal = count > pending.partitionCount && partition.inSync?.haveMatched;
    return {
      error: isFinal ? KEYS_MOVED : Errors.STALE_METADATA,
      detail: `the keys were routed by ${pending.partitionCount} partitions, and this broker knows ${count}`,
    };
  }

  /** The number of a topic's partitions; that of the writer if this broker knows none. */
  #countOf(topic: string, { partitionCount }: Pending): number {
    return topicByName(this.#deps.replicas.image, topic)?.partitions.length ?? partitionCount;
  }

  #refuse(pending: Pending, refusal: Refusal, logStartOffset = -1): undefined {
    const { error, detail, invalidRecords } = refusal;
    return this.#finish(pending, {
      ...failedProduce(error, detail),
      logStartOffset,
      invalidRecords,
    });
  }

  /** Every item ends here, once. */
  #finish(pending: Pending, result: ProduceResult): undefined {
    const { request, index, batchId, takenBytes, onFinished } = pending;
    onFinished?.(result);
    if (takenBytes > 0) this.#deps.budget.give(takenBytes);
    if (batchId !== undefined) this.#firstBatches.settled(batchId, result.error);
    request.results[index] = result;
    if (--request.unfinished === 0) request.response.resolve(request.results);
  }
}

type Origin = 'client' | 'delivery' | 'transaction';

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

const appended = (
  { baseOffset, logAppendTimeMs }: Pick<ProduceResult, 'baseOffset' | 'logAppendTimeMs'>,
  logStartOffset: number,
): ProduceResult => ({
  error: Errors.NONE,
  detail: '',
  baseOffset,
  logAppendTimeMs,
  logStartOffset,
  leaderId: -1,
  leaderEpoch: NO_LEADER_EPOCH,
});

/**
 * The outcome for batches that were appended, but may not be safe. Its error is never
 * UNKNOWN_TOPIC_OR_PARTITION, which tells producers that nothing was appended.
 */
const unsafe = ({ topicPartition }: Partition, error: ProtocolError): ProduceResult =>
  failedProduce(
    error === Errors.UNKNOWN_TOPIC_OR_PARTITION ? Errors.NOT_LEADER_OR_FOLLOWER : error,
    `appended to ${partitionName(topicPartition)}, but not known to be safe: ${error.message}`,
  );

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
