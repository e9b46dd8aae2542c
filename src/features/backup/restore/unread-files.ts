import { FileError } from '../../../base/env/ports.ts';
import { counted } from '../../../base/model/quantities.ts';
import { StoreError } from '../../../base/object-store/store.ts';
import type { Archive } from '../archive.ts';
import { BackupError } from '../errors.ts';
import type { Manifest } from '../manifest.ts';

/**
 * Collects the files that a restore's plan could not read, for the checks that compare backups. A
 * file that only a warning needs must not stop a restore, but the plan must mention it.
 */
export class UnreadFiles {
  readonly #reasons = new Set<string>();
  readonly #archive: Archive;
  readonly #chosenId: string;

  /** @param chosenId the backup to restore, whose manifest is known to be good */
  constructor(archive: Archive, chosenId: string) {
    this.#archive = archive;
    this.#chosenId = chosenId;
  }

  /** Reads one at a time, and notes the others: they may be why an older backup is restored. */
  async *readableManifests(ids: readonly string[]): AsyncGenerator<Manifest> {
    for (const id of ids) {
      const manifest = await this.#archive.manifest(id).catch(this.note);
      if (manifest !== undefined) yield manifest;
    }
  }

  readonly note = async (error: unknown): Promise<undefined> => {
    this.#reasons.add(await this.reasonOf(error));
  };

  /** @throws if the whole store fails, as each further file might take minutes */
  async reasonOf(error: unknown): Promise<string> {
    if (
      !(error instanceof FileError || error instanceof StoreError || error instanceof BackupError)
    )
      throw error;
    // S3 gives the same errors for one bad object as in an outage.
    await this.#archive.manifest(this.#chosenId);
    return error.message;
  }

  warnings(): string[] {
    const [first, ...rest] = this.#reasons;
    if (first === undefined) return [];
    const more = rest.length > 0 ? ` (and ${counted(rest.length, 'other file')})` : '';
    return [`the plan may miss losses, erasures or changes of access: ${first}${more}`];
  }
}
