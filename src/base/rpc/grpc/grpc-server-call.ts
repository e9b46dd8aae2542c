import type { ServerInterceptingCallInterface } from '@grpc/grpc-js';
import { CALLER_GONE, isOutcome, rpcStatusOf } from '../error-message.ts';
import { type CallContext, RpcCode, type RpcStatus } from '../transport.ts';
import { sendMessage } from './grpc-internals.ts';
import { toGrpcStatus } from './grpc-status.ts';
import type { SendQueue } from './unsent-messages.ts';

export type UnaryHandler = (request: Uint8Array, context: CallContext) => Promise<Uint8Array>;

/** Callbacks from calls and streams to their listener. */
export interface ServerCallbacks {
  readonly reportUnexpected: (error: unknown) => void;
  readonly onClosed: () => void;
}

const SUCCESS = { code: RpcCode.OK, details: 'OK' };

/**
 * One unary call on the server, directly on grpc-js's interceptor interface. It ends with the first
 * of response, `fail` and `cancel`.
 */
export class GrpcServerCall {
  readonly #call: ServerInterceptingCallInterface;
  readonly #sendQueue: SendQueue;
  readonly #callbacks: ServerCallbacks;
  readonly #gone = new AbortController();
  #request: Uint8Array | undefined;
  #isOpen = true;

  constructor(
    call: ServerInterceptingCallInterface,
    sendQueue: SendQueue,
    callbacks: ServerCallbacks,
  ) {
    this.#call = call;
    this.#sendQueue = sendQueue;
    this.#callbacks = callbacks;
  }

  get signal(): AbortSignal {
    return this.#gone.signal;
  }

  onMessage(message: Uint8Array): void {
    if (this.#request !== undefined) {
      this.fail(notOneRequest('more'));
      return;
    }
    this.#request = message;
    this.#call.startRead();
  }

  /** The client has finished sending. */
  async run(handler: UnaryHandler, context: CallContext): Promise<void> {
    const [call, request] = [this.#call, this.#request];
    this.#request = undefined;
    if (request === undefined) return this.fail(notOneRequest('none'));
    try {
      const response = await handler(request, context);
      if (!this.#close()) return;
      this.#sendQueue.send(response.length, (left) =>
        sendMessage(call, [response], () => {
          left();
          call.sendStatus(SUCCESS);
        }),
      );
    } catch (error) {
      if (!isOutcome(error)) this.#callbacks.reportUnexpected(error);
      if (this.#close()) call.sendStatus(toGrpcStatus(rpcStatusOf(error)));
    }
  }

  /** Answers without waiting for the handler, and fires the handler's signal. */
  fail(status: RpcStatus): void {
    if (!this.#close()) return;
    this.#call.sendStatus(toGrpcStatus(status));
    this.#gone.abort(CALLER_GONE);
  }

  /** The caller has gone, its deadline has passed, or the response has left. */
  cancel(): void {
    if (this.#close()) this.#gone.abort(CALLER_GONE);
  }

  /** False if the call was closed before. */
  #close(): boolean {
    if (!this.#isOpen) return false;
    this.#isOpen = false;
    this.#callbacks.onClosed();
    return true;
  }
}

const notOneRequest = (has: string): RpcStatus => ({
  code: RpcCode.UNIMPLEMENTED,
  message: `the method takes one request message, and the call has ${has}`,
});

/** Puts an IPv6 address in brackets, which grpc-js leaves out. */
export function peerName(peer: string): string {
  const at = peer.lastIndexOf(':');
  const host = peer.slice(0, at);
  return host.includes(':') ? `[${host}]${peer.slice(at)}` : peer;
}
