import { WILDCARD } from '../../../base/model/acl.ts';
import { AclIndex } from '../../../core/access/acl-index.ts';
import type { ChangePlan } from '../../../core/controller/change-plan.ts';
import { deadLettersOf } from '../../../core/metadata/queues.ts';
import { markAsDeadLetters, markDeadLetterTopics } from './dead-letter-topics.ts';
import { type AccessPolicy, isAdmin, NO_HOLDS, putHolds } from './retention-holds.ts';

/** Level 5 has no mark on topics of dead letters. Only the name tells of one whose queue is gone. */
export function markOldDeadLetters(plan: ChangePlan): void {
  markDeadLetterTopics(plan, [...plan.image.queues.values()]);
  const named = [...plan.image.topics.values()].filter((topic) =>
    (topic.deletion ?? topic).name.endsWith(deadLettersOf('')),
  );
  markAsDeadLetters(plan, named);
}

/** Level 5 does not store who asked for a hold. It was an admin if nobody else may create the queue. */
export function adoptHolds(plan: ChangePlan, policy?: AccessPolicy): void {
  const { image } = plan;
  const creators = new AclIndex(image.access, 'AlterConfigs');
  const isOrdinary = (principal: string): boolean =>
    !isAdmin(image, { principal, host: WILDCARD }, policy);
  for (const queue of image.queues.values())
    if (
      queue.holdRetention &&
      !creators.on('group', queue.name).some((set) => [...set].some(isOrdinary))
    )
      putHolds(plan, queue, { ...NO_HOLDS, byAdmin: queue.topics });
}
