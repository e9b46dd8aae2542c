import type { Timer } from '../../base/env/ports.ts';
import type { Caller } from '../../base/model/caller.ts';
import { onBehalfOf } from '../../base/rpc/callers.ts';
import type { Client } from '../../client/api/client.ts';
import { partsOf } from '../../client/client.ts';
import type { CallerClient, GatewayNode } from './call.ts';
import type { RunningWrites } from './running-writes.ts';

interface Entry {
  readonly opening: Promise<Client>;
  readonly timer: Timer;
  client?: CallerClient;
  users: number;
}

/** A client's caches only grow, so new calls get a new client after this time. */
const MAX_AGE_MS = 60_000;
const MAX_CLIENTS = 1_000;

/** Calls of the same user, address and client id share a client, with its streams. */
export class Clients {
  readonly #node: GatewayNode;
  readonly #writes: RunningWrites;
  readonly #timeoutMs: number;
  /** Oldest first. It counts as a user of each. */
  readonly #current = new Map<string, Entry>();
  readonly #open = new Set<Entry>();

  constructor(node: GatewayNode, writes: RunningWrites, timeoutMs: number) {
    this.#writes = writes;
    this.#node = node;
    this.#timeoutMs = timeoutMs;
  }

  async use<T>(caller: Caller, work: (client: CallerClient) => Promise<T>): Promise<T> {
    const key = onBehalfOf(caller);
    const entry = this.#current.get(key) ?? this.#add(key, caller);
    const release = this.#retain(entry);
    try {
      entry.client ??= {
        deps: partsOf(await entry.opening),
        keyedTopics: new Map(),
        retain: () => this.#retain(entry),
      };
      entry.client.deps.keys.router.onAbandoned ??= this.#writes.abandoned(caller);
      return await work(entry.client);
    } finally {
      if (entry.client === undefined && this.#current.get(key) === entry) this.#retire(key);
      release();
    }
  }

  /** Ends reads at once, and waits for writes until the signal aborts. */
  async close(signal: AbortSignal): Promise<void> {
    await Promise.all(
      [...this.#open].map((entry) => this.#close(entry, AbortSignal.any([signal]))),
    );
  }

  #add(key: string, caller: Caller): Entry {
    const { env, routes } = this.#node;
    if (this.#current.size >= MAX_CLIENTS) this.#retire(this.#current.keys().next().value!);
    const entry = {
      opening: routes.openClient(caller, { requestTimeoutMs: this.#timeoutMs }),
      timer: env.timers.after(MAX_AGE_MS, () => this.#retire(key)),
      users: 1,
    };
    entry.timer.unref();
    this.#current.set(key, entry);
    this.#open.add(entry);
    return entry;
  }

  #retire(key: string): void {
    const entry = this.#current.get(key)!;
    this.#current.delete(key);
    entry.timer.cancel();
    this.#release(entry);
  }

  #retain(entry: Entry): () => void {
    entry.users++;
    return () => this.#release(entry);
  }

  #release(entry: Entry): void {
    if (--entry.users === 0) void this.#close(entry, AbortSignal.abort());
  }

  async #close(entry: Entry, signal: AbortSignal): Promise<void> {
    if (!this.#open.delete(entry)) return;
    entry.timer.cancel();
    // The calls have told their callers why it did not open.
    await (await entry.opening.catch(() => undefined))?.close({ signal });
  }
}
