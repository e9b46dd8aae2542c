import { PeriodicTask } from '../../../base/env/periodic-task.ts';
import type { Clock, Random, Timers } from '../../../base/env/ports.ts';
import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { MAX_TOPIC_NAME_LENGTH } from '../../../base/model/ids.ts';
import {
  type Counter,
  type Family,
  type Metrics,
  readGauge,
} from '../../../base/telemetry/metrics.ts';
import type { BrokerConfig } from '../broker-config.ts';
import type { FetchOnce } from './fetch-once.ts';
import {
  IncrementalFetch,
  type SessionPartition,
  type SessionPosition,
  type SessionResult,
} from './incremental-fetch.ts';

export interface SessionRequest {
  readonly id: number;
  /** 0 and -1 close the session `id`, and 0 asks for a new one. Then it counts the requests. */
  readonly epoch: number;
  readonly usesIds: boolean;
  /** The partitions that are new or changed. */
  readonly positions: readonly SessionPosition[];
  readonly forgotten: readonly SessionPartition[];
}

export interface SessionResponse {
  readonly error: ProtocolError;
  /** 0 if there is no session. */
  readonly id: number;
  /** The caller must release their buffers. */
  readonly results: readonly SessionResult[];
}

export interface SessionFetch {
  readonly response: Promise<SessionResponse>;
  /** Call it when the client has gone. */
  cancel(): void;
}

export interface FetchSessionCacheDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly metrics: Metrics;
  readonly ending: AbortSignal;
}

interface Session {
  readonly id: number;
  readonly owner: string;
  readonly partitions: IncrementalFetch;
  nextEpoch: number;
  usedMs: number;
  pending: FetchOnce | null;
}

const RESOURCES = ['partitions', 'sessions'] as const;
type Usage = Record<(typeof RESOURCES)[number], number>;

export const NO_SESSION_EPOCH: number = -1;
const INT32_MAX = 0x7fff_ffff;
const IDLE_MS = 120_000;
/** Some clients ask for a new session in every fetch, and use none. */
const ABANDONED_MS = 1_000;

/**
 * The fetch sessions of Kafka's clients at this broker. A session only saves work: a client that
 * gets none, or loses its own, names all its partitions again.
 */
export class FetchSessionCache {
  readonly #deps: FetchSessionCacheDeps;
  readonly #limits: Usage;
  readonly #sessions = new Map<number, Session>();
  /** The sessions that have had no request since their first response, oldest first. */
  readonly #unused = new Set<Session>();
  readonly #total: Usage = { sessions: 0, partitions: 0 };
  readonly #byOwner = new Map<string, Usage>();
  readonly #evictions: Family<Counter>;
  readonly #declined: Counter;
  readonly #expiry: PeriodicTask;

  constructor(config: BrokerConfig, deps: FetchSessionCacheDeps) {
    const { metrics, ending } = deps;
    this.#deps = deps;
    this.#limits = {
      sessions: config.fetchSessionsMax,
      partitions: config.fetchSessionPartitionsMax,
    };
    readGauge(
      metrics,
      'varve_kafka_fetch_sessions',
      'Fetch sessions of Kafka clients.',
      () => this.#total.sessions,
    );
    readGauge(
      metrics,
      'varve_kafka_fetch_session_partitions',
      'Partitions in all fetch sessions.',
      () => this.#total.partitions,
    );
    this.#evictions = metrics.counter(
      'varve_kafka_fetch_session_evictions_total',
      'Fetch sessions that the broker ended, by reason: idle or capacity.',
      ['reason'],
    );
    this.#declined = metrics
      .counter(
        'varve_kafka_fetch_sessions_declined_total',
        'Fetches that asked for a session, and were served without one.',
      )
      .labels();
    this.#expiry = new PeriodicTask(deps, {
      name: 'end idle fetch sessions',
      intervalMs: IDLE_MS / 4,
      run: () => this.#evictIdle(),
      isNeeded: () => this.#sessions.size > 0,
      signal: ending,
    });
  }

  /** Returns undefined if the request is to be served without a session. */
  serve(
    owner: string,
    request: SessionRequest,
    read: (partitions: IncrementalFetch) => FetchOnce,
  ): SessionFetch | undefined {
    const found = this.#sessions.get(request.id);
    const own = found?.owner === owner ? found : undefined;
    const isFull = request.epoch === 0 || request.epoch === NO_SESSION_EPOCH;
    if (isFull && own !== undefined) this.#close(own);
    const session = isFull ? this.#open(owner, request) : this.#resume(own, request);
    if (session === undefined) return undefined;
    if ('code' in session)
      return { response: Promise.resolve(withoutSession(session)), cancel() {} };
    const fetch = read(session.partitions);
    session.pending = fetch;
    return { response: this.#respond(session, fetch), cancel: () => fetch.cancel() };
  }

  async #respond(session: Session, fetch: FetchOnce): Promise<SessionResponse> {
    try {
      const results = await fetch.answered;
      if (session.pending === fetch)
        return { error: Errors.NONE, id: session.id, results: session.partitions.report(results) };
      // A request on another connection has overtaken this one.
      for (const { release } of results) release?.();
      return withoutSession(Errors.INVALID_FETCH_SESSION_EPOCH);
    } finally {
      if (session.pending === fetch) session.pending = null;
      session.usedMs = this.#deps.clock.monotonicMs();
      if (session.nextEpoch === 1 && this.#sessions.get(session.id) === session)
        this.#unused.add(session);
    }
  }

  #open(owner: string, { epoch, positions, usesIds }: SessionRequest): Session | undefined {
    if (epoch === NO_SESSION_EPOCH || positions.length === 0) return undefined;
    const wanted = { sessions: 1, partitions: positions.length };
    if (hasLongName(positions) || !this.#freeCapacity(owner, wanted)) {
      this.#declined.add(1);
      return undefined;
    }
    // Random, so that an id from before a restart does not name the session of another client.
    let id = (this.#deps.random.uint32() % INT32_MAX) + 1;
    while (this.#sessions.has(id)) id = successor(id);
    const partitions = new IncrementalFetch(usesIds);
    partitions.update(positions, []);
    const usedMs = this.#deps.clock.monotonicMs();
    const session = { id, owner, partitions, nextEpoch: 1, usedMs, pending: null };
    this.#sessions.set(id, session);
    this.#count(owner, 1, partitions.size);
    this.#expiry.start();
    return session;
  }

  #resume(
    session: Session | undefined,
    { epoch, usesIds, positions, forgotten }: SessionRequest,
  ): Session | ProtocolError {
    if (session === undefined) return Errors.FETCH_SESSION_ID_NOT_FOUND;
    const { owner, partitions } = session;
    if (epoch !== session.nextEpoch) return Errors.INVALID_FETCH_SESSION_EPOCH;
    if (usesIds !== partitions.usesIds) return Errors.FETCH_SESSION_TOPIC_ID_ERROR;
    this.#unused.delete(session);
    session.nextEpoch = successor(epoch);
    session.usedMs = this.#deps.clock.monotonicMs();
    session.pending?.cancel();
    session.pending = null;
    const sizeBefore = partitions.size;
    partitions.update(positions, forgotten);
    this.#count(owner, 0, partitions.size - sizeBefore);
    if (partitions.size === 0) {
      // A response without an error and without an id tells the client so.
      this.#close(session);
      return Errors.NONE;
    }
    if (!hasLongName(positions) && this.#freeCapacity(owner, { sessions: 0, partitions: 0 }))
      return session;
    this.#evict(session, 'capacity');
    return Errors.FETCH_SESSION_ID_NOT_FOUND;
  }

  /**
   * Evicts abandoned sessions, then those of the largest users, until `wanted` fits. False if
   * `owner` would be the largest: its clients would only evict each other in turn.
   */
  #freeCapacity(owner: string, wanted: Usage): boolean {
    for (const resource of RESOURCES) {
      while (this.#total[resource] + wanted[resource] > this.#limits[resource]) {
        if (this.#evictAbandoned()) continue;
        let largest = owner;
        let most = (this.#byOwner.get(owner)?.[resource] ?? 0) + wanted[resource];
        for (const [user, usage] of this.#byOwner)
          if (usage[resource] > most) [largest, most] = [user, usage[resource]];
        if (largest === owner) return false;
        const theirs = [...this.#sessions.values()].filter((each) => each.owner === largest);
        const leastRecent = theirs.reduce((a, b) => (b.usedMs < a.usedMs ? b : a));
        this.#evict(leastRecent, 'capacity');
      }
    }
    return true;
  }

  #evictAbandoned(): boolean {
    const oldestMs = this.#deps.clock.monotonicMs() - ABANDONED_MS;
    const [session] = this.#unused;
    if (session === undefined || session.usedMs > oldestMs) return false;
    this.#evict(session, 'idle');
    return true;
  }

  #evictIdle(): void {
    const oldestMs = this.#deps.clock.monotonicMs() - IDLE_MS;
    for (const session of this.#sessions.values())
      if (session.pending === null && session.usedMs <= oldestMs) this.#evict(session, 'idle');
  }

  #evict(session: Session, reason: 'idle' | 'capacity'): void {
    this.#evictions.labels(reason).add(1);
    this.#close(session);
  }

  #close(session: Session): void {
    const { id, owner, partitions, pending } = session;
    this.#unused.delete(session);
    this.#sessions.delete(id);
    this.#count(owner, -1, -partitions.size);
    partitions.close();
    // A waiting fetch would keep memory that no limit counts any more.
    pending?.stopWaiting();
  }

  #count(owner: string, sessions: number, partitions: number): void {
    const own = this.#byOwner.get(owner) ?? { sessions: 0, partitions: 0 };
    for (const usage of [own, this.#total]) {
      usage.sessions += sessions;
      usage.partitions += partitions;
    }
    if (own.sessions === 0) this.#byOwner.delete(owner);
    else this.#byOwner.set(owner, own);
  }
}

/** Ids and epochs wrap around to 1. */
const successor = (number: number): number => (number % INT32_MAX) + 1;

const withoutSession = (error: ProtocolError): SessionResponse => ({ error, id: 0, results: [] });

/** Without this limit, a count of partitions would bound no memory. */
const hasLongName = (positions: readonly SessionPosition[]): boolean =>
  positions.some(({ topic }) => topic.length > MAX_TOPIC_NAME_LENGTH);
