import { isDeepStrictEqual } from 'node:util';
import { type Acl, aclText } from '../../../base/model/acl.ts';
import {
  type AccessFileLines,
  type AccessImage,
  type AccessRecord,
  allAcls,
  hasAcl,
  noAccess,
  replayAccess,
} from '../../../core/metadata/access.ts';
import type { SavedAccessFile } from '../manifest.ts';
import type { Facts, Warn } from './inspect-target.ts';
import { withAcls } from './saved-access.ts';

/**
 * What becomes of a user or a right. One that is `kept` differs from the backup, or is not in it.
 */
export type Fate = 'restored' | 'replaced' | 'removed' | 'kept';

export interface AccessPlan {
  readonly users: readonly { readonly user: string; readonly fate: Fate }[];
  readonly rights: readonly { readonly acl: Acl; readonly fate: Fate }[];
}

export interface AccessStep extends AccessPlan {
  readonly records: readonly AccessRecord[];
}

export const NO_ACCESS_STEP: AccessStep = { users: [], rights: [], records: [] };

/**
 * The backup wins over what an access file has seeded: the original had that file, too, and its
 * admins have changed things since. But what a higher revision of that file has taken away stays
 * away. What people have made in the new cluster stays.
 */
export function planAccess({ cluster, original, login, options }: Facts, warn: Warn): AccessStep {
  const { access } = cluster.image;
  const isNewer = access.fileRevision > original.access!.fileRevision;
  const saved =
    isNewer && !options.revives && original.file && access.fileContent
      ? withoutRemovals(original.access!, original.file, access.fileContent, warn)
      : original.access!;
  const whyKept: WhyKept = (subject, isSeeded) => {
    if (!isSeeded) return 'the cluster has it already';
    if (isNewer)
      return `access.file has revision ${access.fileRevision}, and the backup only ${saved.fileRevision}`;
    const principal = typeof subject === 'string' ? `User:${subject}` : subject.principal;
    return principal === login.principal ? 'this restore logs in with it' : undefined;
  };
  const users = [...planUsers(access, saved, whyKept, warn)];
  const rights = [...planRights(access, saved, whyKept, warn)];
  const records: AccessRecord[] = [];
  for (const { user: name, fate } of users) {
    // A new user in place of a new password also ends the connections of the old one.
    if (fate === 'replaced' || fate === 'removed') records.push({ type: 'remove-user', name });
    if (fate === 'replaced' || fate === 'restored')
      records.push({ type: 'user', ...saved.users.get(name)! });
  }
  for (const { acl, fate } of rights)
    if (fate !== 'kept') records.push({ type: fate === 'removed' ? 'remove-acl' : 'acl', ...acl });
  records.push({ type: 'access-file', revision: saved.fileRevision });
  return { users, rights, records };
}

/**
 * A file that the original has never followed, with the same revision, may be newer than the backup
 * or outdated. Either guess could bring back a password.
 */
export function doubtOfAccessFile({
  cluster,
  original,
  login,
  options,
}: Facts): string | undefined {
  const { fileContent: own } = cluster.image.access;
  const { file, access } = original;
  if (options.topic !== undefined || options.revives || !file || !own) return undefined;
  if (own.revision !== access!.fileRevision || file.digests.includes(own.digests.at(-1)!))
    return undefined;
  const isOfOthers =
    file.users.some((name) => `User:${name}` !== login.principal) ||
    file.acls.length > 0 ||
    own.acls.some(({ permission }) => permission === 'deny');
  return isOfOthers
    ? `the backup replaces the users, passwords and rights of this cluster's access.file, which differs from the original's. If it is the newer one, first raise its revision above ${own.revision} and restart a node, so that what it has taken away stays away`
    : undefined;
}

/** As at an edit, a user goes with its grants. No denial is lifted. */
function withoutRemovals(
  saved: AccessImage,
  old: SavedAccessFile,
  file: AccessFileLines,
  warn: Warn,
): AccessImage {
  const names = new Set(file.users.map(({ name }) => name));
  const users = old.users.filter((name) => !names.has(name) && saved.users.has(name));
  const principals = new Set(users.map((name) => `User:${name}`));
  const [had, has] = [new Set(old.acls), new Set(file.acls.map(aclText))];
  const acls = [...allAcls(saved)].filter(
    (acl) =>
      acl.permission === 'allow' &&
      !has.has(aclText(acl)) &&
      (had.has(aclText(acl)) || principals.has(acl.principal)),
  );
  for (const what of [
    ...users.map((name) => `user ${name}`),
    ...acls.map((acl) => `the ACL "${aclText(acl)}"`),
  ])
    warn(`${what} is left out, as access.file has lost it since the backup; --revive restores it`);
  return [
    ...users.map((name): AccessRecord => ({ type: 'remove-user', name })),
    ...acls.map((acl): AccessRecord => ({ type: 'remove-acl', ...acl })),
  ].reduce(replayAccess, saved);
}

/** The subject is a user's name or an ACL. */
type WhyKept = (subject: string | Acl, isSeeded: boolean) => string | undefined;

function* planUsers(
  access: AccessImage,
  saved: AccessImage,
  whyKept: WhyKept,
  warn: Warn,
): Iterable<AccessPlan['users'][number]> {
  const seeded = new Set(access.seededUsers);
  for (const user of [...new Set([...saved.users.keys(), ...access.users.keys()])].sort()) {
    const [present, wanted] = [access.users.get(user), saved.users.get(user)];
    const reason = whyKept(user, seeded.has(user));
    if (present === undefined || isDeepStrictEqual(present.verifiers, wanted?.verifiers)) {
      yield { user, fate: 'restored' };
    } else if (reason !== undefined) {
      const what = wanted
        ? 'keeps its password, and does not get that of the backup'
        : 'stays, though the backup lacks it';
      warn(`user ${user} ${what}: ${reason}`);
      yield { user, fate: 'kept' };
    } else {
      warn(
        `user ${user} of access.file ${wanted ? 'gets the password of the backup' : 'is removed, as the backup lacks it'}`,
      );
      yield { user, fate: wanted ? 'replaced' : 'removed' };
    }
  }
}

function* planRights(
  access: AccessImage,
  saved: AccessImage,
  whyKept: WhyKept,
  warn: Warn,
): Iterable<AccessPlan['rights'][number]> {
  const seeded = withAcls(noAccess, access.seededAcls);
  for (const acl of allAcls(saved)) yield { acl, fate: 'restored' };
  for (const acl of allAcls(access)) {
    if (hasAcl(saved, acl)) continue;
    const reason = whyKept(acl, hasAcl(seeded, acl));
    warn(
      reason === undefined
        ? `the ACL "${aclText(acl)}" of access.file is removed, as the backup lacks it`
        : `the ACL "${aclText(acl)}" stays, though the backup lacks it: ${reason}`,
    );
    yield { acl, fate: reason === undefined ? 'removed' : 'kept' };
  }
}
