import { isDeepStrictEqual } from 'node:util';
import {
  type AccessImage,
  type AccessRecord,
  allAcls,
  hasAcl,
  noAccess,
} from '../../metadata/access.ts';
import { type Acl, aclText } from '../../model/acl.ts';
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
 * admins have changed things since. What people have made in the new cluster stays.
 */
export function planAccess({ cluster, original, login }: Facts, warn: Warn): AccessStep {
  const { access } = cluster.image;
  const saved = original.access!;
  const whyKept: WhyKept = (principal, isSeeded) => {
    if (!isSeeded) return 'the cluster has it already';
    if (access.fileRevision > saved.fileRevision)
      return `access.file has revision ${access.fileRevision}, and the backup only ${saved.fileRevision}`;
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

type WhyKept = (principal: string, isSeeded: boolean) => string | undefined;

function* planUsers(
  access: AccessImage,
  saved: AccessImage,
  whyKept: WhyKept,
  warn: Warn,
): Iterable<AccessPlan['users'][number]> {
  const seeded = new Set(access.seededUsers);
  for (const user of [...new Set([...saved.users.keys(), ...access.users.keys()])].sort()) {
    const [present, wanted] = [access.users.get(user), saved.users.get(user)];
    const reason = whyKept(`User:${user}`, seeded.has(user));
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
    const reason = whyKept(acl.principal, hasAcl(seeded, acl));
    warn(
      reason === undefined
        ? `the ACL "${aclText(acl)}" of access.file is removed, as the backup lacks it`
        : `the ACL "${aclText(acl)}" stays, though the backup lacks it: ${reason}`,
    );
    yield { acl, fate: reason === undefined ? 'removed' : 'kept' };
  }
}
