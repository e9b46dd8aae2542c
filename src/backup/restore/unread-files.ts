import { FileError } from '../../env/ports.ts';
import { counted } from '../../model/quantities.ts';
import { StoreError } from '../../object-store/store.ts';
import { BackupError } from '../errors.ts';

/** A file that only a warning needs must not stop a restore, but the plan must tell of it. */
export class UnreadFiles {
  readonly #reasons = new Set<string>();
  readonly #probe: () => Promise<unknown>;

  /** @param probe reads a file that is known to be good */
  constructor(probe: () => Promise<unknown>) {
    this.#probe = probe;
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
    await this.#probe();
    return error.message;
  }

  warnings(): string[] {
    const [first, ...rest] = this.#reasons;
    if (first === undefined) return [];
    const more = rest.length > 0 ? ` (and ${counted(rest.length, 'other file')})` : '';
    return [`the plan may miss losses, erasures or changes of access: ${first}${more}`];
  }
}
