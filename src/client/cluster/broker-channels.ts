import type { ErrorName } from '../../base/model/errors.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import { errorOfRpcStatus, isRetriable } from '../../base/rpc/error-message.ts';
import type { Broker, GetCapabilitiesResponse } from '../../base/rpc/generated/varve/v1/admin.ts';
import { type CheckedChannel, otherClusterText } from '../../base/rpc/identity.ts';
import { call, type Method } from '../../base/rpc/method.ts';
import { recoveryKindOf } from '../../base/rpc/recovered-cluster-id.ts';
import { type Channel, RpcCode, RpcError } from '../../base/rpc/transport.ts';
import type { ClientEnv } from '../client-env.ts';
import { argumentError, closedError, errorOfCall } from '../errors.ts';
import { Retry } from '../retry.ts';
import { BrokerHealth } from './broker-health.ts';
import { BrokerRoutes, type BrokerRoutesSettings, type HostNode } from './broker-routes.ts';
import type { LoginTransport } from './client-login.ts';
import { FenceWatch, REQUEST_WATCH_MS, type Watcher } from './fence-watch.ts';
import { greet } from './greeting.ts';
import { MetadataWatch } from './metadata-watch.ts';

export interface BrokerCallOptions {
  /** Called when an attempt that a broker may have got is repeated or given up. */
  readonly onUnsure?: () => void;
  readonly timeoutMs: number;
  /**
   * Time limit per broker before the next is tried; the whole time by default. Only for calls that
   * are safe to repeat. With it, an attempt also ends when its broker is fenced.
   */
  readonly attemptTimeoutMs?: number;
  /** Asks the brokers round-robin, as the one that responded last may be cut off and stale. */
  readonly rotate?: boolean;
  /** An error that ends this call, although others are repeated after it. */
  readonly final?: ErrorName;
  readonly signal?: AbortSignal | undefined;
}

type AttemptOptions = Pick<BrokerCallOptions, 'timeoutMs' | 'attemptTimeoutMs' | 'signal'>;

/** The usual `attemptTimeoutMs`. A broker that takes longer may hang, or have been replaced. */
export const ATTEMPT_TIMEOUT_MS: number = 5_000;
/** After this, a call asks whether its broker is fenced. */
const SLOW_MS = 500;
const WITNESS_TIMEOUT_MS = 1_000;
/** A broker whose last response is older is probed before a call that could not leave it. */
const IDLE_MS = 1_000;
/** With less time left, an attempt would only blame a broker that had no chance to answer. */
const MIN_ATTEMPT_MS = 5;
/**
 * How long a client looks for its own cluster before it follows one that was recovered from it. That
 * may be a mistake, and the client's own nodes may only be restarting.
 */
const SUCCESSOR_WAIT_MS = 10_000;

/**
 * How all parts of a client reach the brokers: a channel to each, and calls that fail over from one
 * to the next. It owns the client's one `BrokerHealth` and one `FenceWatch`.
 */
export class BrokerChannels {
  readonly health: BrokerHealth;
  readonly fenceWatch: FenceWatch;
  readonly #settings: BrokerRoutesSettings;
  readonly #env: ClientEnv;
  readonly #transport: LoginTransport;
  readonly #routes: BrokerRoutes;
  readonly #metadataWatch: MetadataWatch;
  /** The node that was last known at each address. */
  readonly #nodeAt = new Map<string, number>();
  readonly #respondedAtMs = new Map<string, number>();
  /** Set while only a successor of the client's cluster answers. */
  #successorSeen: { readonly sinceMs: number; readonly lastMs: number } | undefined;
  #closed = false;

  constructor(settings: BrokerRoutesSettings, env: ClientEnv, transport: LoginTransport) {
    checkBootstrap(settings.bootstrap);
    this.#settings = settings;
    this.#env = env;
    this.#transport = transport;
    this.#routes = new BrokerRoutes(settings, env.clock, transport);
    this.health = new BrokerHealth(settings.bootstrap, this.#routes, env.random);
    this.#metadataWatch = new MetadataWatch({
      env,
      nodeIds: () => this.nodeIds,
      channelOf: (nodeId) => this.channelOf(nodeId),
    });
    this.fenceWatch = new FenceWatch({
      timers: env.timers,
      metadataVersion: () => this.metadataVersion(),
      host: settings.host,
      nodeIds: () => this.nodeIds,
      fencedAt: (witness) => this.#fencedAt(witness).catch(() => []),
    });
  }

  get host(): HostNode | undefined {
    return this.#settings.host;
  }

  /**
   * Stays the same while the cluster's metadata does, and is undefined if that is not known. For
   * pollers, which call it each second.
   */
  metadataVersion(): object | number | undefined {
    return this.host?.image() ?? this.#metadataWatch.position();
  }

  /** Stores the addresses of the cluster's brokers. */
  learn(brokers: readonly Broker[]): void {
    if (brokers.length === 0) return;
    this.#routes.learn(brokers);
    for (const { nodeId } of brokers) this.#nodeAt.set(this.#routes.nameOf(nodeId)!, nodeId);
  }

  /** Fetches the brokers in service and stores their addresses. */
  async learnBrokers(options: BrokerCallOptions): Promise<readonly Broker[]> {
    const limits = { attemptTimeoutMs: ATTEMPT_TIMEOUT_MS, ...options };
    const { brokers } = await this.callAny(adminMethods.describeCluster, {}, limits);
    this.learn(brokers);
    return brokers;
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
    const tried = new Set<string>();
    let refusal: RpcError | undefined;
    for (const retry = new Retry(this.#env, options); ; await retry.pause()) {
      if (this.#closed) throw closedError('client');
      const order = options.rotate ? this.health.leastRecentFirst() : this.health.healthyFirst();
      const address = order.find((each) => !tried.has(each)) ?? order[0]!;
      const channel = this.#routes.at(address);
      try {
        const nodeId = this.#nodeAt.get(address);
        if (options.attemptTimeoutMs === undefined && this.#needsProbe(address)) {
          await this.#probe(nodeId, channel, { timeoutMs: retry.leftMs, signal });
          if (this.#closed) throw closedError('client');
          this.#respondedAtMs.set(address, this.#env.clock.monotonicMs());
        }
        const limits = { ...options, timeoutMs: retry.leftMs };
        const response = await this.#attempt(nodeId, channel, method, request, limits);
        this.#checkCluster(response, channel);
        this.#hasResponded(address);
        return response;
      } catch (error) {
        signal?.throwIfAborted();
        if (this.#closed) throw closedError('client');
        this.health.failed(address);
        tried.add(address);
        // The call pauses only when it has tried each broker.
        if (this.health.addresses.every((each) => tried.has(each))) {
          tried.clear();
          this.health.forgetFailures();
        } else retry.pauseMs = 0;
        const failed = { name: nameOf(method), broker: address };
        if (!isRetriable(error) || errorOfRpcStatus(error.status).name === options.final)
          throw errorOfCall(error, failed);
        if (!error.status.neverSent) options.onUnsure?.();
        const { errorCode, otherClusterId } = error.status;
        if (errorCode !== undefined || otherClusterId !== undefined) refusal = error;
        if (otherClusterId !== undefined) this.#meetOtherCluster(otherClusterId, address);
        // The last attempt may have had too little time to learn the reason.
        const earlier = refusal === error ? undefined : refusal?.message;
        if (retry.isLast || retry.leftMs < MIN_ATTEMPT_MS)
          throw errorOfCall(error, { ...failed, refusal: earlier });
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
      throw errorOfCall(error, { name: nameOf(method), broker: nodeId });
    }
  }

  /** Calls a fenced broker once, as it may still run. Undefined if it does not respond. */
  async callFenced<Request, Response>(
    broker: Broker,
    method: Method<Request, Response>,
    request: Request,
    options: AttemptOptions,
  ): Promise<Response | undefined> {
    const channel = this.#closed ? undefined : this.#routes.toFenced(broker);
    try {
      return channel && (await callOnce(channel, method, request, options));
    } catch (error) {
      options.signal?.throwIfAborted();
      if (error instanceof RpcError) return undefined;
      throw error;
    }
  }

  /**
   * A client's first call, which decides its cluster. Later calls start with the broker that
   * answered.
   *
   * @throws VarveError UNSUPPORTED_VERSION if the cluster is too old for this client
   */
  async greet(options: BrokerCallOptions): Promise<GetCapabilitiesResponse> {
    const method = adminMethods.getCapabilities;
    const ask = (address: string, signal: AbortSignal) =>
      callOnce(this.#routes.at(address), method, {}, { ...options, signal });
    const bootstrap = [...new Set(this.#settings.bootstrap)];
    const { address, response } = await greet(bootstrap, ask, this.#env.timers, options.signal);
    this.#checkCluster(response, this.#routes.at(address));
    // The node may advertise another name than the application has given.
    this.#nodeAt.set(address, response.nodeId);
    this.#hasResponded(address);
    return response;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#metadataWatch.close();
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
    const over = new AbortController();
    const abort = (): void => over.abort();
    const watcher: Watcher = {
      intervalMs: REQUEST_WATCH_MS,
      silent: () => (nodeId === undefined ? [] : [nodeId]),
      onFenced: (fencedId) => {
        this.health.suspect(fencedId);
        abort();
      },
    };
    signal?.throwIfAborted();
    signal?.addEventListener('abort', abort);
    const slow = this.#env.timers.after(SLOW_MS, () => this.fenceWatch.add(watcher));
    slow.unref();
    try {
      const timeoutMs = Math.min(options.timeoutMs, attemptTimeoutMs);
      return await callOnce(channel, method, request, { timeoutMs, signal: over.signal });
    } catch (error) {
      if (!over.signal.aborted) throw error;
      const message = `no answer, and broker ${nodeId} is out of service`;
      throw new RpcError({ code: RpcCode.UNAVAILABLE, message });
    } finally {
      slow.cancel();
      this.fenceWatch.remove(watcher);
      signal?.removeEventListener('abort', abort);
    }
  }

  /**
   * Learns the client's cluster from the first response that names one. Later ones are compared
   * with it, as a node of 0.5.0 refuses nobody, and a proxy may drop the header.
   */
  #checkCluster(response: unknown, channel: Pick<CheckedChannel, 'reconnect'>): void {
    const found = (response as { readonly clusterId?: string }).clusterId;
    if (!found || this.host !== undefined || this.#settings.takesAnyCluster) return;
    this.#routes.clusterId ||= found;
    if (found === this.#routes.clusterId) return;
    channel.reconnect();
    const message = otherClusterText(found, this.#routes.clusterId);
    throw new RpcError({ code: RpcCode.UNAVAILABLE, message, otherClusterId: found });
  }

  #meetOtherCluster(otherId: string, address: string): void {
    const { clusterId } = this.#routes;
    // Another call may have followed meanwhile.
    if (otherId === clusterId || clusterId === '') return;
    if (recoveryKindOf(otherId, clusterId) !== 'successor') {
      this.#routes.warnOfOtherCluster(address, otherId);
      return;
    }
    const nowMs = this.#env.clock.monotonicMs();
    const before = this.#successorSeen;
    // Without calls in between, nobody knows whether the client's own cluster was there.
    const sinceMs =
      before && nowMs - before.lastMs < SUCCESSOR_WAIT_MS / 2 ? before.sinceMs : nowMs;
    this.#successorSeen = { sinceMs, lastMs: nowMs };
    if (nowMs - sinceMs >= SUCCESSOR_WAIT_MS) this.#routes.follow(address, otherId);
  }

  #needsProbe(address: string): boolean {
    const lastMs = this.#respondedAtMs.get(address) ?? Number.NEGATIVE_INFINITY;
    return this.#env.clock.monotonicMs() - lastMs > IDLE_MS && this.health.addresses.length > 1;
  }

  /**
   * A change cannot leave a broker that hangs, which may still apply it when it wakes. So a read
   * goes first. If that fails, the change was never sent, and another broker may get it.
   */
  async #probe(
    nodeId: number | undefined,
    channel: Pick<Channel, 'unary'>,
    options: AttemptOptions,
  ): Promise<void> {
    const limits = { ...options, attemptTimeoutMs: ATTEMPT_TIMEOUT_MS };
    try {
      await this.#attempt(nodeId, channel, adminMethods.getCapabilities, {}, limits);
    } catch (error) {
      throw error instanceof RpcError ? new RpcError({ ...error.status, neverSent: true }) : error;
    }
  }

  #hasResponded(address: string): void {
    this.#successorSeen = undefined;
    this.#respondedAtMs.set(address, this.#env.clock.monotonicMs());
    this.#routes.hasResponded(address);
    this.health.responded(address);
  }

  /** The response is small, however many partitions there are. */
  async #fencedAt(witness: number): Promise<number[]> {
    const limits = { timeoutMs: WITNESS_TIMEOUT_MS };
    const cluster = await this.callNode(witness, adminMethods.describeCluster, {}, limits);
    return cluster.fencedBrokers.map(({ nodeId }) => nodeId);
  }
}

function checkBootstrap(given: unknown): void {
  if (!Array.isArray(given))
    throw argumentError("option `brokers` must be a list, such as ['127.0.0.1:9095']");
  if (given.length === 0)
    throw argumentError('option `brokers` is empty; give at least one HOST:PORT');
  // An environment variable that is not set ends up here.
  const at = given.findIndex((address) => typeof address !== 'string');
  if (at >= 0)
    throw argumentError(`option \`brokers[${at}]\` is ${typeof given[at]}; give a HOST:PORT`);
}

const callOnce = <Request, Response>(
  channel: Pick<Channel, 'unary'>,
  method: Method<Request, Response>,
  request: Request,
  { timeoutMs, signal }: Pick<BrokerCallOptions, 'timeoutMs' | 'signal'>,
): Promise<Response> =>
  call(channel, method, request, { timeoutMs, ...(signal === undefined ? {} : { signal }) });

const nameOf = (method: { readonly path: string }): string =>
  method.path.slice(method.path.lastIndexOf('/') + 1);
