import { ApiError, Errors } from '../../../base/model/errors.ts';
import type {
  JobState,
  ListJobsRequest,
  ListJobsResponse,
  UnfinishedJob,
} from '../../../base/rpc/generated/varve/v1/job.ts';
import { type Job, newJob } from '../rules/job-chunks.ts';
import { bytesOf, type Offer } from './job-records.ts';
import type { QueuePartition } from './queue-partition.ts';
import type { Worker } from './worker.ts';

const MAX_LIMIT = 1_000;
const PAGE_BYTES = 1024 * 1024;
/** A filter may pass over most records. */
const MAX_SCANNED_BYTES = 4 * 1024 * 1024;

interface Page {
  readonly offers: readonly Offer[];
  readonly nextOffset: number | undefined;
}

const stateOf = ({ isRunning, failures }: Job): JobState =>
  isRunning ? 'JOB_STATE_RUNNING' : failures > 0 ? 'JOB_STATE_RETRYING' : 'JOB_STATE_WAITING';

/** A page of the unfinished jobs of a partition. Rejects with `ApiError`. */
export async function listJobs(
  partition: QueuePartition,
  workers: Iterable<Worker>,
  { state, fromOffset, limit }: ListJobsRequest,
  nowMs: number,
): Promise<ListJobsResponse> {
  if (limit < 1 || limit > MAX_LIMIT || fromOffset < 0) {
    const detail = `a page has 1 to ${MAX_LIMIT} jobs from an offset of 0 or more, not ${limit} from ${fromOffset}`;
    throw new ApiError(Errors.INVALID_REQUEST, detail);
  }
  const isWanted = (each: JobState): boolean => state === 'JOB_STATE_UNSPECIFIED' || each === state;
  const holders = new Map<Job, string>();
  if (isWanted('JOB_STATE_RUNNING'))
    for (const worker of workers)
      for (const job of worker.heldJobs()) holders.set(job, worker.identity.workerId);
  const hasWaiting = isWanted('JOB_STATE_WAITING');
  if (hasWaiting) partition.demandBlocked();
  const { jobs, gate } = partition;
  const { nextOffset } = jobs;
  // The queue forgets a drop when it passes the record, which it may do during the reads below.
  const dropped = new Set(jobs.drops.keys());
  const blocked = hasWaiting ? blockedFrom(partition, fromOffset, limit) : new Set<number>();
  const known = jobs
    .jobsFrom(fromOffset)
    .filter((job) => isWanted(stateOf(job)))
    .take(limit + 1)
    // The jobs go on while their records are read.
    .map((job) => ({ ...job, workerId: holders.get(job) ?? '' }))
    .toArray();
  const chosen = [...known, ...Array.from(blocked, (offset) => newJob(offset, undefined))];
  for (const offset of jobs.throttle?.heldOffsets() ?? []) blocked.add(offset);
  let page: Page = { offers: [], nextOffset: undefined };
  if (chosen.length > 0) page = await readKnown(partition, chosen, limit);
  if (hasWaiting && page.nextOffset === undefined) {
    const from = Math.max(fromOffset, nextOffset);
    const unread = await readUnread(partition, from, limit - page.offers.length);
    page = { offers: [...page.offers, ...unread.offers], nextOffset: unread.nextOffset };
  }
  const { erased } = await gate.checkOffers(page.offers);
  const shown = page.offers.filter(
    ({ job }) => !erased.has(job.offset) && !dropped.has(job.offset) && !jobs.drops.has(job.offset),
  );
  return {
    jobs: shown.map((offer) => describe(offer, blocked.has(offer.job.offset), nowMs)),
    nextOffset: page.nextOffset,
  };
}

/** The lowest offsets of blocked records, and one more if there is one. */
function blockedFrom({ jobs }: QueuePartition, from: number, limit: number): Set<number> {
  const offsets: number[] = [];
  for (const ofKey of jobs.blocked()) {
    const later = Iterator.from(ofKey).filter((offset) => offset >= from);
    for (const offset of later.take(limit + 1)) offsets.push(offset);
  }
  return new Set(
    Float64Array.from(offsets)
      .sort()
      .subarray(0, limit + 1),
  );
}

async function readKnown({ records }: QueuePartition, jobs: Job[], limit: number): Promise<Page> {
  jobs.sort((a, b) => a.offset - b.offset);
  const { offers, unread } = await records.find(jobs.slice(0, limit));
  return { offers, nextOffset: (unread[0] ?? jobs[limit])?.offset };
}

async function readUnread(partition: QueuePartition, from: number, limit: number): Promise<Page> {
  const { records, source } = partition;
  const offers: Offer[] = [];
  let [at, bytes, scannedBytes] = [from, 0, 0];
  while (at < source.readableEnd('read_committed')) {
    if (scannedBytes >= MAX_SCANNED_BYTES) return { offers, nextOffset: at };
    const walk = await records.walkCommitted(at);
    for (const cursor of walk.records(at)) {
      if (!partition.reader.selector.isJob(cursor)) continue;
      if (offers.length === limit || bytes >= PAGE_BYTES)
        return { offers, nextOffset: cursor.offset };
      offers.push(records.offerOf(newJob(cursor.offset, undefined), cursor));
      bytes += bytesOf(offers.at(-1)!.record);
    }
    scannedBytes += walk.bytes;
    at = walk.nextOffset;
  }
  return { offers, nextOffset: undefined };
}

function describe(offer: Offer, blocked: boolean, nowMs: number): UnfinishedJob {
  const { topic, partition, record } = offer;
  const job: Job & { readonly workerId?: string } = offer.job;
  return {
    sourceOffset: job.offset,
    topic,
    partition,
    ...record,
    state: stateOf(job),
    failures: job.failures,
    lastError: job.fatalError ?? job.lastError,
    stack: job.stack || undefined,
    dueMs: job.dueMs > nowMs ? job.dueMs : undefined,
    workerId: job.workerId ?? '',
    blocked,
  };
}
