import type { UseCases } from '../broker/broker-api.ts';
import { totalLength } from '../codec/pieces.ts';
import { ByteReader, CorruptError } from '../codec/reader.ts';
import { nextTurn } from '../env/abortable.ts';
import type { Clock, Timer, Timers } from '../env/ports.ts';
import { ANONYMOUS, type Caller } from '../model/caller.ts';
import { evictUntilWithinLimit, memoryOwnerOf } from '../model/memory-pool.ts';
import { CALLER_GONE } from '../rpc/error-message.ts';
import type { Api, OpenRequest, RunRequest } from './api.ts';
import { rawSaslMessage } from './apis/sasl-authenticate.ts';
import { ConnectionLogin, MAX_LOGIN_BYTES } from './connection-login.ts';
import { type Frame, FrameIntake } from './frame-intake.ts';
import { FrameWriter } from './frame-writer.ts';
import type { ListenerFacts, RequestContext } from './request-context.ts';
import {
  type RequestHeader,
  readClientId,
  readRequestHeader,
  writeResponseHeader,
} from './request-header.ts';
import type { Speaker } from './speakers.ts';
import { ConnectionThrottle } from './throttle.ts';
import { includes } from './versions.ts';

/** The socket below a connection. */
export interface Wire {
  /**
   * Calls `sent` when the operating system has taken the bytes, or the socket is gone. Returns
   * false if the caller should wait for `drained` before it writes more.
   */
  write(pieces: readonly Uint8Array[], sent: () => void): boolean;
  pause(): void;
  resume(): void;
  /** What the socket has read since it was paused. */
  readonly bufferedBytes: number;
  /** Closes the socket. If `isGraceful`, it first sends what was written. */
  close(isGraceful: boolean): void;
}

/** All served APIs, by API key. */
export type ApiTable = ReadonlyMap<number, Api>;

/** What the TLS handshake of a connection has shown. */
export interface Encryption {
  /** The client's, in DER, if the listener has verified one. */
  readonly certificate?: Uint8Array | undefined;
}

/** What the Kafka API gives to a connection. */
export interface ConnectionDeps extends ListenerFacts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly apis: ApiTable;
  /** Tells whether a transactional producer has moved on to a newer connection. */
  readonly speaker: Speaker;
  /** The address of the client. */
  readonly peer: string;
  readonly encryption?: Encryption | undefined;
  /**
   * Reports that the connection was ended. `reason` is the setting whose limit it exceeded, or one
   * of a few fixed texts.
   */
  onRefused(reason: string, detail?: string): void;
  onClosed(): void;
}

/** One request, from the arrival of its last byte until its response is sent. */
interface Slot {
  readonly api: Api;
  readonly header: RequestHeader;
  readonly clientId: string;
  readonly version: number;
  /** Null until the request is decoded. */
  run: RunRequest | null;
  /**
   * Bytes of the memory budget that this request holds: first for its frame and its decoded form,
   * then for its response.
   */
  heldBytes: number;
  /** Undefined until there is a response; null if the request gets none. */
  response: readonly Uint8Array[] | null | undefined;
  /** Why the connection ends instead of answering; null if it does not. */
  refusal: string | null;
  onSent: (() => void)[];
  onClosed: (() => void)[];
}

/** The client as the broker knows it. */
interface Client {
  readonly caller: Caller;
  readonly useCases: UseCases;
  readonly charge: RequestContext['charge'];
}

const API_VERSIONS_KEY = 18;
/**
 * From the response to a failed login to the end of its connection. kafka-python drops a response
 * that comes with the end.
 */
const LINGER_MS = 100;
const NO_HEADER: RequestHeader = { apiKey: -1, apiVersion: 0, correlationId: 0 };
/** The limits are checked this many times within the shortest of them. */
const CHECKS_PER_LIMIT = 4;
/** How long a response may stay unread while memory is short, as other clients then wait for it. */
const STALLED_WHILE_SHORT_MS = 5_000;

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
  /** In the order of arrival. The first `#begun` have started. */
  readonly #slots: Slot[] = [];
  #begun = 0;
  /** A request that waits for memory before it is decoded. */
  #waiting: { readonly slot: Slot; readonly opened: OpenRequest } | null = null;
  #waitsForMemory = false;
  /** Since when the next request has been waiting for memory; null if it is not. */
  #fullSinceMs: number | null = null;
  /** Stands for this connection in the pool of unread requests. */
  readonly #unread = { destroy: () => this.#refuse('queued.max.request.bytes') };
  #isWireFull = false;
  #isClosed = false;
  /**
   * Set when the client sent something that cannot be served. Nothing more is read, and the
   * connection ends once the earlier requests are answered.
   */
  #refusal: { readonly reason: string; readonly detail: string; readonly lingers: boolean } | null =
    null;
  #isStopping = false;
  /** The client has closed the connection: no more bytes come, and responses are dropped. */
  #isClientGone = false;
  /** Fires when no more responses can reach the client. */
  readonly #gone = new AbortController();
  #goneSinceMs = Number.POSITIVE_INFINITY;
  #client: Client | undefined;
  /** The number of responses that the operating system has not taken yet. */
  #unsent = 0;
  #timer: Timer | null = null;
  #linger: Timer | undefined;
  #activeMs: number;
  #frameSinceMs: number;
  #unsentSinceMs: number;

  constructor(wire: Wire, deps: ConnectionDeps) {
    this.#wire = wire;
    this.#deps = deps;
    this.#intake = new FrameIntake(deps.config.maxRequestBytes, deps.broker.memory);
    const nowMs = deps.clock.monotonicMs();
    this.#activeMs = nowMs;
    this.#frameSinceMs = nowMs;
    this.#unsentSinceMs = nowMs;
    this.#watch();
    const { clock, timers, config, broker, peer: host, encryption } = deps;
    this.#throttle = new ConnectionThrottle(broker.quotas, { clock, timers }, () =>
      this.#throttleEnded(),
    );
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
    if (!this.#intake.isInFrame) this.#frameSinceMs = this.#deps.clock.monotonicMs();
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
    const pool = this.#deps.broker.memory.unreadRequests;
    const bytes = this.#isClosed ? 0 : this.#intake.restBytes + this.#wire.bufferedBytes;
    if (bytes === 0) return void pool.release(this.#unread);
    const { principal = ANONYMOUS, clientId = '' } = this.#client?.caller ?? {};
    pool.reserve(
      this.#unread,
      memoryOwnerOf({ principal, clientId, host: this.#deps.peer }),
      bytes,
    );
    evictUntilWithinLimit(pool);
  }

  /** The socket can take more bytes again. */
  drained(): void {
    this.#isWireFull = false;
    this.#restartFrameClock();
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
    this.#goneSinceMs = this.#deps.clock.monotonicMs();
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
        this.#fullSinceMs = null;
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
      this.#fullSinceMs = null;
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
    if (this.#isWireFull || this.#waitsForMemory || this.#throttle.isOn) return false;
    // A step of a login decides what the next frame may be.
    if (this.#slots.at(-1)?.api.role === 'sasl') return false;
    return this.#slots.length < this.#deps.config.pipelinedRequests;
  }

  #waitForMemory(): void {
    const { memory } = this.#deps.broker;
    const heldBytes = this.#intake.heldBytes + (this.#waiting?.slot.heldBytes ?? 0);
    // Waiting would never end if half of the budget is free and still too little, or if the waiting
    // connections hold that half themselves.
    if (memory.hasCapacity || !memory.whenAvailable(this.#onMemoryAvailable, heldBytes)) {
      this.#refuse('queued.max.request.bytes');
      return;
    }
    this.#waitsForMemory = true;
    this.#fullSinceMs ??= this.#deps.clock.monotonicMs();
  }

  /** The time for which the client had to wait counts toward no limit. */
  #throttleEnded(): void {
    this.#activeMs = this.#deps.clock.monotonicMs();
    this.#fullSinceMs &&= this.#activeMs;
    this.#restartFrameClock();
    this.#advance();
  }

  /** The client could not send while its responses were due, so that time does not count. */
  #restartFrameClock(): void {
    this.#frameSinceMs = this.#deps.clock.monotonicMs();
  }

  /**
   * The memory budget calls this while another connection gives memory back. The work waits for the
   * next turn, so that it does not run inside that connection's code.
   */
  readonly #onMemoryAvailable = (): void => {
    this.#deps.timers.nextTurn(() => {
      this.#waitsForMemory = false;
      this.#proceed();
    });
  };

  /**
   * Reads the header of a request. The loop in `#takeFrames` then gets memory for it, decodes it
   * and starts it.
   */
  #open({ bytes, heldBytes }: Frame): void {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#activeMs = nowMs;
    this.#frameSinceMs = nowMs;
    try {
      if (this.#login.expectsRawMessage) {
        this.#enqueue(rawSaslMessage, NO_HEADER, '', 0, bytes, heldBytes);
        return;
      }
      const reader = new ByteReader(bytes);
      const header = readRequestHeader(reader);
      const api = this.#deps.apis.get(header.apiKey);
      const isVersionRequest = header.apiKey === API_VERSIONS_KEY;
      const isServed = api !== undefined && includes(api.versions, header.apiVersion);
      if (api === undefined || (!isServed && !isVersionRequest)) {
        const what = `version ${header.apiVersion} of API ${header.apiKey}`;
        this.#deps.broker.memory.give(heldBytes);
        this.#refuseAfterResponses(
          'version not served',
          `${what}; ApiVersions says what is served`,
        );
        return;
      }
      const objection = this.#login.objectionTo(api);
      if (objection !== undefined) {
        this.#deps.broker.memory.give(heldBytes);
        this.#refuseAfterResponses('no login', objection);
        return;
      }
      // ApiVersions in an unknown version is answered in version 0, with the versions that are
      // served (KIP-511).
      const version = isServed ? header.apiVersion : 0;
      const clientId = isServed ? readClientId(reader, includes(api.flexible, version)) : '';
      const body = isServed ? bytes.subarray(reader.position) : new Uint8Array(0);
      this.#enqueue(api, header, clientId, version, body, heldBytes);
    } catch (error) {
      this.#deps.broker.memory.give(heldBytes);
      throw error;
    }
  }

  #enqueue(
    api: Api,
    header: RequestHeader,
    clientId: string,
    version: number,
    body: Uint8Array,
    heldBytes: number,
  ): void {
    const opened = api.open(body, version);
    const slot: Slot = {
      api,
      header,
      clientId,
      version,
      run: null,
      heldBytes,
      response: undefined,
      refusal: null,
      onSent: [],
      onClosed: [],
    };
    this.#waiting = { slot, opened };
  }

  /** Starts every request that may start now. */
  #begin(): void {
    while (this.#begun < this.#slots.length) {
      const slot = this.#slots[this.#begun]!;
      const isAlone = this.#begun === 0;
      if (!isAlone && !(slot.api.overlaps && this.#slots[0]!.api.overlaps)) return;
      if (this.#mustWait(slot)) {
        // Requests that wait for a quota must leave memory to the other clients.
        if (!this.#deps.broker.memory.hasCapacity) this.#refuse('queued.max.request.bytes');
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
      slot.response = respond === null ? null : this.#frameOf(slot, respond);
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

  #frameOf({ api, header, version }: Slot, respond: (writer: FrameWriter) => void): Uint8Array[] {
    const writer = new FrameWriter();
    const isFlexible = api.hasFlexibleHeader && includes(api.flexible, version);
    if (header !== NO_HEADER) writeResponseHeader(writer, header.correlationId, isFlexible);
    respond(writer);
    return writer.finish();
  }

  /** Sends the responses that are next in request order. */
  #send(): void {
    while (this.#slots[0]?.response !== undefined && !this.#isClosed) {
      const slot = this.#slots.shift()!;
      this.#begun--;
      this.#activeMs = this.#deps.clock.monotonicMs();
      if (slot.response === null || this.#isClientGone) this.#finish(slot);
      else this.#write(slot, slot.response!);
      if (slot.refusal !== null) this.#refuse(slot.refusal);
    }
    if (this.#isClosed) return;
    this.#restartFrameClock();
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
    const { memory } = this.#deps.broker;
    memory.give(slot.heldBytes);
    slot.heldBytes = totalLength(pieces);
    const hasCapacity = memory.hold(slot.heldBytes);
    if (this.#unsent === 0) this.#unsentSinceMs = this.#activeMs;
    this.#unsent++;
    const takesMore = this.#wire.write(pieces, () => {
      this.#unsent--;
      this.#unsentSinceMs = this.#deps.clock.monotonicMs();
      this.#finish(slot);
      this.#endAfterResponses();
    });
    if (takesMore) return;
    this.#isWireFull = true;
    // Without capacity, the memory budget is full of responses that clients do not read.
    if (hasCapacity) this.#watch();
    else this.#refuse('queued.max.request.bytes');
  }

  #finish(slot: Slot): void {
    this.#deps.broker.memory.give(slot.heldBytes);
    slot.heldBytes = 0;
    callAll(slot.onSent);
  }

  #watch(): void {
    if (this.#isClosed) return;
    const { connectionIdleMs, requestTimeoutMs, stalledReaderMs } = this.#deps.config;
    const unreadMs = this.#unsent > 0 ? STALLED_WHILE_SHORT_MS : Number.POSITIVE_INFINITY;
    const shortestMs = Math.min(connectionIdleMs, requestTimeoutMs, stalledReaderMs, unreadMs);
    this.#timer?.cancel();
    this.#timer = this.#deps.timers.after(Math.ceil(shortestMs / CHECKS_PER_LIMIT), () => {
      const limit = this.#exceeded(this.#deps.clock.monotonicMs());
      if (limit === null) this.#watch();
      else this.#refuse(limit);
    });
  }

  #exceeded(nowMs: number): string | null {
    const { connectionIdleMs, requestTimeoutMs, stalledReaderMs } = this.#deps.config;
    if (this.#unsent > 0) {
      const isShort = !this.#deps.broker.memory.hasCapacity;
      const limitMs = isShort ? Math.min(STALLED_WHILE_SHORT_MS, stalledReaderMs) : stalledReaderMs;
      return nowMs - this.#unsentSinceMs >= limitMs ? 'kafka.stalled.reader.ms' : null;
    }
    // Nobody waits for the requests of a client that has gone, and they hold memory.
    if (this.#throttle.isOn)
      return nowMs - this.#goneSinceMs >= requestTimeoutMs ? 'kafka.request.timeout.ms' : null;
    if (this.#slots.length > 0) return null;
    if (this.#intake.isInFrame || this.#fullSinceMs !== null) {
      const sinceMs = this.#fullSinceMs ?? this.#frameSinceMs;
      return nowMs - sinceMs >= requestTimeoutMs ? 'kafka.request.timeout.ms' : null;
    }
    return nowMs - this.#activeMs >= connectionIdleMs ? 'kafka.connections.max.idle.ms' : null;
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
    if (this.#refusal === null || this.#slots.length > 0 || this.#unsent > 0) return;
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
    this.#timer?.cancel();
    this.#linger?.cancel();
    this.#login.stop();
    this.#throttle.stop();
    memory.stopWaiting(this.#onMemoryAvailable);
    memory.give(this.#intake.heldBytes);
    memory.unreadRequests.release(this.#unread);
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
