import { COPY_SOURCE } from '../../../base/model/cutover.ts';
import { VarveError } from '../../../client/errors.ts';
import { lossOfProtection, newReaders } from '../../../core/access/new-readers.ts';
import { noAccess, replayAccess } from '../../../core/metadata/access.ts';
import type { CopyPlan } from './copy-store.ts';
import type { StoreDeps } from './store.ts';

/** ACLs refer to names, so they do not follow a store to its copy. Says who could then read it. */
export async function exposureOfCopy(
  { client, signal }: StoreDeps,
  { old, target, existing }: CopyPlan,
): Promise<string | undefined> {
  if (existing?.topic.configs[COPY_SOURCE]) return undefined;
  const admin = client.admin();
  if ((await admin.describeCaller({ signal })).mode !== 'enforce') return undefined;
  const [from, to] = [old.topic.name, target.name];
  const acls = await admin.listAcls({}, { signal }).catch((error: unknown) => {
    if (!VarveError.is(error) || error.code !== 'CLUSTER_AUTHORIZATION_FAILED') throw error;
  });
  if (acls === undefined)
    return `${to} does not get the denials of ${from}, and you may not list them. Ask an admin whether it has any`;
  const access = acls.reduce((all, acl) => replayAccess(all, { type: 'acl', ...acl }), noAccess);
  const readers = newReaders({ access, name: from }, { access, name: to });
  return readers.length > 0 ? lossOfProtection(readers, from, to) : undefined;
}
