import { serveJob } from '../run/worker.ts';
import { loadEvents, send, writeEvents } from './events.ts';
import { fetch } from './fetch.ts';
import { first } from './first.ts';
import { assignment, member, replay } from './groups.ts';
import type { LoadJob, Work } from './job.ts';
import { latency } from './latency.ts';
import { fill, produce } from './produce.ts';
import { queue } from './queue.ts';
import { runService } from './service.ts';

/** The load for Varve: one job a process. */
const works: Record<Work, (job: LoadJob) => Promise<object>> = {
  produce,
  fill,
  fetch,
  latency,
  first,
  member,
  assignment,
  replay,
  append: writeEvents,
  handle: writeEvents,
  send,
  load: loadEvents,
  queue,
  // Its import makes the process count messages, which the other works need not pay for.
  commits: async (job) => (await import('./varve-commits.ts')).commits(job),
  service: (job) => runService(new URL('./varve-service.ts', import.meta.url), job),
};

serveJob<LoadJob>((job) => works[job.work](job));
