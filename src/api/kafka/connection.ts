import { totalLength } from '../../base/codec/pieces.ts';
import { CorruptError } from '../../base/codec/reader.ts';
import { nextTurn } from '../../base/env/abortable.ts';
import type { Timer } from '../../base/env/ports.ts';
import { ANONYMOUS, type Caller } from '../../base/model/caller.ts';
import { type MemoryOwner, memoryOwnerOf } from '../../base/model/memory-pool.ts';
import { CALLER_GONE } from '../../base/rpc/error-message.ts';
import { Backlog } from '../../base/rpc/memory/backlog.ts';
import type { UseCases } from '../broker-api.ts';
import type { OpenRequest, RunRequest } from './api.ts';
import { ConnectionLogin, MAX_LOGIN_BYTES } from './connection-login.ts';
import type { ConnectionDeps, Wire } from './connection-ports.ts';
import { ConnectionTimeouts } from './connection-timeouts.ts';
import { type Frame, FrameIntake } from './frame-intake.ts';
import type { RequestContext } from './request-context.ts';
import { frameOf, type OpenedSlot, openRequest, type Refusal, type Slot } from './request-slot.ts';
import { ConnectionThrottle } from './throttle.ts';

/** The client as the broker knows it. */
interface Client {
  readonly caller: Caller;
  readonly useCases: UseCases;
  readonly charge: RequestContext['charge'];
}

/**
 * From the response to a failed login to the end of its connection. kafka-python drops a response
 * that comes with the end.
 */
const LINGER_MS = 100;

/**
 * One connection of a Kafka client, without its socket: bytes in, bytes out.
 *
 * Requests are answered in the order in which they came. A request starts when all before it are
 * answered, so that it sees their effects. Produce requests are the exception: they start right
 * behind each other, in order, so that their batches share commits. The connection reads nothing
 * while it has too many unanswered requests, while its socket is full, while the memory budget
 * is exhausted, or while its client is over a quota.
 */
export class Connection {
  readonly #wire: Wire;
  readonly #deps: ConnectionDeps;
  readonly #intake: FrameIntake;
  readonly #login: ConnectionLogin;
  readonly #throttle: ConnectionThrottle;
  readonly #timeouts: ConnectionTimeouts;
  /** In the order of arrival. The first `#begun` have started. */
  readonly #slots: Slot[] = [];
  #begun = 0;
  /** A request that waits for memory before it is decoded. */
  #waiting: OpenedSlot | null = null;
  /** Set while it waits for memory. */
  #stopWaiting: (() => void) | undefined;
  readonly #unread: Backlog;
  readonly #unsent: Backlog;
  #isWireFull = false;
  #isClosed = false;
  /**
   * Set when the client sent something that cannot be served. Nothing more is read, and the
   * connection ends once the earlier requests are answered.
   */
  #refusal: (Refusal & { readonly lingers: boolean }) | null = null;
  #isStopping = false;
  /** The client has closed the connection: no more bytes come, and responses are dropped. */
  #isClientGone = false;
  /** Fires when no more responses can reach the client. */
  readonly #gone = new AbortController();
  #client: Client | undefined;
  #linger: Timer | undefined;

  constructor(wire: Wire, deps: ConnectionDeps) {
    this.#wire = wire;
    this.#deps = deps;
    const { memory } = deps.broker;
    this.#intake = new FrameIntake(deps.config.maxRequestBytes, memory);
    this.#unread = new Backlog(memory, 'unread', this.#ownerOf, this.#refuseForMemory);
    this.#unsent = new Backlog(memory, 'unsent', this.#ownerOf, this.#refuseForMemory);
    this.#timeouts = new ConnectionTimeouts(deps, {
      isThrottled: () => this.#throttle.isOn,
      hasRequests: () => this.#slots.length > 0,
      isInFrame: () => this.isInFrame,
      end: (limit) => this.#refuse(limit),
    });
    const { clock, timers, config, broker, peer: host, encryption } = deps;
    this.#throttle = new ConnectionThrottle(broker.quotas, { clock, timers }, () => {
      this.#timeouts.throttleEnded();
      this.#advance();
    });
    this.#login = new ConnectionLogin({
      clock,
      timers,
      config,
      logins: broker.logins,
      origin: { host, listener: 'kafka', isEncrypted: encryption !== undefined },
      end: (reason, detail) => this.#refuse(reason, detail),
      endAfterResponses: (reason, detail) => this.#refuseAfterResponses(reason, detail, true),
    });
  }

  /**
   * Call it once, before any bytes come. It closes a connection whose certificate names no user.
   */
  start(): void {
    if (this.#deps.needsSasl) this.#login.awaitSasl();
    else this.#login.beginWithoutSasl(this.#deps.encryption?.certificate);
  }

  /** Whether a request has begun to arrive but is not complete. */
  get isInFrame(): boolean {
    return this.#intake.isInFrame;
  }

  data(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    if (!this.#intake.isInFrame) this.#timeouts.restartFrame();
    this.#intake.push(bytes);
    // The intake holds one chunk at a time, so the socket pauses until this one is used up. Node
    // buffers a little of what arrives meanwhile.
    this.#wire.pause();
    this.#proceed();
  }

  /**
   * Charges the bytes that have arrived but are not taken yet. Call it when the socket has read
   * ahead. Each connection holds only a few chunks, but thousands may be paused at once.
   */
  chargeUnread(): void {
    this.#unread.set(this.#intake.restBytes + this.#wire.bufferedBytes);
    this.#unread.enforce();
  }

  /** The socket can take more bytes again. */
  drained(): void {
    this.#isWireFull = false;
    this.#timeouts.restartFrame();
    this.#proceed();
  }

  /** Stops reading. The connection ends when the requests that have come are answered. */
  stop(): void {
    this.#isStopping = true;
    this.#wire.pause();
    if (this.#slots.length === 0) this.#close(true);
  }

  /**
   * The client has closed the connection. The requests that it had sent are carried out all the
   * same: with acks=0 a client may close right after it has sent them.
   */
  closed(): void {
    if (this.#isClosed || this.#isClientGone) return;
    this.#isClientGone = true;
    this.#timeouts.clientGone();
    this.#isWireFull = false;
    this.#gone.abort(CALLER_GONE);
    for (const slot of this.#slots) callAll(slot.onClosed);
    this.#advance();
  }

  #proceed(): void {
    try {
      this.#takeFrames();
    } catch (error) {
      if (error instanceof CorruptError)
        this.#refuseAfterResponses('malformed request', error.message);
      else this.#fail('a Kafka request', error);
    }
    this.chargeUnread();
  }

  #takeFrames(): void {
    const { memory } = this.#deps.broker;
    while (this.#mayTake()) {
      if (this.#waiting !== null) {
        const { slot, opened } = this.#waiting;
        if (!memory.tryHold(opened.heapBytes)) {
          this.#waitForMemory();
          return;
        }
        this.#timeouts.gotMemory();
        slot.heldBytes += opened.heapBytes;
        this.#waiting = null;
        slot.run = this.#decode(slot, opened);
        this.#slots.push(slot);
        this.#begin();
        continue;
      }
      const isStranger = this.#login.principal === undefined;
      const frame = this.#intake.next(isStranger ? MAX_LOGIN_BYTES : undefined);
      if (frame === 'no-memory') {
        this.#waitForMemory();
        return;
      }
      this.#timeouts.gotMemory();
      if (frame === 'more') {
        if (!this.#isClientGone) this.#wire.resume();
        else if (this.#slots.length === 0) this.#close(false);
        return;
      }
      this.#open(frame);
    }
  }

  #decode(slot: Slot, opened: OpenRequest): RunRequest {
    try {
      return opened.decode();
    } catch (error) {
      this.#deps.broker.memory.give(slot.heldBytes);
      throw error;
    }
  }

  #mayTake(): boolean {
    if (this.#isClosed || this.#isStopping || this.#refusal !== null) return false;
    if (this.#isWireFull || this.#stopWaiting || this.#throttle.isOn) return false;
    // A step of a login decides what the next frame may be.
    if (this.#slots.at(-1)?.api.role === 'sasl') return false;
    return this.#slots.length < this.#deps.config.pipelinedRequests;
  }

  #waitForMemory(): void {
    const { memory } = this.#deps.broker;
    const heldBytes = this.#intake.heldBytes + (this.#waiting?.slot.heldBytes ?? 0);
    // Waiting would never end if memory is not short and still too little, or if the waiting
    // connections keep it short themselves.
    if (!memory.isShort || (heldBytes > 0 && !memory.queued.admits(this.#ownerOf(), heldBytes))) {
      this.#refuseForMemory();
      return;
    }
    memory.queued.add(this, this.#ownerOf(), heldBytes);
    this.#stopWaiting = memory.wait({
      tryBegin: () => !memory.isShort,
      proceed: () => {
        this.#endWait();
        this.#proceed();
      },
    });
    this.#timeouts.waitsForMemory();
  }

  #endWait(): void {
    this.#stopWaiting?.();
    this.#stopWaiting = undefined;
    this.#deps.broker.memory.queued.release(this);
  }

  readonly #ownerOf = (): MemoryOwner => {
    const { principal = ANONYMOUS, clientId = '' } = this.#client?.caller ?? {};
    return memoryOwnerOf({ principal, clientId, host: this.#deps.peer });
  };

  readonly #refuseForMemory = (): void => this.#refuse('queued.max.request.bytes');

  /**
   * Reads the header of a request. The loop in `#takeFrames` then gets memory for it, decodes it
   * and starts it.
   */
  #open(frame: Frame): void {
    this.#timeouts.noteActivity();
    this.#timeouts.restartFrame();
    try {
      const request = openRequest(frame, this.#deps.apis, this.#login);
      if ('slot' in request) this.#waiting = request;
      else {
        this.#deps.broker.memory.give(frame.heldBytes);
        this.#refuseAfterResponses(request.reason, request.detail);
      }
    } catch (error) {
      this.#deps.broker.memory.give(frame.heldBytes);
      throw error;
    }
  }

  /** Starts every request that may start now. */
  #begin(): void {
    while (this.#begun < this.#slots.length) {
      const slot = this.#slots[this.#begun]!;
      const isAlone = this.#begun === 0;
      if (!isAlone && !(slot.api.overlaps && this.#slots[0]!.api.overlaps)) return;
      if (this.#mustWait(slot)) {
        // Requests that wait for a quota must leave memory to the other clients.
        if (this.#deps.broker.memory.isShort) this.#refuseForMemory();
        return;
      }
      // The session may have expired while the request was queued.
      const objection = this.#login.objectionTo(slot.api);
      if (objection !== undefined) {
        if (isAlone) this.#refuse('no login', objection);
        return;
      }
      this.#begun++;
      void this.#run(slot, slot.run!);
    }
  }

  #mustWait({ api: { quota }, clientId }: Slot): boolean {
    return quota !== undefined && this.#throttle.holdsBack(this.#clientOf(clientId).caller, quota);
  }

  /** Never rejects: a response that cannot be written ends only its own connection. */
  async #run(slot: Slot, run: RunRequest): Promise<void> {
    try {
      const respond = await run(this.#contextOf(slot));
      if (this.#isClosed) return;
      slot.response = respond === null ? null : frameOf(slot, respond);
      this.#send();
    } catch (error) {
      this.#fail(slot.api.name, error);
    }
  }

  /** Ends the connection after an error that is a fault in Varve. */
  #fail(what: string, error: unknown): void {
    if (this.#isClosed) return;
    this.#deps.broker.reportUnexpected(what, error);
    this.#close(false);
  }

  /** Every request names its client, but the name hardly ever changes within a connection. */
  #clientOf(clientId: string): Client {
    // Before its login a client can use only APIs that need no right.
    const principal = this.#login.principal ?? ANONYMOUS;
    const known = this.#client;
    if (known?.caller.clientId === clientId && known.caller.principal === principal) return known;
    const { broker, peer: host } = this.#deps;
    const caller = { principal, clientId, host, signal: this.#gone.signal };
    this.#client = {
      caller,
      useCases: broker.as(caller),
      charge: (key, amount) => this.#throttle.charge(caller, key, amount),
    };
    return this.#client;
  }

  readonly #awaitThrottle = async (): Promise<boolean> => {
    await this.#throttle.ended;
    return !this.#gone.signal.aborted;
  };

  #contextOf(slot: Slot): RequestContext {
    const { broker, config, endpoints, peer, speaker } = this.#deps;
    const { useCases, charge } = this.#clientOf(slot.clientId);
    return {
      broker: useCases,
      login: this.#login,
      speaker,
      charge,
      throttleEnded: this.#awaitThrottle,
      nextTurn: () => nextTurn(this.#deps.timers),
      refusals: broker.refusals,
      memory: broker.memory,
      config,
      endpoints,
      version: slot.header.apiVersion,
      clientId: slot.clientId,
      clientHost: peer,
      close: (reason) => {
        slot.refusal = reason;
      },
      whenSent: (fn) => {
        if (this.#isClosed) fn();
        else slot.onSent.push(fn);
      },
      whenClosed: (fn) => {
        if (this.#isClosed || this.#isClientGone) fn();
        else slot.onClosed.push(fn);
      },
    };
  }

  /** Sends the responses that are next in request order. */
  #send(): void {
    while (this.#slots[0]?.response !== undefined && !this.#isClosed) {
      const slot = this.#slots.shift()!;
      this.#begun--;
      this.#timeouts.noteActivity();
      if (slot.response === null || this.#isClientGone) this.#finish(slot);
      else this.#write(slot, slot.response!);
      if (slot.refusal !== null) this.#refuse(slot.refusal);
    }
    if (this.#isClosed) return;
    this.#timeouts.restartFrame();
    // Other connections are served first. Otherwise a long run of requests that are answered at
    // once could block them for seconds.
    const hasMore = this.#begun < this.#slots.length || this.#intake.restBytes > 0;
    if (hasMore) this.#deps.timers.nextTurn(() => this.#advance());
    else this.#advance();
  }

  /** Continues with the requests behind those that were answered. */
  #advance(): void {
    if (this.#isClosed) return;
    this.#begin();
    if (this.#isStopping && this.#slots.length === 0) this.#close(true);
    else this.#proceed();
    this.#endAfterResponses();
  }

  #write(slot: Slot, pieces: readonly Uint8Array[]): void {
    const bytes = totalLength(pieces);
    this.#deps.broker.memory.give(slot.heldBytes);
    slot.heldBytes = 0;
    this.#unsent.add(bytes);
    this.#timeouts.responseWritten();
    const takesMore = this.#wire.write(pieces, () => {
      this.#unsent.add(-bytes);
      this.#timeouts.responseSent();
      this.#finish(slot);
      this.#endAfterResponses();
    });
    if (takesMore) return;
    this.#isWireFull = true;
    this.#unsent.enforce();
  }

  #finish(slot: Slot): void {
    this.#deps.broker.memory.give(slot.heldBytes);
    slot.heldBytes = 0;
    callAll(slot.onSent);
  }

  /**
   * Ends the connection after the responses to earlier requests. Kafka does the same, as it reads
   * a request only when those before it are answered.
   */
  #refuseAfterResponses(reason: string, detail: string, lingers = false): void {
    this.#refusal = { reason, detail, lingers };
    this.#wire.pause();
    this.#endAfterResponses();
  }

  #endAfterResponses(): void {
    if (this.#refusal === null || this.#slots.length > 0 || this.#timeouts.hasUnsent) return;
    const { reason, detail, lingers } = this.#refusal;
    if (lingers)
      this.#linger ??= this.#deps.timers.after(LINGER_MS, () => this.#refuse(reason, detail));
    else this.#refuse(reason, detail);
  }

  #refuse(reason: string, detail?: string): void {
    if (this.#isClosed) return;
    this.#deps.onRefused(reason, detail);
    this.#close(false);
  }

  #close(isGraceful: boolean): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#gone.abort(CALLER_GONE);
    const { memory } = this.#deps.broker;
    this.#timeouts.stop();
    this.#linger?.cancel();
    this.#login.stop();
    this.#throttle.stop();
    this.#endWait();
    memory.give(this.#intake.heldBytes);
    this.#unread.close();
    this.#unsent.close();
    this.#intake.drop();
    const slots = [...this.#slots, ...(this.#waiting === null ? [] : [this.#waiting.slot])];
    for (const slot of slots) {
      callAll(slot.onClosed);
      this.#finish(slot);
    }
    this.#wire.close(isGraceful);
    this.#deps.onClosed();
  }
}

/** Calls each listener and empties the list, so that none is called twice. */
function callAll(listeners: (() => void)[]): void {
  for (const listener of listeners.splice(0)) listener();
}
