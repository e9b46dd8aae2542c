import type { Timers } from '../../env/ports.ts';
import { every } from '../every.ts';
import type { HostNode } from './broker-routes.ts';

/** The interval for a request whose response is due. */
export const REQUEST_WATCH_MS: number = 100;
/** The interval for a fetch or a long poll, which is also silent when there is nothing to read. */
export const IDLE_WATCH_MS: number = 1_000;

/** Something that waits for brokers. */
export interface Watcher {
  readonly intervalMs: number;
  /** The brokers that have been silent for a while; `undefined` removes the watcher. */
  silent(): readonly number[] | undefined;
  /** Called at each interval while a silent broker is fenced. */
  onFenced(nodeId: number): void;
}

export interface FenceWatchDeps {
  readonly timers: Timers;
  /** A client inside a node reads that node's metadata, and makes no call. */
  readonly host: HostNode | undefined;
  nodeIds(): readonly number[];
  /** Asks one broker which brokers are fenced. Never rejects. */
  fencedAt(witness: number): Promise<readonly number[]>;
}

/**
 * Tells a client's producers, consumers, key streams and retriable calls when to stop waiting for
 * a broker. One that hangs or is cut off closes no connection. So while it is silent, the watch
 * asks another broker, the witness, whether the cluster has fenced it.
 */
export class FenceWatch {
  readonly #deps: FenceWatchDeps;
  readonly #byInterval = new Map<number, { readonly watchers: Set<Watcher>; stop(): void }>();

  constructor(deps: FenceWatchDeps) {
    this.#deps = deps;
  }

  /** Adding a watcher again has no effect. */
  add(watcher: Watcher): void {
    const { intervalMs } = watcher;
    if (!this.#byInterval.has(intervalMs)) {
      const watchers = new Set<Watcher>();
      let round = 0;
      const stop = every(this.#deps.timers, intervalMs, () => {
        if (this.#check(watchers, round)) round++;
      });
      this.#byInterval.set(intervalMs, { watchers, stop });
    }
    this.#byInterval.get(intervalMs)!.watchers.add(watcher);
  }

  remove(watcher: Watcher): void {
    const group = this.#byInterval.get(watcher.intervalMs);
    if (!group?.watchers.delete(watcher) || group.watchers.size > 0) return;
    group.stop();
    this.#byInterval.delete(watcher.intervalMs);
  }

  /** Returns whether it has asked a witness. */
  #check(watchers: ReadonlySet<Watcher>, round: number): boolean {
    const { host, nodeIds, fencedAt } = this.#deps;
    const callsByWitness = new Map<number, Promise<readonly number[]>>();
    for (const watcher of watchers) {
      const silent = watcher.silent();
      if (silent === undefined) this.remove(watcher);
      else if (host !== undefined) {
        for (const nodeId of silent) if (!host.isInService(nodeId)) watcher.onFenced(nodeId);
      } else if (silent.length > 0) {
        // Round-robin, as a witness may hang, too. No broker reports its own fencing.
        const witnesses = nodeIds().filter((id) => silent.some((other) => other !== id));
        const witness = witnesses[round % witnesses.length];
        if (witness === undefined) continue;
        if (!callsByWitness.has(witness)) callsByWitness.set(witness, fencedAt(witness));
        void callsByWitness.get(witness)!.then((fenced) => {
          for (const nodeId of fenced) if (silent.includes(nodeId)) watcher.onFenced(nodeId);
        });
      }
    }
    return callsByWitness.size > 0;
  }
}
