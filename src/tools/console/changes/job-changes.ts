import { counted } from '../../../base/model/quantities.ts';
import type { Admin } from '../../../client/api/admin.ts';
import type { SteeredJobs, UnfinishedJob } from '../../../client/api/admin-jobs.ts';
import { impactsOfDrop } from '../../operations/queue-impact.ts';
import type { Cells, JobChange } from '../api.ts';
import { jobId, queue } from '../inputs.ts';
import { Refusal } from '../refusal.ts';
import { findJob } from '../views/queue-views.ts';
import { type Change, change, warningsOf } from './change.ts';
import { pauseWarnings } from './queue-changes.ts';

// The node logs each summary, so errors, which may quote a job, stand only in the tables.

export const jobChanges: Readonly<Record<JobChange, Change>> = {
  retryJob: change({ queue, id: jobId }, async ({ queue, id }, { admin }) => {
    const described = await admin.describeQueue(queue);
    const job = await idleJob(admin, queue, id);
    return {
      summary: `Ends the wait of job ${id} of ${queue}. It keeps its attempts.`,
      warnings: pauseWarnings(described),
      table: tableOf(job),
      async apply() {
        refuseSkipped(await admin.retryJobs(queue, { ids: [id] }));
        return `Job ${id} is due now.`;
      },
    };
  }),

  retryAllJobs: change({ queue }, async ({ queue }, { admin }) => {
    const described = await admin.describeQueue(queue);
    return {
      summary: `Ends the back-off of all jobs of ${queue} that wait for a retry, ${described.retrying.toLocaleString('en')} at present. They keep their attempts, so one that fails at its last becomes a dead letter.`,
      warnings: pauseWarnings(described),
      async apply() {
        const { count } = await admin.retryJobs(queue, { all: true });
        return `Ended the back-off of ${counted(count, 'job')}.`;
      },
    };
  }),

  dropJob: change({ queue, id: jobId }, async ({ queue, id }, { admin }) => {
    await admin.describeQueue(queue);
    return {
      summary: `Finishes job ${id} of ${queue} without running it.`,
      ...warningsOf(impactsOfDrop(queue, [id]), 'drop'),
      table: tableOf(await idleJob(admin, queue, id)),
      async apply() {
        refuseSkipped(await admin.dropJobs(queue, { ids: [id] }));
        return `Dropped job ${id}.`;
      },
    };
  }),
};

async function idleJob(admin: Admin, queue: string, id: string): Promise<UnfinishedJob> {
  const job = await findJob(admin, queue, id);
  if (job.state !== 'running') return job;
  throw new Refusal(409, `a worker runs job ${id}; wait for the end of its attempt`);
}

const tableOf = ({ id, failures, lastError }: UnfinishedJob): Cells => [
  ['Job', 'Failures', 'Last error'],
  [id, failures, lastError ?? 'none'],
];

function refuseSkipped({ skipped: [job] }: SteeredJobs): void {
  if (job !== undefined) throw new Refusal(409, `job ${job.id} is unchanged: ${job.reason}`);
}
