import type { Timer, Timers } from '../env/ports.ts';
import type { LogReadOutcome } from '../log/read/log-reader.ts';
import { Errors, type ProtocolError } from '../model/errors.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  type NodeId,
  type Offset,
  offset,
  offsetAfter,
} from '../model/ids.ts';
import type { OffsetWaiter } from '../replication/offset-waiters.ts';
import type { Isolation, Partition, PartitionOffsets } from '../replication/partition.ts';
import type { PartitionClaim, PartitionLookup } from '../replication/partition-lookup.ts';
import type { MemoryBudget } from './memory-budget.ts';

/** Records of one partition on their way to a reader, or why there are none. */
export interface FetchedRecords {
  readonly topic: string;
  readonly partition: number;
  readonly correlationId: number;
  /** The offset that the client asked for; the first batch may begin before it. */
  readonly fromOffset: number;
  readonly error: ProtocolError;
  readonly detail: string;
  /** Null on an error. */
  readonly offsets: PartitionOffsets | null;
  readonly batches: readonly Uint8Array[];
  /** Of all batches together. */
  readonly bytes: number;
  /** As in `LogRead`. */
  readonly release?: (() => void) | undefined;
  /** Where records begin that the reader does not know; set if some are lost that it has read. */
  readonly resumeOffset?: Offset;
  /** The follower that the reader is to go to; set with NOT_LEADER_OR_FOLLOWER. */
  readonly nearbyId?: NodeId;
}

/** Where a session sends what it read. It is never called inside a call of the session. */
export interface FetchSink {
  /** False asks to wait for `FetchSession.drained`. */
  send(fetched: readonly FetchedRecords[]): boolean;
  /** Called once, after `FetchSession.finish`, when nothing more will be sent. */
  end(): void;
  /** A read failed as no read should; its reader is gone. */
  failed(error: unknown): void;
}

/** A place to read a partition from. */
export interface FetchStart extends PartitionClaim {
  readonly offset: number;
  /** Leader epoch of the last record before it that was read; missing or negative if not known. */
  readonly lastEpoch?: number;
  /** Repeated with all that is read from this start. */
  readonly correlationId: number;
  /** Most bytes of one read, unless the first batch is larger. */
  readonly maxBytes: number;
  readonly isolation: Isolation;
}

export interface FetchLimits {
  /** Most credit that is kept. */
  readonly creditBytes: number;
  /** The session gathers what it reads in a turn into messages of at most this size, unless one read is larger. */
  readonly messageBytes: number;
}

/** A session that found no memory for a read tries again after this time. */
const NO_MEMORY_MS = 50;

/** The bytes of a partition in a message beside its batches, so that empty answers count, too. */
const ANSWER_OVERHEAD_BYTES = 256;

/** One partition that a session reads. */
interface Reader {
  readonly start: FetchStart;
  readonly partition: Partition;
  nextOffset: Offset;
  /** The first answer is sent at once, also when it is empty. */
  answered: boolean;
  waiter: OffsetWaiter | null;
  /** Moved elsewhere or dropped: whatever is under way for it is thrown away. */
  closed: boolean;
}

/**
 * The use case of reading: partitions are read from their positions on and sent while there is
 * credit; at the end of a partition its reader is parked until the high watermark moves.
 *
 * The credit is overdrawn by at most one batch. What the session holds is bounded by it, and by one
 * refusal for each position that was asked for while the sink was full.
 */
export class FetchSession {
  readonly #limits: FetchLimits;
  readonly #timers: Timers;
  readonly #memory: MemoryBudget;
  readonly #lookup: PartitionLookup;
  readonly #sink: FetchSink;
  #noMemory: Timer | undefined;
  /** By topic, then by partition. */
  readonly #readers = new Map<string, Map<number, Reader>>();
  #size = 0;
  /** Readers with something to read, served in turn. */
  readonly #ready = new Set<Reader>();
  #creditBytes = 0;
  /** Taken off the credit for the reads that are under way; 0 if none is. */
  #reservedBytes = 0;
  #sinkIsFull = false;
  #pumpIsDue = false;
  #isFinishing = false;
  #closed = false;
  #gathered: FetchedRecords[] = [];
  #gatheredBytes = 0;

  constructor(
    limits: FetchLimits,
    { timers, memory }: { readonly timers: Timers; readonly memory: MemoryBudget },
    lookup: PartitionLookup,
    sink: FetchSink,
  ) {
    this.#limits = limits;
    this.#timers = timers;
    this.#memory = memory;
    this.#lookup = lookup;
    this.#sink = sink;
  }

  /** Number of partitions being read. */
  get size(): number {
    return this.#size;
  }

  /** Allows `bytes` more to be sent; what exceeds the limit of a session is not kept. */
  grant(bytes: number): void {
    const limitBytes = this.#limits.creditBytes - this.#reservedBytes;
    this.#creditBytes = Math.min(this.#creditBytes + bytes, limitBytes);
    this.#pumpSoon();
  }

  /** Starts to read a partition, or moves where it is read. */
  begin(start: FetchStart): void {
    this.end(start.topic, start.partition);
    if (!Number.isSafeInteger(start.offset) || start.offset < 0) {
      const detail = `offset ${start.offset} of ${start.topic}-${start.partition} is not an offset; they begin at 0`;
      this.#gather(refused(start, Errors.OFFSET_OUT_OF_RANGE, detail));
      this.#pumpSoon();
      return;
    }
    const found = this.#lookup(start);
    if ('refusal' in found) {
      this.#gather(refused(start, found.refusal.error, found.refusal.detail));
      this.#pumpSoon();
      return;
    }
    const resumeOffset = afterLoss(found.partition, start);
    if (resumeOffset !== undefined) {
      const detail = `records of ${start.topic}-${start.partition} before offset ${start.offset} are lost that were read; others begin at ${resumeOffset}`;
      this.#gather({ ...refused(start, Errors.OFFSET_OUT_OF_RANGE, detail), resumeOffset });
      this.#pumpSoon();
      return;
    }
    const { nearbyId } = found;
    if (nearbyId !== undefined) {
      const detail = `node ${nearbyId} has ${start.topic}-${start.partition} in rack ${start.nearby!.rack}`;
      this.#gather({ ...refused(start, Errors.NOT_LEADER_OR_FOLLOWER, detail), nearbyId });
      this.#pumpSoon();
      return;
    }
    const reader: Reader = {
      start,
      partition: found.partition,
      nextOffset: offset(start.offset),
      answered: false,
      waiter: null,
      closed: false,
    };
    const ofTopic = this.#readers.get(start.topic) ?? new Map<number, Reader>();
    ofTopic.set(start.partition, reader);
    this.#readers.set(start.topic, ofTopic);
    this.#size++;
    this.#ready.add(reader);
    this.#pumpSoon();
  }

  /**
   * Stops reading a partition; nothing happens if it is not being read, or from another start than
   * that with the correlation id, if one is given.
   */
  end(topic: string, partition: number, correlationId?: number): void {
    const reader = this.#readers.get(topic)?.get(partition);
    if (reader === undefined) return;
    if (correlationId === undefined || correlationId === reader.start.correlationId) {
      this.#drop(reader);
    }
  }

  /** The sink takes more again. */
  drained(): void {
    this.#sinkIsFull = false;
    this.#pumpSoon();
  }

  /** No more calls will come: the session ends when it has sent what there is credit for. */
  finish(): void {
    this.#isFinishing = true;
    this.#pumpSoon();
  }

  /** Ends the session at once; nothing is sent any more. */
  close(): void {
    this.#closed = true;
    this.#noMemory?.cancel();
    for (const ofTopic of this.#readers.values()) {
      for (const reader of ofTopic.values()) this.#drop(reader);
    }
    this.#gathered = [];
  }

  /** Gathers what becomes readable in one turn of the event loop into one message. */
  #pumpSoon(): void {
    if (this.#pumpIsDue || this.#closed) return;
    this.#pumpIsDue = true;
    this.#timers.nextTurn(() => {
      this.#pumpIsDue = false;
      this.#pump();
    });
  }

  #pump(): void {
    // A reader that has more is added again, behind the others.
    for (const reader of this.#ready) {
      if (this.#creditBytes <= 0 || this.#sinkIsFull || this.#closed) break;
      const heldBytes = this.#takeMemory(reader);
      if (heldBytes === undefined) break;
      this.#ready.delete(reader);
      this.#read(reader, heldBytes);
      if (this.#gatheredBytes >= this.#limits.messageBytes) this.#flush();
    }
    this.#flush();
    if (this.#isFinishing && this.#isSpent && !this.#closed) {
      this.close();
      this.#sink.end();
    }
  }

  /** Nothing is on its way, and without another call nothing will be. */
  get #isSpent(): boolean {
    if (this.#gathered.length > 0 || this.#reservedBytes > 0) return false;
    return this.#creditBytes <= 0 || this.#size === 0;
  }

  /**
   * Takes memory for a read before it begins; undefined if there is none now. Many readers of old records would else fill
   * the memory with answers, and the broker would have to end their streams.
   */
  #takeMemory({ start }: Reader): number | undefined {
    const bytes = Math.min(start.maxBytes, this.#creditBytes, this.#memory.limitBytes / 8);
    if (this.#memory.tryTake(bytes)) return bytes;
    this.#noMemory ??= this.#timers.after(NO_MEMORY_MS, () => {
      this.#noMemory = undefined;
      this.#pumpSoon();
    });
    return undefined;
  }

  /** @param heldBytes memory that is given back when the read is done: the message that it becomes part of has its own */
  #read(reader: Reader, heldBytes: number): void {
    const { start, partition } = reader;
    const maxBytes = Math.min(start.maxBytes, this.#creditBytes);
    // What the read may bring is taken off the credit before it begins, so that reads that are under
    // way together do not overdraw it. However little is asked for, it brings one batch.
    const largestBytes = Math.max(maxBytes, partition.log.config.maxMessageBytes);
    const reservedBytes = Math.min(largestBytes, this.#creditBytes);
    const outcome = partition.read(reader.nextOffset, { maxBytes, isolation: start.isolation });
    if (!(outcome instanceof Promise)) {
      this.#memory.give(heldBytes);
      this.#deliver(reader, outcome);
      return;
    }
    this.#creditBytes -= reservedBytes;
    this.#reservedBytes += reservedBytes;
    const giveBack = (): void => {
      this.#memory.give(heldBytes);
      this.#creditBytes += reservedBytes;
      this.#reservedBytes -= reservedBytes;
    };
    outcome.then(
      (done) => {
        giveBack();
        // Meanwhile the reader may have been moved or the session closed.
        if (!reader.closed) this.#deliver(reader, done);
        this.#pumpSoon();
      },
      (error: unknown) => {
        giveBack();
        if (reader.closed) return;
        this.#drop(reader);
        this.#sink.failed(error);
      },
    );
  }

  #deliver(reader: Reader, outcome: LogReadOutcome): void {
    if (!outcome.ok) {
      this.#drop(reader);
      this.#gather(refused(reader.start, outcome.error, outcome.detail));
      return;
    }
    const { batches, bytes, nextOffset, release } = outcome;
    if (bytes > 0 || !reader.answered) {
      this.#creditBytes -= bytes;
      this.#gather({
        topic: reader.start.topic,
        partition: reader.start.partition,
        correlationId: reader.start.correlationId,
        fromOffset: reader.nextOffset,
        error: Errors.NONE,
        detail: '',
        offsets: reader.partition.offsets,
        batches,
        bytes,
        release,
      });
      reader.answered = true;
    } else {
      release?.();
    }
    const hasAdvanced = nextOffset > reader.nextOffset;
    reader.nextOffset = nextOffset;
    if (bytes > 0) this.#ready.add(reader);
    else if (hasAdvanced) this.#readOnLater(reader);
    else this.#park(reader);
  }

  /** Reads without bytes use no credit, so a long run of them would block the event loop. */
  #readOnLater(reader: Reader): void {
    this.#timers.nextTurn(() => {
      if (reader.closed) return;
      this.#ready.add(reader);
      this.#pumpSoon();
    });
  }

  /** Waits until there is something beyond the end. */
  #park(reader: Reader): void {
    const waiter: OffsetWaiter = {
      offset: offsetAfter(reader.nextOffset, 1),
      deadlineMs: Number.POSITIVE_INFINITY,
      settle: (error) => {
        reader.waiter = null;
        if (error === null) {
          this.#ready.add(reader);
        } else {
          this.#drop(reader);
          this.#gather(refused(reader.start, error, error.message));
        }
        this.#pumpSoon();
      },
    };
    reader.waiter = waiter;
    reader.partition.whenReadable(waiter);
  }

  #drop(reader: Reader): void {
    reader.closed = true;
    this.#ready.delete(reader);
    if (reader.waiter !== null) reader.partition.stopWaiting(reader.waiter);
    const { topic, partition } = reader.start;
    const ofTopic = this.#readers.get(topic);
    if (ofTopic?.delete(partition)) this.#size--;
    if (ofTopic?.size === 0) this.#readers.delete(topic);
  }

  #gather(fetched: FetchedRecords): void {
    this.#gathered.push(fetched);
    this.#gatheredBytes += sizeOf(fetched);
  }

  /** Sends what was gathered, in messages that are not too large, as long as the sink takes them. */
  #flush(): void {
    while (this.#gathered.length > 0 && !this.#sinkIsFull && !this.#closed) {
      let count = 1;
      let bytes = sizeOf(this.#gathered[0]!);
      while (count < this.#gathered.length) {
        const size = sizeOf(this.#gathered[count]!);
        if (bytes + size > this.#limits.messageBytes) break;
        bytes += size;
        count++;
      }
      this.#gatheredBytes -= bytes;
      this.#sinkIsFull = !this.#sink.send(this.#gathered.splice(0, count));
    }
  }
}

/**
 * Where the records begin that a reader does not know, if some are lost that it has read: a partition was given up, or
 * a replica leads that lacked them. `undefined` if all are there, or deleted in order.
 */
function afterLoss(
  { log, isLed }: Partition,
  { offset: position, lastEpoch = NO_LEADER_EPOCH }: FetchStart,
): Offset | undefined {
  // A follower may just not have them yet.
  if (!isLed) return undefined;
  const end = log.leaderEpochs.endOffsetFor(lastEpoch as LeaderEpoch, log.logEndOffset);
  if (end === undefined || end.endOffset >= position) return undefined;
  return offset(Math.max(end.endOffset, log.logStartOffset));
}

const sizeOf = (fetched: FetchedRecords): number => fetched.bytes + ANSWER_OVERHEAD_BYTES;

function refused(start: FetchStart, error: ProtocolError, detail: string): FetchedRecords {
  const { topic, partition, correlationId, offset: fromOffset } = start;
  const nothing = { offsets: null, batches: [], bytes: 0 };
  return { topic, partition, correlationId, fromOffset, error, detail, ...nothing };
}
