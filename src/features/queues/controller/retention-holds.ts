import { isDeepStrictEqual } from 'node:util';
import { CLUSTER_NAME, EVERY_USER } from '../../../base/model/acl.ts';
import {
  type AccessConfig,
  accessSettings,
  modeOf,
  principalsIn,
} from '../../../core/access/access-config.ts';
import { isAllowed, type Subject } from '../../../core/access/decision.ts';
import type { ChangePlan } from '../../../core/controller/change-plan.ts';
import type { MetadataImage } from '../../../core/metadata/image.ts';
import type { QueueHolds } from '../../../core/metadata/metadata-records.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';
import { Readers } from './readers.ts';

/** The settings of the deciding node. */
export type AccessPolicy = Pick<AccessConfig, 'mode' | 'superUsers'>;

const NO_POLICY: AccessPolicy = { mode: 'off', superUsers: '' };
export const NO_HOLDS: QueueHolds = { byAdmin: [], ended: [], deletedReaders: [] };
/** A forgotten one counts as a reader again, so a hold may stay too long but never ends early. */
const MAX_DELETED_READERS = 100;

/** The caller has just asked for the queue, and may read its topics. */
export function askForHolds(
  plan: ChangePlan,
  name: string,
  caller: Subject,
  policy: AccessPolicy = NO_POLICY,
): void {
  const { image } = plan;
  const queue = image.queues.get(name)!;
  const holds = queue.holds ?? NO_HOLDS;
  if (!queue.holdRetention) putHolds(plan, queue, NO_HOLDS);
  else if (isAdmin(image, caller, policy))
    putHolds(plan, queue, { ...holds, byAdmin: queue.topics, ended: [] });
}

export const isAdmin = (
  { access }: MetadataImage,
  subject: Subject,
  policy: AccessPolicy = NO_POLICY,
): boolean =>
  superUsersOf(policy).has(subject.principal) ||
  isAllowed(access, subject, { operation: 'Alter', resource: 'cluster', name: CLUSTER_NAME });

/**
 * Ends the holds whose last reader the plan takes away, and begins ended ones again that get one. A
 * reader is a principal other than a super user that has Read on both the queue and the topic.
 */
export function followReaders(
  plan: ChangePlan,
  before: MetadataImage,
  policy: AccessPolicy = NO_POLICY,
): void {
  const { image } = plan;
  if (image.access === before.access) return;
  // A file cannot confirm the loss of jobs.
  const mayEnd =
    modeOf(image, policy.mode) === 'enforce' &&
    !plan.records.some(({ type }) => type === 'access-file');
  const superUsers = superUsersOf(policy);
  const [earlier, later] = [
    new Readers(before.access, superUsers),
    new Readers(image.access, superUsers),
  ];
  const { losing, gaining, deleted } = affectedBy(plan);
  for (const queue of image.queues.values()) {
    if (!queue.holdRetention) continue;
    const holds = queue.holds ?? NO_HOLDS;
    const deletedReaders = [
      ...holds.deletedReaders.filter(
        (user) => !image.access.users.has(user) && image.access.acls.has(`User:${user}`),
      ),
      ...deleted.filter((user) => later.mayRead(`User:${user}`, queue.name)),
    ].slice(-MAX_DELETED_READERS);
    const next = { ...queue, holds: { ...holds, deletedReaders } };
    const ended = queue.topics.filter((topic) =>
      holds.ended.includes(topic)
        ? !later.include(gaining, next, topic)
        : mayEnd &&
          !holds.byAdmin.includes(topic) &&
          earlier.include(losing, queue, topic) &&
          !later.include(new Set([EVERY_USER]), next, topic),
    );
    putHolds(plan, queue, { ...next.holds, ended });
  }
}

/** The principals that may lose or gain a right, and the users that are deleted. */
function affectedBy({ records }: ChangePlan) {
  const [losing, gaining] = [new Set<string>(), new Set<string>()];
  const deleted: string[] = [];
  for (const record of records) {
    if (record.type === 'user') gaining.add(`User:${record.name}`);
    if (record.type === 'remove-user') {
      losing.add(`User:${record.name}`);
      deleted.push(record.name);
    }
    if (record.type === 'acl' || record.type === 'remove-acl') {
      const isGain = (record.type === 'acl') === (record.permission === 'allow');
      (isGain ? gaining : losing).add(record.principal);
    }
  }
  return { losing, gaining, deleted };
}

export function putHolds(plan: ChangePlan, queue: QueueImage, holds: QueueHolds): void {
  const { holds: known = NO_HOLDS, ...settings } = queue;
  if (isDeepStrictEqual(holds, known)) return;
  const isEmpty = isDeepStrictEqual(holds, NO_HOLDS);
  plan.addWithoutLimit([{ type: 'queue', ...settings, ...(!isEmpty && { holds }) }]);
}

const superUsersOf = ({ superUsers }: AccessPolicy): ReadonlySet<string> =>
  principalsIn(accessSettings.superUsers.key, superUsers);
