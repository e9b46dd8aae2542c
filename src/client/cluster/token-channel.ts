import { orAbort } from '../../base/env/abortable.ts';
import { Errors } from '../../base/model/errors.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import { rpcStatusOfError } from '../../base/rpc/error-message.ts';
import { call } from '../../base/rpc/method.ts';
import {
  type CallOptions,
  type Channel,
  type MessageStream,
  type Routing,
  RpcError,
  type RpcStatus,
  type StreamEvents,
} from '../../base/rpc/transport.ts';
import type { ClientEnv } from '../client-env.ts';
import { Retry } from '../retry.ts';
import { type Token, type TokenSource, tokenFailure } from './token-source.ts';

const PROBE: CallOptions = { timeoutMs: 5_000 };
const OPEN_AGAIN: RpcStatus = { ...rpcStatusOfError(Errors.LOGIN_EXPIRED), neverSent: true };

/** A connection whose calls wait for a token, and whose streams go on under each new one. */
export class TokenChannel implements Channel {
  readonly #inner: Channel;
  readonly #tokens: TokenSource;
  readonly #env: ClientEnv;
  readonly #closing = new AbortController();
  readonly #unlisten: () => void;
  #streamCount = 0;

  constructor(inner: Channel, tokens: TokenSource, env: ClientEnv) {
    this.#inner = inner;
    this.#tokens = tokens;
    this.#env = env;
    this.#unlisten = tokens.onRenewed(() => void this.#prolong());
  }

  async unary(path: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    for (let isRepeat = false; ; isRepeat = true) {
      if (!this.#tokens.current?.isUsable) {
        const signals = [this.#closing.signal, options.signal ?? []].flat();
        await orAbort(this.#tokens.renew(), AbortSignal.any(signals));
      }
      const token = this.#tokens.current!;
      try {
        const response = await this.#inner.unary(path, request, options);
        accepted(token);
        return response;
      } catch (error) {
        if (!(error instanceof RpcError) || !isExpiry(error.status)) throw error;
        // The broker has not carried out the call.
        const status = expired(token, error.status);
        if (isRepeat || !isExpiry(status)) throw new RpcError(status);
      }
    }
  }

  stream(path: string, events: StreamEvents, routing?: Routing): MessageStream {
    const token = this.#tokens.current;
    if (!token?.isUsable) return this.#awaitToken(events);
    this.#streamCount++;
    const watched: StreamEvents = {
      onMessage: (message) => {
        accepted(token);
        events.onMessage(message);
      },
      onDrain: () => events.onDrain(),
      onEnd: () => events.onEnd(),
      onClose: (status) => {
        this.#streamCount--;
        events.onClose(isExpiry(status) ? expired(token, status) : status);
      },
    };
    return this.#inner.stream(path, watched, routing);
  }

  close(): Promise<void> {
    this.#unlisten();
    this.#closing.abort();
    return this.#inner.close();
  }

  /**
   * A stream that sends nothing, and closes when there is a token. Its owner then opens the next
   * one.
   */
  #awaitToken(events: StreamEvents): MessageStream {
    const closed = Promise.withResolvers<RpcStatus>();
    // The call shows whether the broker takes the new token. Else the owner would open streams for
    // ever.
    call(this, adminMethods.getCapabilities, {}, PROBE).then(
      () => closed.resolve(OPEN_AGAIN),
      (error: unknown) => closed.resolve(error instanceof RpcError ? error.status : OPEN_AGAIN),
    );
    void closed.promise.then((status) => events.onClose(status));
    const nothing = (): void => {};
    return {
      send: () => false,
      sendPieces: () => false,
      fail: closed.resolve,
      pause: nothing,
      resume: nothing,
      end: nothing,
    };
  }

  /**
   * Any call with the new token prolongs the open streams. If none gets through, they end and are
   * opened again.
   */
  async #prolong(): Promise<void> {
    const { signal } = this.#closing;
    const token = this.#tokens.current;
    const isNeeded = (): boolean =>
      this.#streamCount > 0 && token === this.#tokens.current && !signal.aborted;
    for (const retry = new Retry(this.#env, { signal }); isNeeded();) {
      try {
        await call(this.#inner, adminMethods.getCapabilities, {}, PROBE);
        return;
      } catch (error) {
        if (error instanceof RpcError && error.status.code === OPEN_AGAIN.code) return;
        await retry.pause().catch(() => {});
      }
    }
  }
}

const isExpiry = ({ errorCode }: RpcStatus): boolean => errorCode === Errors.LOGIN_EXPIRED.code;

function accepted(token: Token): void {
  if (token.state === 'doubted') token.state = 'good';
}

/**
 * Notes that a broker has called the token expired, and returns what the owner of the call is told.
 */
function expired(token: Token, status: RpcStatus): RpcStatus {
  if (token.isUsable) token.state = token.state === 'good' ? 'expired' : 'hopeless';
  if (token.state === 'expired') return status;
  return tokenFailure('returns tokens that the broker takes for expired; it must get a new one')
    .status;
}
