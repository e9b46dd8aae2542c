import { grantOf } from '../../base/model/grants.ts';
import type { Admin } from '../../client/api/admin.ts';
import type { QueueChanges, QueueSpec } from '../../client/api/admin-queues.ts';
import type { CallOptions, ValidateOption } from '../../client/api/calls.ts';
import { errorText } from '../../client/error-text.ts';
import { VarveError } from '../../client/errors.ts';
import { sendTopicStep } from '../operations/topic-plan.ts';
import { RATES } from './resources.ts';
import {
  addedTopics,
  differences,
  type QueueChange,
  removedTopics,
  type Step,
  stepText,
} from './steps.ts';

/** Adds the step and its line to a failure. */
export const withLine = <T>(step: Step, work: Promise<T>): Promise<T> =>
  work.catch((cause: unknown) => {
    if (!VarveError.is(cause)) throw cause;
    const message = `${step.at ? `${step.at}: ` : ''}cannot ${stepText(step)}: ${errorText(cause)}`;
    throw new VarveError(cause.code, message, { retriable: cause.retriable });
  });

/**
 * @param call only the creations and changes of topics, and new queues, take `validateOnly`
 * @param force confirms what the step loses
 */
export async function send(
  admin: Admin,
  step: Step,
  call: CallOptions & ValidateOption,
  force = false,
): Promise<unknown> {
  const { name } = step;
  // The plan has warned of the holds that end.
  const confirmed = { ...call, force: true };
  switch (step.action) {
    case 'create-topic':
    case 'configure-topic':
    case 'add-partitions':
    case 'change-replicas':
      return await sendTopicStep(admin, step, call, force);
    case 'delete-topic':
      return await admin.deleteTopic(name, { ...call, force });
    case 'create-queue':
      return await admin.createQueue(name, step.spec, call);
    case 'change-queue':
      return await changeQueue(admin, step, call, force);
    case 'delete-queue':
      return await admin.deleteQueue(name, { ...call, force });
    case 'create-acl':
      return await admin.grant(grantOf(step.acl)!, confirmed);
    case 'delete-acl':
      return await admin.deleteAcls(step.acl, confirmed);
    case 'set-quota':
    case 'delete-quota': {
      const { quota, before } = step;
      const { user, clientId, ip } = quota;
      const rates = RATES.filter((key) => quota[key] !== before?.[key]).map((key) => [
        key,
        quota[key] ?? null,
      ]);
      return await admin.setQuota({ user, clientId, ip }, Object.fromEntries(rates), call);
    }
  }
}

/** The changed settings that `alterQueue` has set, and that `createQueue` therefore leaves alone. */
export function overrides(
  { before, after }: QueueChange,
  altered: readonly string[] = [],
): QueueChanges {
  const priorities = after.topics
    .filter(
      (topic) =>
        altered.includes(`priorities.${topic}`) &&
        before.priorities[topic] !== after.priorities[topic],
    )
    .map((topic) => [topic, after.priorities[topic] ?? null]);
  const others = differences(before, after).filter((key) => altered.includes(key));
  return {
    ...Object.fromEntries(others.map((key) => [key, after[key] ?? null])),
    ...(priorities.length > 0 && { priorities: Object.fromEntries(priorities) }),
  };
}

/** A setting that the file omits gets its default, whereas `createQueue` would keep its value. */
function explicitSpec({ spec, after: { name: _, ...after } }: QueueChange): QueueSpec {
  const priorities = after.topics.map((topic) => [topic, 0]);
  return {
    ...spec,
    ...after,
    perKey: after.perKey ?? null,
    priorities: { ...Object.fromEntries(priorities), ...after.priorities },
    force: true,
  };
}

async function changeQueue(
  admin: Admin,
  step: QueueChange,
  call: CallOptions,
  force: boolean,
): Promise<void> {
  const { name } = step;
  const removeTopics = removedTopics(step);
  // Topics leave first, so that no new filter applies to them. But they wait for their successors:
  // a queue always needs a topic, and skips the events of a copy only if it has read the source.
  const addsTopics = addedTopics(step).length > 0;
  const remove = () => removeTopics.length > 0 && admin.alterQueue(name, { removeTopics }, call);
  if (!addsTopics) await remove();
  const { altered = [] } = await admin.describeQueue(name, call);
  // `createQueue` does not change the dead-letter topic either.
  const changes = overrides(step, [...altered, 'deadLetters']);
  if (Object.keys(changes).length > 0) await admin.alterQueue(name, changes, { ...call, force });
  // The plan has decided the filter, and has given the warnings.
  await admin.createQueue(name, explicitSpec(step), { ...call, onWarning: () => {} });
  if (addsTopics) await remove();
}
