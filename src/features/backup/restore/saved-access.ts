import type { Acl } from '../../../base/model/acl.ts';
import { strictnessOf } from '../../../core/access/access-config.ts';
import {
  type AccessImage,
  allAcls,
  hasAcl,
  noAccess,
  replayAccess,
} from '../../../core/metadata/access.ts';
import type { Manifest, SavedAccessFile } from '../manifest.ts';
import { metadataOf } from './backup-metadata.ts';

/** Who could do what in the original. */
export interface SavedAccess {
  readonly mode: string;
  /** Undefined if the source does not tell. */
  readonly access?: AccessImage;
  readonly file?: SavedAccessFile | undefined;
}

/**
 * The users and rights of a backup, without what was taken away until the newest. An operator
 * chooses an older backup for its records. What was added since may be the work of an intruder,
 * and counts only if the cluster has it, too.
 */
export function savedAccessOf(
  chosen: Manifest,
  newest: Manifest | undefined,
  present: AccessImage,
): SavedAccess {
  const old = accessIn(chosen);
  if (newest === undefined)
    return { mode: chosen.accessMode, access: old, file: chosen.accessFile };
  const now = accessIn(newest);
  const users = [...now.users.values()].filter(({ name }) =>
    [old, present].some((each) => each.users.has(name)),
  );
  const acls = [...allAcls(now)].filter(
    (acl) => acl.permission === 'deny' || hasAcl(old, acl) || hasAcl(present, acl),
  );
  const access = users.reduce(
    (all, user) => replayAccess(all, { type: 'user', ...user }),
    withAcls({ ...noAccess, fileRevision: now.fileRevision }, [...acls, ...denialsIn(old)]),
  );
  const isStricter = strictnessOf(newest.accessMode) > strictnessOf(chosen.accessMode);
  return { mode: (isStricter ? newest : chosen).accessMode, access, file: newest.accessFile };
}

export const denialsIn = (access: AccessImage): Acl[] =>
  [...allAcls(access)].filter(({ permission }) => permission === 'deny');

export const withAcls = (access: AccessImage, acls: readonly Acl[]): AccessImage =>
  acls.reduce((all, acl) => replayAccess(all, { type: 'acl', ...acl }), access);

const accessIn = (manifest: Manifest): AccessImage =>
  metadataOf(manifest)
    .filter((each) => each.type === 'user' || each.type === 'acl' || each.type === 'access-file')
    .reduce(replayAccess, noAccess);
