import type { Timers } from '../../env/ports.ts';
import { admit } from '../admit.ts';
import { IN_PROCESS as PEER } from '../callers.ts';
import { CALLER_GONE, isOutcome, noResponse, rpcStatusOf } from '../error-message.ts';
import {
  type Admitted,
  type CallContext,
  type CallOptions,
  type Channel,
  type Connection,
  type ConnectOptions,
  type Credentials,
  type MessageStream,
  type Routing,
  RpcCode,
  RpcError,
  type RpcStatus,
  type StreamEvents,
} from '../transport.ts';
import type { InProcessListener, OpenCall } from './in-process-listener.ts';
import { InProcessEnd, tooLarge } from './in-process-stream.ts';

export interface InProcessNetwork {
  readonly reportUnexpected: (error: unknown) => void;
  /** Returns the present listener at the address; throws `RpcError` if there is none. */
  readonly reach: () => InProcessListener;
}

/** The client's side of `InProcessTransport`. Calls look for their listener when they begin. */
export class InProcessChannel implements Channel {
  readonly #maxMessageBytes: number;
  readonly #headers: ConnectOptions['headers'];
  readonly #connection: Connection = { isEncrypted: false };
  readonly #timers: Timers;
  readonly #network: InProcessNetwork;
  readonly #open = new Set<OpenCall>();
  readonly #allClosed = Promise.withResolvers<void>();
  #closing = false;

  constructor(options: ConnectOptions, timers: Timers, network: InProcessNetwork) {
    this.#maxMessageBytes = options.maxMessageBytes;
    this.#headers = options.headers;
    this.#timers = timers;
    this.#network = network;
  }

  async unary(path: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const { timeoutMs, signal } = options;
    if (signal?.aborted) throw new RpcError(unsent(cancelled('the caller gave up')));
    if (this.#closing) throw new RpcError(unsent(cancelled('the channel was closed')));
    const response = Promise.withResolvers<Uint8Array>();
    const gone = new AbortController();
    const credentials = this.#credentials();
    let isSent = false;
    const call: OpenCall = {
      fail: (status) => {
        response.reject(new RpcError(isSent ? status : unsent(status)));
        gone.abort(CALLER_GONE);
      },
    };
    const abort = (): void => call.fail(cancelled('the caller gave up'));
    const deadline = this.#timers.after(timeoutMs, () => call.fail(noResponse(timeoutMs)));
    signal?.addEventListener('abort', abort, { once: true });
    this.#open.add(call);
    this.#timers.nextTurn(() => {
      // If the caller has given up meanwhile, the server never hears of the call.
      if (gone.signal.aborted) return;
      isSent = true;
      const context = { peer: PEER, signal: gone.signal, ...received(options) };
      this.#serve(path, request, call, context, credentials).then(
        response.resolve,
        response.reject,
      );
    });
    try {
      return await response.promise;
    } finally {
      deadline.cancel();
      signal?.removeEventListener('abort', abort);
      this.#ended(call);
    }
  }

  stream(path: string, events: StreamEvents, routing: Routing = {}): MessageStream {
    const gone = new AbortController();
    const { reportUnexpected } = this.#network;
    const client = new InProcessEnd(
      {
        side: 'client',
        maxMessageBytes: this.#maxMessageBytes,
        reportUnexpected,
        onClosed: () => this.#ended(client),
      },
      this.#timers,
    );
    client.attach(events);
    this.#open.add(client);
    if (this.#closing) {
      client.destroy(cancelled('the channel was closed'));
      return client;
    }
    const listener = this.#tryReach(path, client);
    if (listener === undefined) return client;
    let isOver = false;
    const server = new InProcessEnd(
      {
        side: 'server',
        maxMessageBytes: listener.maxMessageBytes,
        reportUnexpected,
        onClosed: (status) => {
          isOver = true;
          if (status.code === RpcCode.CANCELLED) gone.abort(CALLER_GONE);
          listener.ended(opened);
        },
      },
      this.#timers,
    );
    const opened: OpenCall = { fail: (status) => server.breakOff(status) };
    InProcessEnd.connect(client, server);
    listener.opened(opened);
    const refuse = (error: unknown): void => {
      if (!isOutcome(error)) reportUnexpected(error);
      server.fail(rpcStatusOf(error));
    };
    const open = (admission: Admitted): void => {
      // The stream may have ended while its login was checked.
      if (isOver) return;
      try {
        const context = { peer: PEER, signal: gone.signal, ...received(routing), admission };
        server.attach(
          listener.service.streams.get(path)?.(server, context) ??
            listener.calls.serve(path, server, context, { credentials, reportUnexpected }),
        );
      } catch (error) {
        refuse(error);
      }
    };
    const credentials = this.#credentials();
    this.#timers.nextTurn(() => admit(listener.service, () => credentials, open, refuse));
    return client;
  }

  async close(): Promise<void> {
    this.#closing = true;
    for (const call of [...this.#open]) call.fail(cancelled('the channel was closed'));
    if (this.#open.size > 0) await this.#allClosed.promise;
  }

  #credentials(): Credentials {
    return { ...this.#headers?.(), peer: PEER, connection: this.#connection };
  }

  #ended(call: OpenCall): void {
    this.#open.delete(call);
    if (this.#closing && this.#open.size === 0) this.#allClosed.resolve();
  }

  /** Returns the listener that serves the stream. Without one it aborts the client's end. */
  #tryReach(path: string, client: InProcessEnd): InProcessListener | undefined {
    try {
      const listener = this.#network.reach();
      if (listener.service.streams.has(path) || listener.calls.serves(path)) return listener;
      client.destroy(unimplemented(path));
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      client.destroy(error.status);
    }
    return undefined;
  }

  /** Runs a unary call on the server. Throws nothing but `RpcError`. */
  async #serve(
    path: string,
    request: Uint8Array,
    call: OpenCall,
    context: CallContext,
    credentials: Credentials,
  ): Promise<Uint8Array> {
    const listener = this.#network.reach();
    const handler = listener.service.unary.get(path);
    if (handler === undefined) throw new RpcError(unimplemented(path));
    checkSize(request, listener.maxMessageBytes);
    listener.opened(call);
    // The listener does not wait for a handler after its caller has been told of the end.
    context.signal.addEventListener('abort', () => listener.ended(call), { once: true });
    let response: Uint8Array;
    try {
      let admission = listener.service.admit?.(credentials);
      if (admission !== undefined && 'then' in admission) admission = await admission;
      context.signal.throwIfAborted();
      response = await handler(request, { ...context, admission });
    } catch (error) {
      if (!isOutcome(error)) this.#network.reportUnexpected(error);
      throw new RpcError(rpcStatusOf(error));
    } finally {
      listener.ended(call);
    }
    checkSize(response, this.#maxMessageBytes);
    return response;
  }
}

const received = ({ onBehalfOf, nodeId }: Routing) => ({ onBehalfOf, nodeId: nodeId?.toString() });

function checkSize(message: Uint8Array, limit: number): void {
  if (message.length > limit) throw new RpcError(tooLarge(message, limit));
}

const unsent = (status: RpcStatus): RpcStatus => ({ ...status, neverSent: true });

const cancelled = (message: string): RpcStatus => ({ code: RpcCode.CANCELLED, message });

const unimplemented = (path: string): RpcStatus => ({
  code: RpcCode.UNIMPLEMENTED,
  message: `the server does not implement the method ${path}`,
});
