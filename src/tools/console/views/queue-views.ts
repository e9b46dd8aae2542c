import type { Admin } from '../../../client/api/admin.ts';
import type { JobState, UnfinishedJob } from '../../../client/api/admin-jobs.ts';
import { placeOfDeadLetter } from '../../../features/queues/rules/dead-letter-ids.ts';
import type { DeadLetterRow, JobRow, Paged, QueueRow } from '../api.ts';
import type { Session } from '../login/session.ts';
import type { Reading } from '../records/messages.ts';
import { EXCERPT, payloadOf } from '../records/record-view.ts';
import { Refusal } from '../refusal.ts';

const PAGE_ROWS = 50;
/** A read holds one of few slots, so it gives up on a leader that is away. */
const READ_MS = 10_000;

export async function queuesView({
  polling: admin,
  monitor,
  sampled,
}: Session): Promise<QueueRow[]> {
  const [queues] = await Promise.all([admin.listQueues(), sampled]);
  return queues.map(({ name, topics, paused }) => ({
    name,
    topics,
    paused,
    waiting: null,
    running: null,
    retrying: null,
    dead: null,
    isHeldUp: false,
    ...monitor.queues.of(name),
  }));
}

export async function jobsView(
  admin: Admin,
  queue: string,
  options: { state: JobState; cursor?: string | undefined; signal: AbortSignal },
): Promise<Paged<JobRow>> {
  const page = await admin.listJobs(queue, { ...options, limit: PAGE_ROWS, timeoutMs: READ_MS });
  const rows = page.jobs.map(({ headers: _, ...job }) => ({ ...job, ...excerptsOf(job) }));
  return { rows, cursor: page.cursor ?? null };
}

export async function findJob(admin: Admin, queue: string, id: string): Promise<UnfinishedJob> {
  // A cursor is the id of the first job that its page may have.
  const { jobs } = await admin.listJobs(queue, { cursor: id, limit: 1, timeoutMs: READ_MS });
  if (jobs[0]?.id === id) return jobs[0];
  throw new Refusal(404, `queue ${queue} has no unfinished job ${id}; it may have ended just now`);
}

export async function deadLettersView(
  queue: string,
  cursor: string | undefined,
  reading: Reading,
): Promise<Paged<DeadLetterRow>> {
  const options = { cursor, limit: PAGE_ROWS, signal: reading.signal, timeoutMs: READ_MS };
  const page = await reading.client.admin().listDeadLetters(queue, options);
  const rows = page.letters.map(({ headers: _, timestampMs: __, ...deadLetter }) => ({
    ...deadLetter,
    ...excerptsOf(deadLetter),
    place: placeOfDeadLetter(deadLetter.id),
  }));
  return { rows, cursor: page.cursor ?? null };
}

const excerptsOf = ({ key, value }: Pick<UnfinishedJob, 'key' | 'value'>) => ({
  key: payloadOf(key, EXCERPT.bytes),
  value: payloadOf(value, EXCERPT.bytes),
});
