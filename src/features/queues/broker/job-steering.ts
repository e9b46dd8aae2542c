import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type {
  DropJobsRequest,
  DropJobsResponse,
  RetryJobsRequest,
  RetryJobsResponse,
  SkippedJob,
} from '../../../base/rpc/generated/varve/v1/job.ts';
import { type Job, newJob } from '../rules/job-chunks.ts';
import type { QueuePartition } from './queue-partition.ts';

const MAX_OFFSETS = 1_000;
/** The most dropped records of a partition that the queue has not reached. */
const MAX_DROPS = 10_000;
const RUNS = 'a worker runs it';
const FINISHED = 'it is finished, or was redriven and has another id';

// Both answer only after a save or a confirmation, which a leader that was deposed cannot get. They
// reject with `ApiError`.

/** Ends the waits of jobs. */
export async function retryJobs(
  partition: QueuePartition,
  { offsets, all }: RetryJobsRequest,
): Promise<RetryJobsResponse> {
  const chosen = checked(offsets);
  const { jobs } = partition;
  const waiting = jobs.waiting.takeAll(
    ({ offset, failures }) => chosen.has(offset) || (all && failures > 0),
  );
  for (const job of waiting) jobs.postpone(job, 0, 0);
  const skipped = skippedOf(chosen, (offset) => {
    const job = jobs.jobAt(offset);
    if (job?.isRunning) return RUNS;
    if (job?.fatalError !== undefined) return 'it is becoming a dead letter; redrive that';
    if (job !== undefined) return undefined;
    return offset < jobs.startOffset ? FINISHED : 'it is finished, or its turn has not come';
  });
  // An idle partition may be the snapshot of one at rest, which cannot save.
  if (!partition.isIdle) await partition.save();
  else if (!(await partition.source.isConfirmedLeader()))
    throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER);
  return { count: all ? waiting.length : chosen.size - skipped.length, skipped };
}

/**
 * Finishes jobs that do not run. A record that the queue has not reached is marked, and ends when
 * it is reached.
 */
export async function dropJobs(
  partition: QueuePartition,
  { offsets }: DropJobsRequest,
): Promise<DropJobsResponse> {
  const chosen = checked(offsets);
  const { jobs, source } = partition;
  const records = await unreadRecords(partition, chosen);
  // The queue may have gone on meanwhile, so only now are the jobs looked at.
  partition.demandBlocked();
  partition.reader.putBack();
  const isChosen = ({ offset }: Job): boolean => chosen.has(offset);
  const held = jobs.throttle?.takeAll(isChosen) ?? [];
  const waiting = new Set<Job | undefined>([...jobs.waiting.takeAll(isChosen), ...held]);
  const blocked = new Set<number>();
  for (const ofKey of jobs.blocked())
    for (const offset of ofKey) if (chosen.has(offset)) blocked.add(offset);
  const skipped = skippedOf(chosen, (offset) => {
    const job = jobs.jobAt(offset);
    if (job?.isRunning) return RUNS;
    if (waiting.has(job)) return void partition.drop(job!);
    if (offset >= jobs.nextOffset && !records.has(offset))
      return 'the partition has no such record';
    if (job === undefined && offset < jobs.nextOffset && !blocked.has(offset)) return FINISHED;
    if (jobs.drops.size >= MAX_DROPS)
      return `${MAX_DROPS} dropped records wait for their turn; to skip more, reset the queue`;
    jobs.addDrop({ offset, leaderEpoch: source.log.leaderEpochs.epochAt(offset as Offset) });
    return undefined;
  });
  await partition.save();
  return { count: chosen.size - skipped.length, skipped };
}

/** Returns the given offsets that the queue has not read, and that have a committed record. */
async function unreadRecords(
  { jobs, records, source }: QueuePartition,
  offsets: ReadonlySet<number>,
): Promise<Set<number>> {
  const end = source.readableEnd('read_committed');
  const unread = [...offsets].filter((offset) => offset >= jobs.nextOffset && offset < end);
  const found = new Set<number>();
  for (let left = unread.map((offset) => newJob(offset, undefined)); left.length > 0;) {
    const { offers, unread } = await records.find(left);
    for (const { job } of offers) found.add(job.offset);
    left = unread;
  }
  return found;
}

function checked(offsets: readonly number[]): Set<number> {
  if (offsets.length <= MAX_OFFSETS && offsets.every((offset) => offset >= 0))
    return new Set(offsets.toSorted((a, b) => a - b));
  throw new ApiError(Errors.INVALID_REQUEST, `give up to ${MAX_OFFSETS} offsets of 0 or more`);
}

/** @param change returns why it has left the job alone */
const skippedOf = (
  offsets: ReadonlySet<number>,
  change: (offset: number) => string | undefined,
): SkippedJob[] =>
  [...offsets].flatMap((offset) => {
    const reason = change(offset);
    return reason === undefined ? [] : { offset, reason };
  });
