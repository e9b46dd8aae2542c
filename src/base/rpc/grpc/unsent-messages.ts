import { Errors } from '../../model/errors.ts';
import type { MemoryOwner } from '../../model/memory-pool.ts';
import { Slots } from '../../model/slots.ts';
import { hostOf } from '../callers.ts';
import { rpcStatusOfError } from '../error-message.ts';
import { Backlog } from '../memory/backlog.ts';
import type { ListenOptions, RpcStatus } from '../transport.ts';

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
}

const LEFT_UNREAD =
  'requests and answers take all the memory that they may, and this client has left answers unread';

/** How often the waiting messages are checked within `stalledReaderMs`. */
export const STALL_TICKS = 4;

/**
 * The messages that wait to be sent on all calls of a listener. None waits longer than
 * `grpc.stalled.reader.ms`. Time is counted in ticks, so that a process that was suspended blames
 * no client.
 */
export class UnsentMessages {
  readonly limits: Limits;
  readonly messages: Slots<UnsentMessage> = new Slots();
  /** How often `tick` was called. */
  ticks = 0;

  constructor(limits: Limits) {
    this.limits = limits;
  }

  /** Must be called `STALL_TICKS` times in `stalledReaderMs`. */
  tick(): void {
    const { stalledReaderMs, onRefused } = this.limits;
    this.ticks++;
    for (const { sendQueue, tick } of this.messages) {
      if (this.ticks - tick <= STALL_TICKS || sendQueue.isStalled) continue;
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
  /** Of its messages among all, the oldest first. */
  readonly #slots: number[] = [];
  readonly #backlog: Backlog;
  #isClosed = false;
  #onLeft: (() => void) | undefined;
  /** The client was told that it reads too slowly. */
  isStalled = false;
  /** Names the application that has made the call, once that is known. */
  ownerOf = (): MemoryOwner => [hostOf(this.call.peer)];

  constructor(call: SendingCall, all: UnsentMessages) {
    this.call = call;
    this.#all = all;
    const endCall = (): void => {
      all.limits.onRefused('queued.max.request.bytes', call.peer);
      call.destroy(rpcStatusOfError(Errors.BROKER_OVERLOADED, LEFT_UNREAD));
    };
    this.#backlog = new Backlog(all.limits.memory, 'unsent', () => this.ownerOf(), endCall);
  }

  /** Hands a message over with `send`, which must call `left` when the message has left. */
  // Hot path: runs once per response.
  send(bytes: number, send: (left: () => void) => void): void {
    if (this.#isClosed) {
      send(this.#left);
      return;
    }
    this.#slots.push(this.#all.messages.add({ sendQueue: this, bytes, tick: this.#all.ticks }));
    this.#backlog.add(bytes);
    send(this.#left);
    this.#backlog.enforce();
  }

  /** Calls `left` once, when the next message has left, or the call has ended. */
  whenLeft(left: () => void): void {
    this.#onLeft = left;
    if (this.#isClosed) this.#tellLeft();
  }

  /** Gives back the memory of all messages that have not left. */
  close(): void {
    this.#isClosed = true;
    for (const slot of this.#slots.splice(0)) this.#all.messages.remove(slot);
    this.#backlog.close();
    this.#tellLeft();
  }

  #tellLeft(): void {
    const left = this.#onLeft;
    this.#onLeft = undefined;
    left?.();
  }

  readonly #left = (): void => {
    // The queue is empty if `close` came first.
    const slot = this.#slots.shift();
    if (slot !== undefined) this.#backlog.add(-this.#all.messages.remove(slot)!.bytes);
    this.#tellLeft();
  };
}
