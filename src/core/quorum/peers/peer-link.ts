import { type Backoff, backoffMs } from '../../../base/env/backoff.ts';
import type { Random, Timer, Timers } from '../../../base/env/ports.ts';
import type { Channel, RpcStatus } from '../../../base/rpc/transport.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { Member } from '../../raft/configuration.ts';
import type { RaftMessage } from '../../raft/messages.ts';
import { type ExchangeResponse, exchangeMethod, type Hello, Refusal } from './peer-frames.ts';
import { PeerStream } from './peer-stream.ts';

/** Most bytes queued for a slow peer. Beyond that the whole queue is dropped. */
const WAITING_BYTES_MAX = 16 * 1024 * 1024;
const BETWEEN_ATTEMPTS: Backoff = { firstMs: 50, maxMs: 2_000 };

export interface LinkDeps {
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly checkIntervalMs: number;
  /** The address to try at this attempt, counted from 0; `undefined` if none is known. */
  address(attempt: number): string | undefined;
  connect(address: string): Channel;
  hello(): Hello;
  /** Never called from within a call of the link. */
  reachable(): void;
  unreachable(): void;
  /** Nothing listens at the address any more, so the process of the peer has ended. */
  gone(address: string): void;
  /** A peer says that the cluster was recovered without this node. */
  superseded(detail: string): void;
  /** The peer says that its log contradicts that of this node. */
  contradicted(): void;
}

/**
 * Keeps one stream to one peer open until `close`. While there is none, the link keeps only the
 * newest message of each kind that elections and leaders depend on.
 */
export class PeerLink {
  readonly peer: Member;
  readonly #deps: LinkDeps;
  #stream: PeerStream | null = null;
  #isAccepted = false;
  /** Not null while the link waits for its next attempt. */
  #timer: Timer | null = null;
  /** Attempts since the last success. */
  #attempts = 0;
  /** Streams in a row on which the peer has answered only the hello. */
  #unproved = 0;
  /** The troubles logged since the peer was last reached, so that each is logged once. */
  readonly #troubles = new Set<string>();
  #reachedAt: string | undefined;
  #failure = '';
  #newest = new Map<RaftMessage['kind'], RaftMessage>();
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  /**
   * The queue overflowed. The peer counts as unreachable until it has received what is in flight.
   */
  #hasOverflowed = false;
  #isClosed = false;

  constructor(peer: Member, deps: LinkDeps) {
    this.peer = peer;
    this.#deps = deps;
    this.#connect();
  }

  send(message: RaftMessage): void {
    if (this.#isClosed) return;
    if (!this.#isAccepted) {
      // A late `timeout-now` would break a leadership that goes on.
      const mayWait = isUrgent(message) && message.kind !== 'timeout-now';
      if (mayWait) this.#newest.set(message.kind, message);
      return;
    }
    const frame = exchangeMethod.request.encode({ kind: 'raft', message });
    if (isUrgent(message) || (this.#waiting.length === 0 && this.#stream!.hasCapacity)) {
      this.#stream!.send(frame);
    } else {
      this.#enqueue(frame);
    }
  }

  /** The address at which the peer is connected; `undefined` while it is not. */
  get reachedAt(): string | undefined {
    return this.#reachedAt;
  }

  /** Why the last attempt has failed; empty while the peer is connected. */
  get failure(): string {
    return this.#failure;
  }

  /** The peer has contacted this node, so it can perhaps be reached. */
  heardOf(): void {
    if (this.#timer !== null) this.#attempts = 0;
    this.retry();
  }

  /** Connects at once if the link waits for its next attempt. */
  retry(): void {
    if (this.#timer === null) return;
    this.#timer.cancel();
    this.#connect();
  }

  /** Gives up the stream if it goes to this address, as the peer is not the process there. */
  leave(address: string): void {
    if (this.#reachedAt !== address) return;
    void this.#stream?.close();
    this.#attempts = 0;
    this.#lost();
    this.#connectLater();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#timer = null;
    await this.#stream?.close();
  }

  #enqueue(frame: Uint8Array): void {
    const isAlone = this.#waiting.length === 0;
    if (!isAlone && this.#waitingBytes + frame.length > WAITING_BYTES_MAX) {
      this.#forgetWaiting();
      if (this.#hasOverflowed) return;
      this.#hasOverflowed = true;
      this.#log('a peer does not keep up: messages to it were dropped', {});
      this.#deps.timers.nextTurn(() => {
        if (!this.#isClosed) this.#deps.unreachable();
      });
      return;
    }
    this.#waiting.push(frame);
    this.#waitingBytes += frame.length;
  }

  #drain(): void {
    const stream = this.#stream!;
    let sent = 0;
    while (sent < this.#waiting.length && stream.hasCapacity) {
      const frame = this.#waiting[sent++]!;
      this.#waitingBytes -= frame.length;
      stream.send(frame);
    }
    this.#waiting.splice(0, sent);
    if (!this.#hasOverflowed || this.#waiting.length > 0) return;
    this.#hasOverflowed = false;
    this.#troubles.clear();
    this.#deps.reachable();
  }

  #connect(): void {
    this.#timer = null;
    const address = this.#deps.address(this.#attempts);
    if (address === undefined) {
      this.#log('the address of a peer is not known', {});
      this.#connectLater();
      return;
    }
    const channel = this.#channelTo(address);
    if (channel === undefined) return;
    this.#stream = new PeerStream(channel, this.#deps.hello(), {
      ...this.#deps,
      events: {
        accepted: () => this.#accepted(address),
        proved: () => {
          this.#attempts = 0;
          this.#unproved = 0;
        },
        refused: (response) => this.#refused(address, response),
        drained: () => this.#drain(),
        ended: (status) => this.#ended(address, status),
      },
    });
  }

  /**
   * Opens a new channel for each attempt, as an old one may still wait before it connects again.
   */
  #channelTo(address: string): Channel | undefined {
    try {
      return this.#deps.connect(address);
    } catch (error) {
      // The address is not valid.
      this.#log('a peer is not reached', { address }, { err: error });
      this.#connectLater();
      return undefined;
    }
  }

  #connectLater(): void {
    this.#stream = null;
    if (this.#isClosed) return;
    const { random, timers } = this.#deps;
    const waitMs = backoffMs(BETWEEN_ATTEMPTS, this.#attempts++, random);
    this.#timer = timers.after(waitMs, () => this.#connect());
  }

  #accepted(address: string): void {
    this.#isAccepted = true;
    // Earlier failures no longer count. If the peer dies now, only the next attempt shows that.
    this.#attempts = this.#unproved++;
    this.#reachedAt = address;
    this.#failure = '';
    this.#troubles.clear();
    this.#deps.logger.info({ peer: this.peer.id, address }, 'connected to a peer');
    const newest = this.#newest;
    this.#newest = new Map();
    for (const message of newest.values()) this.send(message);
    this.#deps.reachable();
  }

  #refused(address: string, { refusal, detail }: ExchangeResponse): void {
    this.#failure = detail;
    // A peer that is still starting is not a problem.
    if (refusal !== Refusal.NOT_READY) {
      this.#log('a peer refuses this node', { address, reason: detail });
    }
    this.#lost();
    this.#connectLater();
    if (refusal === Refusal.SUPERSEDED) this.#deps.superseded(detail);
    if (refusal === Refusal.OTHER_HISTORY) this.#deps.contradicted();
  }

  #ended(address: string, { message, isRefused }: RpcStatus): void {
    const what = this.#isAccepted ? 'the connection to a peer was lost' : 'a peer is not reached';
    this.#log(what, { address }, { reason: message });
    this.#failure = message;
    this.#lost();
    this.#connectLater();
    if (isRefused === true) this.#deps.gone(address);
  }

  #lost(): void {
    const wasAccepted = this.#isAccepted;
    this.#isAccepted = false;
    this.#reachedAt = undefined;
    this.#hasOverflowed = false;
    this.#forgetWaiting();
    if (wasAccepted && !this.#isClosed) this.#deps.unreachable();
  }

  #forgetWaiting(): void {
    this.#waiting = [];
    this.#waitingBytes = 0;
  }

  /** Logs a warning once until the peer is reached again. `more` is not part of the comparison. */
  #log(what: string, fields: Fields, more: Fields = {}): void {
    const trouble = `${what} ${JSON.stringify(fields)}`;
    if (this.#troubles.has(trouble)) return;
    this.#troubles.add(trouble);
    this.#deps.logger.warn({ peer: this.peer.id, ...fields, ...more }, what);
  }
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * True for the messages that elections and leaders depend on. They are small, and only the newest
 * of each kind matters.
 */
const isUrgent = ({ kind }: RaftMessage): boolean =>
  kind === 'vote' ||
  kind === 'vote-answer' ||
  kind === 'heartbeat' ||
  kind === 'heartbeat-answer' ||
  kind === 'timeout-now';
