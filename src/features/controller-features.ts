import { DEPLOYS_LEVEL, LIFE_CYCLE_LEVEL } from '../base/model/features.ts';
import type {
  ChangePlan,
  ControllerFeatures,
  DecisionContext,
} from '../core/controller/change-plan.ts';
import type { MetadataImage } from '../core/metadata/image.ts';
import { touchedQueues } from '../core/metadata/queue-index.ts';
import { renewSnapshotTables } from './event-stores/controller/renew-snapshot-tables.ts';
import {
  adoptQueueTopics,
  limitAgeOfQueueStates,
  markDeadLetterTopics,
} from './queues/controller/dead-letter-topics.ts';
import { forgetEndsOfNewTopics } from './queues/controller/former-filters.ts';
import { type AccessPolicy, followReaders } from './queues/controller/retention-holds.ts';
import { followGroupSettings } from './queues/controller/share-groups.ts';
import { noteNewCopies } from './queues/controller/store-copies.ts';
import { adoptHolds, markOldDeadLetters } from './queues/controller/to-level-6.ts';
import { noteRunningCopies, recognizeKinds } from './queues/controller/to-level-7.ts';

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
