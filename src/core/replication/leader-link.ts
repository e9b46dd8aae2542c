import { totalLength } from '../../base/codec/pieces.ts';
import { type Backoff, backoffMs } from '../../base/env/backoff.ts';
import type { Random, Timer, Timers } from '../../base/env/ports.ts';
import { Errors } from '../../base/model/errors.ts';
import type { LeaderEpoch, NodeId } from '../../base/model/ids.ts';
import { CreditWindow } from '../../base/rpc/credit.ts';
import type { SeedService } from '../../base/rpc/generated/varve/internal/v1/tier.ts';
import { openStream, type TypedStream } from '../../base/rpc/method.ts';
import { type Channel, RpcCode, type RpcStatus } from '../../base/rpc/transport.ts';
import type { Background } from '../../base/telemetry/background.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { FollowedPartition } from './followed-partition.ts';
import type { Partition } from './partition.ts';
import { replicateMethod } from './replicate-codec.ts';
import type {
  ReplicaPosition,
  ReplicaProgress,
  ReplicaPush,
  ReplicateRequest,
  Subscriber,
} from './replicate-messages.ts';

/** Bytes of records that a leader may have sent and this broker has not flushed. */
const WINDOW_BYTES = 16 * 1024 * 1024;
const BETWEEN_ATTEMPTS: Backoff = { firstMs: 20, maxMs: 1_000 };
/**
 * How often the link checks that the leader is alive, and how many checks in a row may find no
 * message.
 */
const TICK_MS = 1_000;
const MISSES_MAX = 3;
/**
 * The most positions and reports of progress in a request. A leader's decoder refuses about 16,000.
 */
const PARTS_PER_REQUEST = 2_000;
/**
 * How many sessions a new connection begins in one turn of the event loop. They take a few
 * milliseconds.
 */
const BEGUN_PER_TURN = 1_000;

export interface LinkDeps {
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly background: Background;
  /** Opens a separate connection to a node; undefined while its address is unknown. */
  connect(nodeId: NodeId): Channel | undefined;
  replicaSnapshotsOf(leader: NodeId): SeedService;
  /** How this broker identifies itself to a leader. */
  subscriber(leader: NodeId): Subscriber;
}

/** The stream to the leader, if one is open. */
interface Connection {
  readonly channel: Channel;
  readonly stream: TypedStream<ReplicateRequest>;
  readonly window: CreditWindow;
  readonly sessions: Map<number, FollowedPartition>;
  /** Ticks in a row without a message from the leader. */
  misses: number;
  /** The confirmation round that the follower has to echo; 0 for none. */
  round: number;
}

/**
 * The follower's side of a `Replicate` stream. It keeps a stream open to one broker while that
 * broker leads partitions which this one follows, and appends what the leader pushes.
 */
export class LeaderLink {
  readonly #leader: NodeId;
  readonly #deps: LinkDeps;
  readonly #followed = new Map<Partition, FollowedPartition>();
  #connection: Connection | null = null;
  /** Set while the link waits for its next attempt to connect. */
  #retry: Timer | null = null;
  #tickTimer: Timer | null = null;
  #attempts = 0;
  #nextSession = 1;
  /** To be sent with the next request. */
  #positions: ReplicaPosition[] = [];
  readonly #progress = new Set<FollowedPartition>();
  #ended: ReplicaProgress[] = [];
  #isSendDue = false;
  /** The last problem that was logged, so that it is logged once. */
  #lastProblem = '';

  constructor(leader: NodeId, deps: LinkDeps) {
    this.#leader = leader;
    this.#deps = deps;
  }

  /** Number of partitions that are followed. */
  get size(): number {
    return this.#followed.size;
  }

  /** Follows a partition in a leader epoch, from now on. */
  follow(partition: Partition, leaderEpoch: LeaderEpoch): void {
    const before = this.#followed.get(partition);
    if (before?.leaderEpoch === leaderEpoch) {
      this.#beginSoon(before);
      return;
    }
    if (before !== undefined) this.unfollow(partition);
    const followed = new FollowedPartition(partition, leaderEpoch, this.#deps.logger);
    this.#followed.set(partition, followed);
    partition.follower.onProgress = () => this.#progressed(followed);
    if (this.#connection !== null) this.#begin(followed);
    else this.#connectSoon();
  }

  unfollow(partition: Partition): void {
    const followed = this.#followed.get(partition);
    if (followed === undefined) return;
    this.#followed.delete(partition);
    partition.follower.onProgress = () => {};
    this.#endSession(followed, true);
    const unflushedBytes = followed.end();
    this.#connection?.window.taken(unflushedBytes);
    if (this.#followed.size === 0) this.#disconnect();
  }

  /** The leader is in service again, so the link ends its backoff. */
  hasComeBack(): void {
    this.#attempts = 0;
    if (this.#retry !== null) this.#connectSoon();
  }

  close(): void {
    for (const partition of [...this.#followed.keys()]) this.unfollow(partition);
    this.#disconnect();
  }

  #connectSoon(): void {
    this.#retry?.cancel();
    // Connects in a later turn, as more partitions will be added in this one.
    this.#retry = this.#deps.timers.after(0, () => this.#connect());
  }

  #connectLater(): void {
    if (this.#followed.size === 0 || this.#retry !== null) return;
    const { random, timers } = this.#deps;
    const waitMs = backoffMs(BETWEEN_ATTEMPTS, this.#attempts++, random);
    this.#retry = timers.after(waitMs, () => this.#connect());
  }

  #connect(): void {
    this.#retry = null;
    if (this.#connection !== null || this.#followed.size === 0) return;
    const channel = this.#deps.connect(this.#leader);
    if (channel === undefined) {
      this.#connectLater();
      return;
    }
    const stream = openStream(channel, replicateMethod, {
      onMessage: ({ pushes, round }) => {
        if (round !== undefined) connection.round = round;
        if (this.#connection === connection) this.#received(connection, pushes);
      },
      onDrain: () => {},
      onEnd: () => this.#lost(connection, ENDED),
      onClose: (status) => this.#lost(connection, status),
    });
    const window = new CreditWindow(WINDOW_BYTES);
    const connection: Connection = {
      channel,
      stream,
      window,
      sessions: new Map(),
      misses: 0,
      round: 0,
    };
    this.#connection = connection;
    stream.send({
      subscriber: this.#deps.subscriber(this.#leader),
      creditBytes: window.takeGrant(),
      positions: [],
      progress: [],
    });
    this.#beginAll(connection, [...this.#followed.values()]);
    this.#scheduleTick(connection);
  }

  #beginAll(connection: Connection, waiting: FollowedPartition[]): void {
    if (this.#connection !== connection) return;
    for (const followed of waiting.splice(0, BEGUN_PER_TURN)) {
      if (!followed.isOver) this.#beginSoon(followed);
    }
    if (waiting.length > 0) this.#deps.timers.nextTurn(() => this.#beginAll(connection, waiting));
  }

  /** Begins a session by telling the leader where the replica ends. */
  #begin(followed: FollowedPartition): void {
    this.#deps.background(
      'follow a partition',
      followed.prepare().then(() => {
        // The connection or the leader of the partition may have changed meanwhile.
        if (followed.isOver || this.#connection === null || followed.session !== 0) return;
        followed.session = this.#nextSession++;
        this.#connection.sessions.set(followed.session, followed);
        this.#positions.push(followed.position(followed.session));
        this.#sendSoon();
      }),
    );
  }

  #beginSoon(followed: FollowedPartition): void {
    if (followed.session === 0 && this.#connection !== null) this.#begin(followed);
  }

  /** Begins a new session when a truncation is done. */
  #beginAfter(what: string, followed: FollowedPartition, change: Promise<void>): void {
    const changed = change.then(() => {
      if (!followed.isOver) this.#beginSoon(followed);
    });
    this.#deps.background(what, changed);
  }

  #beginLater(followed: FollowedPartition): void {
    const { timers, random } = this.#deps;
    const waitMs = backoffMs(BETWEEN_ATTEMPTS, followed.failures++, random);
    timers.after(waitMs, () => {
      if (!followed.isOver) this.#beginSoon(followed);
    });
  }

  #received(connection: Connection, pushes: readonly ReplicaPush[]): void {
    connection.misses = 0;
    this.#attempts = 0;
    this.#lastProblem = '';
    for (const push of pushes) {
      const followed = connection.sessions.get(push.session);
      if (followed === undefined) {
        // The follower ended this session while the push was in flight.
        connection.window.taken(totalLength(push.records));
        continue;
      }
      this.#take(connection, followed, push);
    }
    this.#sendSoon();
  }

  #take(connection: Connection, followed: FollowedPartition, push: ReplicaPush): void {
    const { divergence, errorCode } = push;
    if (divergence !== undefined) {
      this.#endSession(followed, false);
      connection.window.taken(followed.forgetUnflushed());
      this.#beginAfter('mend a replica', followed, followed.mend(divergence));
      return;
    }
    const after = followed.take(push);
    if (after === 'goes on') return;
    this.#endSession(followed, errorCode === Errors.NONE.code);
    connection.window.taken(totalLength(push.records) + followed.forgetUnflushed());
    if (errorCode === Errors.OFFSET_MOVED_TO_TIERED_STORAGE.code) this.#replicaSnapshot(followed);
    else if (after === 'try later') this.#beginLater(followed);
    else this.#beginAfter('begin a replica', followed, followed.beginWith(push));
  }

  #replicaSnapshot(followed: FollowedPartition): void {
    const seeded = followed.replicaSnapshot(this.#deps.replicaSnapshotsOf(this.#leader));
    this.#deps.background(
      'seed a replica',
      seeded.finally(() => this.#beginLater(followed)),
    );
  }

  /** @param isToBeTold the leader does not know yet that the session has ended */
  #endSession(followed: FollowedPartition, isToBeTold: boolean): void {
    const { session } = followed;
    if (session === 0) return;
    followed.session = 0;
    followed.partition.follower.disconnected();
    this.#progress.delete(followed);
    this.#connection?.sessions.delete(session);
    if (!isToBeTold || this.#connection === null) return;
    this.#ended.push({ ...followed.progress(), session, ended: true });
    this.#sendSoon();
  }

  #progressed(followed: FollowedPartition): void {
    if (followed.session === 0) return;
    followed.followBounds();
    this.#progress.add(followed);
    this.#sendSoon();
  }

  /** The changes of one turn are sent together. */
  #sendSoon(): void {
    if (this.#isSendDue) return;
    this.#isSendDue = true;
    this.#deps.timers.nextTurn(() => {
      this.#isSendDue = false;
      this.#send();
    });
  }

  #send(): void {
    const progress = this.#ended;
    const positions = this.#positions;
    this.#ended = [];
    this.#positions = [];
    const connection = this.#connection;
    if (connection !== null) {
      for (const followed of this.#progress) {
        connection.window.taken(followed.takeFlushedBytes());
        progress.push(followed.progress());
      }
    }
    this.#progress.clear();
    if (connection === null) return;
    const creditBytes = connection.window.takeGrant();
    const { round } = connection;
    connection.round = 0;
    if (creditBytes + positions.length + progress.length + round === 0) return;
    // The leader must read a session's position before its progress, and both before the round.
    while (positions.length + progress.length > PARTS_PER_REQUEST) {
      const first = positions.splice(0, PARTS_PER_REQUEST);
      const rest = progress.splice(0, PARTS_PER_REQUEST - first.length);
      connection.stream.send({ creditBytes: 0, positions: first, progress: rest });
    }
    connection.stream.send({ creditBytes, positions, progress, round });
  }

  #scheduleTick(connection: Connection): void {
    this.#tickTimer = this.#deps.timers.after(TICK_MS, () => {
      if (this.#connection !== connection) return;
      if (connection.misses++ >= MISSES_MAX) {
        connection.stream.fail(SILENT);
        this.#lost(connection, SILENT);
        return;
      }
      // An empty request is a ping.
      connection.stream.send({ creditBytes: 0, positions: [], progress: [] });
      this.#scheduleTick(connection);
    });
  }

  #lost(connection: Connection, { message }: RpcStatus): void {
    if (this.#connection !== connection) return;
    if (this.#lastProblem !== message) {
      this.#lastProblem = message;
      const fields = { leader: this.#leader, reason: message };
      this.#deps.logger.warn(fields, 'the stream from a leader has ended');
    }
    this.#forget(connection);
    this.#connectLater();
  }

  #disconnect(): void {
    this.#retry?.cancel();
    this.#retry = null;
    const connection = this.#connection;
    if (connection === null) return;
    // The leader sees that the stream ends, so nothing more is sent.
    connection.stream.fail(NOT_NEEDED);
    this.#forget(connection);
  }

  #forget({ channel, sessions }: Connection): void {
    this.#connection = null;
    this.#tickTimer?.cancel();
    this.#positions = [];
    this.#ended = [];
    this.#progress.clear();
    for (const followed of sessions.values()) {
      followed.session = 0;
      followed.partition.follower.disconnected();
      followed.forgetUnflushed();
    }
    this.#deps.background('close a connection to a leader', channel.close());
  }
}

const ENDED: RpcStatus = { code: RpcCode.UNAVAILABLE, message: 'the leader has ended the stream' };
const SILENT: RpcStatus = {
  code: RpcCode.DEADLINE_EXCEEDED,
  message: 'the leader has not answered for too long',
};
const NOT_NEEDED: RpcStatus = { code: RpcCode.CANCELLED, message: 'there is nothing to follow' };
