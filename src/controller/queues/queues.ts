import { isDeepStrictEqual } from 'node:util';
import type { Subject } from '../../access/decision.ts';
import { type MetadataImage, topicByName } from '../../metadata/image.ts';
import type { MetadataRecord, QueueFilter, QueueStart } from '../../metadata/metadata-records.ts';
import {
  holdsRetentionOf,
  jobTopicsOf,
  type QueueImage,
  redriveTopicOf,
} from '../../metadata/queues.ts';
import { requireFeature } from '../../metadata/require-feature.ts';
import { ApiError, type ErrorName, Errors } from '../../model/errors.ts';
import { KAFKA_SETTINGS_LEVEL } from '../../model/features.ts';
import { orThrow } from '../../model/refusal.ts';
import { MAX_DELAY_MS } from '../../rpc/api/queue-service.ts';
import type {
  CreateQueueRequest,
  DeleteQueueResponse,
  Queue,
  ResetQueueRequest,
  ResetQueueResponse,
} from '../../rpc/generated/varve/v1/admin.ts';
import type { ChangePlan, DecisionContext } from '../change-plan.ts';
import { createTopics } from '../topics/create-topics.ts';
import { checkProtection } from '../topics/deletion-protection.ts';
import { hasVersions } from '../topics/keyed-topics.ts';
import { askForHolds } from './retention-holds.ts';

const MAX_QUEUES = 10_000;
const MAX_TOPICS = 100;
const MAX_FILTER_TEXTS = 100;
const MAX_FILTER_TEXT_BYTES = 1_000;
/** Each may cost a search in the key of each record. */
const MAX_FILTER_STARS = 200;
/** They are part of the queue's record. */
const MAX_STARTS = 20_000;
/** A dead letter is not compressed, and has more headers than its record. */
const MESSAGE_BYTES = `${8 * 1024 * 1024}`;
const FOR_EVER = { 'retention.ms': '-1', 'retention.bytes': '-1' };

/**
 * Creates a queue with the topics that it needs, or gives an existing one these settings.
 *
 * @throws ApiError
 */
export function createQueue(
  plan: ChangePlan,
  request: CreateQueueRequest,
  context: DecisionContext,
  caller: Subject,
): Queue {
  checkVersion(plan.image);
  const known = plan.image.queues.get(request.name);
  const settings = settingsOf(request, known);
  checkNamedTopics(plan.image, settings, known);
  putQueue(plan, settings, request.starts, context);
  askForHolds(plan, request.name, caller, context.config.access);
  return describeQueue(plan.image, plan.image.queues.get(request.name)!);
}

/**
 * Stores a queue, and creates the topics that it needs.
 *
 * @param wanted count only in topics that are new to the queue
 * @throws ApiError
 */
export function putQueue(
  plan: ChangePlan,
  settings: QueueSettings,
  wanted: CreateQueueRequest['starts'],
  context: DecisionContext,
): void {
  const { image } = plan;
  checkVersion(image);
  checkQueueName(settings.name);
  const known = image.queues.get(settings.name);
  if (known === undefined && image.queues.size >= MAX_QUEUES)
    throw refused('POLICY_VIOLATION', `a cluster has at most ${MAX_QUEUES} queues`);
  checkTopics(image, settings);
  const ofNewTopics = wanted.filter(({ topic }) => !known?.topics.includes(topic));
  const starts = startsOf(plan, { ...settings, starts: known?.starts ?? [] }, ofNewTopics);
  const queue = { ...known, ...settings, queueId: known?.queueId ?? plan.position, starts };
  ensureTopic(plan, queue.deadLetters, FOR_EVER, context);
  ensureTopic(plan, redriveTopicOf(queue.name), {}, context);
  if (!isDeepStrictEqual(queue, known)) orThrow(plan.add([{ type: 'queue', ...queue }]));
}

function checkVersion(image: MetadataImage): void {
  requireFeature(image, KAFKA_SETTINGS_LEVEL, 'queues need');
}

/** @throws ApiError INVALID_REQUEST */
export function checkQueueName(name: string): void {
  if (/^[\w.-]{1,200}$/.test(name)) return;
  const detail = `queue name ${JSON.stringify(name.slice(0, 300))} must have 1 to 200 characters of a-z, A-Z, 0-9, ".", "_" and "-"`;
  throw refused('INVALID_REQUEST', detail);
}

export const deadLettersOf = (queue: string): string => `${queue}.dead-letters`;

/** @throws ApiError */
export function resetQueue(plan: ChangePlan, request: ResetQueueRequest): ResetQueueResponse {
  const queue = plan.image.queues.get(request.name);
  if (queue === undefined) throw unknownQueue(request.name);
  orThrow(plan.add([{ type: 'queue', ...queue, starts: startsOf(plan, queue, request.starts) }]));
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
  const { queueId: _, starts: __, hasFixedTopics: ___, holds: ____, ...settings } = queue;
  const partitions = jobTopicsOf(queue).flatMap(
    (topic) => topicByName(image, topic)?.partitions ?? [],
  );
  const leaderIds = [...new Set(partitions.flatMap(({ leader }) => leader ?? []))];
  const unheldTopics = queue.topics.filter((name) => {
    const topic = topicByName(image, name);
    return queue.holdRetention && topic !== undefined && !holdsRetentionOf(queue, topic);
  });
  return {
    ...settings,
    redriveTopic: redriveTopicOf(queue.name),
    leaderIds,
    unheldTopics,
    redriveFence: image.removedTopics.last,
  };
}

export const unknownQueue = (name: string): ApiError =>
  refused('UNKNOWN_QUEUE', `there is no queue ${JSON.stringify(name.slice(0, 300))}`);

export type QueueSettings = Omit<QueueImage, 'queueId' | 'starts'>;

function settingsOf(request: CreateQueueRequest, known: QueueImage | undefined): QueueSettings {
  const { name, attempts = 5, lockMs = 30_000, holdRetention = true } = request;
  checkQueueName(name);
  const within = (what: string, value: number, min: number, max: number): number => {
    if (value >= min && value <= max) return value;
    throw refused(
      'INVALID_CONFIG',
      `${what} of queue "${name}" must be from ${min} to ${max}, not ${value}`,
    );
  };
  // The default of one back-off gives way to a value of the other.
  const { firstBackoffMs = Math.min(1_000, request.maxBackoffMs ?? MAX_DELAY_MS) } = request;
  const { maxBackoffMs = Math.max(600_000, firstBackoffMs) } = request;
  const topics = [...new Set(request.topics)].sort();
  within('the number of topics', topics.length, 1, MAX_TOPICS);
  return {
    name,
    topics,
    attempts: within('the attempts', attempts, 1, 1_000_000),
    firstBackoffMs: within('the first back-off in ms', firstBackoffMs, 0, MAX_DELAY_MS),
    maxBackoffMs: within('the longest back-off in ms', maxBackoffMs, firstBackoffMs, MAX_DELAY_MS),
    lockMs: within('the lock in ms', lockMs, 1_000, 3_600_000),
    // Another topic would hide the dead letters that there are.
    deadLetters: request.deadLetters || known?.deadLetters || deadLettersOf(name),
    holdRetention,
    ordersKeys: request.ordersKeys,
    hasFixedTopics: true,
    filter: filterOf(request),
  };
}

function filterOf({ name, filter }: CreateQueueRequest): QueueFilter {
  const { keys = [], headers = [] } = filter ?? {};
  const invalid = (detail: string): ApiError =>
    refused('INVALID_CONFIG', `the filter of queue "${name}" ${detail}`);
  const names = headers.map((header) => header.name);
  const texts = [...keys, ...headers.flatMap(({ values }) => values)];
  if (texts.length > MAX_FILTER_TEXTS)
    throw invalid(
      `has ${texts.length} patterns and values; at most ${MAX_FILTER_TEXTS} are possible`,
    );
  if (headers.some(({ values }) => values.length === 0) || new Set(names).size < names.length)
    throw invalid('must name each header once, with at least one value');
  if (keys.join('').split('*').length - 1 > MAX_FILTER_STARS)
    throw invalid(`must have at most ${MAX_FILTER_STARS} stars in its key patterns`);
  const fits = (text: string): boolean =>
    text.isWellFormed() && Buffer.byteLength(text) <= MAX_FILTER_TEXT_BYTES;
  if (![...names, ...texts].every(fits))
    throw invalid(`must have texts of at most ${MAX_FILTER_TEXT_BYTES} bytes of UTF-8`);
  return { keys, headers: headers.map(({ name, values }) => ({ name, values })) };
}

function checkNamedTopics(
  image: MetadataImage,
  { name, topics, deadLetters }: QueueSettings,
  known: QueueImage | undefined,
): void {
  const invalid = (detail: string): ApiError =>
    refused('INVALID_CONFIG', `queue "${name}" ${detail}`);
  const missing = topics.find((topic) => topicByName(image, topic) === undefined);
  if (missing !== undefined)
    throw invalid(
      `cannot read topic ${JSON.stringify(missing.slice(0, 300))}, which does not exist; create it first`,
    );
  const left = known?.topics.find(
    (topic) => !topics.includes(topic) && topicByName(image, topic) !== undefined,
  );
  if (left !== undefined)
    throw invalid(
      `reads topic "${left}", whose jobs would be dropped; name it, too, or delete the queue first`,
    );
  // A queue may watch dead letters, but dead letters must not land among the jobs of another queue
  // by a slip.
  if ([known?.deadLetters, deadLettersOf(name), ...topics].includes(deadLetters)) return;
  const reader = [...image.queues.values()].find(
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
  const internal = [...topics, deadLetters].find((topic) => topic.startsWith('__'));
  if (internal !== undefined) throw invalid(`cannot use "${internal}", which is an internal topic`);
  if (topics.includes(deadLetters)) throw invalid('cannot read its own dead letters');
  for (const other of image.queues.values()) {
    if (other.name !== name && other.deadLetters === deadLetters)
      throw invalid(`cannot share the dead letters "${deadLetters}" with another queue`);
  }
  const configs = topicByName(image, deadLetters)?.configs ?? new Map<string, string>();
  if (hasVersions(configs) || configs.get('cleanup.policy')?.includes('compact'))
    throw invalid(
      `needs an ordinary topic for dead letters, but "${deadLetters}" is compacted or an event store`,
    );
}

/** An existing topic gets those of the settings for which it has no value of its own. */
function ensureTopic(
  plan: ChangePlan,
  name: string,
  settings: Readonly<Record<string, string>>,
  context: DecisionContext,
): void {
  const configs = {
    'cleanup.policy': 'delete',
    durability: 'durable',
    'max.message.bytes': MESSAGE_BYTES,
    ...settings,
  };
  const known = topicByName(plan.image, name);
  if (known === undefined) {
    const topic = { name, partitionCount: 1, replicationFactor: -1, configs };
    orThrow(createTopics(plan, [topic], context)[0]!.error);
    return;
  }
  const { topicId } = known;
  const lacking = Object.entries(settings).filter(([key]) => !known.configs.has(key));
  orThrow(plan.add(lacking.map(([key, value]) => ({ type: 'topic-config', topicId, key, value }))));
}

const refused = (name: ErrorName, detail: string): ApiError => new ApiError(Errors[name], detail);
