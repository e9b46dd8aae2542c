import { NodeRandom } from '../base/env/node-random.ts';
import { randomId } from '../base/env/random-id.ts';
import { argumentError } from '../client/errors.ts';
import { type CheckedAccess, checkFirstAccess } from '../server/security/access-file.ts';
import { type AdminAuth, settingTexts, type TestOptions } from './test-options.ts';

/** Access control of a test broker or cluster. */
export interface TestAccess {
  readonly adminAuth: AdminAuth;
  readonly firstAccess: CheckedAccess;
  readonly settings: Readonly<Record<string, string>>;
}

const ADMIN = 'test-admin';

/** Undefined if the options ask for none. */
export function testAccess(options: TestOptions): TestAccess | undefined {
  const { users, grants } = options;
  const given = settingTexts(options);
  if (users === undefined && grants === undefined && (given['access.mode'] ?? 'off') === 'off')
    return undefined;
  if (given['access.file'])
    throw argumentError('give `users` and `grants` in place of the setting access.file');
  const first = checkFirstAccess({ users, grants }, argumentError);
  const adminAuth = { username: ADMIN, password: randomId(new NodeRandom()) };
  if (users !== undefined && ADMIN in users)
    throw argumentError(`the user ${ADMIN} is taken by \`adminAuth\`; choose another name`);
  return {
    adminAuth,
    firstAccess: { ...first, users: [...first.users, [ADMIN, adminAuth.password]] },
    settings: {
      'access.mode': given['access.mode'] ?? 'enforce',
      'super.users': `${given['super.users'] ?? ''};User:${ADMIN}`,
    },
  };
}

/** @throws VarveError if there is no access control */
export function adminAuthOf(auth: AdminAuth | undefined): AdminAuth {
  if (auth !== undefined) return auth;
  throw argumentError('there is an `adminAuth` only with the options `users` or `grants`');
}
