import { CLUSTER_NAME, type Operation, type Right, resourceText } from '../../../base/model/acl.ts';
import { ANONYMOUS } from '../../../base/model/caller.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { VarveError } from '../../../client/errors.ts';
import { isAllowed } from '../../../core/access/decision.ts';
import { replayAccess } from '../../../core/metadata/access.ts';
import type { Facts } from './inspect-target.ts';
import { ACCESS_MODE, type Decision, type Plan } from './plan.ts';

/** Refuses a login that the brokers would refuse halfway, under the rights that hold by then. */
export function checkRights(
  { cluster, login }: Facts,
  { plan, access: { records } }: Decision,
): void {
  const isRaised = plan.settings[ACCESS_MODE] === 'enforce';
  // The plan warns that such a run ends after the users.
  if (isRaised && login.principal === ANONYMOUS) return;
  if (login.isSuperUser || (!isRaised && cluster.accessMode !== 'enforce')) return;
  const access = records.reduce(replayAccess, cluster.image.access);
  const lacking = [...rightsFor(plan)]
    .filter((right) => !isAllowed(access, login, right))
    .map((right) => `${right.operation} on ${resourceText(right)}`);
  if (lacking.length === 0) return;
  throw new VarveError(
    'CLUSTER_AUTHORIZATION_FAILED',
    `${login.principal} lacks the right ${nameList([...new Set(lacking)])}${records.length > 0 ? ' under the ACLs of the backup' : ''}; run the command as an admin${isRaised ? ', or add --keep-access-mode' : ''}`,
  );
}

function* rightsFor({ settings, topics, groups, schedules }: Plan): Iterable<Right> {
  const onTopic = (operation: Operation, name: string): Right => ({
    operation,
    resource: 'topic',
    name,
  });
  yield { operation: 'Alter', resource: 'cluster', name: CLUSTER_NAME };
  if (Object.keys(settings).length > 0)
    yield { operation: 'AlterConfigs', resource: 'cluster', name: CLUSTER_NAME };
  for (const { name, erasedKeys, changedConfigs = [] } of topics) {
    if (erasedKeys > 0) yield* [onTopic('Write', name), onTopic('Read', name)];
    if (changedConfigs.length > 0) yield onTopic('AlterConfigs', name);
  }
  for (const { group, offsets, staleOffsets } of groups) {
    if (staleOffsets.length > 0) yield { operation: 'Delete', resource: 'group', name: group };
    if (offsets.length > 0) yield { operation: 'Read', resource: 'group', name: group };
    for (const topic of new Set([...offsets, ...staleOffsets].map((each) => each.topic)))
      yield onTopic('Read', topic);
  }
  for (const { topic, records } of schedules) if (records > 0) yield onTopic('Write', topic);
}
