import type { Timers } from '../../base/env/ports.ts';
import { every } from '../every.ts';
import type { HostNode } from './broker-routes.ts';

/** The interval for a request whose response is due. */
export const REQUEST_WATCH_MS: number = 100;
/** The interval for a fetch or a long poll, which is also silent when there is nothing to read. */
export const IDLE_WATCH_MS: number = 1_000;

/** Idle watchers ask several times after a change, as a witness may lag or hang. Then they pause. */
const IDLE_CHECKS = { due: 3, of: 300 };
/**
 * The cluster fences a broker that hangs within this many quick checks. One that is silent for longer
 * is probably overloaded, and more calls would make that worse.
 */
const QUICK_CHECKS = 50;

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
  /** As in `BrokerChannels`. */
  metadataVersion(): unknown;
  nodeIds(): readonly number[];
  /** Asks one broker which brokers are fenced. Never rejects. */
  fencedAt(witness: number): Promise<readonly number[]>;
}

/** The watchers that share an interval. */
interface Group {
  readonly watchers: Set<Watcher>;
  readonly stop: () => void;
  /** Chooses the witness. */
  round: number;
  /** Since the silence began, or for idle watchers since the metadata last changed. */
  checks: number;
  version: unknown;
  /** The brokers that witnesses have named under that version. */
  readonly fenced: Set<number>;
}

/**
 * Tells a client's producers, consumers, key streams and retriable calls when to stop waiting for
 * a broker. One that hangs or is cut off closes no connection. So while it is silent, the watch
 * asks another broker, the witness, whether the cluster has fenced it.
 */
export class FenceWatch {
  readonly #deps: FenceWatchDeps;
  readonly #byInterval = new Map<number, Group>();

  constructor(deps: FenceWatchDeps) {
    this.#deps = deps;
  }

  /** Adding a watcher again has no effect. */
  add(watcher: Watcher): void {
    const { intervalMs } = watcher;
    if (!this.#byInterval.has(intervalMs)) {
      const stop = every(this.#deps.timers, intervalMs, () => this.#check(group, intervalMs));
      const group: Group = {
        watchers: new Set(),
        stop,
        round: 0,
        checks: 0,
        version: undefined,
        fenced: new Set(),
      };
      this.#byInterval.set(intervalMs, group);
    }
    this.#byInterval.get(intervalMs)!.watchers.add(watcher);
  }

  remove(watcher: Watcher): void {
    const group = this.#byInterval.get(watcher.intervalMs);
    if (!group?.watchers.delete(watcher) || group.watchers.size > 0) return;
    group.stop();
    this.#byInterval.delete(watcher.intervalMs);
  }

  #check(group: Group, intervalMs: number): void {
    const { host, nodeIds, fencedAt } = this.#deps;
    const silentOf = new Map<Watcher, readonly number[]>();
    for (const watcher of group.watchers) {
      const silent = watcher.silent();
      if (silent === undefined) this.remove(watcher);
      else if (host !== undefined) {
        for (const nodeId of silent) if (!host.isInService(nodeId)) watcher.onFenced(nodeId);
      } else if (silent.length > 0 && nodeIds().some((id) => silent.some((other) => other !== id)))
        silentOf.set(watcher, silent);
    }
    const all = [...silentOf.values()].flat();
    if (
      !(intervalMs < IDLE_WATCH_MS ? isQuickCheckDue(group, all) : this.#isIdleCheckDue(group, all))
    )
      return;
    const callsByWitness = new Map<number, Promise<readonly number[]>>();
    for (const [watcher, silent] of silentOf) {
      // Round-robin, as a witness may hang, too. No broker reports its own fencing.
      const witnesses = nodeIds().filter((id) => silent.some((other) => other !== id));
      const witness = witnesses[group.round % witnesses.length]!;
      if (!callsByWitness.has(witness)) callsByWitness.set(witness, fencedAt(witness));
      void callsByWitness.get(witness)!.then((fenced) => {
        for (const nodeId of fenced) {
          group.fenced.add(nodeId);
          if (silent.includes(nodeId)) watcher.onFenced(nodeId);
        }
      });
    }
    group.round++;
  }

  /** Fencing changes the metadata. While that stays the same, the earlier responses still hold. */
  #isIdleCheckDue(group: Group, silent: readonly number[]): boolean {
    if (silent.length === 0) return false;
    const version = this.#deps.metadataVersion();
    if (
      version === undefined ||
      version !== group.version ||
      silent.some((id) => group.fenced.has(id))
    ) {
      group.fenced.clear();
      group.checks = 0;
    }
    group.version = version;
    return group.checks++ % IDLE_CHECKS.of < IDLE_CHECKS.due;
  }
}

function isQuickCheckDue(group: Group, silent: readonly number[]): boolean {
  group.checks = silent.length === 0 ? 0 : group.checks + 1;
  const isQuick = group.checks <= QUICK_CHECKS;
  return silent.length > 0 && (isQuick || group.checks % (IDLE_WATCH_MS / REQUEST_WATCH_MS) === 0);
}
