import { ApiError, Errors } from '../../../base/model/errors.ts';
import { canonicalFilter } from '../../../base/model/queue-filter.ts';
import type {
  AlterQueueRequest,
  AlterQueueResponse,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { Subject } from '../../../core/access/decision.ts';
import type { ChangePlan, DecisionContext } from '../../../core/controller/change-plan.ts';
import { topicByName } from '../../../core/metadata/image.ts';
import { linkOf } from '../../../core/metadata/store-copies.ts';
import { formerFiltersAfter, settledFilters } from './former-filters.ts';
import { alteredSettings, checkTopicCount } from './queue-settings.ts';
import { checkNamedTopics, describeQueue, putQueue, storeQueue, unknownQueue } from './queues.ts';
import { askForHolds } from './retention-holds.ts';
import { warningsOfCopies } from './store-copies.ts';

export const setsFilter = ({ filter, unset }: AlterQueueRequest): boolean =>
  filter !== undefined || unset.includes('filter');

/** Whether a change says which records the queue copies or holds, or where it copies them to. */
export const changesRecords = (request: AlterQueueRequest): boolean =>
  request.addTopics.length + request.removeTopics.length > 0 ||
  (['deadLetters', 'holdRetention', 'filter'] as const).some(
    (name) => request[name] !== undefined || request.unset.includes(name),
  );

/**
 * Changes what the request names. The stored state of a removed topic stays, so the queue repeats
 * no finished job if it gets that topic back.
 */
export function alterQueue(
  plan: ChangePlan,
  request: AlterQueueRequest,
  context: DecisionContext,
  caller: Subject,
): AlterQueueResponse {
  const { image } = plan;
  const { name, addTopics, removeTopics } = request;
  const known = image.queues.get(name);
  if (known === undefined) throw unknownQueue(name);
  if (request.settledFilter !== undefined) {
    // A later change of the filter closes the ends itself.
    if (canonicalFilter(request.settledFilter) === canonicalFilter(known.filter))
      storeQueue(plan, { ...known, formerFilters: settledFilters(image, known, request.backlogs) });
    return { queue: describeQueue(plan.image, plan.image.queues.get(name)!), warnings: [] };
  }
  // A repeat of the call finds the topic removed.
  const wrong = removeTopics.find(
    (topic) =>
      addTopics.includes(topic) || !(known.topics.includes(topic) || topicByName(image, topic)),
  );
  if (wrong !== undefined) {
    const detail = `queue "${name}" cannot remove topic ${JSON.stringify(wrong.slice(0, 300))}; it reads ${known.topics.join(', ')}, and a call either adds or removes a topic`;
    throw new ApiError(Errors.INVALID_CONFIG, detail);
  }
  for (const copy of request.dropJobs ? [] : (known.copies ?? [])) {
    const { source, cutover } = linkOf(image, topicByName(image, copy)) ?? {};
    if (source === undefined || cutover || !removeTopics.includes(source.name)) continue;
    const detail = `queue "${name}" would miss the events that ${source.name} gets until its copy ${copy} is finished; finish the copy first, or pass dropJobs (--drop-jobs)`;
    throw new ApiError(Errors.POLICY_VIOLATION, detail);
  }
  const topics = [...known.topics.filter((topic) => !removeTopics.includes(topic)), ...addTopics];
  if (addTopics.length + removeTopics.length > 0) checkTopicCount(name, topics);
  const settings = alteredSettings(request, known, topics);
  if (changesRecords(request)) {
    checkNamedTopics(image, settings, known, addTopics);
    const filters = setsFilter(request) && {
      formerFilters: formerFiltersAfter(image, known, settings, request.backlogs),
    };
    putQueue(plan, { ...settings, ...filters }, request, context);
    askForHolds(plan, name, caller, context.config.access);
  } else {
    // A pause must also work while a topic of the queue is missing, or cannot be created.
    storeQueue(plan, { ...known, ...settings });
  }
  const after = plan.image.queues.get(name)!;
  return {
    queue: describeQueue(plan.image, after),
    warnings: [...warningsOfCopies(plan.image, known, after)],
  };
}
