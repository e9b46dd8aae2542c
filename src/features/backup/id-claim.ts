import { idOf } from './archive.ts';
import { type Claim, Lease, type LeaseDeps } from './lease.ts';
import { WRITERS, type Writer } from './manifest.ts';

/** Two backups that see each other's claim both move on, by up to so many ids. */
const MAX_STEPS = 8;

/**
 * Keeps two backups from getting one id, as not every store can write a file only if it is new.
 *
 * Of two backups that overlap, at least one sees the other's lease when it begins. One that saw
 * none takes an even millisecond, which costs no request. The others take odd ones, and claim them
 * with a lease until their manifest is stored. So an id is free if a listing of the backups after
 * `take` lacks it.
 */
export class IdClaim {
  readonly #deps: LeaseDeps;
  readonly #writer: Writer;
  #isAlone = false;
  #lease: Lease | undefined;

  constructor(deps: LeaseDeps, writer: Writer) {
    this.#deps = deps;
    this.#writer = writer;
  }

  /** @param others the live leases, listed after the backup has taken its own */
  begin(others: readonly Claim[]): void {
    this.#isAlone = !others.some(({ kind }) => WRITERS.includes(kind as Writer));
  }

  /** Returns the id of this time, or a slightly later one. */
  async take(timeMs: number): Promise<string> {
    if (this.#isAlone) return idOf(2 * Math.ceil(timeMs / 2));
    const { random } = this.#deps.env;
    for (let ms = 2 * Math.floor(timeMs / 2) + 1; ; ms += 2 * (1 + (random.uint32() % MAX_STEPS))) {
      const id = idOf(ms);
      await this.release();
      this.#lease = new Lease(this.#deps, { kind: this.#writer, backup: id });
      await this.#lease.take();
      if (!(await this.#lease.others()).live.some(({ backup }) => backup === id)) return id;
    }
  }

  /** @throws LapsedError */
  check(): void {
    this.#lease?.check();
  }

  async release(): Promise<void> {
    await this.#lease?.release();
    this.#lease = undefined;
  }
}
