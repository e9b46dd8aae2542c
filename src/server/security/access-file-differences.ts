import { pbkdf2Sync } from 'node:crypto';
import { SCRAM, type Verifier, verifierOf } from '../../base/codec/scram.ts';
import type { Timers } from '../../base/env/ports.ts';
import { aclText } from '../../base/model/acl.ts';
import { type AccessImage, hasAcl, hasSameLines } from '../../core/metadata/access.ts';
import type { CheckedAccess } from './access-file.ts';

/** Tells where the cluster, at any later time, does not follow a node's access file. */
export type Differences = (access: AccessImage) => string[];

/**
 * The cluster ignores some files. Whatever their history, this finds what an earlier file has
 * allowed and this one does not. The result keeps no password.
 *
 * @param fingerprints of the users' passwords
 */
export async function compareAccessFile(
  { users, acls }: CheckedAccess,
  fingerprints: readonly string[],
  { seededUsers, users: stored }: AccessImage,
  timers: Timers,
): Promise<Differences> {
  const outdated = new Map<string, Verifier>();
  for (const [name, password] of users) {
    const [verifier] = seededUsers.includes(name) ? (stored.get(name)?.verifiers ?? []) : [];
    if (verifier !== undefined && !verifies(verifier, password)) outdated.set(name, verifier);
    await new Promise<void>((resolve) => timers.nextTurn(resolve));
  }
  const names = new Set(users.map(([name]) => name));
  const texts = new Set(acls.map(aclText));
  const lines = {
    users: users.map(([name], at) => ({ name, fingerprint: fingerprints[at]! })),
    acls,
  };
  return (access) => {
    const { fileContent: last, fileRevision } = access;
    const hasOldPassword = (name: string): boolean =>
      outdated.has(name) && isSame(outdated.get(name)!, access.users.get(name)?.verifiers[0]);
    const found = [
      ...access.seededUsers.flatMap((name) => {
        if (!names.has(name)) return `user ${name} is not in the file`;
        return hasOldPassword(name) ? `user ${name} has the password of another file` : [];
      }),
      ...access.seededAcls
        .filter((acl) => hasAcl(access, acl) && !texts.has(aclText(acl)))
        .map((acl) => `the ACL ${aclText(acl)} is not in the file`),
      ...acls
        .filter((acl) => acl.permission === 'deny' && !hasAcl(access, acl))
        .map((acl) => `the ACL ${aclText(acl)} is not in the cluster`),
    ];
    if (last?.revision === fileRevision && !hasSameLines(last, lines))
      found.push(`it has applied another content, with revision ${fileRevision}`);
    return [...new Set(found)];
  };
}

function verifies(verifier: Verifier, password: string): boolean {
  const { digest, bytes } = SCRAM[verifier.mechanism];
  const saltedPassword = pbkdf2Sync(password, verifier.salt, verifier.iterations, bytes, digest);
  return isSame(verifierOf({ ...verifier, saltedPassword }), verifier);
}

const isSame = (one: Verifier, other: Verifier | undefined): boolean =>
  other !== undefined && Buffer.compare(one.storedKey, other.storedKey) === 0;
