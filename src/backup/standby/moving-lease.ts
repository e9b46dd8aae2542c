import { hash } from 'node:crypto';
import { isPrune, Lease, type LeaseDeps, withoutLease } from '../lease.ts';

/** Keeps a standby's backup, and the next one, from being pruned. It outlasts a command by a day. */
export class MovingLease {
  readonly #deps: LeaseDeps;
  readonly #holder: string;
  readonly #leases = new Map<string, Lease>();
  #hasWarned = false;

  /** @param holder the same in each run, so that a run takes over the leases of the last one */
  constructor(deps: LeaseDeps, holder: string) {
    this.#deps = deps;
    this.#holder = hash('sha256', holder).slice(0, 16);
  }

  /** Lets all other backups go. */
  async moveTo(ids: readonly string[]): Promise<void> {
    for (const id of ids) if (!this.#leases.has(id)) await this.#take(id);
    for (const [id, lease] of this.#leases) {
      if (ids.includes(id)) continue;
      this.#leases.delete(id);
      await lease.release();
    }
  }

  /** A prune that began before the lease may still remove that backup, unless it is the newest. */
  async confirm(id: string): Promise<void> {
    if ((await this.#deps.archive.ids()).at(-1) !== id)
      await this.#leases.get(id)?.waitFor('a prune', isPrune);
  }

  /** Leaves the leases to expire. */
  async stop(): Promise<void> {
    for (const lease of this.#leases.values()) await lease.stop();
  }

  async #take(backup: string): Promise<void> {
    const lease = new Lease(this.#deps, { kind: 'restore', holder: this.#holder, backup });
    try {
      await lease.take();
      this.#leases.set(backup, lease);
    } catch (error) {
      this.#deps.signal?.throwIfAborted();
      if (!this.#hasWarned) this.#deps.warn(withoutLease(error));
      this.#hasWarned = true;
    }
  }
}
