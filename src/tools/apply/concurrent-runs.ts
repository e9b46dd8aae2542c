import { VarveError } from '../../client/errors.ts';
import type { Plan } from './plan.ts';
import type { Step } from './steps.ts';

/** How the cluster refuses a change that was already made. */
const CONFLICTS = [
  'TOPIC_ALREADY_EXISTS',
  'INVALID_PARTITIONS',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_QUEUE',
];

/**
 * Two deploys may apply one file at once. The returned function ignores the conflict of a step
 * that a new plan no longer needs.
 */
export function ignoringDone(
  planAgain: () => Promise<Plan>,
): <T>(step: Step, work: Promise<T>) => Promise<T | undefined> {
  let latest: Plan | undefined;
  const isNeeded = (step: Step) => latest?.steps.some((each) => continues(each, step)) ?? true;
  return (step, work) =>
    work.catch(async (error: unknown) => {
      if (!VarveError.is(error) || !CONFLICTS.includes(error.code)) throw error;
      if (isNeeded(step)) latest = await planAgain();
      if (isNeeded(step)) throw error;
      return undefined;
    });
}

/** A topic that somebody has created with other settings is not the declared one. */
const continues = ({ name, action }: Step, step: Step): boolean =>
  name === step.name &&
  (action === step.action ||
    (step.action === 'create-topic' &&
      ['configure-topic', 'add-partitions', 'change-replicas'].includes(action)));
