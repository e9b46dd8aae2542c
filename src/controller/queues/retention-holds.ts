import { isDeepStrictEqual } from 'node:util';
import {
  type AccessConfig,
  accessSettings,
  modeOf,
  principalsIn,
} from '../../access/access-config.ts';
import { isAllowed, type Subject } from '../../access/decision.ts';
import type { AccessImage } from '../../metadata/access.ts';
import { hasLifeCycle, type MetadataImage } from '../../metadata/image.ts';
import type { QueueHolds } from '../../metadata/metadata-records.ts';
import type { QueueImage } from '../../metadata/queues.ts';
import { CLUSTER_NAME, EVERY_USER } from '../../model/acl.ts';
import type { ChangePlan } from '../change-plan.ts';

/** The settings of the deciding node. */
export type AccessPolicy = Pick<AccessConfig, 'mode' | 'superUsers'>;

const NO_POLICY: AccessPolicy = { mode: 'off', superUsers: '' };
const NO_HOLDS: QueueHolds = { byAdmin: [], ended: [], deletedReaders: [] };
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
  if (!hasLifeCycle(image)) return;
  const queue = image.queues.get(name)!;
  const holds = queue.holds ?? NO_HOLDS;
  const isAdmin =
    superUsersOf(policy).has(caller.principal) ||
    isAllowed(image.access, caller, {
      operation: 'Alter',
      resource: 'cluster',
      name: CLUSTER_NAME,
    });
  if (!queue.holdRetention) putHolds(plan, queue, NO_HOLDS);
  else if (isAdmin) putHolds(plan, queue, { ...holds, byAdmin: queue.topics, ended: [] });
}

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
  if (image.access === before.access || !hasLifeCycle(image)) return;
  const isEnforced = modeOf(image, policy.mode) === 'enforce';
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
        : isEnforced &&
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

function putHolds(plan: ChangePlan, queue: QueueImage, holds: QueueHolds): void {
  const { holds: known = NO_HOLDS, ...settings } = queue;
  if (isDeepStrictEqual(holds, known)) return;
  const isEmpty = isDeepStrictEqual(holds, NO_HOLDS);
  plan.addConsequences([{ type: 'queue', ...settings, ...(!isEmpty && { holds }) }]);
}

const superUsersOf = ({ superUsers }: AccessPolicy): ReadonlySet<string> =>
  principalsIn(accessSettings.superUsers.key, superUsers);

/** Who may work on queues under some ACLs. */
class Readers {
  readonly #access: AccessImage;
  readonly #superUsers: ReadonlySet<string>;
  readonly #hosts = new Map<string, string[]>();

  constructor(access: AccessImage, superUsers: ReadonlySet<string>) {
    this.#access = access;
    this.#superUsers = superUsers;
  }

  /** Whether one of the principals is a reader. `User:*` stands for all. */
  include(principals: ReadonlySet<string>, { name, holds }: QueueImage, topic: string): boolean {
    for (const principal of principals.has(EVERY_USER) ? this.#access.acls.keys() : principals) {
      const isDeleted = holds?.deletedReaders.includes(principal.slice('User:'.length));
      if (!isDeleted && this.mayRead(principal, name, topic)) return true;
    }
    return false;
  }

  /** From any one host. */
  mayRead(principal: string, queue: string, topic?: string): boolean {
    if (this.#superUsers.has(principal)) return false;
    return [...this.#hostsOf(principal), ...this.#hostsOf(EVERY_USER)].some((host) => {
      const may = (resource: 'group' | 'topic', name: string): boolean =>
        isAllowed(this.#access, { principal, host }, { operation: 'Read', resource, name });
      return may('group', queue) && (topic === undefined || may('topic', topic));
    });
  }

  #hostsOf(principal: string): string[] {
    if (!this.#hosts.has(principal)) {
      const acls = [...(this.#access.acls.get(principal)?.byPattern.values() ?? [])].flat();
      this.#hosts.set(principal, [...new Set(acls.map(({ host }) => host))]);
    }
    return this.#hosts.get(principal)!;
  }
}
