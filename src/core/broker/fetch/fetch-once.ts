import type { Clock, Timers } from '../../../base/env/ports.ts';
import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  type NodeId,
  type Offset,
  offset,
  partitionName,
  type TopicPartition,
} from '../../../base/model/ids.ts';
import { RecentMap } from '../../../base/model/recent-map.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import type { Abort } from '../../log/derived/producers/abort-list.ts';
import { EVICTED, type LogReadOutcome } from '../../log/read/read-types.ts';
import { hasRecordFrom } from '../../records/compacted-batches.ts';
import type {
  Isolation,
  Partition,
  PartitionOffsets,
  ReadOptions,
} from '../../replication/partition.ts';
import {
  type PartitionClaim,
  type PartitionLookup,
  type PartitionRefusal,
  readerError,
} from '../../replication/partition-lookup.ts';
import type { ClientReads } from '../limits/client-reads.ts';
import { COLD_READS_MAX } from './cold-read-permits.ts';
import { FetchWait, type PartitionEnd } from './fetch-wait.ts';

/** One partition that a reader asks for. */
export interface PartitionFetchRequest extends PartitionClaim {
  readonly offset: number;
  /** Most bytes of this partition. */
  readonly maxBytes: number;
}

/** The partitions of one round of reads. */
export interface FetchSelection {
  readonly requests: readonly PartitionFetchRequest[];
  /** Set if idle partitions were left out. It adds each of them to `wait` once it has changed. */
  readonly watchIdle?: ((wait: Pick<FetchWait, 'add'>) => void) | undefined;
  /** Tells the replica that has served `requests[at]`. */
  onRead?(at: number, replica: Partition): void;
}

/** The same partitions for each round of reads, or a function that selects them. */
export type FetchSource = readonly PartitionFetchRequest[] | (() => FetchSelection);

/** Limits for all partitions of a request together. */
export interface FetchTerms {
  /** The fetch waits for this many bytes, but never for more than `maxBytes`. */
  readonly minBytes: number;
  readonly maxBytes: number;
  /** The longest wait; 0 or more. */
  readonly maxWaitMs: number;
  readonly isolation: Isolation;
  /** As in Kafka, the topic's `compression.type` decides, and not the codecs of its batches. */
  readonly refusesZstd?: boolean;
}

/** The response for one partition. */
export interface FetchResult {
  readonly error: ProtocolError;
  readonly detail: string;
  /** Null on an error. */
  readonly offsets: PartitionOffsets | null;
  /** Whole batches; the first may begin before the offset that was asked for. */
  readonly batches: readonly Uint8Array[];
  /** The size of all batches together. */
  readonly bytes: number;
  /** With `read_committed`, the transactions whose batches the reader must leave out. */
  readonly aborts?: readonly Abort[] | undefined;
  /** The partition of the batches, which a request may name only by its topic id. */
  readonly source?: TopicPartition;
  /** As in `LogRead`. */
  readonly release?: (() => void) | undefined;
  /** The broker to ask instead; -1 if the error does not say so, or if none is known. */
  readonly leaderId: number;
  /** The current epoch; -1 as with `leaderId`. */
  readonly leaderEpoch: LeaderEpoch;
  /** The follower to which the reader is redirected. The response then has no records. */
  readonly nearbyId?: NodeId | undefined;
}

interface Reading {
  readonly response: FetchResult;
  /** Where the next read of the partition begins; null after an error or a redirect. */
  readonly end: PartitionEnd | null;
  /** There was more to read. */
  readonly hasMore: boolean;
  /** A batch was read in vain, as the response had no space for it. */
  readonly isWasted?: boolean;
  /** The partition's records are in the bucket, and not cached yet. */
  readonly isCold?: boolean;
}

/**
 * After this many wasted reads a response counts as full. It would otherwise cost a read of the
 * disk for each further partition.
 */
const MAX_WASTED_READS = 4;

/** The result of a read, or the request with which to read on because it brought no record. */
type Step = Reading | Skipping;
type Skipping = PartitionFetchRequest & { readonly skippedFrom?: number };

/**
 * One fetch request with one response, as in Kafka's Fetch. It answers as soon as there are
 * `minBytes`, a partition has an error, or the wait is over. It holds no batches while it waits.
 *
 * Partitions are read in the order of the requests. The first one with records returns its first
 * batch, however large. All other batches keep to both limits, and one that does not fit is left
 * for the next request.
 *
 * A partition whose records are in the bucket holds up no other. Its read only begins a load, and a
 * later read finds the records cached.
 */
export class FetchOnce {
  /**
   * In the order of `requests`; empty after `cancel`. The caller must release the buffers of the
   * responses. Rejects only for an unexpected error.
   */
  readonly answered: Promise<readonly FetchResult[]>;
  readonly #timers: Timers;
  readonly #clock: Clock;
  readonly #lookup: PartitionLookup;
  readonly #select: () => FetchSelection;
  readonly #terms: FetchTerms;
  readonly #diskReads: ClientReads | undefined;
  /** Set from the first read of the disk until the end of that round of reads. */
  #leaveGate: (() => void) | undefined;
  #deadlineMs: number;
  #selection: FetchSelection = { requests: [] };
  #wait: FetchWait | null = null;
  #isCancelled = false;
  /** The loads from the bucket that the last round of reads has met. */
  #loads: Promise<unknown>[] = [];

  constructor(
    timers: Timers,
    clock: Clock,
    lookup: PartitionLookup,
    source: FetchSource,
    terms: FetchTerms,
    diskReads?: ClientReads,
  ) {
    this.#diskReads = diskReads;
    this.#timers = timers;
    this.#clock = clock;
    this.#lookup = lookup;
    this.#select = typeof source === 'function' ? source : () => ({ requests: source });
    this.#terms = terms;
    this.#deadlineMs = clock.monotonicMs() + terms.maxWaitMs;
    this.answered = this.#respond();
  }

  /** Those of the latest round of reads. */
  get requests(): readonly PartitionFetchRequest[] {
    return this.#selection.requests;
  }

  /** Responds with what there is, as if `maxWaitMs` were over. */
  stopWaiting(): void {
    this.#deadlineMs = Number.NEGATIVE_INFINITY;
    this.#wait?.stop();
  }

  /** Call it when the client has gone. It does nothing after the response. */
  cancel(): void {
    this.#isCancelled = true;
    this.#wait?.stop();
  }

  async #respond(): Promise<readonly FetchResult[]> {
    let readings = await this.#readAll();
    const missingBytes = this.#missingBytes(readings);
    if (missingBytes > 0 && !this.#isCancelled) {
      release(readings);
      const ends = readings.flatMap(({ end, isCold }) => (isCold ? [] : (end ?? [])));
      this.#wait = new FetchWait(this.#timers, ends, missingBytes, Math.max(0, this.#restMs));
      this.#selection.watchIdle?.(this.#wait);
      for (const load of this.#loads) void load.then(() => this.#wait!.stop());
      await this.#wait.ended;
      if (this.#isCancelled) return [];
      readings = await this.#readAll();
    }
    if (!this.#isCancelled) return readings.map(({ response }) => response);
    release(readings);
    return [];
  }

  get #restMs(): number {
    return this.#deadlineMs - this.#clock.monotonicMs();
  }

  /** How many more bytes to wait for; 0 or less to answer now. */
  #missingBytes(readings: readonly Reading[]): number {
    const isEmpty = readings.length === 0 && this.#selection.watchIdle === undefined;
    if (isEmpty || this.#restMs <= 0) return 0;
    let bytes = 0;
    let hasMore = false;
    for (const reading of readings) {
      if (reading.end === null) return 0;
      bytes += reading.response.bytes;
      hasMore ||= reading.hasMore;
    }
    // Records that did not fit into the response come with the next request. To wait would not
    // bring them here.
    if (bytes > 0 && hasMore) return 0;
    return Math.min(this.#terms.minBytes, this.#terms.maxBytes) - bytes;
  }

  /**
   * Reads the partitions in turn, as each may use only the bytes that those before it have left.
   */
  async #readAll(): Promise<Reading[]> {
    const readings: Reading[] = [];
    let bytes = 0;
    let wasted = 0;
    this.#loads = [];
    this.#selection = this.#select();
    try {
      for (const request of this.requests) {
        let step: Step = wasted < MAX_WASTED_READS ? request : { ...request, maxBytes: 0 };
        while (!('response' in step)) {
          if (this.#isCancelled) return readings;
          const next: Step | Promise<Step> = this.#read(step, bytes);
          step = next instanceof Promise ? await next : next;
        }
        if (step.end !== null) this.#selection.onRead?.(readings.length, step.end.partition);
        readings.push(step);
        bytes += step.response.bytes;
        if (step.isWasted) wasted++;
      }
    } catch (error) {
      release(readings);
      throw error;
    } finally {
      this.#leaveGate?.();
      this.#leaveGate = undefined;
    }
    return readings;
  }

  // Hot path: recent batches come in the same turn, and no promise is made for them.
  #read(request: Skipping, bytesBefore: number): Step | Promise<Step> {
    const found = this.#lookup(request);
    if ('refusal' in found) return refused(found.refusal);
    const { partition, nearbyId } = found;
    if (this.#terms.refusesZstd && partition.log.config.compressionType === 'zstd') {
      const detail = `topic ${partition.topicPartition.topic} has compression.type=zstd, which needs Fetch version 10 or later`;
      return refused({ error: Errors.UNSUPPORTED_COMPRESSION_TYPE, detail });
    }
    if (nearbyId !== undefined) {
      return { response: { ...success(partition), nearbyId }, end: null, hasMore: false };
    }
    const { offset: wanted } = request;
    if (!Number.isSafeInteger(wanted) || wanted < 0) {
      const name = partitionName(partition.topicPartition);
      const detail = `offset ${wanted} of ${name} is not an offset; they begin at 0`;
      return refused({ error: Errors.OFFSET_OUT_OF_RANGE, detail });
    }
    const from = offset(wanted);
    const remainingBytes = this.#terms.maxBytes - bytesBefore;
    const maxBytes = Math.max(0, Math.min(request.maxBytes, remainingBytes));
    const { logStartOffset, logEndOffset } = partition.log;
    const isInside = from >= logStartOffset && from <= logEndOffset;
    const mayExceed = bytesBefore === 0;
    const { isolation } = this.#terms;
    if (maxBytes === 0 && isInside && !mayExceed) return nothing(partition, from, isolation);
    const endOffset = partition.readableEnd(isolation);
    const needsDisk = from < endOffset && partition.log.isOnlyOnDisk(from);
    if (needsDisk && this.#diskReads !== undefined && this.#leaveGate === undefined)
      return this.#diskReads.take().then((leaveGate) => {
        this.#leaveGate = leaveGate;
        return request;
      });
    const aborted = isolation === 'read_committed' ? partition.log.abortedBatches : undefined;
    const options: ReadOptions = { purpose: 'local', maxBytes, isolation, keepsAborted: true };
    const outcome = partition.read(from, options);
    const take = (read: LogReadOutcome): Step => {
      if (read === EVICTED) return this.#readCold(request, partition, options, take);
      if (!read.ok) return this.#refuse(request, read);
      const { batches, bytes, nextOffset, release: giveBack } = read;
      const hasMore = nextOffset < endOffset;
      if (hasMore && nextOffset > from && !hasRecordFrom(batches, from)) {
        // Without a record in the response, some clients, such as kafkajs, would ask for the same
        // offset again.
        giveBack?.();
        return { ...request, offset: nextOffset };
      }
      if (bytes > maxBytes && !mayExceed) {
        giveBack?.();
        return { ...nothing(partition, from, isolation), isWasted: bytes > remainingBytes };
      }
      const source = partition.topicPartition;
      const aborts = aborted?.listFor(read, from);
      const response = { ...success(partition), source, batches, bytes, aborts, release: giveBack };
      return { response, end: { partition, nextOffset, isolation }, hasMore };
    };
    return outcome instanceof Promise ? outcome.then(take) : take(outcome);
  }

  /** Takes evicted records from the cache. If it lacks them, this only starts their load. */
  #readCold(
    request: Skipping,
    partition: Partition,
    options: ReadOptions,
    take: (read: LogReadOutcome) => Step,
  ): Step {
    const from = offset(request.offset);
    const { skippedFrom = from } = request;
    const skippedTo = emptyRuns.get(partition)?.get(from);
    if (skippedTo) return { ...request, offset: skippedTo, skippedFrom };
    const notYet = { ...nothing(partition, from, options.isolation), isCold: true };
    if (this.#loads.length >= COLD_READS_MAX) return notYet;
    const read = partition.read(from, { ...options, purpose: 'sequential' });
    if (read instanceof Promise) {
      // The next read of the partition reports a failure.
      this.#loads.push(read.catch(() => {}));
      return notYet;
    }
    // After an error some clients drop the other partitions of the response, too.
    if (!read.ok && read.isOutage) return notYet;
    const step = take(read);
    if ('response' in step) return step;
    noteEmptyRun(partition, skippedFrom, step.offset);
    return { ...step, skippedFrom };
  }

  /** Leadership may have moved during the read. A second lookup then names the new leader. */
  #refuse(request: PartitionFetchRequest, why: Refusal): Reading {
    const found = this.#lookup(request);
    return refused('refusal' in found ? found.refusal : why);
  }
}

/**
 * The ends of runs of evicted batches without records, by their starts. A fetch ends at each wait
 * for the bucket, so the next ones could never cross a run that the cache does not hold.
 */
const emptyRuns = new WeakMap<Partition, RecentMap<number, number>>();
const EMPTY_RUNS_MAX = 64;

function noteEmptyRun(partition: Partition, from: number, to: number): void {
  const runs = emptyRuns.get(partition) ?? new RecentMap<number, number>(EMPTY_RUNS_MAX);
  runs.set(from, to);
  emptyRuns.set(partition, runs);
}

const NO_LEADER = { leaderId: -1, leaderEpoch: NO_LEADER_EPOCH };

function success(partition: Partition): FetchResult {
  const empty = { batches: [], bytes: 0, ...NO_LEADER };
  return { error: Errors.NONE, detail: '', offsets: partition.offsets, ...empty };
}

const nothing = (partition: Partition, from: Offset, isolation: Isolation): Reading => ({
  response: success(partition),
  end: { partition, nextOffset: from, isolation },
  hasMore: from < partition.readableEnd(isolation),
});

function refused(why: Refusal & Partial<PartitionRefusal>): Reading {
  const { detail, leaderId = -1, leaderEpoch = NO_LEADER_EPOCH } = why;
  const error = readerError(why.error);
  const response = { error, detail, offsets: null, batches: [], bytes: 0, leaderId, leaderEpoch };
  return { response, end: null, hasMore: false };
}

function release(readings: readonly Reading[]): void {
  for (const { response } of readings) response.release?.();
}
