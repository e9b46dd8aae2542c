import { delay } from '../../base/env/abortable.ts';
import type { Timer } from '../../base/env/ports.ts';
import { randomId } from '../../base/env/random-id.ts';
import type { StoredObject } from '../../base/object-store/store.ts';
import type { Archive } from './archive.ts';
import { BackupError } from './errors.ts';
import type { BackupEnv } from './transfer.ts';

export const LEASES = 'leases/';
export const LEASE_MS = 60_000;
/** An interrupted restore can go on only with the backup that it began with. */
const RESTORE_MS = 24 * 3_600_000;
const RENEW_MS = 10_000;
/** The holder trusts its lease for a shorter time than the others, as a request takes a while. */
const TRUST_MS = 40_000;
const POLL_MS = 500;
const NAME =
  /^leases\/(create|full|continuous|finish|read|restore|prune),([\w-]+),([^,]*),([\w.]*),$/;

export interface LeaseDeps {
  readonly archive: Archive;
  readonly env: BackupEnv;
  readonly signal?: AbortSignal | undefined;
  warn(text: string): void;
}

/** What a lease says. All of it is in the name of an empty file, which fits on a full disk. */
export interface Claim {
  /** `read` needs all backups. No backup begins during a `finish`. */
  readonly kind: 'create' | 'full' | 'continuous' | 'finish' | 'read' | 'restore' | 'prune';
  readonly holder?: string | undefined;
  /** The cluster that the holder copies. */
  readonly clusterId?: string | undefined;
  /** The backup that the holder needs. */
  readonly backup?: string | undefined;
}

export interface Leases {
  /** By the clock of the store. */
  readonly nowMs: number;
  readonly live: readonly (Claim & { readonly name: string })[];
  readonly expired: readonly string[];
}

/** Others may have taken the holder for dead, so it must look at the destination anew. */
export class LapsedError extends BackupError {
  override readonly name = 'LapsedError';
}

/**
 * Tells other commands what this one does in a destination. Each command writes its lease before it
 * lists the others, so of two commands at least one sees the other. Ages come from the store's
 * times of the files, so the clocks of the commands need not agree.
 */
export class Lease {
  readonly #deps: LeaseDeps;
  readonly #name: string;
  #renewed: { readonly monotonicMs: number; readonly wallMs: number } | undefined;
  #hasLapsed = false;
  #timer: Timer | undefined;
  #renewing: Promise<void> | undefined;

  constructor(deps: LeaseDeps, { kind, holder, clusterId = '', backup = '' }: Claim) {
    const fields = [kind, holder ?? randomId(deps.env.random), clusterId, backup];
    this.#deps = deps;
    this.#name = `${LEASES}${fields.map(encodeURIComponent).join()},`;
  }

  async take(): Promise<void> {
    await this.#renew();
    this.#renewLater();
  }

  /** Call it just before each step that relies on the lease. @throws LapsedError */
  check(): void {
    if (this.#hasLapsed || this.#isOverdue())
      throw new LapsedError(
        `this command could not renew its lease in ${this.#deps.archive.store.location} for ${TRUST_MS / 1000} s; run it again`,
      );
  }

  /** A lease that was not taken judges them by the clock of this machine. */
  async others(): Promise<Leases> {
    const files = await this.#deps.archive.files(LEASES);
    const nowMs = files.get(this.#name)?.modifiedMs ?? this.#deps.env.clock.wallMs();
    files.delete(this.#name);
    return leasesAt(nowMs, files.values());
  }

  /** Resolves when no other lease is in the way. */
  async waitFor(what: string, isInWay: (other: Leases['live'][number]) => boolean): Promise<void> {
    const { env, signal, warn } = this.#deps;
    for (let waitedMs = 0; ; waitedMs += POLL_MS) {
      if (!(await this.others()).live.some(isInWay)) return;
      if (waitedMs === RENEW_MS)
        warn(`the command waits for ${what}; if that was killed, its lease ends within a minute`);
      await delay(POLL_MS, env.timers, signal);
    }
  }

  /** Leaves the lease to expire. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    await this.#renewing;
  }

  async release(): Promise<void> {
    await this.stop();
    // A lease that cannot be removed expires.
    if (this.#renewed) await this.#deps.archive.store.remove(this.#name).catch(() => {});
  }

  async #renew(): Promise<void> {
    const { clock } = this.#deps.env;
    const began = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
    await this.#deps.archive.store.put(this.#name, new Uint8Array());
    this.#hasLapsed ||= this.#isOverdue();
    this.#renewed = began;
  }

  #renewLater(): void {
    this.#timer = this.#deps.env.timers.after(RENEW_MS, () => {
      const again = (): void => this.#timer && this.#renewLater();
      this.#renewing = this.#renew().then(again, again);
    });
  }

  /** The monotonic clock stands still while a machine is suspended. */
  #isOverdue(): boolean {
    if (this.#renewed === undefined) return false;
    const { clock } = this.#deps.env;
    const { monotonicMs, wallMs } = this.#renewed;
    return Math.max(clock.monotonicMs() - monotonicMs, clock.wallMs() - wallMs) > TRUST_MS;
  }
}

function leasesAt(nowMs: number, files: Iterable<StoredObject>): Leases {
  const live = [];
  const expired = [];
  for (const { name, modifiedMs } of files) {
    const [, kind, , cluster = '', backup] = NAME.exec(name) ?? [];
    if (kind === undefined) continue;
    const clusterId = decodeURIComponent(cluster) || undefined;
    if (nowMs - modifiedMs > (kind === 'restore' ? RESTORE_MS : LEASE_MS)) expired.push(name);
    else live.push({ name, kind: kind as Claim['kind'], clusterId, backup });
  }
  return { nowMs, live, expired };
}

export const isPrune = ({ kind }: Claim): boolean => kind === 'prune';

export const isFinishing = ({ kind }: Claim): boolean => kind === 'finish';

/** A prune that gives up unfinished backups. Even a continuous backup waits for it. */
export const FREEING_SPACE: Claim = { kind: 'prune', backup: 'unfinished' };

export const isFreeingSpace = ({ backup }: Claim): boolean => backup === FREEING_SPACE.backup;
