import type { LoadJob } from '../load/job.ts';
import { type JobQueue, runWorkers } from '../load/queue-workers.ts';
import { serveJob } from '../run/worker.ts';
import { nodeClients } from './node-clients.ts';

const QUEUE = 'jobs';
/**
 * Of all workers together. BullMQ has no prefetch, so jobs share an fsync only if they run at the
 * same time.
 */
const CONCURRENCY = 500;

serveJob<LoadJob>(async (job) => {
  const { Queue, Worker } = nodeClients()('bullmq');
  const [host, port] = job.server.split(':');
  const connection = { host, port: Number(port) };
  const concurrency = Math.ceil(CONCURRENCY / job.clients);
  const sender = new Queue(QUEUE, { connection, defaultJobOptions: { removeOnComplete: true } });
  // The data of a job is JSON.
  const textOf = (value: Uint8Array): string => Buffer.from(value).toString('base64');
  const queue: JobQueue = {
    send: (values) =>
      values.length === 1
        ? sender.add('job', textOf(values[0]!))
        : sender.addBulk(values.map((value) => ({ name: 'job', data: textOf(value) }))),
    async startWorker(handle) {
      const handler = async ({ data }: { data: string }) => handle(Buffer.from(data, 'base64'));
      await new Worker(QUEUE, handler, { connection, concurrency }).waitUntilReady();
    },
    unfinished: () => sender.getJobCountByTypes('waiting', 'active', 'delayed', 'failed'),
  };
  return await runWorkers(queue, job);
});
