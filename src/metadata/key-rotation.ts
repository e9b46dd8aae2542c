import { KEY_ROTATION_LEVEL, METADATA_VERSION } from '../model/features.ts';
import type { MetadataImage } from './image.ts';

/**
 * Warns of a key rotation during an upgrade, from its first round on, which can still be undone.
 * A refusal would stop backups or uploads, and with them the protection of new records.
 */
export function earlyRotationWarning(
  { features }: MetadataImage,
  keyIds: readonly string[] = [],
): string | undefined {
  const level = features.get(METADATA_VERSION);
  if (keyIds.length < 2 || level === undefined || level >= KEY_ROTATION_LEVEL) return undefined;
  return `the key file has ${keyIds.length} keys, and versions before 0.4.0 accept only one, so you cannot roll back once a new key has encrypted data; keep the old key first until you have run "varve cluster upgrade"`;
}
