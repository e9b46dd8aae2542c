import type { LoadJob } from '../load/job.ts';
import { type JobQueue, runWorkers } from '../load/queue-workers.ts';
import { serveJob } from '../run/worker.ts';
import { nodeClients } from './node-clients.ts';

const [STREAM, SUBJECT, CONSUMER] = ['JOBS', 'jobs', 'workers'];
/** What a worker asks for with each pull. */
const PULL = 500;

serveJob<LoadJob>(async (job) => {
  const require = nodeClients();
  const { connect } = require('@nats-io/transport-node');
  const { jetstream, jetstreamManager } = require('@nats-io/jetstream');
  // Otherwise the client takes a stack trace for each request.
  const open = () => connect({ servers: job.server, noAsyncTraces: true });
  const connection = await open();
  const manager = await jetstreamManager(connection);
  const client = jetstream(connection, { timeout: 30_000 });
  await manager.streams.add({
    name: STREAM,
    subjects: [SUBJECT],
    storage: 'file',
    // With `workqueue` each acknowledgement deletes its message, with an fsync of its own.
    retention: 'limits',
    allow_atomic: true,
  });
  await manager.consumers.add(STREAM, {
    durable_name: CONSUMER,
    ack_policy: 'explicit',
    max_ack_pending: job.outstandingRecords,
  });
  const queue: JobQueue = {
    // The messages of an atomic batch share an fsync.
    async send(values) {
      if (values.length === 1) return await client.publish(SUBJECT, values[0]);
      const batch = await client.startBatch(SUBJECT, values[0]);
      for (const value of values.slice(1, -1)) batch.add(SUBJECT, value);
      return await batch.commit(SUBJECT, values.at(-1));
    },
    async startWorker(handle) {
      const consumer = await jetstream(await open()).consumers.get(STREAM, CONSUMER);
      const callback = (message: { readonly data: Uint8Array; ack(): void }): void => {
        handle(message.data);
        message.ack();
      };
      await consumer.consume({ max_messages: PULL, callback });
    },
    async unfinished() {
      const info = await manager.consumers.info(STREAM, CONSUMER);
      return info.num_pending + info.num_ack_pending;
    },
  };
  return await runWorkers(queue, job);
});
