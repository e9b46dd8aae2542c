import type {
  AlterQueueRequest,
  CreateQueueRequest,
  KeyLimits,
  Queue,
  QueueFilter,
} from '../../base/rpc/generated/varve/v1/admin.ts';
import type {
  JobFilter,
  QueueChanges,
  QueueRate,
  QueueSettings,
  QueueSpec,
} from '../api/admin-queues.ts';
import { argumentError } from '../errors.ts';
import { oneOf, onlyKnown, text, topicName, wholeNumber } from '../options.ts';

const settingNames = {
  order: true,
  filter: true,
  attempts: true,
  backoff: true,
  deadLetters: true,
  lockMs: true,
  holdRetention: true,
  rate: true,
  concurrency: true,
  perKey: true,
  priorities: true,
};
const specNames = { topics: true, from: true, force: true, ...settingNames, paused: true };
const changeNames = {
  addTopics: true,
  from: true,
  removeTopics: true,
  dropJobs: true,
  ...settingNames,
  paused: true,
};
const INT32_MAX = 2 ** 31 - 1;

type Unplaced<Request> = Omit<Request, 'starts' | 'validateOnly'>;

export function requestOf(name: string, spec: QueueSpec): Unplaced<CreateQueueRequest> {
  onlyKnown('a new queue', spec, specNames);
  const { topics, rate, concurrency } = spec;
  if (!Array.isArray(topics)) throw argumentError('a queue needs `topics`, a list of names');
  const fields = fieldsOf({
    ...spec,
    rate: rate ?? undefined,
    perKey: spec.perKey ?? undefined,
    concurrency: concurrency ?? undefined,
  });
  return {
    ...fields,
    name: text('the name of a queue', name),
    topics: topics.map(topicName),
    unset: (['rate', 'concurrency', 'perKey'] as const).filter((name) => spec[name] === null),
    backlogs: [],
    deadLetters: fields.deadLetters ?? '',
    paused: fields.paused ?? false,
    force: flag('force', spec.force) ?? false,
    fromEarliest: spec.from === 'earliest',
  };
}

export function alterRequestOf(name: string, changes: QueueChanges): Unplaced<AlterQueueRequest> {
  onlyKnown('the changes of a queue', changes, changeNames);
  const { addTopics = [], removeTopics = [], dropJobs, from } = changes;
  if (!Array.isArray(addTopics) || !Array.isArray(removeTopics))
    throw argumentError('`addTopics` and `removeTopics` must be lists of names');
  if (from !== undefined && addTopics.length === 0)
    throw argumentError('`from` counts only for `addTopics`; `resetQueue` moves a queue');
  if (dropJobs && removeTopics.length === 0)
    throw argumentError('`dropJobs` counts only for `removeTopics`');
  const [values, unset] = splitNulls(changes, (name) => name in settingNames);
  const [priorities, unranked] = splitNulls(plainPriorities(changes.priorities ?? {}), () => true);
  return {
    ...fieldsOf({ ...values, priorities } as Settings),
    name: text('the name of a queue', name),
    unset: [...unset, ...unranked.map((topic) => `priorities.${topic}`)],
    backlogs: [],
    addTopics: addTopics.map(topicName),
    removeTopics: removeTopics.map(topicName),
    fromEarliest: from === 'earliest',
    dropJobs: flag('dropJobs', dropJobs) ?? false,
  };
}

/** An object without the nulls that it may have, and their names. */
function splitNulls(given: object, mayBeNull: (name: string) => boolean): [object, string[]] {
  const { nulls = [], values = [] } = Object.groupBy(Object.entries(given), ([name, value]) =>
    value === null && mayBeNull(name) ? 'nulls' : 'values',
  );
  return [Object.fromEntries(values), nulls.map(([name]) => name)];
}

type Settings = {
  readonly [name in keyof typeof settingNames | 'paused']?:
    | NonNullable<QueueSpec[name]>
    | undefined;
};

/** The fields that both requests have. The controller checks the ranges. */
function fieldsOf(settings: Settings) {
  const { order, filter, backoff = {}, deadLetters, perKey, priorities = {} } = settings;
  onlyKnown('`backoff`', backoff, { firstMs: true, maxMs: true });
  if (perKey !== undefined)
    onlyKnown('`perKey`', plain('perKey', perKey, '{ concurrency: 3 }'), {
      concurrency: true,
      rate: true,
    });
  return {
    ordersKeys: order === undefined ? undefined : oneOf('order', order, ['key', 'none']) === 'key',
    filter: filter === undefined ? undefined : filterOf(filter),
    attempts: number('attempts', settings.attempts, INT32_MAX),
    firstBackoffMs: number('backoff.firstMs', backoff.firstMs),
    maxBackoffMs: number('backoff.maxMs', backoff.maxMs),
    lockMs: number('lockMs', settings.lockMs),
    deadLetters: deadLetters === undefined ? undefined : topicName(deadLetters),
    holdRetention: flag('holdRetention', settings.holdRetention),
    paused: flag('paused', settings.paused),
    ...limitsOf('', settings.rate, settings.concurrency),
    perKey:
      perKey && limitsOf('perKey.', perKey.rate ?? undefined, perKey.concurrency ?? undefined),
    priorities: Object.entries(plainPriorities(priorities)).map(([topic, priority]) => ({
      topic,
      priority: wholeNumber(`priorities.${topic}`, priority, { min: 0, max: 100 }),
    })),
  };
}

const number = (what: string, value: number | undefined, max = Number.MAX_SAFE_INTEGER) =>
  value === undefined ? undefined : wholeNumber(what, value, { min: 0, max });

function limitsOf(prefix: string, rate?: QueueRate, concurrency?: number): KeyLimits {
  const name = `${prefix}rate`;
  if (rate !== undefined)
    onlyKnown(`\`${name}\``, plain(name, rate, '{ jobs: 100, perMs: 1000 }'), {
      jobs: true,
      perMs: true,
      burst: true,
    });
  return {
    rate: rate && {
      jobs: wholeNumber(`${name}.jobs`, rate.jobs, { min: 1, max: INT32_MAX }),
      perMs: number(`${name}.perMs`, rate.perMs, INT32_MAX),
      burst: number(`${name}.burst`, rate.burst, INT32_MAX),
    },
    concurrency: number(`${prefix}concurrency`, concurrency, INT32_MAX),
  };
}

function flag(what: string, value: boolean | undefined): boolean | undefined {
  if (value === undefined || typeof value === 'boolean') return value;
  throw argumentError(`${what} must be true or false, not ${JSON.stringify(value)}`);
}

/** A function, a Map or a RegExp has no options, and would pass for an empty object. */
function plain<T extends object>(what: string, given: T, example: string): T {
  if (Object.prototype.toString.call(given) === '[object Object]') return given;
  throw argumentError(`${what} must be an object such as ${example}`);
}

const plainPriorities = <T extends object>(given: T): T =>
  plain('priorities', given, '{ urgent: 2, mail: 1 }');

export function filterOf(filter: JobFilter): QueueFilter {
  onlyKnown('`filter`', plain('filter', filter, "{ key: 'eu.*' }"), { key: true, headers: true });
  const { key, headers = {} } = filter;
  return {
    keys: key === undefined ? [] : textsOf('filter.key', key, ', in which * stands for any text'),
    headers: Object.entries(plain('filter.headers', headers, "{ kind: 'welcome' }")).map(
      ([name, values]) => ({ name, values: textsOf(`filter.headers.${name}`, values) }),
    ),
  };
}

export function jobFilterOf(filter: QueueFilter | undefined): QueueSettings['filter'] {
  const { keys = [], headers = [] } = filter ?? {};
  const byName = Object.fromEntries(headers.map(({ name, values }) => [name, values]));
  return {
    ...(keys.length > 0 && { key: keys }),
    ...(headers.length > 0 && { headers: byName }),
  };
}

function textsOf(what: string, given: string | readonly string[], hint = ''): string[] {
  const texts = [given].flat();
  if (texts.length > 0 && texts.every((each) => typeof each === 'string' && each.isWellFormed()))
    return texts;
  throw argumentError(`${what} must be a text or a list of at least one text${hint}`);
}

type QueueStatus = 'altered' | 'redriveTopic' | 'leaderIds' | 'unheldTopics' | 'hasSettledLetters';

const limitsIn = ({ rate, concurrency }: KeyLimits): NonNullable<QueueSettings['perKey']> => ({
  rate: rate
    ? { jobs: rate.jobs, perMs: rate.perMs!, ...(rate.burst && { burst: rate.burst }) }
    : null,
  concurrency: concurrency ?? null,
});

export function settingsOf(queue: Omit<Queue, QueueStatus>): QueueSettings {
  return {
    name: queue.name,
    topics: queue.topics,
    order: queue.ordersKeys ? 'key' : 'none',
    filter: jobFilterOf(queue.filter),
    attempts: queue.attempts,
    backoff: { firstMs: queue.firstBackoffMs, maxMs: queue.maxBackoffMs },
    deadLetters: queue.deadLetters,
    lockMs: queue.lockMs,
    holdRetention: queue.holdRetention,
    ...limitsIn(queue),
    ...(queue.perKey && { perKey: limitsIn(queue.perKey) }),
    priorities: Object.fromEntries(
      queue.priorities.map(({ topic, priority }) => [topic, priority]),
    ),
    paused: queue.paused,
  };
}
