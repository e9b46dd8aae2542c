import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { jobMethods as methods } from '../../base/rpc/api/services.ts';
import type * as wire from '../../base/rpc/generated/varve/v1/job.ts';
import type { Method } from '../../base/rpc/method.ts';
import type { Admin } from '../api/admin.ts';
import type { JobMethods, JobState, SteeredJobs, UnfinishedJob } from '../api/admin-jobs.ts';
import type { QueueDescription } from '../api/admin-queues.ts';
import type { TopicDescription } from '../api/admin-topics.ts';
import type { CallOptions, Outcome } from '../api/calls.ts';
import { ATTEMPT_TIMEOUT_MS } from '../cluster/broker-channels.ts';
import { partsOf } from '../cluster/leader-calls.ts';
import { argumentError, VarveError } from '../errors.ts';
import { handedBytes, handedHeaders } from '../handed-bytes.ts';
import { onlyKnown, text, wholeNumber } from '../options.ts';
import { Retry } from '../retry.ts';
import type { AdminCalls } from './admin-calls.ts';
import type { QueueAdmin } from './queue-admin.ts';

const STATES = {
  waiting: 'JOB_STATE_WAITING',
  running: 'JOB_STATE_RUNNING',
  retrying: 'JOB_STATE_RETRYING',
} as const;
const PAGE_BYTES = 1024 * 1024;

interface Place extends TopicPartition {
  readonly offset: number;
}

export function jobMethods(calls: AdminCalls, admin: Admin, queues: QueueAdmin): JobMethods {
  async function atLeader<Request extends { readonly place?: wire.JobPartition | undefined }, Out>(
    method: Method<Request, Out>,
    request: Request,
    { timeoutMs = calls.timeoutMs, signal }: CallOptions,
  ): Promise<Out> {
    const { topic, partition } = request.place!;
    for (const retry = new Retry(calls.env, { timeoutMs, signal }); ; await retry.pause()) {
      const limits = {
        timeoutMs: Math.min(retry.leftMs, ATTEMPT_TIMEOUT_MS),
        ...(signal && { signal }),
      };
      try {
        const { leaderId = -1 } =
          (await admin.describeTopic(topic, limits)).partitions[partition] ?? {};
        // Any broker can tell why a partition has no leader.
        return calls.channels.channelOf(leaderId) === undefined
          ? await calls.channels.callAny(method, request, limits)
          : await calls.channels.callNode(leaderId, method, request, limits);
      } catch (error) {
        if (!VarveError.is(error) || !error.retriable || retry.isLast) throw error;
        if (retry.staysUnknown(error.code === 'UNKNOWN_TOPIC_OR_PARTITION')) throw error;
      }
    }
  }

  async function steer(
    name: string,
    ids: readonly string[] | undefined,
    ask: (place: wire.JobPartition, offsets: readonly number[]) => Promise<wire.DropJobsResponse>,
    options: CallOptions,
  ): Promise<SteeredJobs> {
    const places = [...new Set(ids)].map((id) => placeOf(id, 'the id of a job'));
    const { topics, redriveTopic } = await queues.find(name, options);
    const partitions = partitionsOf(await admin.describeTopics([...topics, redriveTopic], options));
    const chosen = Map.groupBy(places, partitionName);
    const known = new Set(partitions.map(partitionName));
    const foreign = places.find((place) => !known.has(partitionName(place)));
    if (foreign !== undefined)
      throw argumentError(
        `queue ${name} does not read ${partitionName(foreign)}, so it has no job ${idOf(foreign)}`,
      );
    if (ids === undefined) {
      // A partition that waits for memory gets it only when the jobs of the others have run.
      const { description } = await queues.scan(name, options);
      const unloaded = description.partitions.filter(({ startOffset }) => startOffset < 0);
      const last = new Set(unloaded.map(partitionName));
      partitions.sort((a, b) => +last.has(partitionName(a)) - +last.has(partitionName(b)));
    }
    const steered = { count: 0, skipped: [] as SteeredJobs['skipped'][number][] };
    for (const each of partitions) {
      const offsets = (chosen.get(partitionName(each)) ?? []).map(({ offset }) => offset);
      for (const some of ids === undefined ? [[]] : partsOf(offsets)) {
        const { count, skipped } = await ask({ queue: name, ...each }, some);
        steered.count += count;
        for (const { offset, reason } of skipped)
          steered.skipped.push({ id: idOf({ ...each, offset }), reason });
      }
    }
    return steered;
  }

  return {
    async listJobs(name, options = {}) {
      calls.check('listJobs', options, 'state', 'limit', 'cursor');
      const { state, limit = 100, cursor, ...call } = options;
      wholeNumber('limit', limit, { min: 1, max: 1_000 });
      if (state !== undefined && !Object.hasOwn(STATES, state))
        throw argumentError(
          `\`state\` must be waiting, running or retrying, not ${state}; \`listDeadLetters\` has the dead ones`,
        );
      const from = cursor === undefined ? undefined : placeOf(cursor, '`cursor`');
      const { description, jobTopics } = await queues.scan(name, call);
      const empty = emptyPartitions(description, state);
      const jobs: UnfinishedJob[] = [];
      let bytes = 0;
      for (const each of partitionsOf(jobTopics)) {
        const order = from === undefined ? 1 : compare(each, from);
        if (order < 0 || empty.has(partitionName(each))) continue;
        if (jobs.length === limit || bytes >= PAGE_BYTES)
          return { jobs, cursor: idOf({ ...each, offset: 0 }) };
        const request = {
          place: { queue: name, ...each },
          state: state === undefined ? ('JOB_STATE_UNSPECIFIED' as const) : STATES[state],
          fromOffset: order === 0 ? from!.offset : 0,
          limit: limit - jobs.length,
        };
        const page = await atLeader(methods.listJobs, request, call);
        jobs.push(...page.jobs.map((job) => jobOf(each, job)));
        for (const { value } of page.jobs) bytes += value?.length ?? 0;
        if (page.nextOffset !== undefined)
          return { jobs, cursor: idOf({ ...each, offset: page.nextOffset }) };
      }
      return { jobs, cursor: undefined };
    },

    async retryJobs(name, choice, options = {}) {
      calls.check('retryJobs', options);
      const ids = idsOf(choice, true);
      const all = ids === undefined;
      return await steer(
        name,
        ids,
        (place, offsets) => atLeader(methods.retryJobs, { place, offsets, all }, options),
        options,
      );
    },

    async dropJobs(name, choice, options = {}) {
      calls.check('dropJobs', options);
      return await steer(
        name,
        idsOf(choice, false),
        (place, offsets) => atLeader(methods.dropJobs, { place, offsets }, options),
        options,
      );
    },

    async listWorkers(name, options = {}) {
      calls.check('listWorkers', options);
      const { leaderIds } = await queues.find(name, options);
      const limits = { timeoutMs: options.timeoutMs ?? ATTEMPT_TIMEOUT_MS, signal: options.signal };
      const outcomes = await Promise.allSettled(
        leaderIds.map((id) =>
          calls.channels.callNode(id, methods.listWorkers, { queue: name }, limits),
        ),
      );
      // Each worker is at every broker, so one that is away only takes its jobs out of the count.
      const responses = outcomes.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
      if (responses.length === 0 && outcomes[0]?.status === 'rejected') throw outcomes[0].reason;
      const streams = responses
        .flatMap(({ workers }) => workers)
        .sort((a, b) => a.sinceMs - b.sinceMs);
      return Array.from(
        Map.groupBy(streams, ({ workerId }) => workerId),
        ([id, own]) => {
          const { clientId, principal, host, sinceMs } = own[0]!;
          const running = own.reduce((sum, each) => sum + each.running, 0);
          return { id, clientId, principal, host, sinceMs, running };
        },
      );
    },
  };
}

/** In the order of the pages. A topic that was deleted has no jobs. */
function partitionsOf(topics: readonly Outcome<TopicDescription>[]): TopicPartition[] {
  const all = topics.flatMap(({ name, partitions, error }) => {
    if (error !== undefined && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error;
    return partitions.map(({ partition }) => ({ topic: name, partition }));
  });
  return all.sort(compare);
}

/** The names of the partitions without such jobs. A page needs no call for those. */
function emptyPartitions({ partitions }: QueueDescription, state?: JobState): Set<string> {
  const empty = partitions.filter(({ waiting, running, retrying, dying, startOffset }) => {
    const counts = { waiting, running, retrying: retrying + dying };
    return startOffset >= 0 && (state ? counts[state] : waiting + running + retrying + dying) === 0;
  });
  return new Set(empty.map(partitionName));
}

/** Undefined for all. */
function idsOf(choice: object, allowsAll: boolean): readonly string[] | undefined {
  const advice = `give \`{ ids }\` with a list of ids from \`listJobs\`${allowsAll ? ', or `{ all: true }`' : '; `resetQueue` skips all jobs'}`;
  if (typeof choice !== 'object' || choice === null || Array.isArray(choice))
    throw argumentError(advice);
  onlyKnown('the choice of jobs', choice, { ids: true, all: true });
  const { ids, all }: { readonly ids?: unknown; readonly all?: unknown } = choice;
  if (Array.isArray(ids) && all === undefined) return ids;
  if (allowsAll && all === true && ids === undefined) return undefined;
  throw argumentError(advice);
}

const idOf = ({ topic, partition, offset }: Place): string => `${topic}/${partition}/${offset}`;

function placeOf(id: string, what: string): Place {
  const [, topic, partition, offset] =
    /^([^/]+)\/(\d{1,9})\/(\d{1,15})$/.exec(text(what, id)) ?? [];
  if (topic === undefined)
    throw argumentError(
      `${what} must come from \`listJobs\`, and look like mail/0/17, not ${JSON.stringify(id.slice(0, 300))}`,
    );
  return { topic, partition: Number(partition), offset: Number(offset) };
}

const compare = (a: TopicPartition, b: TopicPartition): number =>
  a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1;

const jobOf = (source: TopicPartition, job: wire.UnfinishedJob): UnfinishedJob => ({
  id: idOf({ ...source, offset: job.sourceOffset }),
  state: job.state.slice('JOB_STATE_'.length).toLowerCase() as JobState,
  topic: job.topic,
  partition: job.partition,
  offset: job.offset,
  timestampMs: job.timestampMs,
  key: handedBytes(job.key),
  value: handedBytes(job.value),
  headers: handedHeaders(job.headers),
  failures: job.failures,
  lastError: job.lastError || null,
  ...(job.stack && { stack: job.stack }),
  dueMs: job.dueMs ?? null,
  workerId: job.workerId || null,
  isBlocked: job.blocked,
});
