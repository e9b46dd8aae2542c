import { isDeepStrictEqual } from 'node:util';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { QueueFilter } from '../../../base/model/queue-filter.ts';
import { MAX_DELAY_MS } from '../../../base/rpc/api/queue-service.ts';
import type {
  AlterQueueRequest,
  CreateQueueRequest,
  KeyLimits as PublicLimits,
  Queue,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { KeyLimits } from '../../../core/metadata/metadata-records.ts';
import {
  controlsOf,
  deadLettersOf,
  NO_CONTROLS,
  type QueueImage,
} from '../../../core/metadata/queues.ts';

export const MAX_TOPICS = 100;
const MAX_FILTER_TEXTS = 100;
const MAX_FILTER_TEXT_BYTES = 1_000;
/** Each may cost a search in the key of each record. */
const MAX_FILTER_STARS = 200;
const MAX_PRIORITY = 100;
const DAY_MS = 86_400_000;

export type QueueSettings = Omit<QueueImage, 'queueId' | 'starts'>;

/** The settings that `alterQueue` can set, by their names in the client, with their fields. */
const FIELDS = {
  attempts: ['attempts'],
  backoff: ['firstBackoffMs', 'maxBackoffMs'],
  lockMs: ['lockMs'],
  deadLetters: ['deadLetters'],
  holdRetention: ['holdRetention'],
  order: ['ordersKeys'],
  filter: ['filter'],
  rate: ['rate'],
  concurrency: ['concurrency'],
  perKey: ['perKey'],
} as const;

type Field = (typeof FIELDS)[keyof typeof FIELDS][number];

/** Settings that are not checked yet. An absent one gets its default. */
type Wanted = Pick<AlterQueueRequest, Field | 'name' | 'paused' | 'priorities'> & {
  readonly topics: readonly string[];
};

const priorityName = (topic: string): string => `priorities.${topic}`;

export const settingNamesOf = (topics: readonly string[]): string[] => [
  ...Object.keys(FIELDS),
  ...topics.map(priorityName),
];

const fieldsOf = (names: readonly string[]): Field[] =>
  Object.entries(FIELDS).flatMap(([name, fields]) => (names.includes(name) ? fields : []));

/** The settings to which a request gives a value. */
const namedIn = (request: Omit<Wanted, 'topics'>): string[] => [
  ...Object.keys(FIELDS).filter((name) =>
    fieldsOf([name]).some((field) => request[field] !== undefined),
  ),
  ...request.priorities.map(({ topic }) => priorityName(topic)),
];

/** `base` with the values that `from` has for these settings. */
const withValues = (base: Wanted, names: readonly string[], from: Partial<Wanted>): Wanted => ({
  ...base,
  ...Object.fromEntries(fieldsOf(names).map((field) => [field, from[field]])),
  priorities: [
    ...base.priorities.filter(({ topic }) => !names.includes(priorityName(topic))),
    ...(from.priorities ?? []).filter(({ topic }) => names.includes(priorityName(topic))),
  ],
});

export function publicSettingsOf(queue: QueueSettings): Pick<Queue, keyof Wanted> {
  const { name, topics, attempts, firstBackoffMs, maxBackoffMs, lockMs } = queue;
  const { deadLetters, holdRetention, ordersKeys, filter } = queue;
  const { isPaused, priorities, perKey, ...limits } = controlsOf(queue);
  return {
    ...{ name, topics, attempts, firstBackoffMs, maxBackoffMs, lockMs },
    ...{ deadLetters, holdRetention, ordersKeys, filter, priorities },
    paused: isPaused,
    ...publicLimitsOf({ burst: 1, ...limits }),
    perKey: perKey && publicLimitsOf(perKey),
  };
}

function publicLimitsOf({ rateJobs, ratePerMs, burst, concurrency }: KeyLimits): PublicLimits {
  const rate = { jobs: rateJobs, perMs: ratePerMs, burst: burst > 1 ? burst : undefined };
  return {
    rate: rateJobs === 0 ? undefined : rate,
    concurrency: concurrency === 0 ? undefined : concurrency,
  };
}

/**
 * The settings after a `createQueue`, the filter that it asks for, if any, and the names of the
 * settings whose values it could not set.
 *
 * @param left the topics that the queue keeps, although the request does not name them
 * @param keepsOmitted whether the settings that the request omits keep their values
 * @throws ApiError INVALID_CONFIG here and below
 */
export function declaredSettings(
  request: CreateQueueRequest,
  known: QueueImage | undefined,
  left: readonly string[],
  keepsOmitted = false,
): { settings: QueueSettings; filter: QueueFilter | undefined; overruled: string[] } {
  const { firstBackoffMs: first, maxBackoffMs: max } = request;
  const wanted: Wanted = {
    ...request,
    deadLetters: request.deadLetters || undefined,
    // A back-off that is kept gives way to a value of the other.
    ...(keepsOmitted &&
      known &&
      (first ?? max) !== undefined && {
        firstBackoffMs: first ?? Math.min(known.firstBackoffMs, max!),
        maxBackoffMs: max ?? Math.max(known.maxBackoffMs, first!),
      }),
  };
  const unset = unsetIn(request, [...request.topics, ...left]);
  const asked = settingsOf(wanted, known);
  if (known === undefined) return { settings: asked, filter: asked.filter, overruled: [] };
  const { altered = [] } = known;
  const current = publicSettingsOf(known);
  const topics = [...wanted.topics, ...left];
  const kept = settingNamesOf(topics).filter((name) => altered.includes(name));
  const named = [...namedIn(wanted), ...unset];
  const omitted = keepsOmitted
    ? settingNamesOf(topics).filter((name) => !named.includes(name))
    : [];
  const base = { ...publicSettingsOf(asked), topics, paused: current.paused };
  const settingsWith = (names: readonly string[]): QueueSettings =>
    settingsOf(withValues(base, names, current), known);
  const unkept = settingsWith([]);
  return {
    settings: settingsWith([...kept, ...omitted, ...left.map(priorityName)]),
    filter: omitted.includes('filter') ? undefined : asked.filter,
    overruled: namedIn(wanted).filter(
      (name) => kept.includes(name) && !isDeepStrictEqual(settingsWith([name]), unkept),
    ),
  };
}

/** The settings that a request gives their defaults. */
function unsetIn(
  { name, unset }: Pick<AlterQueueRequest, 'name' | 'unset'>,
  topics: readonly string[],
): string[] {
  const names = unset.flatMap((each) => (each === 'priorities' ? topics.map(priorityName) : each));
  const all = settingNamesOf(topics);
  const unknown = names.find((each) => !all.includes(each));
  if (unknown === undefined) return names;
  const detail = `queue "${name}" has no setting ${JSON.stringify(unknown.slice(0, 300))}; it has ${Object.keys(FIELDS).join(', ')}, priorities, and priorities.TOPIC for each of its topics`;
  throw new ApiError(Errors.INVALID_CONFIG, detail);
}

/** The settings after an `alterQueue` that leaves the queue with these topics. */
export function alteredSettings(
  request: AlterQueueRequest,
  known: QueueImage,
  topics: readonly string[],
): QueueSettings {
  const { firstBackoffMs, maxBackoffMs } = request;
  const unset = unsetIn(request, [...known.topics, ...topics]);
  checkPriorities({ ...request, topics });
  const current = publicSettingsOf(known);
  const priorities = current.priorities.filter(({ topic }) => topics.includes(topic));
  const { paused = current.paused } = request;
  const base = withValues({ ...current, topics, priorities, paused }, unset, {});
  const named = namedIn(request);
  const wanted = withValues(base, named, {
    ...request,
    firstBackoffMs: firstBackoffMs ?? base.firstBackoffMs,
    maxBackoffMs: maxBackoffMs ?? base.maxBackoffMs,
  });
  return {
    ...settingsOf(wanted, known),
    hasFixedTopics: known.hasFixedTopics,
    altered: [...(known.altered ?? []).filter((each) => !unset.includes(each)), ...named],
  };
}

function settingsOf(wanted: Wanted, known: QueueImage | undefined): QueueSettings {
  const { name, attempts = 5, lockMs = 30_000, holdRetention = true, perKey } = wanted;
  const within = withinOf(name);
  // The default of one back-off gives way to a value of the other.
  const { firstBackoffMs = Math.min(1_000, wanted.maxBackoffMs ?? MAX_DELAY_MS) } = wanted;
  const { maxBackoffMs = Math.max(600_000, firstBackoffMs) } = wanted;
  checkPriorities(wanted);
  const { burst, ...limits } = limitsOf(name, wanted, '');
  const hadPerKey = known?.controls?.perKey ?? known?.controls?.hadPerKey;
  return {
    name,
    topics: [...new Set(wanted.topics)].sort(),
    attempts: within('the attempts', attempts, 1, 1_000_000),
    firstBackoffMs: within('the first back-off in ms', firstBackoffMs, 0, MAX_DELAY_MS),
    maxBackoffMs: within('the longest back-off in ms', maxBackoffMs, firstBackoffMs, MAX_DELAY_MS),
    lockMs: within('the lock in ms', lockMs, 1_000, 3_600_000),
    // Another topic would hide the dead letters that there are.
    deadLetters: wanted.deadLetters || known?.deadLetters || deadLettersOf(name),
    holdRetention,
    ordersKeys: wanted.ordersKeys ?? false,
    hasFixedTopics: true,
    filter: filterOf(wanted),
    controls: {
      isPaused: wanted.paused ?? false,
      ...limits,
      ...(burst > 1 && { burst }),
      ...(perKey && { perKey: limitsOf(name, perKey, ' per key') }),
      ...(hadPerKey && !perKey && !wanted.ordersKeys && { hadPerKey: true }),
      priorities: wanted.priorities
        .filter(({ priority }) => priority > 0)
        .map(({ topic, priority }) => ({ topic, priority }))
        .sort((a, b) => (a.topic < b.topic ? -1 : 1)),
    },
  };
}

function limitsOf(queue: string, { rate, concurrency }: PublicLimits, scope: string): KeyLimits {
  const upTo = (what: string, value: number, max: number): number =>
    withinOf(queue)(what + scope, value, 1, max);
  return {
    rateJobs: rate === undefined ? 0 : upTo('the jobs of the rate', rate.jobs, 1e9),
    ratePerMs: upTo('the ms of the rate', rate?.perMs ?? NO_CONTROLS.ratePerMs, DAY_MS),
    burst: upTo('the burst of the rate', rate?.burst ?? 1, 1e6),
    concurrency: concurrency === undefined ? 0 : upTo('the concurrency', concurrency, 1e6),
  };
}

const withinOf =
  (queue: string) =>
  (what: string, value: number, min: number, max: number): number => {
    if (value >= min && value <= max) return value;
    const detail = `${what} of queue "${queue}" must be from ${min} to ${max}, not ${value}`;
    throw new ApiError(Errors.INVALID_CONFIG, detail);
  };

export function checkTopicCount(queue: string, topics: readonly string[]): void {
  withinOf(queue)('the number of topics', new Set(topics).size, 1, MAX_TOPICS);
}

function checkPriorities({ name, topics, priorities }: Wanted): void {
  const unnamed = new Set(topics);
  for (const { topic, priority } of priorities) {
    const shown = JSON.stringify(topic.slice(0, 300));
    if (!unnamed.delete(topic)) {
      const detail = `queue "${name}" cannot give topic ${shown} a priority; each of its topics may have one: ${topics.join(', ')}`;
      throw new ApiError(Errors.INVALID_CONFIG, detail);
    }
    withinOf(name)(`the priority of topic ${shown}`, priority, 0, MAX_PRIORITY);
  }
}

function filterOf({ name, filter }: Wanted): QueueFilter {
  const { keys = [], headers = [] } = filter ?? {};
  const fault = faultOf({ keys, headers });
  if (fault) throw new ApiError(Errors.INVALID_CONFIG, `the filter of queue "${name}" ${fault}`);
  return { keys, headers: headers.map(({ name, values }) => ({ name, values })) };
}

/** Why no queue can have this filter; empty if one can. */
export function faultOf({ keys, headers }: QueueFilter): string {
  const names = headers.map((header) => header.name);
  const texts = [...keys, ...headers.flatMap(({ values }) => values)];
  if (texts.length > MAX_FILTER_TEXTS)
    return `has ${texts.length} patterns and values; at most ${MAX_FILTER_TEXTS} are possible`;
  if (headers.some(({ values }) => values.length === 0) || new Set(names).size < names.length)
    return 'must name each header once, with at least one value';
  if (keys.join('').split('*').length - 1 > MAX_FILTER_STARS)
    return `must have at most ${MAX_FILTER_STARS} stars in its key patterns`;
  const fits = (text: string): boolean =>
    text.isWellFormed() && Buffer.byteLength(text) <= MAX_FILTER_TEXT_BYTES;
  if (![...names, ...texts].every(fits))
    return `must have texts of at most ${MAX_FILTER_TEXT_BYTES} bytes of UTF-8`;
  return '';
}

/** @throws ApiError INVALID_REQUEST */
export function checkQueueName(name: string): void {
  if (/^[\w.-]{1,200}$/.test(name)) return;
  const detail = `queue name ${JSON.stringify(name.slice(0, 300))} must have 1 to 200 characters of a-z, A-Z, 0-9, ".", "_" and "-"`;
  throw new ApiError(Errors.INVALID_REQUEST, detail);
}
