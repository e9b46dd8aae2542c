import { Errors } from '../../model/errors.ts';
import type { MemoryOwner, MemoryPool } from '../../model/memory-pool.ts';
import { rpcStatusOfError } from '../error-message.ts';
import type { ListenOptions, RpcStatus, UnreadMessages } from '../transport.ts';

type Limits = Pick<ListenOptions, 'memory' | 'stalledReaderMs' | 'onRefused'>;

/** A call that sends messages, for code that may have to end it. */
export interface SendingCall {
  readonly peer: string;
  /**
   * Ends the call with a status. For a short time, the client may still read the messages before
   * it.
   */
  fail(status: RpcStatus): void;
  /** Ends the call at once, and drops what waits to be sent. */
  destroy(status: RpcStatus): void;
}

/** A message that grpc-js was given and that has not left yet. */
interface UnsentMessage {
  readonly sendQueue: SendQueue;
  readonly bytes: number;
  /** The tick in which it was handed over. */
  readonly tick: number;
  unread: UnreadMessages | undefined;
}

/** A smaller response takes less memory than its open call does. */
const SMALL_RESPONSE_BYTES = 16 * 1024;

/** How often the waiting messages are checked within `stalledReaderMs`. */
export const STALL_TICKS = 4;

/**
 * The messages that wait to be sent on all calls of a listener, charged to the memory that the
 * calls share. When there are too many bytes, the call whose message has waited longest is ended.
 * Age decides, not the amount, as many clients that read nothing do the same harm with little each.
 * No message waits longer than `grpc.stalled.reader.ms`. Time is counted in ticks, so that a
 * process that was suspended blames no client.
 */
export class UnsentMessages {
  readonly #limits: Limits;
  /** The oldest first. */
  readonly #messages = new Set<UnsentMessage>();
  #ticks = 0;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /** Charges a message. False if that is too much; then `shed` must follow. */
  add(message: UnsentMessage): boolean {
    this.#messages.add(message);
    return this.#limits.memory.hold(message.bytes);
  }

  remove(message: UnsentMessage): void {
    this.#messages.delete(message);
    if (message.unread !== undefined) this.#limits.memory.unread?.release(message.unread);
    this.#limits.memory.give(message.bytes);
  }

  /** Counts a message against the limit for the unread responses of all listeners, too. */
  addUnread(message: UnsentMessage, owner: MemoryOwner): void {
    const pool = this.#limits.memory.unread;
    if (pool === undefined || !this.#messages.has(message)) return;
    const destroy = (): void => this.#destroy(message.sendQueue, 'has left most answers unread');
    message.unread = { destroy };
    pool.reserve(message.unread, owner, message.bytes);
    evictUnread(pool);
  }

  /** How often `tick` was called. */
  get ticks(): number {
    return this.#ticks;
  }

  /**
   * Ends calls until the rest fits. Begins with the client that has left a message unread longest.
   */
  shed(): void {
    for (const { sendQueue } of this.#messages) {
      if (this.#limits.memory.hold(0)) return;
      this.#destroy(sendQueue, 'has left an answer unread longest');
    }
  }

  #destroy({ call }: SendQueue, why: string): void {
    this.#limits.onRefused('queued.max.request.bytes', call.peer);
    const detail = `requests and answers take all the memory that they may, and this client ${why}`;
    call.destroy(rpcStatusOfError(Errors.BROKER_OVERLOADED, detail));
  }

  /** Must be called `STALL_TICKS` times in `stalledReaderMs`. */
  tick(): void {
    const { stalledReaderMs, onRefused } = this.#limits;
    this.#ticks++;
    for (const { sendQueue, tick } of this.#messages) {
      if (this.#ticks - tick <= STALL_TICKS) return;
      if (sendQueue.isStalled) continue;
      sendQueue.isStalled = true;
      onRefused('grpc.stalled.reader.ms', sendQueue.call.peer);
      const detail = `the client left a message unread for ${stalledReaderMs} ms (grpc.stalled.reader.ms)`;
      sendQueue.call.fail(rpcStatusOfError(Errors.SLOW_READER, detail));
    }
  }
}

/**
 * The messages that wait to be sent on one call. They leave in the order in which they were handed
 * over.
 */
export class SendQueue {
  readonly call: SendingCall;
  readonly #all: UnsentMessages;
  readonly #messages: UnsentMessage[] = [];
  #isClosed = false;
  #onLeft: (() => void) | undefined;
  /** The client was told that it reads too slowly. */
  isStalled = false;
  /** Set for a unary call: names the application that has made it. */
  ownerOf: (() => MemoryOwner) | undefined;

  constructor(call: SendingCall, all: UnsentMessages) {
    this.call = call;
    this.#all = all;
  }

  /** Hands a message over with `send`, which must call `left` when the message has left. */
  // Hot path: runs once per response.
  send(bytes: number, send: (left: () => void) => void): void {
    if (this.#isClosed) {
      send(this.#left);
      return;
    }
    const message = { sendQueue: this, bytes, tick: this.#all.ticks, unread: undefined };
    this.#messages.push(message);
    const fits = this.#all.add(message);
    send(this.#left);
    if (this.ownerOf !== undefined && bytes > SMALL_RESPONSE_BYTES)
      this.#all.addUnread(message, this.ownerOf());
    if (!fits) this.#all.shed();
  }

  /** Calls `left` once, when the next message has left, or the call has ended. */
  whenLeft(left: () => void): void {
    this.#onLeft = left;
    if (this.#isClosed) this.#tellLeft();
  }

  /** Gives back the memory of all messages that have not left. */
  close(): void {
    this.#isClosed = true;
    for (const message of this.#messages.splice(0)) this.#all.remove(message);
    this.#tellLeft();
  }

  #tellLeft(): void {
    const left = this.#onLeft;
    this.#onLeft = undefined;
    left?.();
  }

  readonly #left = (): void => {
    // The queue is empty if `close` came first.
    const message = this.#messages.shift();
    if (message !== undefined) this.#all.remove(message);
    this.#tellLeft();
  };
}

/** One response may pass the limit, so that no response is too large to be sent. */
export function evictUnread(pool: MemoryPool<UnreadMessages>): void {
  while (pool.freeBytes < 0) {
    const victim = pool.evictionOrder().next().value!;
    if (pool.freeBytes + pool.bytesOf(victim)! >= 0) return;
    pool.release(victim);
    victim.destroy();
  }
}
