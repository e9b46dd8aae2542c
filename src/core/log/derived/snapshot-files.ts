import type { FileSystem } from '../../../base/env/ports.ts';
import { swapFile } from '../../../base/env/replace-file.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { type OffsetFileSuffix, offsetFile } from '../format/file-names.ts';

/** The files that hold derived state at one offset, whenever they are encoded. */
export type Snapshot = readonly {
  readonly suffix: OffsetFileSuffix;
  encode(): Promise<Uint8Array>;
}[];

/**
 * Writes the files of a snapshot. They are never changed in place: after retention has deleted the
 * batches before it, a snapshot may be all that is left of the state. The caller makes the names
 * durable by syncing the folder, mostly together with other names.
 */
export async function saveSnapshot(
  files: FileSystem,
  folder: string,
  at: Offset,
  snapshot: Snapshot,
): Promise<void> {
  for (const { suffix, encode } of snapshot) {
    await swapFile(files, folder, offsetFile(at, suffix), await encode());
  }
}
