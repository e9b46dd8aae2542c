import type { LoadJob } from '../load/job.ts';
import { type Streams, writeStreams } from '../load/stream-writers.ts';
import { serveJob } from '../run/worker.ts';
import { whenElected } from './nats-election.ts';
import { nodeClients } from './node-clients.ts';

const STREAM = 'EVENTS';
/**
 * A cluster refuses a publish while it still counts the subject's last one as in flight, even after
 * its answer.
 */
const SUBJECT_IS_BUSY = 10_164;

serveJob<LoadJob>(async (job) => {
  const require = nodeClients();
  const { connect } = require('@nats-io/transport-node');
  const { jetstream, jetstreamManager } = require('@nats-io/jetstream');
  // Otherwise the client takes a stack trace for each request.
  const connection = await connect({ servers: job.server, noAsyncTraces: true });
  const manager = await jetstreamManager(connection, { checkAPI: false });
  const client = jetstream(connection, { timeout: 30_000 });
  await whenElected(async () => {
    await manager.streams.add({
      name: STREAM,
      subjects: ['events.*'],
      storage: 'file',
      num_replicas: job.replicas,
      allow_direct: true,
    });
    await client.publish('events.first');
  });
  const streams: Streams = {
    async append(stream, event, lastSubjectSequence = 0) {
      const options = { expect: { lastSubjectSequence } };
      for (;;) {
        try {
          return (await client.publish(`events.${stream}`, event, options)).seq;
        } catch (error) {
          if ((error as { code?: number }).code !== SUBJECT_IS_BUSY) throw error;
        }
      }
    },
    async load(stream) {
      const events: Uint8Array[] = [];
      let version: number | undefined;
      const query = { seq: 1, next_by_subj: `events.${stream}` };
      try {
        for await (const { data, seq } of await manager.direct.getBatch(STREAM, query)) {
          events.push(data);
          version = seq;
        }
      } catch (error) {
        // The subject has no message.
        if ((error as { code?: number }).code !== 404) throw error;
      }
      return { events, version };
    },
  };
  return await writeStreams(streams, job);
});
