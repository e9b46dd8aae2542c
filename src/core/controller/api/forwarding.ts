import { orAbort } from '../../../base/env/abortable.ts';
import { type Backoff, backoffMs } from '../../../base/env/backoff.ts';
import type { Clock, Random, Timers } from '../../../base/env/ports.ts';
import { ApiError, Errors, type ProtocolError } from '../../../base/model/errors.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { errorOfRpcStatus } from '../../../base/rpc/error-message.ts';
import { call, type Method } from '../../../base/rpc/method.ts';
import { type Channel, RpcError, type RpcStatus } from '../../../base/rpc/transport.ts';
import type { MetadataReplica } from '../metadata-replica.ts';

export interface ForwardingDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  /** What this node knows about the active controller. */
  readonly replica: Pick<MetadataReplica, 'leaderId' | 'onLeader'>;
  /** A channel to the peer port of a node; `undefined` if its address is unknown. */
  channelOf(id: NodeId): Channel | undefined;
}

/** An operation for the active controller. */
export interface Forwarded<Request, Response> {
  readonly method: Method<Request, Response>;
  readonly request: Request;
  /** Names the caller to the active controller. */
  readonly onBehalfOf?: string;
  /** Runs the operation on this node if it is the active controller. */
  here(): Promise<Response>;
  /** Whether repeating the operation does no harm. */
  readonly isRepeatable: boolean;
  /** How long one attempt of a repeatable operation may take; 2 s by default. */
  readonly attemptMs?: number | undefined;
  /** How long to search for a controller; 30 s by default. */
  readonly timeoutMs?: number;
  /** Stops the search. The call then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The default request timeout of clients. */
const REQUEST_TIMEOUT_MS = 30_000;
/**
 * How long one node may take to answer a repeatable operation. This is longer than an fsync on a
 * busy disk, and shorter than the election of a new leader. Operations that must not be repeated
 * have no such limit, as a slow disk would make a finished change look failed.
 */
const ATTEMPT_MS = 2_000;
/**
 * How long to wait for the old controller after another node leads. It tells its callers as soon as
 * it learns of that, so a live node has answered by then.
 */
const LAST_WORD_MS = 500;
const BETWEEN_ATTEMPTS: Backoff = { firstMs: 20, maxMs: 500 };

/**
 * The outcome of an attempt: a response; certainly no change, with the reason; or unknown. If it is
 * unknown and the operation is not repeated, the caller gets the error.
 */
type Attempt<Response> =
  | { readonly response: Response }
  | { readonly unchanged: string }
  | { readonly outcomeUnknownError: ApiError };

/**
 * Finds the active controller: this node, or the one that it takes for the leader. It repeats a
 * failed attempt if certainly nothing was changed, or if a repetition does no harm. Otherwise it
 * tells the caller that the outcome is unknown.
 */
export class Forwarding {
  readonly #nodeId: NodeId;
  readonly #deps: ForwardingDeps;

  constructor(nodeId: NodeId, deps: ForwardingDeps) {
    this.#nodeId = nodeId;
    this.#deps = deps;
  }

  /**
   * Rejects with the controller's `ApiError`, with NOT_CONTROLLER if none was found, or with
   * REQUEST_TIMED_OUT if the outcome is unknown.
   */
  async ask<Request, Response>(forwarded: Forwarded<Request, Response>): Promise<Response> {
    const { clock, random } = this.#deps;
    const { signal } = forwarded;
    const maxWaitMs = forwarded.timeoutMs ?? REQUEST_TIMEOUT_MS;
    const deadlineMs = clock.monotonicMs() + maxWaitMs;
    let unknown: ApiError | undefined;
    let reason = '';
    for (let attempt = 0; ; attempt++) {
      signal?.throwIfAborted();
      const outcome = await this.#attempt(forwarded, deadlineMs - clock.monotonicMs());
      if ('response' in outcome) return outcome.response;
      signal?.throwIfAborted();
      if ('outcomeUnknownError' in outcome) unknown = outcome.outcomeUnknownError;
      else reason = outcome.unchanged;
      if (unknown !== undefined && !forwarded.isRepeatable) throw unknown;
      const pauseMs = backoffMs(BETWEEN_ATTEMPTS, attempt, random);
      if (clock.monotonicMs() + pauseMs >= deadlineMs) throw unknown ?? notFound(reason, maxWaitMs);
      // A new leader becomes active soon, when the first entry of its epoch is committed. So the
      // pauses start short again.
      if (await this.#pause(pauseMs, signal)) attempt = -1;
    }
  }

  async #attempt<Request, Response>(
    forwarded: Forwarded<Request, Response>,
    leftMs: number,
  ): Promise<Attempt<Response>> {
    const { replica, channelOf } = this.#deps;
    const { leaderId } = replica;
    if (leaderId === null) return { unchanged: 'no node is known to lead the metadata quorum' };
    if (leaderId === this.#nodeId) return await attemptHere(forwarded);
    const channel = channelOf(leaderId);
    if (channel === undefined) return { unchanged: `it is not known where node ${leaderId} is` };
    return await this.#attemptAt(leaderId, channel, forwarded, leftMs);
  }

  async #attemptAt<Request, Response>(
    leaderId: NodeId,
    channel: Channel,
    {
      method,
      request,
      onBehalfOf,
      isRepeatable,
      attemptMs = ATTEMPT_MS,
      signal,
    }: Forwarded<Request, Response>,
    leftMs: number,
  ): Promise<Attempt<Response>> {
    const timeoutMs = Math.max(1, isRepeatable ? Math.min(leftMs, attemptMs) : leftMs);
    const given = new AbortController();
    const giveUp = (): void => given.abort();
    const release = this.#whenReplaced(leaderId, giveUp);
    signal?.addEventListener('abort', giveUp, { once: true });
    try {
      const options = { timeoutMs, signal: given.signal, onBehalfOf };
      return { response: await call(channel, method, request, options) };
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      return failureAt(leaderId, error.status);
    } finally {
      signal?.removeEventListener('abort', giveUp);
      release();
    }
  }

  /** Calls `giveUp` a while after another node leads. The result cancels that. */
  #whenReplaced(leaderId: NodeId, giveUp: () => void): () => void {
    const { replica, timers } = this.#deps;
    let timer = null as ReturnType<Timers['after']> | null;
    const forget = replica.onLeader(() => {
      if (replica.leaderId === null || replica.leaderId === leaderId) return;
      timer ??= timers.after(LAST_WORD_MS, giveUp);
    });
    return () => {
      forget();
      timer?.cancel();
    };
  }

  /** Returns true if the pause ended early because another node leads. */
  async #pause(ms: number, signal: AbortSignal | undefined): Promise<boolean> {
    const { timers, replica } = this.#deps;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const end = (): void => resolve(false);
    const timer = timers.after(ms, end);
    const forget = replica.onLeader(() => resolve(replica.leaderId !== null));
    signal?.addEventListener('abort', end, { once: true });
    const isLed = await promise;
    signal?.removeEventListener('abort', end);
    forget();
    timer.cancel();
    return isLed;
  }
}

async function attemptHere<Response>({
  here,
  signal,
}: Pick<Forwarded<unknown, Response>, 'here' | 'signal'>): Promise<Attempt<Response>> {
  try {
    return { response: await orAbort(here(), signal) };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return outcomeOf(error.error, error.message);
  }
}

function failureAt(leaderId: NodeId, status: RpcStatus): Attempt<never> {
  const { message, errorCode, neverSent } = status;
  const error = errorOfRpcStatus(status);
  if (errorCode !== undefined) return outcomeOf(error, message);
  const reason = `node ${leaderId}, which leads, gave no answer: ${message}`;
  if (neverSent) return { unchanged: reason };
  return error === Errors.REQUEST_TIMED_OUT
    ? { outcomeUnknownError: outcomeUnknownError(reason) }
    : outcomeOf(error, reason);
}

/** @throws ApiError if the error is the final response */
function outcomeOf(error: ProtocolError, reason: string): Attempt<never> {
  const refusal = new ApiError(error, reason);
  switch (error) {
    case Errors.NOT_CONTROLLER:
      return { unchanged: reason };
    case Errors.REQUEST_TIMED_OUT:
      // The controller's own message says what happened.
      return { outcomeUnknownError: refusal };
    case Errors.NETWORK_EXCEPTION:
    case Errors.BROKER_STOPPING:
      return { outcomeUnknownError: outcomeUnknownError(reason) };
    default:
      throw refusal;
  }
}

const notFound = (reason: string, maxWaitMs: number): ApiError =>
  new ApiError(
    Errors.NOT_CONTROLLER,
    `no active controller was found within ${maxWaitMs / 1000} s (${reason}); nothing was changed`,
  );

const outcomeUnknownError = (reason: string): ApiError =>
  new ApiError(Errors.REQUEST_TIMED_OUT, `it is not known whether the change was made: ${reason}`);
