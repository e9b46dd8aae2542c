import { hash } from 'node:crypto';
import { isPrune, Lease, type LeaseDeps } from './lease.ts';

/**
 * Keeps the backups that a command reads from being pruned. A source may be read-only, so the
 * command goes on without a lease that it cannot write.
 */
export class ReadLeases {
  readonly #deps: LeaseDeps;
  /** By the id of the backup. The empty id stands for all. */
  readonly #leases = new Map<string, Lease>();
  readonly #holder: string;
  #hasWarned = false;

  /** @param holder the same in each run, so that a run takes over the leases of the last one */
  constructor(deps: LeaseDeps, holder = '') {
    this.#deps = deps;
    this.#holder = hash('sha256', holder).slice(0, 16);
  }

  async keepAll(): Promise<void> {
    // A mistyped source must not get a folder.
    await this.#deps.archive.someIds();
    await this.#take('', new Lease(this.#deps, { kind: 'read' }));
    await this.waitForPrune();
  }

  /** Lets all other backups go, once these have leases. Those outlast the command by a day. */
  async keepOnly(ids: readonly string[]): Promise<void> {
    for (const backup of ids)
      await this.#take(
        backup,
        new Lease(this.#deps, { kind: 'restore', holder: this.#holder, backup }),
      );
    if (!ids.every((id) => this.#leases.has(id))) return;
    for (const [id, lease] of this.#leases) {
      if (ids.includes(id)) continue;
      this.#leases.delete(id);
      await lease.release();
    }
  }

  /** A prune that has not seen the leases may still remove any backup but the newest. */
  async waitForPrune(): Promise<void> {
    const [lease] = this.#leases.values();
    await lease?.waitFor('a prune', isPrune);
  }

  /** Leaves the leases of single backups to expire, so that another run can go on. */
  async stop(): Promise<void> {
    for (const [id, lease] of this.#leases) await (id === '' ? lease.release() : lease.stop());
  }

  async #take(id: string, lease: Lease): Promise<void> {
    if (this.#leases.has(id)) return;
    try {
      await lease.take();
      this.#leases.set(id, lease);
    } catch (error) {
      this.#deps.signal?.throwIfAborted();
      if (!this.#hasWarned)
        this.#deps.warn(
          `the command goes on without a lease, so a prune or a continuous backup may remove what it reads: ${(error as Error).message}`,
        );
      this.#hasWarned = true;
    }
  }
}

/** Keeps all backups during the work, or those that it names. */
export async function whileReading<T>(
  deps: LeaseDeps,
  work: (keepOnly: (ids: readonly string[]) => Promise<void>) => Promise<T>,
  holder?: string,
): Promise<T> {
  const leases = new ReadLeases(deps, holder);
  try {
    await leases.keepAll();
    const result = await work(async (ids) => {
      await leases.keepOnly(ids);
      // After an outage of the store, a prune may have found the first lease expired.
      await leases.waitForPrune();
      for (const id of ids) await deps.archive.someIds(id);
    });
    await leases.keepOnly([]);
    return result;
  } finally {
    await leases.stop();
  }
}
