import { BRIEFLY } from '../../../client/admin/briefly.ts';
import { filterOf } from '../../../client/admin/queue-spec.ts';
import type { ScheduleListing } from '../../../client/api/admin-schedules.ts';
import type { ConsumerRecord } from '../../../client/api/records.ts';
import { headerText } from '../../../client/consumer/record-headers.ts';
import { errorText } from '../../../client/error-text.ts';
import { VarveError } from '../../../client/errors.ts';
import { ERASE_HEADER } from '../../../core/records/erase-marker.ts';
import { ID_HEADER } from '../../../core/records/tick-headers.ts';
import { matcherOf } from '../../../features/queues/rules/job-filter.ts';
import { ruleText } from '../../operations/schedules.ts';
import type { Message, MessageQuery, QueueActivity, QueueSchedule, RecentJob } from '../api.ts';
import { type Reading, readMessages } from '../records/messages.ts';
import { jobStates } from './job-states.ts';
import { previousTickMs } from './previous-tick.ts';

const MAX_TOPICS = 10;
const MAX_JOBS = 20;
const MAX_SCHEDULES = 20;
const SEARCH_MS = 200;
/** After this long no further search begins. */
const BUDGET_MS = 5_000;

const isMarker = ({ value, headers }: ConsumerRecord): boolean =>
  value === null && headers.some(({ key }) => key === ERASE_HEADER);

type Found = Message & { readonly topic: string };

/**
 * The schedules that feed a queue, and its newest jobs. A queue stores nothing about finished jobs,
 * so this reads its topics, with the rights of the visitor.
 */
export async function queueActivity(name: string, reading: Reading): Promise<QueueActivity> {
  const admin = reading.client.admin();
  const { signal, env } = reading;
  const queue = await admin.describeQueue(name, { signal });
  const filter = filterOf(queue.filter);
  const [isJob, hasKey] = [matcherOf(filter), matcherOf({ ...filter, headers: [] })];
  const deadlineMs = env.clock.monotonicMs() + BUDGET_MS;
  const warnings = new Set<string>();
  const jobs: Found[] = [];
  const schedules: (Omit<QueueSchedule, 'last'> & { last: Found | undefined })[] = [];

  async function search(
    query: MessageQuery,
    limit: number,
    matches: (record: ConsumerRecord) => boolean,
  ) {
    const { topic } = query;
    const since = Object.fromEntries(
      queue.partitions
        .filter((each) => each.topic === topic)
        .map((each) => [each.partition, each.firstOffset ?? 0]),
    );
    const page = await readMessages({ ...query, since }, reading, {
      limit,
      matches,
      budgetMs: SEARCH_MS,
    });
    for (const warning of page.warnings) warnings.add(`${topic}: ${warning}`);
    const found = page.messages.map((message): Found => ({ ...message, topic }));
    return { found, isCut: found.length < limit && page.remaining > 0 };
  }

  async function addJobs(topic: string): Promise<void> {
    const { found, isCut } = await search(
      { topic, order: 'newest' },
      MAX_JOBS,
      (record) => isJob?.(record, isMarker(record)) ?? true,
    );
    if (isCut) warnings.add(`Only the newest records of ${topic} were searched for jobs.`);
    jobs.push(...found);
  }

  async function addSchedule(topic: string, schedule: ScheduleListing): Promise<void> {
    const { id, partition, dueMs, repeat } = schedule;
    const filteredOut = new Set<number>();
    const isTick = (record: ConsumerRecord): boolean => {
      if (headerText(record, ID_HEADER) !== id) return false;
      if (isJob?.(record) === false) filteredOut.add(record.offset);
      return true;
    };
    let ticks = await search({ topic, partition, order: 'newest' }, 1, isTick);
    // In a busy topic, last night's tick is far from the end.
    const timestampMs = ticks.isCut ? previousTickMs(repeat!, dueMs) : undefined;
    if (timestampMs !== undefined)
      ticks = await search({ topic, partition, order: 'oldest', from: { timestampMs } }, 1, isTick);
    const [last] = ticks.found;
    if (last === undefined || !filteredOut.has(last.offset))
      schedules.push({ id, topic, rule: ruleText(repeat!), dueMs, last });
  }

  async function addSchedules(topic: string): Promise<void> {
    const page = await admin.listSchedules(topic, { ...BRIEFLY, signal });
    // A listing has no headers, and only the start of a long key. The last tick tells the rest.
    const own = page.schedules.filter(
      ({ repeat, key, keyBytes }) =>
        repeat && ((key?.length ?? 0) < keyBytes || hasKey?.({ key, headers: [] }) !== false),
    );
    const shown = own.slice(0, MAX_SCHEDULES - schedules.length);
    const isPageFull =
      page.cursor !== undefined &&
      page.schedules.length > MAX_SCHEDULES &&
      page.schedules.at(-1)!.repeat;
    if (shown.length < own.length || isPageFull)
      warnings.add(`There are more schedules. The page of topic ${topic} lists them.`);
    for (const each of shown)
      await attempt(`Schedules of ${topic}`, () => addSchedule(topic, each));
  }

  /** A missing right or leader costs the view only that part. */
  async function attempt(what: string, read: () => Promise<void>): Promise<void> {
    try {
      if (env.clock.monotonicMs() < deadlineMs) await read();
      else warnings.add(`${what} are missing, as the search took too long.`);
    } catch (error) {
      if (!VarveError.is(error)) throw error;
      warnings.add(`${what} are missing: ${errorText(error)}`);
    }
  }

  if (queue.topics.length > MAX_TOPICS)
    warnings.add(`Only the first ${MAX_TOPICS} topics were searched.`);
  const topics = queue.topics.slice(0, MAX_TOPICS);
  for (const topic of topics) await attempt(`Jobs of ${topic}`, () => addJobs(topic));
  for (const topic of topics) await attempt(`Schedules of ${topic}`, () => addSchedules(topic));
  const newest = jobs.sort((a, b) => b.timestampMs - a.timestampMs).slice(0, MAX_JOBS);
  const all = [...newest, ...schedules.flatMap(({ last }) => last ?? [])];
  const stateOf = await jobStates(name, all, reading, warnings);
  const rowOf = (job: Found): RecentJob => {
    const { topic, partition, offset, timestampMs, key, value } = job;
    return { topic, partition, offset, timestampMs, key, value, ...stateOf(job) };
  };
  return {
    schedules: schedules.map((each) => ({ ...each, last: each.last ? rowOf(each.last) : null })),
    jobs: newest.map(rowOf),
    warnings: [...warnings],
  };
}
