import type { Admin } from '../../client/api/admin.ts';
import type { CallOptions } from '../../client/api/calls.ts';

/** Only a super user has a right without an ACL. Asking about another user needs Describe. */
export async function isSuperUser(
  admin: Admin,
  user: string,
  call?: CallOptions,
): Promise<boolean> {
  const { allowed, acl } = await admin.explainAccess(
    { user, operation: 'Alter', cluster: true },
    call,
  );
  return allowed && acl === undefined;
}
