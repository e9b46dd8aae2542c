import { orAbort } from '../../env/abortable.ts';
import type { ErrorName } from '../../model/errors.ts';
import { errorOfRpcStatus } from '../../rpc/error-message.ts';
import type { Broker } from '../../rpc/generated/varve/v1/admin.ts';
import { call, type Method } from '../../rpc/method.ts';
import { type Channel, RpcCode, RpcError } from '../../rpc/transport.ts';
import type { ClientEnv } from '../client-env.ts';
import { argumentError, closedError, errorOfCall, VarveError } from '../errors.ts';
import { Retry } from '../retry.ts';
import { BrokerRoutes, type BrokerRoutesSettings, type HostNode } from './broker-routes.ts';
import type { LoginTransport } from './client-login.ts';
import { FenceWatch } from './fence-watch.ts';

export interface BrokerCallOptions {
  /** Called when an attempt that a broker may have got is repeated or given up. */
  readonly onUnsure?: () => void;
  readonly timeoutMs: number;
  /**
   * Time limit per broker before the next is tried; the whole time by default. Only for calls that
   * are safe to repeat. With it, an attempt also ends when its broker is fenced.
   */
  readonly attemptTimeoutMs?: number;
  /** Nodes that are asked only if there are no others. */
  readonly doubted?: ReadonlySet<number>;
  /** How many brokers to skip, starting at the one that answered last. */
  readonly skipped?: number;
  /** An error that ends this call, although others are repeated after it. */
  readonly final?: ErrorName;
  readonly signal?: AbortSignal | undefined;
}

type AttemptOptions = Pick<BrokerCallOptions, 'timeoutMs' | 'attemptTimeoutMs' | 'signal'>;

/** How long to wait for one broker before calling the next in parallel. */
const HEAD_START_MS = 500;
/** How often a call that has waited for `HEAD_START_MS` asks whether its broker is fenced. */
const WATCH_MS = 200;
/** With less time left, an attempt would only blame a broker that had no chance to answer. */
const MIN_ATTEMPT_MS = 5;
/** How long a call keeps trying while a node of a different cluster answers. */
const STRANGER_MAX_WAIT_MS = 10_000;

/**
 * A client's connections to the brokers. Also makes the calls that any broker can answer, and fails
 * over to the next broker.
 */
export class BrokerChannels {
  readonly #settings: BrokerRoutesSettings;
  readonly #env: ClientEnv;
  readonly #transport: LoginTransport;
  readonly #routes: BrokerRoutes;
  /** Address of the broker that has answered last. */
  #answered = '';
  /** The address that has failed last, unless one has answered since, or all have failed. */
  #failed = '';
  /** The node that was last known at each address. */
  readonly #nodeAt = new Map<string, number>();
  /** Empty until a response has named it. */
  #clusterId = '';
  #closed = false;

  constructor(settings: BrokerRoutesSettings, env: ClientEnv, transport: LoginTransport) {
    if (settings.bootstrap.length === 0) {
      throw argumentError('option `brokers` is empty; give at least one HOST:PORT');
    }
    this.#settings = settings;
    this.#env = env;
    this.#transport = transport;
    this.#routes = new BrokerRoutes(settings, env.clock, transport);
  }

  get host(): HostNode | undefined {
    return this.#settings.host;
  }

  /** Stores the addresses of the cluster's brokers. */
  learn(brokers: readonly Broker[]): void {
    if (brokers.length === 0) return;
    this.#routes.learn(brokers);
    for (const { nodeId } of brokers) this.#nodeAt.set(this.#routes.nameOf(nodeId)!, nodeId);
  }

  /** The brokers that were in service at the last response. */
  get nodeIds(): number[] {
    return this.#routes.nodeIds;
  }

  /** The connection to a node, `undefined` if its address is not known. */
  channelOf(nodeId: number): Channel | undefined {
    return this.#closed ? undefined : this.#routes.to(nodeId);
  }

  /** How a stream to a node is named in errors: `stream to broker 1 at 127.0.0.1:9095`. */
  streamName(nodeId: number): string {
    const address = this.host ? undefined : this.#routes.nameOf(nodeId);
    return `stream to broker ${nodeId}${address === undefined ? '' : ` at ${address}`}`;
  }

  /**
   * Calls brokers until one answers, the time is up or an error is not retriable. A call whose
   * response was lost is retried, so its change may have been applied already.
   */
  async callAny<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    options: BrokerCallOptions,
  ): Promise<Response> {
    const { signal } = options;
    const maxWaitMs = Math.min(STRANGER_MAX_WAIT_MS, options.timeoutMs / 2);
    let strangersFromMs: number | undefined;
    const strangers = new Set<string>();
    const tried = new Set<string>();
    let refusal: RpcError | undefined;
    for (const retry = new Retry(this.#env, options); ; await retry.pause()) {
      if (this.#closed) throw closedError('client');
      const order = this.#order(options);
      const address = order.find((each) => !tried.has(each)) ?? order[0]!;
      const channel = this.#routes.at(address);
      try {
        const limits = { ...options, timeoutMs: retry.leftMs };
        const nodeId = this.#nodeAt.get(address);
        const response = await this.#attempt(nodeId, channel, method, request, limits);
        const clusterId = clusterIdOf(response) || this.#clusterId;
        if (this.#clusterId !== '' && clusterId !== this.#clusterId) {
          // The cluster was replaced or recovered if none of its nodes is left.
          strangers.add(address);
          strangersFromMs ??= this.#env.clock.monotonicMs() + maxWaitMs;
          const isAnyLeft = this.#candidates.some((each) => !strangers.has(each));
          if (isAnyLeft && this.#env.clock.monotonicMs() < strangersFromMs)
            throw otherCluster(clusterId);
        }
        this.#clusterId = clusterId;
        this.#hasResponded(address);
        return response;
      } catch (error) {
        signal?.throwIfAborted();
        if (this.#closed) throw closedError('client');
        this.#failed = address;
        tried.add(address);
        // The call pauses only when each broker has had its turn.
        if (this.#candidates.every((each) => tried.has(each))) {
          tried.clear();
          // A failure of all tells other calls nothing about any one of them.
          this.#failed = '';
        } else retry.pauseMs = 0;
        const subject = `${nameOf(method)} at ${address}`;
        if (!isRetriable(error) || errorOfRpcStatus(error.status).name === options.final)
          throw errorOfCall(error, subject);
        if (!error.status.neverSent) options.onUnsure?.();
        if (error.status.errorCode !== undefined) refusal = error;
        // The last attempt may have had too little time to learn the reason.
        const reason = refusal && refusal !== error ? `, repeated after "${refusal.message}"` : '';
        if (retry.isLast || retry.leftMs < MIN_ATTEMPT_MS)
          throw errorOfCall(error, subject + reason);
      }
    }
  }

  /** Calls a node whose address is known, once. */
  async callNode<Request, Response>(
    nodeId: number,
    method: Method<Request, Response>,
    request: Request,
    options: AttemptOptions,
  ): Promise<Response> {
    const channel = this.channelOf(nodeId);
    if (channel === undefined) throw closedError('client');
    try {
      return await this.#attempt(nodeId, channel, method, request, options);
    } catch (error) {
      options.signal?.throwIfAborted();
      if (this.#closed) throw closedError('client');
      throw errorOfCall(error, `${nameOf(method)} at node ${nodeId}`);
    }
  }

  /**
   * Tries each bootstrap broker once and returns the first response, so that a client's first call
   * fails fast on wrong addresses. The next broker is tried when one fails or is slow, as it may
   * hang. Later calls start with the broker that answered.
   */
  async callFirst<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    options: BrokerCallOptions,
  ): Promise<Response> {
    const { bootstrap } = this.#settings;
    const over = new AbortController();
    const signal = AbortSignal.any([over.signal, ...(options.signal ? [options.signal] : [])]);
    const errors: unknown[] = [];
    const result = Promise.withResolvers<Response>();
    const ask = async (at: number): Promise<void> => {
      const next = (): void => {
        if (at + 1 < bootstrap.length && !asked.has(at + 1)) void ask(at + 1);
      };
      asked.add(at);
      const headStart = this.#env.timers.after(HEAD_START_MS, next);
      try {
        const channel = this.#routes.at(bootstrap[at]!);
        const response = await callOnce(channel, method, request, { ...options, signal });
        result.resolve(response);
        // The node may advertise another name than the program has given.
        const { nodeId } = response as { readonly nodeId?: number };
        if (nodeId !== undefined) this.#nodeAt.set(bootstrap[at]!, nodeId);
        this.#hasResponded(bootstrap[at]!);
      } catch (error) {
        errors[at] = error;
        if (!isRetriable(error)) {
          result.reject(errorOfCall(error, `${nameOf(method)} at ${bootstrap[at]}`));
        } else if (Object.keys(errors).length === bootstrap.length) {
          result.reject(unreachable(bootstrap, errors));
        } else if (!signal.aborted) next();
      } finally {
        headStart.cancel();
      }
    };
    const asked = new Set<number>();
    void ask(0);
    try {
      return await orAbort(result.promise, options.signal);
    } finally {
      over.abort();
    }
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#transport.close?.();
    await this.#routes.close();
  }

  async #attempt<Request, Response>(
    nodeId: number | undefined,
    channel: Pick<Channel, 'unary'>,
    method: Method<Request, Response>,
    request: Request,
    options: AttemptOptions,
  ): Promise<Response> {
    const { attemptTimeoutMs, signal } = options;
    if (attemptTimeoutMs === undefined) return await callOnce(channel, method, request, options);
    const { clock } = this.#env;
    const silentFromMs = clock.monotonicMs() + HEAD_START_MS;
    const over = new AbortController();
    const abort = (): void => over.abort();
    const watch = new FenceWatch(WATCH_MS, this.#env, this, {
      silent: () => (nodeId === undefined || clock.monotonicMs() < silentFromMs ? [] : [nodeId]),
      onFenced: abort,
    });
    signal?.throwIfAborted();
    signal?.addEventListener('abort', abort);
    watch.begin();
    try {
      const timeoutMs = Math.min(options.timeoutMs, attemptTimeoutMs);
      return await callOnce(channel, method, request, { timeoutMs, signal: over.signal });
    } catch (error) {
      if (!over.signal.aborted) throw error;
      const message = `no answer, and broker ${nodeId} is out of service`;
      throw new RpcError({ code: RpcCode.UNAVAILABLE, message });
    } finally {
      watch.close();
      signal?.removeEventListener('abort', abort);
    }
  }

  #hasResponded(address: string): void {
    this.#routes.hasResponded(address);
    this.#answered = address;
    this.#failed = '';
  }

  /** The known brokers, then the bootstrap addresses: all brokers may have moved. */
  get #candidates(): readonly string[] {
    return [...new Set([...this.#routes.names, ...this.#settings.bootstrap])];
  }

  /**
   * The order in which a call tries the candidates. They form a ring, and each failure moves all
   * calls on to the next. So every address gets its turn, also if a call has time for only one.
   */
  #order({ doubted = new Set(), skipped = 0 }: BrokerCallOptions): string[] {
    const avoided = new Set([...doubted].map((nodeId) => this.#routes.nameOf(nodeId)));
    const candidates = this.#candidates;
    // A given address may be another name of a doubted node.
    const isAlias = doubted.size > 0 && !this.#routes.names.includes(this.#answered);
    const isDoubted = isAlias || avoided.has(this.#answered);
    const first = isDoubted ? 0 : Math.max(0, candidates.indexOf(this.#answered));
    const others = rotated(candidates, first).filter((address) => !avoided.has(address));
    // When all others have failed, only a doubted node can still name the brokers that have
    // replaced them.
    const last = candidates.filter((address) => avoided.has(address));
    const ring = [...rotated(others, skipped), ...last];
    return rotated(ring, ring.indexOf(this.#failed) + 1);
  }
}

const rotated = (all: readonly string[], by: number): string[] =>
  all.map((_, at) => all[(at + by) % all.length]!);

const unreachable = (addresses: readonly string[], errors: readonly unknown[]): VarveError => {
  const failures = addresses.map((address, at) => `${address} (${(errors[at] as Error).message})`);
  const isUntrusted = failures.some((text) => /self-signed|unable to (get|verify)/.test(text));
  const advice = isUntrusted
    ? 'give the certificate of its authority in `tls.ca`, as PEM and not as a path'
    : 'are the addresses those of the gRPC listener (port 9095 by default), and does TLS match?';
  return new VarveError(
    'NETWORK_EXCEPTION',
    `no broker can be reached at ${failures.join(', ')}; ${advice}`,
    { retriable: true, cause: errors.length === 1 ? errors[0] : new AggregateError(errors) },
  );
};

const clusterIdOf = (response: unknown): string =>
  (response as { readonly clusterId?: string }).clusterId ?? '';

const otherCluster = (clusterId: string): RpcError =>
  new RpcError({
    code: RpcCode.UNAVAILABLE,
    message: `the node belongs to another cluster, ${clusterId}`,
  });

const callOnce = <Request, Response>(
  channel: Pick<Channel, 'unary'>,
  method: Method<Request, Response>,
  request: Request,
  { timeoutMs, signal }: Pick<BrokerCallOptions, 'timeoutMs' | 'signal'>,
): Promise<Response> =>
  call(channel, method, request, { timeoutMs, ...(signal === undefined ? {} : { signal }) });

const isRetriable = (error: unknown): error is RpcError =>
  error instanceof RpcError && errorOfRpcStatus(error.status).retriable;

const nameOf = (method: { readonly path: string }): string =>
  method.path.slice(method.path.lastIndexOf('/') + 1);
