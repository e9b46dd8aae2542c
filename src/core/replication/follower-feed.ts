import type { Timers } from '../../base/env/ports.ts';
import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { BrokerEpoch, NodeId, Offset } from '../../base/model/ids.ts';
import { Credit } from '../../base/rpc/credit.ts';
import type { Arrivals } from '../log/arrivals.ts';
import type { LogReadOutcome } from '../log/read/read-types.ts';
import { isCompacted } from '../log/topic-config.ts';
import type { CopyThrottle } from './copy-throttle.ts';
import { CopyWindow } from './copy-window.ts';
import { divergence, startOverAt } from './divergence.ts';
import type { Partition, Subscription } from './partition.ts';
import type {
  Divergence,
  ReplicaPosition,
  ReplicaProgress,
  ReplicaPush,
} from './replicate-messages.ts';

/** Pushes of one turn share a message of about this size. */
const MESSAGE_BYTES = 1024 * 1024;
/** The most bytes of one read of a partition, unless one batch is larger. */
const READ_BYTES = 1024 * 1024;
/** Old records are read in the smallest pieces for which the log reuses buffers and reads ahead. */
const COPY_READ_BYTES = 576 * 1024;
/** A copy may exceed the window to stay this many times as fast as its partition grows. */
const LEAST_COPY_SPEED = 2;
/** How many partitions read old records from the disk at a time. */
const DISK_READS_MAX = 4;
/**
 * A new high watermark without new records is sent after this delay. Only readers of the follower
 * wait for it.
 */
const OFFSETS_DELAY_MS = 50;

/** What a feed needs of its broker. */
export interface FeedDeps {
  readonly timers: Timers;
  /** Of the connection to the follower. */
  readonly roundTripMs?: (() => number) | undefined;
  /** Limits the rate of followers that copy old records; undefined for no limit. */
  readonly throttleOf?: ((partition: Partition, follower: NodeId) => CopyThrottle) | undefined;
  /** The partition, or why this broker does not lead it in that epoch. */
  find(position: ReplicaPosition): Partition | ProtocolError;
  /** Called when a follower has made progress, so that it may join the ISR. */
  reported(partition: Partition): void;
  /** Called when a read fails with an unexpected error. */
  failed(error: unknown): void;
  /**
   * Never called inside a call of the feed.
   *
   * @param sent to be called when the records are not needed any more
   * @returns false to wait for `drained`
   */
  send(pushes: readonly ReplicaPush[], sent: () => void): boolean;
}

/** One partition for one follower. */
interface Session extends Subscription {
  readonly id: number;
  readonly partition: Partition;
  nextOffset: Offset;
  /** The ends of both logs when the session was last served in the copy window, or at its start. */
  lastServed: { readonly follower: Offset; readonly leader: Offset };
  /** The follower does not know the newest high watermark or log start offset. */
  hasStaleOffsets: boolean;
  /** Those that were sent last. */
  arrivals: Arrivals | undefined;
  isReading: boolean;
  /** The session waits in the throttle for permission to copy old records. */
  isQueued: boolean;
  isOver: boolean;
}

/**
 * The leader's side of a `Replicate` stream. It pushes new batches to one follower as soon as they
 * are in memory, and passes the follower's progress to the partitions.
 */
export class FollowerFeed {
  readonly #follower: NodeId;
  readonly #brokerEpoch: BrokerEpoch;
  readonly #deps: FeedDeps;
  readonly #sessions = new Map<number, Session>();
  /** The newest session of each partition. */
  readonly #newest = new Map<Partition, Session>();
  /** Partitions with something to send, in the order in which they are served. */
  readonly #ready = new Set<Session>();
  /** Sessions whose follower lacks only the newest high watermark or log start offset. */
  readonly #withStaleOffsets = new Set<Session>();
  /** Partitions with old records to send, which are served after the ready ones. */
  readonly #copying = new Set<Session>();
  readonly #copyWindow: CopyWindow;
  readonly #credit = new Credit();
  #gathered: ReplicaPush[] = [];
  #gatheredBytes = 0;
  #releases: (() => void)[] = [];
  /** The session of `#copying` that was served last. */
  #copier: Session | undefined;
  #diskReads = 0;
  #isPumpDue = false;
  #areOffsetsDue = false;
  #isSinkFull = false;
  #isClosed = false;

  constructor(follower: NodeId, brokerEpoch: BrokerEpoch, deps: FeedDeps) {
    this.#follower = follower;
    this.#brokerEpoch = brokerEpoch;
    this.#deps = deps;
    this.#copyWindow = new CopyWindow(deps.timers, deps.roundTripMs);
  }

  /** The follower grants credit for this many more bytes of records. */
  grant(bytes: number): void {
    this.#credit.grant(bytes);
    this.#pumpSoon();
  }

  /** Begins a session. The follower says where its log ends, and gets the records after that. */
  begin(position: ReplicaPosition): void {
    const found = this.#deps.find(position);
    if (!('log' in found)) {
      this.#end(position.session, { errorCode: found.code });
      return;
    }
    // Reports of an older session of this partition must not count: the follower may have truncated
    // since.
    const before = this.#newest.get(found);
    if (before !== undefined) this.#drop(before);
    const parting =
      divergence(found.log, position) ??
      (found.leader!.mayContinue(this.#follower, position) ? undefined : startOverAt(found.log));
    if (parting !== undefined) {
      this.#end(position.session, { divergence: parting });
      return;
    }
    const session = this.#sessionOf(position, found);
    this.#sessions.set(session.id, session);
    this.#newest.set(found, session);
    found.subscribe(session);
    this.#report(session, position);
    this.#ready.add(session);
    this.#pumpSoon();
  }

  /** Takes in the progress of a session, or its end. */
  progressed(progress: ReplicaProgress): void {
    const session = this.#sessions.get(progress.session);
    // The leader may have ended the session while the report was in flight.
    if (session === undefined) return;
    if (progress.ended) this.#drop(session);
    else this.#report(session, progress);
  }

  /**
   * Whether the follower follows a partition in its current leader epoch, as far as the leader
   * knows.
   */
  serves(partition: Partition): boolean {
    return this.#newest.has(partition);
  }

  /** The stream accepts messages again. */
  drained(): void {
    this.#isSinkFull = false;
    this.#pumpSoon();
  }

  close(): void {
    this.#isClosed = true;
    // To drop tens of thousands of sessions one by one would take several times as long.
    for (const session of this.#sessions.values()) {
      session.isOver = true;
      session.partition.unsubscribe(session);
    }
    for (const all of [
      this.#sessions,
      this.#newest,
      this.#ready,
      this.#withStaleOffsets,
      this.#copying,
    ]) {
      all.clear();
    }
    for (const release of this.#releases) release();
    this.#releases = [];
  }

  #sessionOf({ session: id, nextOffset }: ReplicaPosition, partition: Partition): Session {
    const session: Session = {
      id,
      partition,
      nextOffset,
      lastServed: { follower: nextOffset, leader: partition.log.logEndOffset },
      hasStaleOffsets: true,
      arrivals: undefined,
      isReading: false,
      isQueued: false,
      isOver: false,
      appended: () => {
        if (!session.isReading) this.#ready.add(session);
        this.#pumpSoon();
      },
      offsetsMoved: () => {
        session.hasStaleOffsets = true;
        this.#withStaleOffsets.add(session);
        this.#sendOffsetsLater();
      },
      ended: ({ code }) => {
        this.#drop(session);
        this.#end(id, { errorCode: code });
      },
    };
    return session;
  }

  #report(
    { id, partition }: Session,
    { flushedOffset, logStartOffset, hasMarker }: Omit<ReplicaProgress, 'ended'>,
  ): void {
    this.#releaseCopies(id, flushedOffset);
    const { leader } = partition;
    leader?.onFollowerProgress(this.#follower, {
      brokerEpoch: this.#brokerEpoch,
      flushedOffset: leader.countedOffset(flushedOffset, hasMarker),
      logStartOffset,
    });
    this.#deps.reported(partition);
  }

  /** Tells the follower that a session has ended or is refused. */
  #end(id: number, why: { readonly errorCode?: number; readonly divergence?: Divergence }): void {
    this.#gather({ ...NOTHING, session: id, ...why }, 0);
    this.#pumpSoon();
  }

  #drop(session: Session): void {
    session.isOver = true;
    session.partition.unsubscribe(session);
    this.#sessions.delete(session.id);
    if (this.#newest.get(session.partition) === session) this.#newest.delete(session.partition);
    this.#ready.delete(session);
    this.#withStaleOffsets.delete(session);
    this.#copying.delete(session);
    this.#releaseCopies(session.id, Number.POSITIVE_INFINITY);
  }

  #releaseCopies(session: number, below: number): void {
    this.#copyWindow.release(session, below);
    if (this.#copying.size > 0) this.#pumpSoon();
  }

  /** Batches that become ready in one turn of the event loop share a message. */
  #pumpSoon(): void {
    if (this.#isPumpDue || this.#isClosed) return;
    this.#isPumpDue = true;
    this.#deps.timers.nextTurn(() => {
      this.#isPumpDue = false;
      this.#pump();
    });
  }

  #sendOffsetsLater(): void {
    if (this.#areOffsetsDue) return;
    this.#areOffsetsDue = true;
    this.#deps.timers.after(OFFSETS_DELAY_MS, () => {
      this.#areOffsetsDue = false;
      if (this.#isClosed) return;
      for (const session of this.#withStaleOffsets) this.#gather(pushOf(session, []), 0);
      this.#withStaleOffsets.clear();
      this.#pumpSoon();
    });
  }

  // Hot path: a read from memory and an entry of a message for each partition that has something
  // new.
  #pump(): void {
    // A session that has more is added again, behind the others.
    for (const session of this.#ready) {
      if (!this.#canSend) break;
      this.#ready.delete(session);
      if (this.#isHeldBack(session)) continue;
      if (mayYield(session)) this.#copying.add(session);
      else void this.#read(session, READ_BYTES);
      if (this.#gatheredBytes >= MESSAGE_BYTES) this.#flush();
    }
    this.#copyOldRecords();
    this.#flush();
  }

  #copyOldRecords(): void {
    for (const session of this.#copying) {
      if (this.#copyWindow.isFull || !this.#canSend || this.#copier?.isReading) return;
      this.#copier = session;
      session.lastServed = {
        follower: session.nextOffset,
        leader: session.partition.log.logEndOffset,
      };
      void this.#read(session, COPY_READ_BYTES);
      this.#pumpSoon();
    }
  }

  get #canSend(): boolean {
    const isStuck = this.#isClosed || this.#isSinkFull || this.#credit.isSpent;
    return !isStuck && this.#diskReads < DISK_READS_MAX;
  }

  /**
   * Whether a session must wait for permission to copy old records. If so, it is queued in the
   * throttle.
   */
  #isHeldBack(session: Session): boolean {
    const { partition, nextOffset } = session;
    if (!partition.leader?.mayThrottle(nextOffset)) return false;
    const throttle = this.#deps.throttleOf?.(partition, this.#follower);
    if (!throttle?.hasLimit) return false;
    if (session.isQueued) return true;
    session.isQueued = true;
    throttle.queue(() => {
      session.isQueued = false;
      if (session.isOver || session.isReading) return 0;
      if (this.#canSend) {
        this.#ready.delete(session);
        const bytes = this.#read(session, Math.min(READ_BYTES, throttle.bytesPerStep));
        this.#pumpSoon();
        return bytes;
      }
      // The session queues up again when the stream accepts messages again.
      this.#ready.add(session);
      return 0;
    });
    return true;
  }

  /** Returns the bytes that are sent. */
  #read(session: Session, maxBytes: number): number | Promise<number> {
    this.#copying.delete(session);
    const outcome = session.partition.readForFollower(session.nextOffset, maxBytes);
    if (!(outcome instanceof Promise)) return this.#deliver(session, outcome);
    session.isReading = true;
    this.#diskReads++;
    // Credit is spent before the read, so that concurrent reads do not overdraw it by much.
    this.#credit.spend(READ_BYTES);
    const done = (): void => {
      session.isReading = false;
      this.#diskReads--;
      this.#credit.grant(READ_BYTES);
      this.#pumpSoon();
    };
    return outcome.then(
      (read) => {
        done();
        return this.#deliver(session, read);
      },
      (error: unknown) => {
        done();
        if (session.isOver) return 0;
        this.#drop(session);
        this.#end(session.id, { errorCode: Errors.UNKNOWN_SERVER_ERROR.code });
        this.#deps.failed(error);
        return 0;
      },
    );
  }

  #deliver(session: Session, outcome: LogReadOutcome): number {
    if (session.isOver) {
      if (outcome.ok) outcome.release?.();
      return 0;
    }
    if (!outcome.ok) {
      this.#drop(session);
      this.#end(session.id, { errorCode: outcome.error.code });
      return 0;
    }
    const { batches, bytes, nextOffset, release } = outcome;
    if (bytes === 0) {
      if (session.hasStaleOffsets) this.#gather(pushOf(session, []), 0);
      return 0;
    }
    const hasClaimedTimes = session.nextOffset < session.partition.log.uncheckedBefore;
    const isCopier = session === this.#copier && session.nextOffset === session.lastServed.follower;
    if (isCopier) this.#copyWindow.sent(session.id, nextOffset, bytes);
    session.nextOffset = nextOffset;
    this.#credit.spend(bytes);
    this.#gather({ ...pushOf(session, batches), hasClaimedTimes }, bytes);
    if (release !== undefined) this.#releases.push(release);
    this.#ready.add(session);
    return bytes;
  }

  #gather(push: ReplicaPush, bytes: number): void {
    this.#gathered.push(push);
    this.#gatheredBytes += bytes;
  }

  #flush(): void {
    if (this.#gathered.length === 0 || this.#isClosed) return;
    const releases = this.#releases;
    const pushes = this.#gathered;
    this.#gathered = [];
    this.#gatheredBytes = 0;
    this.#releases = [];
    const keepsUp = this.#deps.send(pushes, () => {
      for (const release of releases) release();
    });
    if (!keepsUp) this.#isSinkFull = true;
  }
}

/**
 * Whether a session may yield to others: no producer waits for its next records, and it catches up
 * fast enough.
 */
function mayYield({ partition, nextOffset, lastServed }: Session): boolean {
  if (!partition.leader?.mayThrottle(nextOffset)) return false;
  const appended = partition.log.logEndOffset - lastServed.leader;
  return nextOffset - lastServed.follower >= LEAST_COPY_SPEED * appended;
}

const NOTHING = {
  highWatermark: 0 as Offset,
  logStartOffset: 0 as Offset,
  records: [],
  errorCode: 0,
  hasClaimedTimes: false,
  markerOffset: 0 as Offset,
  retryHorizon: 0,
  harmlessCount: 0,
  arrivals: undefined,
  tombstonesFrom: undefined,
} as const;

function pushOf(session: Session, records: readonly Uint8Array[]): ReplicaPush {
  session.hasStaleOffsets = false;
  const { highWatermark, logStartOffset } = session.partition.offsets;
  const { markerOffset } = session.partition.leader ?? NOTHING;
  const { producers, arrivals, harmlessFrom, config, tombstonesFrom } = session.partition.log;
  const sent = session.arrivals;
  session.arrivals = arrivals;
  return {
    ...NOTHING,
    session: session.id,
    highWatermark,
    logStartOffset,
    records,
    markerOffset,
    retryHorizon: producers.retryHorizon,
    harmlessCount: logStartOffset - harmlessFrom,
    arrivals: arrivals === sent ? undefined : arrivals,
    tombstonesFrom: records.length > 0 && isCompacted(config) ? tombstonesFrom : undefined,
  };
}
