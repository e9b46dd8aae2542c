import { pbkdf2Sync } from 'node:crypto';
import { dirname, resolve } from 'node:path';
import { passwordIn } from '../../base/codec/password-text.ts';
import { MIN_ITERATIONS } from '../../base/codec/scram.ts';
import { fileText, garbledLine, SAVE_AS_UTF8 } from '../../base/config/file-text.ts';
import { SettingError } from '../../base/config/setting.ts';
import { readYaml } from '../../base/config/settings-file.ts';
import { FileError, type FileSystem, type Timers } from '../../base/env/ports.ts';
import { type Acl, aclText } from '../../base/model/acl.ts';
import { ApiError } from '../../base/model/errors.ts';
import { aclsOf, type Grant } from '../../base/model/grants.ts';
import type { AccessFileIdentity } from '../../base/rpc/generated/varve/internal/v1/controller.ts';
import { accessSettings } from '../../core/access/access-config.ts';
import { checkAcl } from '../../core/controller/access/acls.ts';
import { problemOfUserName } from '../../core/controller/access/users.ts';
import type { MetadataImage } from '../../core/metadata/image.ts';

/** The first users and rights of a cluster. */
export interface FirstAccess {
  /** The cluster ignores them if it has had a higher revision. By default 1. */
  readonly revision?: number | undefined;
  /** Passwords by user name. */
  readonly users?: Readonly<Record<string, string>> | undefined;
  readonly grants?: readonly Grant[] | undefined;
}

export interface CheckedAccess {
  /** With `next` the cluster takes them at each start. */
  readonly revision: number | 'next';
  readonly users: readonly (readonly [name: string, password: string])[];
  readonly acls: readonly Acl[];
}

/** Each takes a few milliseconds to hash. */
const MAX_USERS = 1_000;

/**
 * Reads `access.file`. In it a user may also be `{ passwordFile: PATH }`, for secrets that are
 * mounted as files.
 *
 * @throws SettingError, which never holds a password
 */
export async function readAccessFile(path: string, files: FileSystem): Promise<CheckedAccess> {
  const read = async (file: string): Promise<string> => {
    const text = fileText(await files.readFile(file));
    const garbled = garbledLine(file, text);
    if (garbled === undefined) return text;
    throw new SettingError(accessSettings.file.key, SAVE_AS_UTF8, garbled);
  };
  try {
    const given = withTypes(await readYaml(accessSettings.file.key, path, await read(path)));
    const users: Record<string, unknown> = isMap(given?.users) ? given.users : {};
    for (const [name, user] of Object.entries(users)) {
      if (!isMap(user) || typeof user['passwordFile'] !== 'string') continue;
      users[name] = passwordIn(await read(resolve(dirname(path), user['passwordFile'])));
    }
    return checkFirstAccess(
      given ?? {},
      (problem) => new SettingError(accessSettings.file.key, problem, path),
    );
  } catch (error) {
    throw error instanceof FileError
      ? new SettingError(accessSettings.file.key, error.message)
      : error;
  }
}

/** Every scalar of a file is a text, so that `00123` can be a name or a password. */
function withTypes(given: unknown): FirstAccess | null {
  if (!isMap(given)) return given as null;
  const { revision, grants } = given;
  if (typeof revision === 'string') given['revision'] = Number(revision);
  for (const grant of Array.isArray(grants) ? grants.filter(isMap) : [])
    for (const flag of ['admin', 'cluster', 'deny']) {
      const text = grant[flag];
      if (typeof text === 'string' && /^(true|false)$/i.test(text))
        grant[flag] = /true/i.test(text);
    }
  return given;
}

/** @throws the result of `invalid` */
export function checkFirstAccess(
  given: FirstAccess,
  invalid: (problem: string) => Error,
): CheckedAccess {
  if (
    !isMap(given as unknown) ||
    Object.keys(given).some((key) => !['revision', 'users', 'grants'].includes(key))
  )
    throw invalid('may have only revision, users and grants');
  const { revision = 1, users = {}, grants = [] } = given;
  if (!Number.isInteger(revision) || revision < 1 || revision >= 2 ** 31)
    throw invalid('revision must be a whole number from 1 on');
  if (!isMap(users) || Object.keys(users).length > MAX_USERS)
    throw invalid(`users must map at most ${MAX_USERS} names to their passwords`);
  Object.entries(users).forEach(([name, password], at) => {
    // A line that lacks its space, such as `alice:secret`, would put the password into the name.
    if (problemOfUserName(name) !== undefined)
      throw invalid(
        `the name of user number ${at + 1} is reserved, or has a colon or a control character`,
      );
    if (typeof password !== 'string' || password === '')
      throw invalid(
        `user ${JSON.stringify(name)} needs a password right behind its name; access.file also takes { passwordFile: PATH }`,
      );
  });
  if (!Array.isArray(grants)) throw invalid('grants must be a list');
  try {
    const acls = grants.flatMap(aclsOf);
    const wrong = acls.map(checkAcl).find((refusal) => refusal !== null);
    if (wrong !== undefined) throw invalid(wrong.detail);
    return { revision, users: Object.entries(users), acls };
  } catch (error) {
    throw error instanceof ApiError ? invalid(error.message) : error;
  }
}

/**
 * The metadata store it, so a guess of a password costs as much as with a verifier. The digest is
 * the same in all clusters, so that a restore can tell an old file from an edited one. Fingerprints
 * keep the salt of the first ones, as a recovery gives the cluster another id.
 */
export async function identityOf(
  { users, acls }: CheckedAccess,
  { cluster, access }: MetadataImage,
  timers: Timers,
): Promise<Pick<AccessFileIdentity, 'digest' | 'fingerprints'>> {
  const [first] = [access.fileContent, ...access.nodeFiles.values()].flatMap(
    (file) => file?.users[0] ?? [],
  );
  const id = first?.fingerprint.split('.')[0] ?? cluster!.clusterId;
  const fingerprints: string[] = [];
  for (const [name, password] of users) {
    fingerprints.push(`${id}.${slowHash(password, `access.file ${id} ${name}`)}`);
    await new Promise<void>((resolve) => timers.nextTurn(resolve));
  }
  const sorted = users.toSorted(([a], [b]) => (a < b ? -1 : 1));
  const salt = [
    'access.file',
    sorted.map(([name]) => name),
    [...new Set(acls.map(aclText))].sort(),
  ];
  const digest = slowHash(JSON.stringify(sorted), JSON.stringify(salt));
  return { digest, fingerprints };
}

const slowHash = (secret: string, salt: string): string =>
  pbkdf2Sync(secret, salt, MIN_ITERATIONS, 32, 'sha256').toString('base64');

const isMap = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
