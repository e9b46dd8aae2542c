import type {
  ChangePlan,
  ControllerFeatures,
  DecisionContext,
} from '../../controller/change-plan.ts';
import {
  adoptQueueTopics,
  limitAgeOfQueueStates,
  markDeadLetterTopics,
} from '../../controller/queues/dead-letter-topics.ts';
import { forgetEndsOfNewTopics } from '../../controller/queues/former-filters.ts';
import { type AccessPolicy, followReaders } from '../../controller/queues/retention-holds.ts';
import { followGroupSettings } from '../../controller/queues/share-groups.ts';
import { noteNewCopies } from '../../controller/queues/store-copies.ts';
import { adoptHolds, markOldDeadLetters } from '../../controller/queues/to-level-6.ts';
import { noteRunningCopies, recognizeKinds } from '../../controller/queues/to-level-7.ts';
import { renewSnapshotTables } from '../../controller/topics/renew-snapshot-tables.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { touchedQueues } from '../../metadata/queue-index.ts';
import { DEPLOYS_LEVEL, LIFE_CYCLE_LEVEL } from '../../model/features.ts';

function followChange(plan: ChangePlan, before: MetadataImage, context: DecisionContext): void {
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

function migrate(plan: ChangePlan, from: number, policy?: AccessPolicy): void {
  if (from < LIFE_CYCLE_LEVEL) {
    markOldDeadLetters(plan);
    adoptHolds(plan, policy);
  }
  if (from < DEPLOYS_LEVEL) {
    noteRunningCopies(plan);
    recognizeKinds(plan);
  }
  limitAgeOfQueueStates(plan);
}

export const controllerFeatures: ControllerFeatures = {
  followChange,
  followGroupSettings,
  migrate,
};
