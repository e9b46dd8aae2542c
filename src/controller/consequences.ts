import type { MetadataImage } from '../metadata/image.ts';
import { touchedQueues } from '../metadata/queue-index.ts';
import type { ChangePlan, DecisionContext } from './change-plan.ts';
import {
  adoptQueueTopics,
  limitAgeOfQueueStates,
  markDeadLetterTopics,
} from './queues/dead-letter-topics.ts';
import { forgetEndsOfNewTopics } from './queues/former-filters.ts';
import { followReaders } from './queues/retention-holds.ts';
import { noteNewCopies } from './queues/store-copies.ts';
import { renewSnapshotTables } from './topics/renew-snapshot-tables.ts';

/** Adds what must be in the same entry as a change, whichever request has brought that about. */
export function planConsequences(
  plan: ChangePlan,
  before: MetadataImage,
  context: DecisionContext,
): void {
  if (plan.records.length === 0) return;
  renewSnapshotTables(plan, before, context);
  const queues = [...touchedQueues(before, plan.image)].flatMap(
    (name) => plan.image.queues.get(name) ?? [],
  );
  markDeadLetterTopics(plan, queues);
  adoptQueueTopics(plan, queues);
  noteNewCopies(plan, before);
  forgetEndsOfNewTopics(plan);
  limitAgeOfQueueStates(plan);
  followReaders(plan, before, context.config.access);
}
