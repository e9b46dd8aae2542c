import type { ServerUnaryCall, sendUnaryData } from '@grpc/grpc-js';
import { CALLER_GONE, isOutcome, rpcStatusOf } from '../error-message.ts';
import type { CallContext, RpcStatus } from '../transport.ts';
import { routingIn } from './grpc-headers.ts';
import { toGrpcStatus } from './grpc-status.ts';

export type UnaryHandler = (request: Uint8Array, context: CallContext) => Promise<Uint8Array>;

export type AdmittedCall = Pick<CallContext, 'admission' | 'lowerReserve' | 'whenLeft'>;

/** Callbacks from calls and streams to their listener. */
export interface ServerCallbacks {
  readonly reportUnexpected: (error: unknown) => void;
  readonly onClosed: () => void;
}

/** One unary call on the server. It ends with the first of response, `fail` and cancellation. */
export class GrpcServerCall {
  readonly #call: ServerUnaryCall<Uint8Array, Uint8Array>;
  readonly #respond: sendUnaryData<Uint8Array>;
  readonly #callbacks: ServerCallbacks;
  readonly #gone = new AbortController();
  #isOpen = true;

  constructor(
    call: ServerUnaryCall<Uint8Array, Uint8Array>,
    respond: sendUnaryData<Uint8Array>,
    callbacks: ServerCallbacks,
  ) {
    this.#call = call;
    this.#respond = respond;
    this.#callbacks = callbacks;
    // The caller has gone, or its deadline has passed. This also comes after the response has left,
    // when it no longer matters.
    call.on('cancelled', () => {
      if (this.#close()) this.#gone.abort(CALLER_GONE);
    });
  }

  async run(handler: UnaryHandler, admitted: AdmittedCall | undefined): Promise<void> {
    const context = {
      peer: peerName(this.#call.getPeer()),
      signal: this.#gone.signal,
      ...routingIn(this.#call.metadata),
      ...admitted,
    };
    try {
      const response = await handler(this.#call.request, context);
      if (this.#close()) this.#respond(null, response);
    } catch (error) {
      if (!isOutcome(error)) this.#callbacks.reportUnexpected(error);
      if (this.#close()) this.#respond(toGrpcStatus(rpcStatusOf(error)));
    }
  }

  /** Answers without waiting for the handler, and fires the handler's signal. */
  fail(status: RpcStatus): void {
    if (!this.#close()) return;
    this.#respond(toGrpcStatus(status));
    this.#gone.abort(CALLER_GONE);
  }

  /** False if the call was closed before. */
  #close(): boolean {
    if (!this.#isOpen) return false;
    this.#isOpen = false;
    this.#callbacks.onClosed();
    return true;
  }
}

/** Puts an IPv6 address in brackets, which grpc-js leaves out. */
export function peerName(peer: string): string {
  const at = peer.lastIndexOf(':');
  const host = peer.slice(0, at);
  return host.includes(':') ? `[${host}]${peer.slice(at)}` : peer;
}
