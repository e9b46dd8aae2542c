/** The unfinished jobs that one queue has for the events of a key. */
export interface UnfinishedJobs {
  /** The name of the queue; empty if the caller may not describe it. */
  readonly queue: string;
  /** Jobs that wait for a worker, or for an earlier job of the key. */
  readonly waiting: number;
  /** Jobs that workers hold. They may still finish, but an erased one is never retried. */
  readonly running: number;
  /** Jobs that were postponed, or wait for a retry. */
  readonly delayed: number;
  /** Dead letters that were neither redriven nor discarded. */
  readonly dead: number;
  /** False if there may be more, such as during an outage. */
  readonly isComplete: boolean;
}

export const JOB_STATES = ['waiting', 'running', 'delayed', 'dead'] as const;
const MAX_NAMED = 5;

export const jobCount = (jobs: UnfinishedJobs): number =>
  JOB_STATES.reduce((sum, state) => sum + jobs[state], 0);

export function unfinishedText(queues: readonly UnfinishedJobs[]): string {
  const texts = queues.slice(0, MAX_NAMED).map((jobs) => {
    const counts = JOB_STATES.filter((state) => jobs[state] > 0).map(
      (state) => `${jobs[state]} ${state}`,
    );
    if (!jobs.isComplete) counts.push('perhaps some that could not be counted');
    return `${counts.join(', ')} in ${jobs.queue ? `queue ${jobs.queue}` : 'a queue that you may not describe'}`;
  });
  return texts.join('; ') + (queues.length > MAX_NAMED ? '; and more in other queues' : '');
}
