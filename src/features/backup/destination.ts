import { unconfirmed } from '../../base/model/confirmation.ts';
import { expiryText } from '../../base/object-store/store.ts';
import { backupMethods } from '../../base/rpc/api/services.ts';
import { varveErrorOf } from '../../client/errors.ts';
import { type Archive, manifestName } from './archive.ts';
import type { BackupDeps } from './copies.ts';
import { entriesOf, fileName, type Manifest } from './manifest.ts';

// The cluster remembers where its backups went, as a destination cannot tell that it is gone.

/** A disk that is not mounted looks like this, and a backup would land on the disk beneath. */
export function emptyFolderError({ store }: Archive): Error {
  const { error, detail } = unconfirmed(
    `${store.location} had backups of this cluster, and has none now; check that its disk is mounted, or this backup lands on another`,
  );
  return varveErrorOf(error, detail);
}

/** Tells the cluster of a complete backup. Returns why it will not last, if so. */
export async function reportBackup(
  { archive, cluster, warn }: BackupDeps,
  manifest: Manifest,
): Promise<string | undefined> {
  const { folder, location } = archive.store;
  const expiry = await expiryOf(archive, manifest).catch((error: Error): undefined => {
    if (!cluster.signal?.aborted)
      warn(`the backup is complete, but may be subject to a lifecycle rule: ${error.message}`);
  });
  const request = { timeMs: manifest.timeMs, destination: folder ?? location, expires: !!expiry };
  await cluster.callAny(backupMethods.noteBackup, request).catch((error: Error) => {
    warn(`the backup is complete, but the cluster has not heard of it: ${error.message}`);
  });
  return (
    expiry &&
    `in ${location}, ${expiry} or earlier, and even the newest backup needs old objects; remove the rule, and use "varve backup prune"`
  );
}

/** Later backups reuse old files, so no expiry is late enough. */
async function expiryOf({ store }: Archive, { id, topics }: Manifest): Promise<string | undefined> {
  const [file] = entriesOf(topics).flatMap(([folder, [first]]) =>
    first ? fileName(folder, first) : [],
  );
  const expiry =
    (file === undefined ? undefined : await store.expiryOf?.(file)) ??
    (await store.expiryOf?.(manifestName(id)));
  return expiry && expiryText(expiry);
}
