import { DamageError } from '../../../base/object-store/store.ts';

/** After so long a missing file counts as lost. A newer backup may have replaced it. */
const MAX_WAIT_MS = 15 * 60_000;

/**
 * Chooses the newest backup for a follower, but stays with one whose files are missing. Manifests
 * can reach a replicated destination before their files, so the newest may never be complete.
 */
export class NextBackup {
  #id = '';
  #chosenMs = 0;
  #lacksFiles = false;

  choose(ids: readonly string[], nowMs: number): string {
    const stays =
      this.#lacksFiles && ids.includes(this.#id) && nowMs - this.#chosenMs < MAX_WAIT_MS;
    if (!stays) [this.#id, this.#chosenMs] = [ids.at(-1)!, nowMs];
    this.#lacksFiles = false;
    return this.#id;
  }

  noteFailure(error: Error): void {
    this.#lacksFiles = error instanceof DamageError && error.problem === 'is missing';
  }
}
