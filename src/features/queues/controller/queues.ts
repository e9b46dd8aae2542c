import { isDeepStrictEqual } from 'node:util';
import { ApiError, type ErrorName, Errors } from '../../../base/model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../../base/model/features.ts';
import type { QueueFilter } from '../../../base/model/queue-filter.ts';
import { orThrow } from '../../../base/model/refusal.ts';
import type {
  CreateQueueRequest,
  CreateQueueResponse,
  DeleteQueueResponse,
  Queue,
  ResetQueueRequest,
  ResetQueueResponse,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { Subject } from '../../../core/access/decision.ts';
import type { ChangePlan, DecisionContext } from '../../../core/controller/change-plan.ts';
import { checkProtection } from '../../../core/controller/topics/deletion-protection.ts';
import { hasVersions } from '../../../core/controller/topics/keyed-topics.ts';
import { checkNoStandby } from '../../../core/controller/topics/standby-guard.ts';
import { filteredTables } from '../../../core/metadata/filtered-tables.ts';
import {
  hasReservedPrefix,
  type MetadataImage,
  metadataLevel,
  topicByName,
} from '../../../core/metadata/image.ts';
import type { MetadataRecord, QueueStart } from '../../../core/metadata/metadata-records.ts';
import { queuesOf } from '../../../core/metadata/queue-index.ts';
import {
  deadLettersOf,
  holdsRetentionOf,
  jobTopicsOf,
  NO_CONTROLS,
  type QueueImage,
  redriveTopicOf,
  withCopies,
} from '../../../core/metadata/queues.ts';
import { hasRemoteRecords, isTiered } from '../../../core/metadata/tiers.ts';
import { ensureQueueTopics } from './dead-letter-topics.ts';
import { warningsOfDeclaration } from './declaration-warnings.ts';
import { declareFilter, omittedFilter } from './filter-history.ts';
import { formerFiltersAfter } from './former-filters.ts';
import {
  checkQueueName,
  checkTopicCount,
  declaredSettings,
  MAX_TOPICS,
  publicSettingsOf,
  type QueueSettings,
  settingNamesOf,
} from './queue-settings.ts';
import { askForHolds } from './retention-holds.ts';
import { copiesAfter, copiesAfterReset, followsCopy, startsInSources } from './store-copies.ts';

const MAX_QUEUES = 10_000;
/** Limits the start offsets of a queue, which are part of the queue's record. */
const MAX_STARTS = 20_000;

/**
 * Creates a queue with the topics that it needs, or gives an existing one these settings. Services
 * call it at each start, also in versions that were rolled back. So it takes no topic away, resumes
 * no queue, narrows only to a new filter, and leaves alone the dead letters, what it omits, and what
 * `alterQueue` has set.
 *
 * @throws ApiError
 */
export function createQueue(
  plan: ChangePlan,
  request: CreateQueueRequest,
  context: DecisionContext,
  caller: Subject,
): CreateQueueResponse {
  const { image } = plan;
  const { name } = request;
  const known = image.queues.get(name);
  checkQueueName(name);
  checkTopicCount(name, request.topics);
  const left =
    known?.topics.filter(
      (topic) => !request.topics.includes(topic) && topicByName(image, topic) !== undefined,
    ) ?? [];
  // A node of 0.5.0 would not forward `unset`. The settings of a share group are no declaration.
  const keepsOmitted = metadataLevel(image) >= KEPT_JOBS_LEVEL && known?.hasFixedTopics === true;
  // Another topic would hide the dead letters that there are, and those that are being written.
  const wanted =
    known && topicByName(image, known.deadLetters) ? { ...request, deadLetters: '' } : request;
  const { settings, overruled, ...declared } = declaredSettings(wanted, known, left, keepsOmitted);
  const filter = declared.filter ?? (known && omittedFilter(known));
  checkNamedTopics(image, settings, known);
  const filters = known && filter && declaredFilters(image, known, filter, request);
  // The `from` of a declaration outlives the move of its store, and has placed the queue before.
  const starts = request.starts.filter(({ topic }) => !known || !followsCopy(image, known, topic));
  putQueue(plan, { ...settings, ...filters }, { ...request, starts }, context);
  askForHolds(plan, name, caller, context.config.access);
  const isFilterImplied = filter !== declared.filter;
  const unmet = { filter, isFilterImplied, left, overruled, deadLetters: request.deadLetters };
  const warnings = known ? [...warningsOfDeclaration(plan.image, known, unmet)] : [];
  const queue = plan.image.queues.get(name)!;
  const hasEarlierFilters = queue.filterHistory !== undefined;
  return { queue: describeQueue(plan.image, queue), warnings, hasEarlierFilters };
}

function declaredFilters(
  image: MetadataImage,
  known: QueueImage,
  declared: QueueFilter,
  { force, backlogs }: CreateQueueRequest,
): Partial<QueueSettings> {
  const { filterHistory, ...next } = declareFilter(known, declared, force);
  if (known.altered?.includes('filter')) return { filterHistory };
  const formerFilters = formerFiltersAfter(image, known, next, backlogs);
  return { filterHistory, filter: next.filter, formerFilters };
}

/**
 * Stores a queue, and creates the topics that it needs.
 *
 * @param from counts only in topics that are new to the queue
 * @throws ApiError
 */
export function putQueue(
  plan: ChangePlan,
  settings: QueueSettings,
  from: Partial<Pick<CreateQueueRequest, 'starts' | 'fromEarliest'>>,
  context: DecisionContext,
): void {
  const { image } = plan;
  checkQueueName(settings.name);
  orThrow(checkNoStandby(image, 'queue', settings.name));
  const known = image.queues.get(settings.name);
  if (known === undefined && image.queues.size >= MAX_QUEUES)
    throw refused('POLICY_VIOLATION', `a cluster has at most ${MAX_QUEUES} queues`);
  checkTopics(image, settings);
  const ofNewTopics = (from.starts ?? []).filter(({ topic }) => !known?.topics.includes(topic));
  const placed = from.fromEarliest ? settings.topics : ofNewTopics.map(({ topic }) => topic);
  const copies = copiesAfter(image, known, settings.topics, new Set(placed));
  const unplaced = settings.topics.filter((topic) => !placed.includes(topic));
  const given = known ? [...known.starts, ...startsInSources(image, known, unplaced)] : [];
  const starts = startsOf(plan, { ...settings, starts: given }, ofNewTopics);
  ensureQueueTopics(plan, settings, context);
  const queueId = known?.queueId ?? plan.position;
  storeQueue(plan, withCopies({ ...known, ...settings, queueId, starts }, copies));
}

/**
 * Writes the record of a queue if it has changed. It leaves out defaults, and the priorities
 * of topics that the queue no longer reads.
 *
 * @throws ApiError
 */
export function storeQueue(plan: ChangePlan, given: QueueImage): void {
  const {
    controls: all = NO_CONTROLS,
    altered: names = [],
    filterHistory = [],
    formerFilters = [],
    ...rest
  } = given;
  const priorities = all.priorities.filter(
    ({ topic, priority }) => priority > 0 && rest.topics.includes(topic),
  );
  const controls = { ...all, priorities };
  const altered = settingNamesOf(rest.topics).filter((name) => names.includes(name));
  const queue = {
    ...rest,
    ...(!isDeepStrictEqual(controls, NO_CONTROLS) && { controls }),
    ...(altered.length > 0 && { altered }),
    ...(filterHistory.length > 1 && { filterHistory }),
    ...(formerFilters.length > 0 && { formerFilters }),
  };
  const known = plan.image.queues.get(queue.name);
  const before = filteredTables(plan.image, known);
  const table = filteredTables(plan.image, queue).find((name) => !before.includes(name));
  if (table !== undefined)
    throw refused(
      'INVALID_CONFIG',
      `queue ${queue.name} cannot filter table ${table} by headers: a table keeps only the newest record of a key, so one that does not match would take away an unfinished job. Filter by keys, or send the jobs to an ordinary topic`,
    );
  if (!isDeepStrictEqual(queue, known)) orThrow(plan.add([{ type: 'queue', ...queue }]));
}

/** @throws ApiError */
export function resetQueue(plan: ChangePlan, request: ResetQueueRequest): ResetQueueResponse {
  const queue = plan.image.queues.get(request.name);
  if (queue === undefined) throw unknownQueue(request.name);
  const starts = startsOf(plan, queue, request.starts);
  const copies = copiesAfterReset(plan.image, queue, request.starts);
  orThrow(plan.add([{ type: 'queue', ...withCopies(queue, copies), starts }]));
  return {};
}

/** The starts of a queue with these among them, and without those of deleted topics. */
function startsOf(
  { image, position }: ChangePlan,
  { name, topics, starts }: Pick<QueueImage, 'name' | 'topics' | 'starts'>,
  wanted: ResetQueueRequest['starts'],
): QueueStart[] {
  const added = wanted.map(({ topic, partition, offset }) => {
    const found = topics.includes(topic) ? topicByName(image, topic) : undefined;
    if (found?.partitions[partition] === undefined) {
      const detail = `queue "${name}" reads no partition ${partition} of a topic ${JSON.stringify(topic.slice(0, 300))}`;
      throw refused('UNKNOWN_TOPIC_OR_PARTITION', detail);
    }
    if (offset < 0) throw refused('INVALID_REQUEST', `a queue cannot begin at offset ${offset}`);
    return { topicId: found.topicId, partition, offset, epoch: position };
  });
  const all = [...starts.filter(({ topicId }) => image.topics.has(topicId)), ...added];
  const newest = new Map(all.map((start) => [`${start.topicId}/${start.partition}`, start]));
  if (newest.size > MAX_STARTS)
    throw refused('POLICY_VIOLATION', `a queue can place at most ${MAX_STARTS} partitions`);
  return [...newest.values()];
}

/**
 * Deletes a queue and its redrive topic. Its dead letters stay.
 *
 * @throws ApiError UNKNOWN_QUEUE
 */
export function deleteQueue(plan: ChangePlan, name: string): DeleteQueueResponse {
  if (!plan.image.queues.has(name)) throw unknownQueue(name);
  const records: MetadataRecord[] = [{ type: 'remove-queue', name }];
  const redrive = topicByName(plan.image, redriveTopicOf(name));
  orThrow(redrive && checkProtection(plan.image, redrive));
  if (redrive !== undefined) records.push({ type: 'remove-topic', topicId: redrive.topicId });
  orThrow(plan.add(records));
  return {};
}

export function describeQueue(image: MetadataImage, queue: QueueImage): Queue {
  const partitions = jobTopicsOf(queue).flatMap(
    (topic) => topicByName(image, topic)?.partitions ?? [],
  );
  const leaderIds = [...new Set(partitions.flatMap(({ leader }) => leader ?? []))];
  const unheldTopics = queue.topics.filter((name) => {
    const topic = topicByName(image, name);
    return queue.holdRetention && topic !== undefined && !holdsRetentionOf(queue, topic);
  });
  return {
    ...publicSettingsOf(queue),
    altered: queue.altered ?? [],
    redriveTopic: redriveTopicOf(queue.name),
    leaderIds,
    unheldTopics,
    hasSettledLetters: (queue.settled?.ranges.length ?? 0) > 0,
  };
}

export const unknownQueue = (name: string): ApiError =>
  refused('UNKNOWN_QUEUE', `there is no queue ${JSON.stringify(name.slice(0, 300))}`);

/** @throws ApiError INVALID_CONFIG */
export function checkNamedTopics(
  image: MetadataImage,
  { name, topics, deadLetters }: QueueSettings,
  known: QueueImage | undefined,
  named: readonly string[] = topics,
): void {
  const invalid = (detail: string): ApiError =>
    refused('INVALID_CONFIG', `queue "${name}" ${detail}`);
  const missing = named.find((topic) => topicByName(image, topic) === undefined);
  if (missing !== undefined)
    throw invalid(
      `cannot read topic ${JSON.stringify(missing.slice(0, 300))}, which does not exist; create it first`,
    );
  // A queue may watch dead letters, but dead letters must not land among the jobs of another queue
  // by a slip.
  if ([known?.deadLetters, deadLettersOf(name), ...topics].includes(deadLetters)) return;
  const reader = queuesOf(image, deadLetters).find(
    (other) => other.name !== name && other.topics.includes(deadLetters),
  );
  if (reader !== undefined)
    throw invalid(
      `cannot put its dead letters into "${deadLetters}", which has the jobs of another queue`,
    );
}

function checkTopics(image: MetadataImage, { name, topics, deadLetters }: QueueSettings): void {
  const invalid = (detail: string): ApiError =>
    refused('INVALID_CONFIG', `queue "${name}" ${detail}`);
  if (topics.length > MAX_TOPICS) throw invalid(`cannot read more than ${MAX_TOPICS} topics`);
  const internal = [...topics, deadLetters].find(hasReservedPrefix);
  if (internal !== undefined) throw invalid(`cannot use "${internal}", which is an internal topic`);
  if (topics.includes(deadLetters)) throw invalid('cannot read its own dead letters');
  for (const other of queuesOf(image, deadLetters)) {
    if (other.name !== name && other.deadLetters === deadLetters)
      throw invalid(`cannot share the dead letters "${deadLetters}" with another queue`);
  }
  const letters = topicByName(image, deadLetters);
  if (letters !== undefined && (isTiered(letters) || hasRemoteRecords(image, letters.topicId)))
    throw invalid(
      `needs a topic without tiered storage for dead letters, but "${deadLetters}" has it`,
    );
  const configs = letters?.configs ?? new Map<string, string>();
  if (hasVersions(configs) || configs.get('cleanup.policy')?.includes('compact'))
    throw invalid(
      `needs an ordinary topic for dead letters, but "${deadLetters}" is compacted or an event store`,
    );
}

const refused = (name: ErrorName, detail: string): ApiError => new ApiError(Errors[name], detail);
