import { type Acl, aclText } from '../../../base/model/acl.ts';
import { fromErrorMessage } from '../../../base/rpc/error-message.ts';
import type {
  AccessFileIdentity,
  ApplyAccessFileRequest,
} from '../../../base/rpc/generated/varve/internal/v1/controller.ts';
import type { UserChange } from '../../../base/rpc/generated/varve/v1/access.ts';
import {
  type AccessFileLines,
  type AccessImage,
  hasAcl,
  hasSameLines,
  type NodeAccessFile,
} from '../../metadata/access.ts';
import type { ChangePlan } from '../change-plan.ts';
import { createAcls } from './acls.ts';
import { alterUsers } from './users.ts';

const DIGESTS_MAX = 1_000;

const NO_LINES: AccessFileLines = { users: [], acls: [] };

/** The file that this node has brought last with this disk. */
export function fileOfNode(
  { nodeFiles }: AccessImage,
  { nodeId, directoryId }: AccessFileIdentity,
): NodeAccessFile | undefined {
  const file = nodeFiles.get(nodeId);
  return file?.directoryId === directoryId ? file : undefined;
}

/**
 * What a node's file is to the cluster. An edit has a higher revision, or is a change of the node's
 * own file to a content that the cluster has not followed yet. An unknown file is only noted.
 */
export function standingOf(
  access: AccessImage,
  revision: number,
  identity: AccessFileIdentity | undefined,
): 'edit' | 'unknown' | 'known' {
  if (revision > access.fileRevision) return 'edit';
  if (revision < access.fileRevision || identity === undefined) return 'known';
  const own = fileOfNode(access, identity);
  const digests = digestsOf(access, revision);
  if (own === undefined || digests.length === 0) return 'unknown';
  if (own.digest === identity.digest) return 'known';
  return digests.includes(identity.digest) ? 'unknown' : 'edit';
}

const digestsOf = ({ fileContent }: AccessImage, revision: number): readonly string[] =>
  fileContent?.revision === revision ? fileContent.digests : [];

/**
 * Applies what an edit has changed in a node's access file, all or nothing. So neither a restart
 * nor an edit undoes other changes that were made since. Returns false for a file that is no edit.
 *
 * @throws ApiError
 */
export function applyAccessFile(plan: ChangePlan, request: ApplyAccessFileRequest): boolean {
  const { revision, users, identity } = request;
  const acls = request.acls as readonly Acl[];
  const before = plan.image.access;
  const standing = standingOf(before, revision, identity);
  if (standing === 'known') return false;
  if (identity === undefined) {
    change(plan, revision, users, acls);
    return true;
  }
  const { nodeId, directoryId, digest, fingerprints } = identity;
  const file = {
    users: users.map(({ name }, at) => ({ name, fingerprint: fingerprints[at]! })),
    acls,
  };
  plan.addWithoutLimit([{ type: 'node-access-file', nodeId, directoryId, digest, ...file }]);
  const earlier = digestsOf(before, revision);
  // Without digests, an upgrade or a restore has brought this revision without its content.
  if (standing === 'unknown' && earlier.length > 0) return false;
  const last = before.fileContent ?? NO_LINES;
  const next = earlier.length === 0 ? file : edited(last, fileOfNode(before, identity)!, file);
  if (standing === 'edit') follow(plan, request, last, next);
  // After a part of this file, the same edit at another node may bring the rest.
  const digests = (hasSameLines(next, file) ? [...earlier, digest] : earlier).slice(-DIGESTS_MAX);
  plan.addWithoutLimit([{ type: 'access-file-content', revision, ...next, digests }]);
  return standing === 'edit';
}

/** `lines` with the changes that lead from one file to another. */
function edited(
  lines: AccessFileLines,
  from: AccessFileLines,
  to: AccessFileLines,
): AccessFileLines {
  const merge = <T>(of: (file: AccessFileLines) => [string, T][], textOf: (line: T) => string) => {
    const [merged, old, now] = [new Map(of(lines)), new Map(of(from)), new Map(of(to))];
    for (const key of old.keys()) if (!now.has(key)) merged.delete(key);
    for (const [key, line] of now)
      if (!old.has(key) || textOf(old.get(key)!) !== textOf(line)) merged.set(key, line);
    return [...merged.values()];
  };
  return {
    users: merge(
      ({ users }) => users.map((user) => [user.name, user]),
      ({ fingerprint }) => fingerprint,
    ),
    acls: merge(({ acls }) => acls.map((acl) => [aclText(acl), acl]), aclText),
  };
}

/** @throws ApiError */
function follow(
  plan: ChangePlan,
  { revision, users }: ApplyAccessFileRequest,
  last: AccessFileLines,
  next: AccessFileLines,
): void {
  const before = plan.image.access;
  const byName = (file: AccessFileLines) =>
    new Map(file.users.map(({ name, fingerprint }) => [name, fingerprint]));
  const [old, now] = [byName(last), byName(next)];
  const gone = [...old.keys()]
    .filter((name) => !now.has(name))
    .map((name) => ({ name, passwords: [], removedMechanisms: [], removeAll: true }));
  const changed = users.filter(({ name }) => old.get(name) !== now.get(name));
  const [had, has] = [new Set(last.acls.map(aclText)), new Set(next.acls.map(aclText))];
  const dropped = last.acls.filter((acl) => !has.has(aclText(acl)) && hasAcl(before, acl));
  plan.addWithoutLimit(dropped.map((acl) => ({ type: 'remove-acl', ...acl })));
  // A deleted user loses its grants, but not those that the file still has.
  const wanted = next.acls.filter((acl) => !had.has(aclText(acl)) || hasAcl(before, acl));
  change(plan, revision, [...gone, ...changed], wanted);
}

/** @throws ApiError */
function change(
  plan: ChangePlan,
  revision: number,
  users: readonly UserChange[],
  acls: readonly Acl[],
): void {
  const before = plan.image.access;
  const failed = [...alterUsers(plan, users), ...createAcls(plan, acls)].find(({ error }) => error);
  if (failed !== undefined) throw fromErrorMessage(failed.error!);
  plan.addWithoutLimit([{ type: 'access-file', revision }]);
  // Remember which users and ACLs came from the file, so that restoring a backup may replace them.
  const after = plan.image.access;
  plan.addWithoutLimit([
    {
      type: 'access-seeds',
      users: [
        ...after.seededUsers,
        ...users.map(({ name }) => name).filter((name) => after.users.has(name)),
      ],
      acls: [
        ...before.seededAcls.filter((acl) => hasAcl(before, acl)),
        ...new Map(
          acls.filter((acl) => !hasAcl(before, acl)).map((acl) => [aclText(acl), acl]),
        ).values(),
      ],
    },
  ]);
}
