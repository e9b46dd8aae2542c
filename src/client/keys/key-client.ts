import { orAbort } from '../../base/env/abortable.ts';
import type { Warning } from '../../base/model/client-warnings.ts';
import { Slots } from '../../base/model/slots.ts';
import type { CallOptions } from '../api/calls.ts';
import type { ClientEnv } from '../client-env.ts';
import type { ClusterDeps } from '../cluster/broker-streams.ts';
import type { EventLoopYielder } from '../consumer/event-loop-yielder.ts';
import { Deadline } from '../deadline.ts';
import { argumentError, closedError } from '../errors.ts';
import { milliseconds } from '../options.ts';
import type { ProducerLimits } from '../producer/producer-options.ts';
import { firstTimes } from '../warnings.ts';
import { AppendList } from './append-list.ts';
import { KeyRouter } from './key-router.ts';
import { KeyedMutex } from './keyed-mutex.ts';
import { PartialReads } from './partial-reads.ts';

/**
 * A table keeps the id of a write for 10 minutes. The client must have stopped repeating the write
 * by then.
 */
const MAX_TIMEOUT_MS = 300_000;

/** How long `close` waits for snapshots. They only save time. */
const LAST_SAVES_MS = 5_000;

export interface KeyDeps extends ClusterDeps {
  readonly env: ClientEnv;
  readonly yielder: EventLoopYielder;
  readonly limits: ProducerLimits;
}

/**
 * What all event stores and tables of a client share: the streams, the order of calls, and the end.
 */
export class KeyClient {
  readonly deps: KeyDeps;
  readonly router: KeyRouter;
  readonly warnOnce: (text: Warning, topic: string) => void;
  readonly appendMutex: KeyedMutex = new KeyedMutex();
  readonly commandMutex: KeyedMutex = new KeyedMutex();
  /** The `apply` whose states are the snapshots of a topic, name, schema and hash. */
  readonly snapshotUsers: Map<string, unknown> = new Map();
  readonly partialReads: PartialReads = new PartialReads();
  /** By key name. A list is here while it has appends. */
  readonly appendLists: Map<string, AppendList> = new Map();
  readonly #running = { read: new Slots<Deadline>(), write: new Slots<Deadline>() };
  readonly #written = Promise.withResolvers<void>();
  /** The commands and erasures that run. */
  readonly #tasks = new Slots<Promise<unknown>>();
  /** The snapshots that are being saved. */
  readonly #saves = new Map<Promise<void>, AbortController>();
  #takesTasks = true;
  #isClosed = false;
  #idPrefix: string | undefined;
  #idCount = 0;

  constructor(deps: KeyDeps) {
    this.deps = deps;
    const isNew = firstTimes();
    this.warnOnce = (text, topic) => {
      if (isNew(`${topic} ${text}`)) deps.logger.warn({ topic }, text);
    };
    this.router = new KeyRouter(deps.env, deps, deps.limits.maxBatchBytes);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The caller must add an append to it at once. */
  listOf(keyName: string): AppendList {
    const known = this.appendLists.get(keyName);
    if (known !== undefined) return known;
    const list = new AppendList({ ...this.deps, router: this.router }, () =>
      this.appendLists.delete(keyName),
    );
    this.appendLists.set(keyName, list);
    return list;
  }

  /** An id that no other write has. Random bytes for each write would take a tenth of its time. */
  newId(): string {
    this.#idPrefix ??= Buffer.from(this.deps.env.random.bytes(12)).toString('base64url');
    return this.#idPrefix + (this.#idCount++).toString(36);
  }

  /** Runs a call within its time limit. `close` waits for writes, and ends reads. */
  async run<T>(
    kind: 'read' | 'write',
    subject: string,
    options: { readonly [name in keyof CallOptions]?: CallOptions[name] | undefined },
    work: (deadline: Deadline) => Promise<T>,
  ): Promise<T> {
    if (this.#isClosed) throw closedError('client');
    const { env, limits } = this.deps;
    const { signal, timeoutMs = Math.min(limits.requestTimeoutMs, MAX_TIMEOUT_MS) } = options;
    if (milliseconds('timeoutMs', timeoutMs, 1) > MAX_TIMEOUT_MS)
      throw argumentError(`timeoutMs must be at most ${MAX_TIMEOUT_MS}, not ${timeoutMs}`);
    const deadline = new Deadline(subject, timeoutMs, env.timers, signal);
    const slot = this.#running[kind].add(deadline);
    try {
      return await work(deadline);
    } finally {
      deadline.dispose();
      this.#running[kind].remove(slot);
      if (this.#isClosed && this.#running.write.size === 0) this.#written.resolve();
    }
  }

  /** Runs work that makes several calls, which may be the application's own. */
  async task<T>(work: () => Promise<T>): Promise<T> {
    if (!this.#takesTasks) throw closedError('client');
    const running = work();
    const slot = this.#tasks.add(running);
    try {
      return await running;
    } finally {
      void this.#tasks.remove(slot);
    }
  }

  /** Runs the save of a snapshot in the background. It must not reject. */
  save(work: (signal: AbortSignal) => Promise<void>): void {
    const abort = new AbortController();
    const saving = work(abort.signal).finally(() => this.#saves.delete(saving));
    this.#saves.set(saving, abort);
  }

  get hasTasks(): boolean {
    return this.#tasks.size + this.#saves.size > 0;
  }

  /** Waits for tasks and saves, or for the signal. The client must stay open meanwhile. */
  async finishTasks(signal: AbortSignal): Promise<void> {
    const ended = (all: Iterable<Promise<unknown>>): Promise<unknown> =>
      orAbort(Promise.allSettled(all), signal).catch(() => {});
    // A running command may begin another. But an application that keeps beginning them must get an
    // end.
    await ended(this.#tasks);
    this.#takesTasks = false;
    await ended(this.#tasks);
    const giveUp = (): void => {
      for (const save of this.#saves.values()) save.abort(closedError('client'));
    };
    const timer = this.deps.env.timers.after(LAST_SAVES_MS, giveUp);
    await ended(this.#saves.keys());
    timer.cancel();
    giveUp();
  }

  async close({ signal }: { readonly signal?: AbortSignal } = {}): Promise<void> {
    this.#isClosed = true;
    const { read, write } = this.#running;
    const end = (calls: Slots<Deadline>): void => {
      for (const deadline of calls) deadline.end(closedError('client'));
    };
    const giveUp = (): void => end(write);
    end(read);
    if (signal?.aborted) giveUp();
    signal?.addEventListener('abort', giveUp);
    if (write.size > 0) await this.#written.promise;
    signal?.removeEventListener('abort', giveUp);
    this.router.close();
  }
}
