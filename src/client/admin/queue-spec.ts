import type { CreateQueueRequest, Queue, QueueFilter } from '../../rpc/generated/varve/v1/admin.ts';
import type { JobFilter, QueueSettings, QueueSpec } from '../api/admin-queues.ts';
import { argumentError } from '../errors.ts';
import { oneOf, onlyKnown, text, topicName, wholeNumber } from '../options.ts';

const specNames = {
  topics: true,
  from: true,
  order: true,
  filter: true,
  attempts: true,
  backoff: true,
  deadLetters: true,
  lockMs: true,
  holdRetention: true,
};

export function requestOf(
  name: string,
  spec: QueueSpec,
): Omit<CreateQueueRequest, 'starts' | 'validateOnly'> {
  onlyKnown('a new queue', spec, specNames);
  const { topics, order = 'none', filter = {}, backoff = {}, deadLetters, holdRetention } = spec;
  onlyKnown('`backoff`', backoff, { firstMs: true, maxMs: true });
  if (!Array.isArray(topics)) throw argumentError('a queue needs `topics`, a list of names');
  if (holdRetention !== undefined && typeof holdRetention !== 'boolean')
    throw argumentError(
      `holdRetention must be true or false, not ${JSON.stringify(holdRetention)}`,
    );
  const number = (what: string, value: number | undefined, max = Number.MAX_SAFE_INTEGER) =>
    value === undefined ? undefined : wholeNumber(what, value, { min: 0, max });
  return {
    name: text('the name of a queue', name),
    topics: topics.map(topicName),
    ordersKeys: oneOf('order', order, ['key', 'none']) === 'key',
    filter: filterOf(filter),
    attempts: number('attempts', spec.attempts, 2 ** 31 - 1),
    firstBackoffMs: number('backoff.firstMs', backoff.firstMs),
    maxBackoffMs: number('backoff.maxMs', backoff.maxMs),
    lockMs: number('lockMs', spec.lockMs),
    deadLetters: deadLetters === undefined ? '' : topicName(deadLetters),
    holdRetention,
  };
}

function filterOf(filter: JobFilter): QueueFilter {
  // A function, a Map or a RegExp has no options, and would pass for a filter that takes
  // everything.
  const plain = <T extends object>(what: string, given: T, example: string): T => {
    if (Object.prototype.toString.call(given) === '[object Object]') return given;
    throw argumentError(`${what} must be an object such as ${example}`);
  };
  onlyKnown('`filter`', plain('filter', filter, "{ key: 'eu.*' }"), { key: true, headers: true });
  const { key, headers = {} } = filter;
  return {
    keys: key === undefined ? [] : textsOf('filter.key', key, ', in which * stands for any text'),
    headers: Object.entries(plain('filter.headers', headers, "{ kind: 'welcome' }")).map(
      ([name, values]) => ({ name, values: textsOf(`filter.headers.${name}`, values) }),
    ),
  };
}

function textsOf(what: string, given: string | readonly string[], hint = ''): string[] {
  const texts = [given].flat();
  if (texts.length > 0 && texts.every((each) => typeof each === 'string' && each.isWellFormed()))
    return texts;
  throw argumentError(`${what} must be a text or a list of at least one text${hint}`);
}

export function settingsOf(queue: Queue): QueueSettings {
  const { keys = [], headers = [] } = queue.filter ?? {};
  const byName = Object.fromEntries(headers.map(({ name, values }) => [name, values]));
  return {
    name: queue.name,
    topics: queue.topics,
    order: queue.ordersKeys ? 'key' : 'none',
    filter: {
      ...(keys.length > 0 && { key: keys }),
      ...(headers.length > 0 && { headers: byName }),
    },
    attempts: queue.attempts,
    backoff: { firstMs: queue.firstBackoffMs, maxMs: queue.maxBackoffMs },
    deadLetters: queue.deadLetters,
    lockMs: queue.lockMs,
    holdRetention: queue.holdRetention,
  };
}
