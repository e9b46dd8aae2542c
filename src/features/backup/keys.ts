import type { Store } from '../../base/object-store/store.ts';
import { MismatchError } from './errors.ts';
import type { Manifest } from './manifest.ts';

type Keys = Pick<Manifest, 'keyIds'>;

/**
 * The encryption keys of a new backup: the one that it writes with, and those of what it builds on.
 *
 * @throws MismatchError if the key file lacks one, as it could not restore the new backup
 */
export function keysNeeded({ keyIds, location }: Store, base: Keys | undefined): Keys {
  if (keyIds === undefined) return {};
  // A backup that records no keys has only one, which has opened its manifest.
  const inherited = base === undefined ? [] : (base.keyIds ?? keyIds);
  const absent = inherited.find((id) => !keyIds.includes(id));
  if (absent !== undefined)
    throw new MismatchError(
      `new backups in ${location} reuse files of key ${absent}, which the key file lacks; put it back until "varve backup create --full" has ended`,
    );
  return { keyIds: [...new Set([keyIds[0]!, ...inherited])] };
}
