import type { Verifier } from '../../base/codec/scram.ts';
import { type Acl, aclText, CLUSTER_NAME } from '../../base/model/acl.ts';
import { PersistentMap } from '../../base/model/persistent-map.ts';

/** A user with a password. */
export interface User {
  readonly name: string;
  /** The log position of its creation. It tells a user from an earlier one of the same name. */
  readonly userId: number;
  /** At least one, and one for each mechanism at most. */
  readonly verifiers: readonly Verifier[];
  /** Its verifiers were set one by one. Otherwise they count as one password, and end together. */
  readonly isSeparate?: true;
}

/**
 * Whom a quota is for. A missing part does not count, and '' is the default for all of its kind.
 */
export interface QuotaEntity {
  readonly user?: string | undefined;
  readonly clientId?: string | undefined;
  readonly ip?: string | undefined;
}

/** The metadata store the index. */
export const QUOTA_KEYS = [
  'producer_byte_rate',
  'consumer_byte_rate',
  'controller_mutation_rate',
  'connection_creation_rate',
] as const;
export type QuotaKey = (typeof QUOTA_KEYS)[number];

export interface Quota {
  readonly entity: QuotaEntity;
  /** For each second and broker. */
  readonly rates: { readonly [key in QuotaKey]?: number };
}

/** The users and ACLs of an access file. */
export interface AccessFileLines {
  /** A fingerprint is a slow hash that tells whether the password in the file has changed. */
  readonly users: readonly { readonly name: string; readonly fingerprint: string }[];
  readonly acls: readonly Acl[];
}

/** The access file that the cluster follows: the first of its revision, with the edits since. */
export interface AccessFileContent extends AccessFileLines {
  readonly revision: number;
  /** Of all files that the cluster has followed under this revision, the newest last. */
  readonly digests: readonly string[];
}

/** The access file that a node has brought last, whether or not the cluster has applied it. */
export interface NodeAccessFile extends AccessFileLines {
  readonly nodeId: number;
  readonly directoryId: string;
  readonly digest: string;
}

export type AccessRecord =
  | ({ readonly type: 'acl' } & Acl)
  | ({ readonly type: 'remove-acl' } & Acl)
  | ({ readonly type: 'user' } & User)
  | { readonly type: 'remove-user'; readonly name: string }
  /** Replaces all rates of the entity. */
  | ({ readonly type: 'quota' } & Quota)
  /** The cluster has applied the access file of this revision. */
  | { readonly type: 'access-file'; readonly revision: number }
  | ({ readonly type: 'access-file-content' } & AccessFileContent)
  | ({ readonly type: 'node-access-file' } & NodeAccessFile)
  /** All users and ACLs that the cluster has from access files. A restore may replace those. */
  | {
      readonly type: 'access-seeds';
      readonly users: readonly string[];
      readonly acls: readonly Acl[];
    };

/**
 * The ACLs of one principal, arranged so that a check takes a few look-ups however many there are.
 */
export interface PrincipalAcls {
  /** By `patternKey`. */
  readonly byPattern: PersistentMap<string, readonly Acl[]>;
  /** How many prefixed ACLs have a name of each length. */
  readonly prefixLengths: ReadonlyMap<number, number>;
}

export interface AccessImage {
  /** By principal. */
  readonly acls: PersistentMap<string, PrincipalAcls>;
  readonly aclCount: number;
  readonly users: PersistentMap<string, User>;
  /** By `entityKey`. */
  readonly quotas: PersistentMap<string, Quota>;
  /** 0 if no access file was applied. */
  readonly fileRevision: number;
  /** Its revision is below `fileRevision` after a restore of a backup with a newer file. */
  readonly fileContent?: AccessFileContent;
  /** By node id. */
  readonly nodeFiles: ReadonlyMap<number, NodeAccessFile>;
  /** The users whose password is still that of an access file. */
  readonly seededUsers: readonly string[];
  /** The ACLs of access files. Some may have been removed since. */
  readonly seededAcls: readonly Acl[];
}

export const noAccess: AccessImage = {
  acls: new PersistentMap(),
  aclCount: 0,
  users: new PersistentMap(),
  quotas: new PersistentMap(),
  fileRevision: 0,
  nodeFiles: new Map(),
  seededUsers: [],
  seededAcls: [],
};

const NO_ACLS: PrincipalAcls = { byPattern: new PersistentMap(), prefixLengths: new Map() };

export const patternKey = (
  resource: Acl['resource'],
  pattern: Acl['pattern'],
  name: string,
): string => (resource === 'cluster' ? CLUSTER_NAME : `${resource} ${pattern[0]}${name}`);

export const entityKey = ({ user, clientId, ip }: QuotaEntity): string =>
  JSON.stringify([user, clientId, ip]);

/** The ACLs with the principal and the resources of this one. */
export const siblingsOf = ({ acls }: AccessImage, acl: Acl): readonly Acl[] =>
  acls.get(acl.principal)?.byPattern.get(patternKey(acl.resource, acl.pattern, acl.name)) ?? [];

export const hasAcl = (access: AccessImage, acl: Acl): boolean =>
  siblingsOf(access, acl).some((each) => isSameSibling(each, acl));

const isSameSibling = (a: Acl, b: Acl): boolean =>
  a.operation === b.operation && a.permission === b.permission && a.host === b.host;

export function hasSameLines(one: AccessFileLines, other: AccessFileLines): boolean {
  const linesOf = ({ users, acls }: AccessFileLines) =>
    new Set([...users.map(({ fingerprint }) => fingerprint), ...acls.map(aclText)]);
  const [some, others] = [linesOf(one), linesOf(other)];
  return some.size === others.size && [...some].every((line) => others.has(line));
}

export function* allAcls({ acls }: AccessImage): Generator<Acl> {
  for (const { byPattern } of acls.values()) for (const some of byPattern.values()) yield* some;
}

export function replayAccess(access: AccessImage, record: AccessRecord): AccessImage {
  const { users, quotas } = access;
  switch (record.type) {
    case 'acl':
    case 'remove-acl': {
      const { type, ...acl } = record;
      return withAcl(access, acl, type === 'acl');
    }
    case 'user': {
      const { type: _, ...user } = record;
      return { ...unseeded(access, user.name), users: users.set(user.name, user) };
    }
    case 'remove-user':
      return { ...unseeded(access, record.name), users: users.delete(record.name) };
    case 'quota': {
      const { entity, rates } = record;
      const key = entityKey(entity);
      const isGone = Object.keys(rates).length === 0;
      return {
        ...access,
        quotas: isGone ? quotas.delete(key) : quotas.set(key, { entity, rates }),
      };
    }
    case 'access-file':
      return { ...access, fileRevision: record.revision };
    case 'access-file-content': {
      const { type: _, ...fileContent } = record;
      return { ...access, fileContent };
    }
    case 'node-access-file': {
      const { type: _, ...file } = record;
      return { ...access, nodeFiles: new Map(access.nodeFiles).set(file.nodeId, file) };
    }
    case 'access-seeds':
      return { ...access, seededUsers: record.users, seededAcls: record.acls };
  }
}

const unseeded = (access: AccessImage, user: string): AccessImage =>
  access.seededUsers.includes(user)
    ? { ...access, seededUsers: access.seededUsers.filter((name) => name !== user) }
    : access;

function withAcl(access: AccessImage, acl: Acl, isThere: boolean): AccessImage {
  const before = siblingsOf(access, acl);
  const after = before.filter((each) => !isSameSibling(each, acl)).concat(isThere ? [acl] : []);
  const added = after.length - before.length;
  if (added === 0) return access;
  const { byPattern, prefixLengths } = access.acls.get(acl.principal) ?? NO_ACLS;
  const key = patternKey(acl.resource, acl.pattern, acl.name);
  const own: PrincipalAcls = {
    byPattern: after.length === 0 ? byPattern.delete(key) : byPattern.set(key, after),
    prefixLengths:
      acl.pattern === 'prefixed' ? counted(prefixLengths, acl.name.length, added) : prefixLengths,
  };
  const isEmpty = own.byPattern.size === 0;
  const acls = isEmpty ? access.acls.delete(acl.principal) : access.acls.set(acl.principal, own);
  return { ...access, acls, aclCount: access.aclCount + added };
}

function counted(
  counts: ReadonlyMap<number, number>,
  key: number,
  added: number,
): Map<number, number> {
  const changed = new Map(counts).set(key, (counts.get(key) ?? 0) + added);
  if (changed.get(key) === 0) changed.delete(key);
  return changed;
}

/** The records of a snapshot. */
export function* accessRecords(access: AccessImage): Generator<AccessRecord> {
  for (const user of access.users.values()) yield { type: 'user', ...user };
  for (const acl of allAcls(access)) yield { type: 'acl', ...acl };
  for (const quota of access.quotas.values()) yield { type: 'quota', ...quota };
  if (access.fileRevision > 0) yield { type: 'access-file', revision: access.fileRevision };
  if (access.fileContent !== undefined)
    yield { type: 'access-file-content', ...access.fileContent };
  for (const file of access.nodeFiles.values()) yield { type: 'node-access-file', ...file };
  const { seededUsers: users, seededAcls: acls } = access;
  if (users.length + acls.length > 0) yield { type: 'access-seeds', users, acls };
}
