import { FileError } from '../../env/ports.ts';
import { counted } from '../../model/quantities.ts';
import { BackupError } from '../store.ts';

/** A file that only a warning needs must not stop a restore, but the plan must tell of it. */
export class UnreadFiles {
  readonly #reasons = new Set<string>();

  readonly note = (error: unknown): undefined => {
    // An error with a cause says that the store does not answer. Each file would take minutes.
    const isOfFile =
      error instanceof FileError || (error instanceof BackupError && error.cause === undefined);
    if (!isOfFile) throw error;
    this.#reasons.add(error.message);
  };

  warnings(): string[] {
    const [first, ...rest] = this.#reasons;
    if (first === undefined) return [];
    const more = rest.length > 0 ? ` (and ${counted(rest.length, 'other file')})` : '';
    return [`the plan may miss losses, erasures or changes of access: ${first}${more}`];
  }
}
