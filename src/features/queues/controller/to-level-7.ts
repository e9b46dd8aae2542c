import type { ChangePlan } from '../../../core/controller/change-plan.ts';
import { recognizeKind } from '../../../core/controller/topics/assign-kinds.ts';
import { adoptQueueTopics } from './dead-letter-topics.ts';
import { isBeingCopiedTo, noteCopy } from './store-copies.ts';

/** Below level 7, queues do not note the copies of their stores. */
export function noteRunningCopies(plan: ChangePlan): void {
  for (const copy of [...plan.image.topics.values()].filter(isBeingCopiedTo)) noteCopy(plan, copy);
}

/** Below level 7, a topic stores the defaults of its kind as its own settings. */
export function recognizeKinds(plan: ChangePlan): void {
  const { image } = plan;
  plan.addWithoutLimit([...image.topics.values()].flatMap((topic) => recognizeKind(image, topic)));
  adoptQueueTopics(plan, [...image.queues.values()]);
}
