import { partitionName } from '../../../base/model/ids.ts';
import { boundedStack } from '../../../base/model/stack-trace.ts';
import type { Admin } from '../../../client/api/admin.ts';
import type { QueueDescription } from '../../../client/api/admin-queues.ts';
import { errorText } from '../../../client/error-text.ts';
import { VarveError } from '../../../client/errors.ts';
import { redriveTopicOf } from '../../../core/metadata/queues.ts';
import { DeadLetterHeader, STACK_HEADER } from '../../../core/records/dead-letter-headers.ts';
import { storableError } from '../../../features/queues/rules/dead-letters.ts';
import { jobPlaceOf, textOf } from '../../../features/queues/rules/origin.ts';
import type { RecentJob } from '../api.ts';
import { type Reading, readMessages } from '../records/messages.ts';

type Place = Pick<RecentJob, 'topic' | 'partition' | 'offset'>;
type Sent = Place & Pick<RecentJob, 'timestampMs'>;
type State = Pick<RecentJob, 'state' | 'error' | 'stack'>;

const BUDGET_MS = 5_000;
const SEARCH_MS = 1_000;
const MAX_LISTED = 1_000;
/** How far a producer's clock may be ahead of the broker that stamps a dead letter. */
const SKEW_MS = 86_400_000;
const UNKNOWN: State = { state: 'unknown', error: null };

const idOf = ({ topic, partition, offset }: Place): string => `${topic}/${partition}/${offset}`;

/**
 * Finds what has become of some jobs. It looks at unfinished jobs, dead letters and redriven jobs
 * in the order in which a job passes them, so it misses none that moves on meanwhile. A job counts
 * as finished only if all three are known to lack it.
 */
export async function jobStates(
  name: string,
  jobs: readonly Sent[],
  reading: Reading,
  warnings: Set<string>,
): Promise<(job: Place) => State> {
  const admin = reading.client.admin();
  const { signal, env } = reading;
  const deadlineMs = env.clock.monotonicMs() + BUDGET_MS;
  const states = new Map<string, State>();
  /** Notes a page of unfinished jobs. Returns the offset up to which their partition is known. */
  async function list(from: Place, limit: number): Promise<number> {
    const timeoutMs = Math.ceil(deadlineMs - env.clock.monotonicMs());
    if (timeoutMs <= 0) throw new VarveError('REQUEST_TIMED_OUT', 'the search took too long');
    const page = await admin.listJobs(name, { cursor: idOf(from), limit, signal, timeoutMs });
    for (const job of page.jobs)
      states.set(idOf(job), { state: job.state, error: job.lastError, stack: job.stack });
    const prefix = `${from.topic}/${from.partition}/`;
    return page.cursor?.startsWith(prefix) ? Number(page.cursor.slice(prefix.length)) : Infinity;
  }

  let isComplete = false;
  try {
    const queue = await admin.describeQueue(name, { signal });
    const knownTo = new Map(
      queue.partitions.map((each) => [partitionName(each), each.startOffset]),
    );
    for (const job of jobs.toSorted((a, b) => a.offset - b.offset)) {
      const end = knownTo.get(partitionName(job)) ?? -1;
      if (end < 0) {
        states.set(idOf(job), UNKNOWN);
        warnings.add(`No leader has loaded the jobs of ${partitionName(job)}.`);
      } else if (job.offset >= end) knownTo.set(partitionName(job), await list(job, jobs.length));
    }
    const ended = jobs.filter((job) => !states.has(idOf(job)));
    if (ended.length > 0) {
      const hasAllDead = await findDead(queue, ended, states, admin, reading);
      const redriven = { topic: redriveTopicOf(name), partition: 0, offset: 0 };
      isComplete = (await list(redriven, MAX_LISTED)) === Infinity && hasAllDead;
      if (!isComplete)
        warnings.add(
          'Not all dead letters and redriven jobs were searched, so some states are unknown.',
        );
    }
  } catch (error) {
    if (!VarveError.is(error)) throw error;
    warnings.add(`Some states are unknown: ${errorText(error)}`);
  }
  return (job) =>
    states.get(idOf(job)) ?? (isComplete ? { state: 'finished', error: null } : UNKNOWN);
}

/** Notes which of the jobs are dead letters. False if it may have missed some. */
async function findDead(
  queue: QueueDescription,
  jobs: readonly Sent[],
  states: Map<string, State>,
  admin: Admin,
  reading: Reading,
): Promise<boolean> {
  const { name, deadLetters: topic, settledLetters } = queue;
  const { signal, env } = reading;
  // Their topic still has some that were redriven or discarded, which only the list leaves out.
  if (settledLetters) {
    const page = await admin.listDeadLetters(name, {
      limit: MAX_LISTED,
      signal,
      timeoutMs: BUDGET_MS,
    });
    for (const each of page.letters)
      states.set(idOf(each), { state: 'dead', error: each.error, stack: each.stack });
    return page.cursor === undefined;
  }
  const wanted = new Set(jobs.map(idOf));
  const oldestMs = Math.min(env.clock.wallMs(), ...jobs.map((job) => job.timestampMs));
  const from = { timestampMs: Math.max(0, oldestMs - SKEW_MS) };
  const { remaining, warnings } = await readMessages({ topic, order: 'newest', from }, reading, {
    limit: wanted.size,
    budgetMs: SEARCH_MS,
    matches({ headers }) {
      const place = jobPlaceOf(headers);
      if (!place || textOf(headers, DeadLetterHeader.queue) !== name || !wanted.delete(idOf(place)))
        return false;
      const error = storableError(textOf(headers, DeadLetterHeader.error));
      states.set(idOf(place), {
        state: 'dead',
        error,
        stack: boundedStack(textOf(headers, STACK_HEADER)),
      });
      return true;
    },
  });
  return wanted.size === 0 || (remaining === 0 && warnings.length === 0);
}
