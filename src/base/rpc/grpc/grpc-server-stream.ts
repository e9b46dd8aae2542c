import type { Metadata, ServerInterceptingCallInterface, ServerListener } from '@grpc/grpc-js';
import { totalLength } from '../../codec/pieces.ts';
import type { Timer, Timers } from '../../env/ports.ts';
import { realTime } from '../../env/real-time.ts';
import { memoryOwnerOf } from '../../model/memory-pool.ts';
import { isOutcome, rpcStatusOf } from '../error-message.ts';
import { OK, PEER_IS_GONE, StreamOwner } from '../stream-owner.ts';
import {
  type Admitted,
  type CallContext,
  type MessageStream,
  RpcCode,
  type RpcStatus,
  type StreamEvents,
} from '../transport.ts';
import { routingIn } from './grpc-headers.ts';
import { dropCall, isBrokenOff, resetCall, sendMessage } from './grpc-internals.ts';
import { peerName, type ServerCallbacks } from './grpc-server-call.ts';
import { toGrpcStatus } from './grpc-status.ts';
import type { MessageIntake } from './message-intake.ts';
import { SendGauge } from './send-gauge.ts';
import { type SendingCall, SendQueue, type UnsentMessages } from './unsent-messages.ts';

/** How long a peer may take to read the messages before an error status. They use memory. */
const FAIL_GRACE_MS = 5_000;
/** How long a peer may take to read the messages before OK. */
const END_GRACE_MS = 60_000;

export type StreamHandler = (
  stream: MessageStream,
  context: CallContext,
  headers: Metadata,
) => StreamEvents;

/**
 * The server's side of one stream, directly on grpc-js's interceptor interface. The Node stream
 * that grpc-js would put on top reads 16 messages ahead, whatever their size. This class holds at
 * most one message beyond the HTTP/2 window for a paused owner.
 */
export class GrpcServerStream implements MessageStream, SendingCall {
  readonly #timers: Timers;
  readonly #call: ServerInterceptingCallInterface;
  readonly #intake: MessageIntake;
  readonly #callbacks: ServerCallbacks;
  readonly #owner: StreamOwner;
  readonly #gone = new AbortController();
  readonly #gauge = new SendGauge();
  readonly #sendQueue: SendQueue;
  /** How this side ended the stream; `undefined` while it is open for sending. */
  #outcome: RpcStatus | undefined;
  #resetTimer: Timer | undefined;
  #paused = false;
  /** The last requested message has arrived, so another may be requested. */
  #mayRead = true;
  #reading = false;

  constructor(
    timers: Timers,
    call: ServerInterceptingCallInterface,
    intake: MessageIntake,
    unsent: UnsentMessages,
    callbacks: ServerCallbacks,
  ) {
    this.#timers = timers;
    this.#call = call;
    this.#intake = intake;
    this.#sendQueue = new SendQueue(this, unsent);
    this.#callbacks = callbacks;
    this.#owner = new StreamOwner((error) => this.#threw(error));
  }

  /** Receives grpc-js's events for the call, and passes none on to grpc-js's own handler. */
  listen(
    handler: StreamHandler,
    begin: (headers: Metadata, open: (admission: Admitted) => void) => void,
  ): ServerListener {
    return {
      onReceiveMetadata: (headers) =>
        begin(headers, (admission) => this.#open(handler, headers, admission)),
      onReceiveMessage: (message: Uint8Array) => {
        this.#mayRead = true;
        this.#intake.taken();
        if (this.#outcome === undefined) this.#owner.message(message);
        this.#read();
      },
      onReceiveHalfClose: () => {
        // A peer that has died must not pass for one that has finished.
        if (this.#outcome === undefined && !isBrokenOff(this.#call)) this.#owner.end();
      },
      onCancel: () => this.#closed(),
    };
  }

  send(message: Uint8Array): boolean {
    return this.sendPieces([message], () => {});
  }

  sendPieces(pieces: readonly Uint8Array[], sent: () => void): boolean {
    if (this.#outcome !== undefined) return false;
    const bytes = totalLength(pieces);
    const keepsUp = this.#gauge.queued(bytes);
    this.#sendQueue.send(bytes, (left) =>
      sendMessage(this.#call, pieces, () => {
        sent();
        left();
        if (this.#gauge.sent(bytes) && this.#outcome === undefined) this.#owner.drain();
      }),
    );
    return keepsUp;
  }

  get peer(): string {
    return peerName(this.#call.getPeer());
  }

  /** Ends the stream at once, and drops what waits to be sent. */
  destroy(status: RpcStatus): void {
    if (this.#outcome === undefined) this.#outcome = status;
    this.#sendQueue.close();
    dropCall(this.#call, this.#timers);
  }

  pause(): void {
    this.#paused = true;
    this.#intake.isPaused = true;
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#intake.isPaused = false;
    // Reading can deliver a message that is there already, which must not happen inside this call.
    realTime.queueMicrotask(() => this.#read());
  }

  end(): void {
    if (this.#outcome !== undefined) return;
    this.#finish(OK);
    this.#resetTimer = this.#timers.after(END_GRACE_MS, () => {
      this.#outcome = PEER_IS_GONE;
      resetCall(this.#call);
    });
  }

  fail(status: RpcStatus): void {
    if (this.#outcome === undefined) this.#finish(status);
    else if (this.#outcome.code !== RpcCode.OK) return;
    // The status OK of `end` cannot be taken back, but the peer gets no more time than after an
    // error.
    this.#resetTimer?.cancel();
    this.#resetTimer = this.#timers.after(FAIL_GRACE_MS, () => {
      if (this.#outcome?.code === RpcCode.OK) this.#outcome = PEER_IS_GONE;
      resetCall(this.#call);
    });
  }

  #finish(status: RpcStatus): void {
    this.#outcome = status;
    this.#call.sendStatus(toGrpcStatus(status));
  }

  #open(handler: StreamHandler, headers: Metadata, admission: Admitted): void {
    // The stream may have ended while its login was checked.
    if (this.#outcome !== undefined) return;
    if (admission !== undefined) this.#sendQueue.ownerOf = () => memoryOwnerOf(admission);
    try {
      const context = {
        peer: this.peer,
        signal: this.#gone.signal,
        ...routingIn(headers),
        admission,
      };
      this.#owner.attach(handler(this, context, headers));
    } catch (error) {
      this.#threw(error);
    }
    this.#read();
  }

  /** Requests one message after another. This is a loop because a request can deliver at once. */
  #read(): void {
    if (this.#reading) return;
    this.#reading = true;
    while (this.#mayRead && !this.#paused && this.#outcome === undefined) {
      this.#mayRead = false;
      this.#call.startRead();
    }
    this.#reading = false;
  }

  /** grpc-js calls this at every end, even after this side's status has left. */
  #closed(): void {
    this.#resetTimer?.cancel();
    this.#intake.close();
    this.#sendQueue.close();
    const outcome = this.#outcome ?? PEER_IS_GONE;
    this.#outcome = outcome;
    if (outcome === PEER_IS_GONE) this.#gone.abort();
    this.#owner.close(outcome);
    this.#callbacks.onClosed();
  }

  #threw(error: unknown): void {
    if (!isOutcome(error)) this.#callbacks.reportUnexpected(error);
    this.fail(rpcStatusOf(error));
  }
}
