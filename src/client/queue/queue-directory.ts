import { delay } from '../../base/env/abortable.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import type { Queue } from '../../base/rpc/generated/varve/v1/admin.ts';
import { retryMs } from '../backoff.ts';
import type { ClientEnv } from '../client-env.ts';
import type { BrokerChannels } from '../cluster/broker-channels.ts';
import { partsOf } from '../cluster/leader-calls.ts';
import { VarveError } from '../errors.ts';
import { UnknownWait } from '../retry.ts';

/** How often a client asks whether its queues have changed. */
const REFRESH_MS = 1_000;
/** It asks only so often while the metadata is known to be the same. */
const QUIET_REFRESH_MS = 30_000;
const ATTEMPT_TIMEOUT_MS = 2_000;
/** After this long without any broker, the application gets a warning. */
const OUTAGE_MS = 10_000;

export interface QueueWatcher {
  /** Called after each response of a broker, also if nothing has changed. */
  onDescribed(queue: Queue): void;
  /** Called once for each outage. */
  onOutage(error: VarveError): void;
  /** No later attempt can succeed. */
  onFailed(error: unknown): void;
}

interface Entry {
  readonly watchers: Set<QueueWatcher>;
  readonly unknown: UnknownWait;
  /** With the position of the metadata from which it came. */
  known?: { readonly queue: Queue; readonly position: number } | undefined;
}

const directories = new WeakMap<BrokerChannels, QueueDirectory>();

/** All workers of a client share one. */
export function queueDirectoryOf(channels: BrokerChannels, env: ClientEnv): QueueDirectory {
  if (!directories.has(channels)) directories.set(channels, new QueueDirectory(channels, env));
  return directories.get(channels)!;
}

/** Follows the settings and leaders of queues. */
export class QueueDirectory {
  readonly #channels: BrokerChannels;
  readonly #env: ClientEnv;
  readonly #entries = new Map<string, Entry>();
  /** Set while it follows. It aborts when the last watcher has gone. */
  #following: AbortController | undefined;
  /** Ends the pause before the next request. */
  #refreshSoon = new AbortController();
  #hasNewWatcher = false;
  #isOut = false;

  constructor(channels: BrokerChannels, env: ClientEnv) {
    this.#channels = channels;
    this.#env = env;
  }

  /** Returns the function that ends the watch. */
  watch(name: string, watcher: QueueWatcher): () => void {
    const entry = this.#entries.get(name) ?? { watchers: new Set(), unknown: new UnknownWait() };
    this.#entries.set(name, entry);
    entry.watchers.add(watcher);
    this.#hasNewWatcher = true;
    this.refreshSoon();
    if (this.#following === undefined) {
      this.#following = new AbortController();
      // `#follow` rejects only when its signal has aborted.
      this.#follow(this.#following.signal).catch(() => {});
    }
    return () => {
      if (!entry.watchers.delete(watcher) || entry.watchers.size > 0) return;
      this.#entries.delete(name);
      if (this.#entries.size > 0) return;
      this.#following?.abort();
      this.#following = undefined;
      this.refreshSoon();
    };
  }

  /** Asks again soon, as a leader may have changed. */
  refreshSoon(): void {
    this.#refreshSoon.abort();
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { timers, random } = this.#env;
    /** The version of the metadata when the last pause began. */
    let version: object | number | undefined;
    // The other workers that an application starts at once join the first call.
    await undefined;
    for (let round = 0, hurries = 0; ; round++) {
      signal.throwIfAborted();
      const refreshSoon = new AbortController();
      [this.#refreshSoon, this.#hasNewWatcher] = [refreshSoon, false];
      // Each time another broker, as one that is cut off knows only old leaders.
      for (const names of partsOf([...this.#entries.keys()]))
        await this.#ask(names, round > 0, signal);
      // The first response after a change may come from a broker that lags, so one more is asked
      // for.
      const before = version;
      version = this.#channels.metadataVersion();
      for (let waitedMs = 0; waitedMs < QUIET_REFRESH_MS; waitedMs += REFRESH_MS) {
        await delay(REFRESH_MS, timers, refreshSoon.signal).catch(() => {});
        if (refreshSoon.signal.aborted || before === undefined) break;
        if (before !== this.#channels.metadataVersion()) break;
      }
      if (!refreshSoon.signal.aborted) hurries = 0;
      else if (!this.#hasNewWatcher) await delay(retryMs(hurries++, random), timers, signal);
    }
  }

  async #ask(names: readonly string[], rotate: boolean, signal: AbortSignal): Promise<void> {
    const positions = new Set(names.map((name) => this.#entries.get(name)?.known?.position ?? 0));
    const [knownPosition = 0] = positions.size === 1 ? positions : [];
    const limits = { timeoutMs: OUTAGE_MS, attemptTimeoutMs: ATTEMPT_TIMEOUT_MS, rotate, signal };
    try {
      const request = { names, knownPosition };
      const response = await this.#channels.callAny(adminMethods.listQueues, request, limits);
      signal.throwIfAborted();
      const { position } = response;
      this.#isOut = false;
      this.#channels.learn(response.brokers);
      const isSame = position > 0 && position === knownPosition;
      const byName = new Map(response.queues.map((queue) => [queue.name, { queue, position }]));
      for (const name of names)
        this.#tell(name, isSame ? this.#entries.get(name)?.known : byName.get(name));
    } catch (error) {
      signal.throwIfAborted();
      if (VarveError.is(error) && error.retriable) this.#noteOutage(error);
      // One queue that the caller may not describe fails the whole call.
      else if (names.length > 1) {
        await this.#ask(names.slice(0, names.length >> 1), false, signal);
        await this.#ask(names.slice(names.length >> 1), false, signal);
      } else this.#fail(names[0]!, error);
    }
  }

  #tell(name: string, known: Entry['known']): void {
    const entry = this.#entries.get(name);
    if (entry === undefined) return;
    entry.known = known;
    if (entry.unknown.isOver(known === undefined, this.#env.clock.monotonicMs()))
      this.#fail(name, unknownQueue(name));
    else if (known === undefined) this.refreshSoon();
    else for (const watcher of [...entry.watchers]) watcher.onDescribed(known.queue);
  }

  #noteOutage(error: VarveError): void {
    this.refreshSoon();
    for (const { watchers, unknown } of this.#entries.values()) {
      unknown.isOver(false, 0);
      if (!this.#isOut) for (const watcher of watchers) watcher.onOutage(error);
    }
    this.#isOut = true;
  }

  #fail(name: string, error: unknown): void {
    for (const watcher of [...(this.#entries.get(name)?.watchers ?? [])]) watcher.onFailed(error);
  }
}

export const unknownQueue = (name: string): VarveError =>
  new VarveError(
    'UNKNOWN_QUEUE',
    `queue ${name} does not exist; create it with \`admin.createQueue('${name}', { topics })\`, or check the name`,
  );
