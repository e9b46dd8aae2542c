import { ApiError, Errors } from '../../../base/model/errors.ts';
import { FIXED_BYTES } from '../../../base/model/fixed-costs.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { StateAccount } from '../../../base/model/state-account.ts';
import type { StateBudget } from '../../../base/model/state-budget.ts';
import { STATE_STEPS } from '../../../base/model/state-steps.ts';
import type { KeyRead } from '../../../base/rpc/generated/varve/v1/key.ts';
import { offsetOf } from '../../../core/log/derived/keys/entries.ts';
import type { LeaderRole } from '../../../core/replication/leader-role.ts';
import { type KeyDeps, KeyedPartition } from './keyed-partition.ts';
import { hasForeignAfter } from './read-key.ts';

const MAX_WAIT_MS = 30_000;

/** A reader that waits for a key. It holds no records meanwhile. */
export interface KeyWait {
  /**
   * Resolves when a read is worthwhile: the key has changed, the time is up, or the read would
   * fail.
   */
  readonly ended: Promise<void>;
  cancel(): void;
}

/** The readers that wait for single keys. An append wakes only those of its own keys. */
export class KeyWaits {
  readonly #deps: KeyDeps;
  /** All waits of a partition share one subscription, as each append visits every subscription. */
  readonly #byLeader = new WeakMap<LeaderRole, Set<() => void>>();
  readonly #memory: StateAccount;
  #count = 0;

  constructor(deps: KeyDeps & { readonly stateBudget: StateBudget }) {
    this.#deps = deps;
    this.#memory = new StateAccount(deps.stateBudget, 'key-subscriptions', '');
  }

  /** @throws ApiError if the node has no memory for it */
  begin(read: KeyRead): KeyWait {
    if (this.#memory.hasReached(STATE_STEPS.refuseClients)) {
      const detail = this.#memory.whyRefused('another subscription to a key', 'follow fewer keys');
      throw new ApiError(Errors.BROKER_OVERLOADED, detail);
    }
    this.#resize(1);
    const waitMs = Math.min(read.maxWaitMs, MAX_WAIT_MS);
    const { promise: over, resolve: cancel } = Promise.withResolvers<true>();
    const end = (): void => cancel(true);
    const timer = this.#deps.timers.after(waitMs, end);
    const ended = this.#wait(read, waitMs, over, end)
      .catch((error: unknown) => {
        // The read that follows meets the same error, and reports it.
        if (!(error instanceof ApiError)) throw error;
      })
      .finally(() => {
        timer.cancel();
        this.#resize(-1);
      });
    return { ended, cancel: end };
  }

  #resize(by: number): void {
    this.#count += by;
    this.#memory.charge(this.#count * FIXED_BYTES.keyWait);
  }

  async #wait(read: KeyRead, waitMs: number, over: Promise<true>, end: () => void): Promise<void> {
    const keyed = new KeyedPartition(this.#deps, read, [read.key], waitMs);
    keyed.requireCurrent();
    if (hasForeignAfter(keyed, read)) return;
    const waits = this.#waitsOf(keyed.partition.leader!).add(end);
    try {
      while (!(await this.#waitOnce(keyed, read, over))) {
        // An append has woken the wait. It may have been for another key with a similar hash.
      }
    } finally {
      waits.delete(end);
    }
  }

  /** Returns true if the wait is over. */
  async #waitOnce(
    keyed: KeyedPartition,
    { key, after }: KeyRead,
    over: Promise<true>,
  ): Promise<boolean> {
    const tables = await keyed.tables();
    const hash = tables.hashOfKey(key);
    const woken = Promise.withResolvers<false>();
    // The watch begins before the look-up, so that no append falls between them.
    const unwatch = tables.watch(hash, () => woken.resolve(false));
    try {
      const [pointer] = (await tables.lookUp([hash]))() ?? [];
      if (pointer === undefined) return false;
      const version = keyed.versionOf(pointer);
      const hasChanged = keyed.isTable ? version !== after : (version ?? -1) > (after ?? -1);
      if (!hasChanged) return await Promise.race([over, woken.promise]);
      if (pointer >= 0) await Promise.race([over, keyed.committed(offsetOf(pointer))]);
      return true;
    } finally {
      unwatch();
    }
  }

  #waitsOf(leader: LeaderRole): Set<() => void> {
    const known = this.#byLeader.get(leader);
    if (known !== undefined) return known;
    const waits = new Set<() => void>();
    this.#byLeader.set(leader, waits);
    leader.subscriptions.add({
      // This reader needs no tombstones, so it holds up no compaction.
      nextOffset: Number.POSITIVE_INFINITY as Offset,
      appended() {},
      offsetsMoved() {},
      ended() {
        for (const end of waits) end();
      },
    });
    return waits;
  }
}
