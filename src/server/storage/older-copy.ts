import type { FileSystem } from '../../base/env/ports.ts';
import { replaceFile } from '../../base/env/replace-file.ts';
import { replaceOrRepair } from '../../base/model/damage-advice.ts';
import type { BrokerEpoch } from '../../base/model/ids.ts';
import { IdentityError } from '../../core/log/disk/identity.ts';
import type { BrokerImage } from '../../core/metadata/image.ts';

const FILE = 'older-copy';

/**
 * Refuses an old copy of a data directory, which lacks records that the node acknowledged later. It
 * stores the refusal in the directory: by the next start the metadata have caught up, and no longer
 * show the age.
 *
 * @param known this node as the cluster knows it
 * @param lastEpoch the last broker epoch that the directory knew of when the node started
 */
export async function refuseOlderCopy(
  directory: string,
  known: BrokerImage | undefined,
  { directoryId, lastEpoch }: { readonly directoryId: string; readonly lastEpoch: BrokerEpoch },
  files: FileSystem,
): Promise<void> {
  if (known?.directoryId !== directoryId || lastEpoch >= known.servedEpoch) return;
  await replaceFile(files, directory, FILE, new Uint8Array());
  throw refusal(directory);
}

/** Throws if an earlier start has refused this data directory. */
export async function checkRefused(directory: string, files: FileSystem): Promise<void> {
  if ((await files.stat(`${directory}/${FILE}`)) !== undefined) throw refusal(directory);
}

const refusal = (directory: string): IdentityError =>
  new IdentityError(
    `${directory} is an older copy: its node has served since the copy was made; start the node with the folder that it had when it stopped, unless that is lost or only a backup. ${replaceOrRepair(`delete ${directory}/${FILE} to go on without the records that were stored since`)}`,
  );
