import type { Timers } from '../../../base/env/ports.ts';
import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { FIXED_BYTES } from '../../../base/model/fixed-costs.ts';
import {
  type LeaderEpoch,
  NO_LEADER_EPOCH,
  type NodeId,
  type Offset,
  offset,
  offsetAfter,
} from '../../../base/model/ids.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import { reserveShareOf } from '../../../base/model/reserve-share.ts';
import { StateAccount } from '../../../base/model/state-account.ts';
import type { StateBudget } from '../../../base/model/state-budget.ts';
import { STATE_STEPS } from '../../../base/model/state-steps.ts';
import type { RequestMemory } from '../../../base/rpc/memory/request-memory.ts';
import { EVICTED, type LogRead, type LogReadOutcome } from '../../log/read/read-types.ts';
import { isCompacted } from '../../log/topic-config.ts';
import type { OffsetWaiter } from '../../replication/offset-waiters.ts';
import type { Isolation, Partition } from '../../replication/partition.ts';
import type { PartitionClaim, PartitionLookup } from '../../replication/partition-lookup.ts';
import { Announcements } from './announcements.ts';
import { ColdReadPermits } from './cold-read-permits.ts';
import type { FetchResult } from './fetch-once.ts';

/** Records of one partition on their way to a reader, or why there are none. */
export interface FetchedRecords
  extends Pick<FetchResult, 'error' | 'detail' | 'offsets' | 'batches' | 'bytes' | 'release'> {
  readonly topic: string;
  readonly partition: number;
  readonly correlationId: number;
  /** The offset that the client asked for; the first batch may begin before it. */
  readonly fromOffset: number;
  /** Where the next read begins; missing on an error. */
  readonly nextOffset?: Offset;
  /**
   * Set if records that the reader has read were lost: the offset at which other records replace
   * them.
   */
  readonly resumeOffset?: Offset;
  /** The follower to which the reader is redirected; set with NOT_LEADER_OR_FOLLOWER. */
  readonly nearbyId?: NodeId;
  /** The size of records that wait for `FetchSession.sendAnnounced`. */
  readonly announcedBytes?: number;
  readonly hasWindow?: boolean;
  /** Only of a compacted log, as it was after the read. */
  readonly compaction?:
    | { readonly tombstonesFrom: Offset; readonly compactedTo: Offset }
    | undefined;
}

/** Where a session sends what it read. It is never called inside a call of the session. */
export interface FetchSink {
  /** Returns false to pause the session until `FetchSession.drained`. */
  send(fetched: readonly FetchedRecords[]): boolean;
  /** Called once, after `FetchSession.finish`, when nothing more will be sent. */
  end(): void;
  /** Called when a read fails with an unexpected error. Its reader is dropped. */
  failed(error: unknown): void;
}

/** The position from which to read a partition. */
export interface FetchStart extends PartitionClaim {
  readonly offset: number;
  /**
   * The leader epoch of the last record that the client has read; missing or negative if not known.
   */
  readonly lastEpoch?: number;
  /** Every response for this position repeats it. */
  readonly correlationId: number;
  /** Most bytes of one read, unless the first batch is larger. */
  readonly maxBytes: number;
  /** What may be sent of this position until `FetchSession.raiseWindow`; missing for no limit. */
  readonly windowBytes?: number | undefined;
  readonly isolation: Isolation;
}

export interface FetchLimits {
  /** The most credit that a session keeps. */
  readonly creditBytes: number;
  /**
   * The session gathers what it reads in a turn into messages of at most this size, unless one read
   * is larger.
   */
  readonly messageBytes: number;
  /** When more is ready at once, the session announces it and waits for `sendAnnounced`. */
  readonly announceAboveBytes?: number | undefined;
}

export interface FetchSessionDeps {
  readonly timers: Timers;
  readonly memory: RequestMemory;
  readonly stateBudget: StateBudget;
}

/** The bytes of a partition in a message beside its batches, so that empty responses count, too. */
const RESPONSE_OVERHEAD_BYTES = 256;

/** Reads end before a batch, so without this the rest of each window would cost a second read. */
const WINDOW_OVERDRAFT = 1 / 4;

/** One partition that a session reads. */
interface Reader {
  readonly start: FetchStart;
  readonly partition: Partition;
  nextOffset: Offset;
  /** While it is not above zero, the reader is neither ready nor parked. */
  windowBytes: number;
  /** It has reached the end of its partition, and has not used up its window since. */
  isCaughtUp: boolean;
  waiter: OffsetWaiter | null;
  /** The reader was moved or dropped, so the result of a running read is discarded. */
  closed: boolean;
}

/**
 * A streaming fetch. It reads partitions from their positions and sends the batches while it has
 * credit. A reader at the end of its partition is parked until that end moves.
 *
 * The credit is overdrawn by at most one batch, beyond what `#creditOf` lends. It bounds the memory
 * of the session, apart from one refusal for each position that was requested while the sink was full.
 */
export class FetchSession {
  /** Under a quota, reads and messages are no larger than this, unless one batch is. */
  sliceBytes: number = Number.POSITIVE_INFINITY;
  readonly #limits: FetchLimits;
  readonly #timers: Timers;
  readonly #memory: RequestMemory;
  readonly #positions: StateAccount;
  readonly #lookup: PartitionLookup;
  readonly #sink: FetchSink;
  /** Set while it waits for memory. */
  #stopWaiting: (() => void) | undefined;
  /** By topic, then by partition. */
  readonly #readers = new Map<string, Map<number, Reader>>();
  #size = 0;
  /** Readers with something to read, served round-robin. */
  #ready = new Set<Reader>();
  /** Readers that begin or resume. Their next response is sent at once, also when it is empty. */
  readonly #unanswered = new Set<Reader>();
  readonly #coldReadPermits = new ColdReadPermits<Reader>((reader) => this.#readOnLater(reader));
  #creditBytes = 0;
  #peakCreditBytes = 0;
  #hasWindows = false;
  /** Taken off the credit for the reads that are under way; 0 if none is. */
  #reservedBytes = 0;
  readonly #announcements: Announcements<Reader>;
  #sinkIsFull = false;
  #pumpIsDue = false;
  #isFinishing = false;
  #closed = false;
  #gathered: FetchedRecords[] = [];
  #gatheredBytes = 0;

  constructor(
    limits: FetchLimits,
    { timers, memory, stateBudget }: FetchSessionDeps,
    lookup: PartitionLookup,
    sink: FetchSink,
  ) {
    this.#limits = limits;
    this.#announcements = new Announcements(limits.announceAboveBytes);
    this.#timers = timers;
    this.#memory = memory;
    this.#positions = new StateAccount(stateBudget, 'read-positions', '');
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
    this.#peakCreditBytes = Math.max(this.#peakCreditBytes, this.#creditBytes);
    this.#pumpSoon();
  }

  /** Allows `bytes` more of one partition to be sent. */
  raiseWindow(topic: string, partition: number, bytes: number): void {
    const reader = this.#readers.get(topic)?.get(partition);
    if (reader === undefined) return;
    const wasUsedUp = reader.windowBytes <= 0;
    reader.windowBytes += bytes;
    if (wasUsedUp && reader.windowBytes > 0) this.#answerSoon(reader);
  }

  /** As `pull_above_bytes` of a fetch request. */
  pullAbove(bytes: number): void {
    this.#announcements.pullAbove(bytes);
  }

  /** The client has capacity for the announced records; after `pullAbove`, for `bytes` in all. */
  sendAnnounced(bytes = 0): void {
    const reader = this.#announcements.request(bytes);
    if (reader?.closed === false) this.#ready = new Set([reader, ...this.#ready]);
    this.#pumpSoon();
  }

  /** Starts to read a partition, or moves where it is read. */
  begin(start: FetchStart): void {
    const isNew = this.#readers.get(start.topic)?.has(start.partition) !== true;
    this.end(start.topic, start.partition);
    if (isNew && this.#positions.hasReached(STATE_STEPS.refuseClients)) {
      const detail = this.#positions.whyRefused('another reader of a partition', 'close consumers');
      this.refuse(start, { error: Errors.BROKER_OVERLOADED, detail });
      return;
    }
    if (!Number.isSafeInteger(start.offset) || start.offset < 0) {
      const detail = `offset ${start.offset} of ${start.topic}-${start.partition} is not an offset; they begin at 0`;
      this.refuse(start, { error: Errors.OFFSET_OUT_OF_RANGE, detail });
      return;
    }
    const found = this.#lookup(start);
    if ('refusal' in found) {
      this.refuse(start, found.refusal);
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
      // The id is a view, which would keep the request in memory, and all that shares its buffer.
      start: { ...start, topicId: found.partition.topicIdBytes },
      partition: found.partition,
      nextOffset: offset(start.offset),
      windowBytes: start.windowBytes ?? Number.POSITIVE_INFINITY,
      isCaughtUp: false,
      waiter: null,
      closed: false,
    };
    const ofTopic = this.#readers.get(start.topic) ?? new Map<number, Reader>();
    ofTopic.set(start.partition, reader);
    this.#readers.set(start.topic, ofTopic);
    this.#resize(1);
    this.#hasWindows ||= start.windowBytes !== undefined;
    this.#answerSoon(reader);
  }

  /**
   * Stops reading a partition. With a correlation id, it does so only if the current position has
   * that id.
   */
  end(topic: string, partition: number, correlationId?: number): void {
    const reader = this.#readers.get(topic)?.get(partition);
    if (reader === undefined) return;
    if (correlationId === undefined || correlationId === reader.start.correlationId) {
      this.#drop(reader);
    }
  }

  /** Stops reading a partition, and tells the client why. */
  refuse(start: FetchStart, { error, detail }: Refusal): void {
    this.end(start.topic, start.partition);
    this.#gather(refused(start, error, detail));
    this.#pumpSoon();
  }

  /**
   * Stops reading the topics for which `check` has a refusal. What is being read of them is not
   * sent.
   */
  refuseTopics(check: (topic: string) => Refusal | undefined): void {
    for (const [topic, readers] of this.#readers) {
      const refusal = check(topic);
      if (refusal !== undefined)
        for (const { start } of readers.values()) this.refuse(start, refusal);
    }
  }

  /** The sink accepts messages again. */
  drained(): void {
    this.#sinkIsFull = false;
    this.#pumpSoon();
  }

  /**
   * The client sends no more requests. The session ends when it has sent what it has credit for.
   */
  finish(): void {
    this.#isFinishing = true;
    this.#pumpSoon();
  }

  /** Ends the session at once; nothing is sent any more. */
  close(): void {
    this.#closed = true;
    this.#stopWaiting?.();
    for (const ofTopic of this.#readers.values()) {
      for (const reader of ofTopic.values()) this.#drop(reader);
    }
    this.#gathered = [];
  }

  #answerSoon(reader: Reader): void {
    this.#unanswered.add(reader);
    this.#ready.add(reader);
    this.#pumpSoon();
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
      if (this.#sinkIsFull || this.#closed || this.#announcements.isWaiting) break;
      if (this.#creditOf(reader) <= 0) {
        // Running reads will return credit soon, so the others are looked at only after them.
        if (this.#hasWindows && this.#reservedBytes === 0) continue;
        break;
      }
      const withheldBytes = this.#announcements.takeWithheld(reader);
      if (withheldBytes !== undefined) {
        this.#announce(reader, withheldBytes);
        break;
      }
      const heldBytes = this.#takeMemory(reader);
      if (heldBytes === undefined) break;
      this.#ready.delete(reader);
      this.#read(reader, heldBytes);
      if (this.#gatheredBytes >= this.#messageBytes) this.#flush();
    }
    if (this.#creditBytes <= 0 && this.#reservedBytes === 0 && !this.#sinkIsFull)
      for (const reader of this.#unanswered)
        this.#respond(reader, { batches: [], bytes: 0, nextOffset: reader.nextOffset });
    this.#flush();
    if (this.#isFinishing && this.#isSpent && !this.#closed) {
      this.close();
      this.#sink.end();
    }
  }

  /**
   * Large batches of many backlogs can fill a client's buffer, and it then withholds credit for long.
   * So a partition with a window may borrow from a reserve as large as the peak credit.
   */
  #creditOf({ start, partition, nextOffset, isCaughtUp }: Reader): number {
    if (this.#creditBytes > 0 || start.windowBytes === undefined) return this.#creditBytes;
    const share = reserveShareOf(partition.readableEnd(start.isolation) - nextOffset, isCaughtUp);
    return this.#creditBytes + Math.floor(share * this.#peakCreditBytes);
  }

  get #messageBytes(): number {
    return Math.min(this.#limits.messageBytes, this.sliceBytes);
  }

  /** Whether no read or message is pending, and none will be without another request. */
  get #isSpent(): boolean {
    if (this.#gathered.length > 0 || this.#reservedBytes > 0) return false;
    if (this.#creditBytes <= 0 || this.#announcements.isWaiting) return true;
    const readers = this.#readers.values().flatMap((ofTopic) => ofTopic.values());
    return readers.every(({ windowBytes }) => windowBytes <= 0);
  }

  /**
   * Reserves memory before a read; undefined if there is none now. Otherwise many readers of old
   * records would fill the memory with responses, and the broker would have to end their streams.
   */
  #takeMemory(reader: Reader): number | undefined {
    const memory = this.#memory;
    const bytes = Math.min(
      readBytesOf(reader),
      this.#creditOf(reader),
      Math.floor(memory.stepBytes),
    );
    if (memory.mayRead(bytes) && memory.tryTake(bytes)) return bytes;
    this.#stopWaiting ??= memory.wait({
      tryBegin: () => memory.mayRead(bytes),
      proceed: () => {
        this.#stopWaiting = undefined;
        this.#pumpSoon();
      },
    });
    return undefined;
  }

  /**
   * @param heldBytes returned when the read is done, as the message that takes the batches reserves
   *   its own memory
   */
  #read(reader: Reader, heldBytes: number): void {
    const { start, partition } = reader;
    const maxBytes = this.#maxBytesOf(reader);
    // Credit is reserved before the read, so that concurrent reads do not overdraw it. Even the
    // smallest read returns a whole batch.
    const largestBytes = Math.max(maxBytes, partition.log.config.maxMessageBytes);
    const reservedBytes = Math.min(largestBytes, this.#creditOf(reader));
    const { isolation } = start;
    const outcome = partition.read(reader.nextOffset, { purpose: 'local', maxBytes, isolation });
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
        this.#fail(reader, error);
      },
    );
  }

  #maxBytesOf(reader: Reader): number {
    const { maxReadBytes } = this.#announcements;
    return Math.min(readBytesOf(reader), this.#creditOf(reader), this.sliceBytes, maxReadBytes);
  }

  /** Reads evicted records. The bucket may hang, so this holds neither credit nor memory. */
  #readCold(reader: Reader): void {
    if (!this.#coldReadPermits.take(reader)) return;
    const outcome = reader.partition.read(reader.nextOffset, {
      purpose: 'sequential',
      maxBytes: this.#maxBytesOf(reader),
      isolation: reader.start.isolation,
    });
    if (!(outcome instanceof Promise)) {
      this.#deliver(reader, outcome);
      return;
    }
    outcome.then(
      (read) => {
        if (reader.closed) return;
        // Without credit it reads again later, and then finds the records cached.
        if (read.ok && (read.bytes > this.#creditOf(reader) || this.#sinkIsFull))
          this.#ready.add(reader);
        else this.#deliver(reader, read);
        this.#pumpSoon();
      },
      (error: unknown) => this.#fail(reader, error),
    );
  }

  #fail(reader: Reader, error: unknown): void {
    if (reader.closed) return;
    this.#drop(reader);
    this.#sink.failed(error);
  }

  #deliver(reader: Reader, outcome: LogReadOutcome): void {
    if (outcome === EVICTED) {
      this.#readCold(reader);
      return;
    }
    this.#coldReadPermits.end(reader);
    if (!outcome.ok) {
      this.#drop(reader);
      this.#gather(refused(reader.start, outcome.error, outcome.detail));
      return;
    }
    const { bytes, nextOffset, release } = outcome;
    // A new epoch of the same leader may be that of a growth, which the client must learn first.
    const { leaderEpoch } = reader.start;
    if (leaderEpoch !== NO_LEADER_EPOCH && (reader.partition.readableEpoch ?? 0) > leaderEpoch) {
      release?.();
      const error = Errors.FENCED_LEADER_EPOCH;
      this.refuse(reader.start, { error, detail: error.message });
      return;
    }
    if (!this.#announcements.trySend(reader, bytes)) {
      release?.();
      this.#announce(reader, bytes);
      return;
    }
    if (bytes > 0 || this.#unanswered.has(reader)) this.#respond(reader, outcome);
    else release?.();
    const hasAdvanced = nextOffset > reader.nextOffset;
    reader.nextOffset = nextOffset;
    if (reader.windowBytes <= 0) return;
    if (bytes > 0) this.#ready.add(reader);
    else if (hasAdvanced) this.#readOnLater(reader);
    else this.#park(reader);
  }

  /** The session keeps no records meanwhile, and reads them again. */
  #announce(reader: Reader, announcedBytes: number): void {
    const {
      start,
      nextOffset,
      partition: { offsets },
    } = reader;
    this.#ready.add(reader);
    if (!this.#announcements.withhold(reader, announcedBytes)) return;
    this.#gather({
      ...refused(start, Errors.NONE, ''),
      fromOffset: nextOffset,
      nextOffset,
      offsets,
      announcedBytes,
    });
  }

  #respond(reader: Reader, { batches, bytes, nextOffset, release }: Omit<LogRead, 'ok'>): void {
    this.#unanswered.delete(reader);
    this.#creditBytes -= bytes;
    reader.windowBytes -= bytes;
    if (reader.windowBytes <= 0) reader.isCaughtUp = false;
    const { log } = reader.partition;
    this.#gather({
      topic: reader.start.topic,
      partition: reader.start.partition,
      correlationId: reader.start.correlationId,
      fromOffset: reader.nextOffset,
      nextOffset,
      error: Errors.NONE,
      detail: '',
      offsets: reader.partition.offsets,
      batches,
      bytes,
      release,
      hasWindow: reader.start.windowBytes !== undefined,
      compaction: isCompacted(log.config)
        ? { tombstonesFrom: log.tombstonesFrom, compactedTo: log.compactedTo }
        : undefined,
    });
  }

  /** Reads without bytes use no credit, so a long run of them would block the event loop. */
  #readOnLater(reader: Reader): void {
    this.#timers.nextTurn(() => {
      if (reader.closed) return;
      this.#ready.add(reader);
      this.#pumpSoon();
    });
  }

  /** Waits until the partition has a record at the reader's offset. */
  #park(reader: Reader): void {
    reader.isCaughtUp = true;
    if (this.#ready.size === 0 && this.#reservedBytes === 0) this.#announcements.caughtUp();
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
    reader.partition.whenReadable(waiter, reader.start.isolation);
  }

  #drop(reader: Reader): void {
    reader.closed = true;
    this.#coldReadPermits.end(reader);
    this.#unanswered.delete(reader);
    this.#ready.delete(reader);
    if (reader.waiter !== null) reader.partition.stopWaiting(reader.waiter);
    const { topic, partition } = reader.start;
    const ofTopic = this.#readers.get(topic);
    if (ofTopic?.delete(partition)) this.#resize(-1);
    if (ofTopic?.size === 0) this.#readers.delete(topic);
  }

  #resize(by: number): void {
    this.#size += by;
    this.#positions.charge(this.#size * FIXED_BYTES.position);
  }

  #gather(fetched: FetchedRecords): void {
    this.#gathered.push(fetched);
    this.#gatheredBytes += sizeOf(fetched);
  }

  /**
   * Sends what was gathered, in messages that are not too large, as long as the sink takes them.
   */
  #flush(): void {
    while (this.#gathered.length > 0 && !this.#sinkIsFull && !this.#closed) {
      let count = 1;
      let bytes = sizeOf(this.#gathered[0]!);
      while (count < this.#gathered.length) {
        const size = sizeOf(this.#gathered[count]!);
        if (bytes + size > this.#messageBytes) break;
        bytes += size;
        count++;
      }
      this.#gatheredBytes -= bytes;
      this.#sinkIsFull = !this.#sink.send(this.#gathered.splice(0, count));
    }
  }
}

/**
 * Detects that records which a reader has read are lost, because the partition was recreated or an
 * unclean leader lacked them. Returns the offset at which other records replace them. `undefined`
 * if none is lost; deleted records do not count.
 */
function afterLoss(
  { log, isLed }: Partition,
  { offset: position, lastEpoch = NO_LEADER_EPOCH }: FetchStart,
): Offset | undefined {
  const end = log.leaderEpochs.endOffsetFor(lastEpoch as LeaderEpoch, log.logEndOffset);
  if (end === undefined || end.endOffset >= position) return undefined;
  // A follower may just not have the records yet, unless it has others in their place.
  if (!isLed && end.endOffset >= log.highWatermark) return undefined;
  return offset(Math.max(end.endOffset, log.logStartOffset));
}

const readBytesOf = ({ start, windowBytes }: Reader): number =>
  Math.min(start.maxBytes, Math.ceil(windowBytes * (1 + WINDOW_OVERDRAFT)));

const sizeOf = (fetched: FetchedRecords): number => fetched.bytes + RESPONSE_OVERHEAD_BYTES;

function refused(start: FetchStart, error: ProtocolError, detail: string): FetchedRecords {
  const { topic, partition, correlationId, offset: fromOffset } = start;
  const nothing = { offsets: null, batches: [], bytes: 0 };
  return { topic, partition, correlationId, fromOffset, error, detail, ...nothing };
}
