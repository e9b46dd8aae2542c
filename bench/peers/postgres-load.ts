import type { LoadJob } from '../load/job.ts';
import { type Streams, writeStreams } from '../load/stream-writers.ts';
import { serveJob } from '../run/worker.ts';
import { nodeClients } from './node-clients.ts';

/**
 * The writers share a pool, as those of a service do. Each connection is a process of the server.
 */
const CONNECTIONS = 32;

const TABLE = `CREATE TABLE events (
  stream text COLLATE "C", version integer, data bytea NOT NULL, PRIMARY KEY (stream, version))`;
const INSERT = 'INSERT INTO events VALUES ($1, $2, $3)';
const SELECT = 'SELECT version, data FROM events WHERE stream = $1 ORDER BY version';

serveJob<LoadJob>(async (job) => {
  const { Pool } = nodeClients()('pg');
  const pool = new Pool({
    connectionString: `postgres://bench@${job.server}/postgres?sslmode=disable`,
    max: Math.min(job.clients, CONNECTIONS),
  });
  await pool.query(TABLE);
  // A statement with a name is prepared once for each connection.
  const streams: Streams = {
    async append(stream, event, expected = 0) {
      await pool.query({ name: 'append', text: INSERT, values: [stream, expected + 1, event] });
      return expected + 1;
    },
    async load(stream) {
      const { rows } = await pool.query({ name: 'load', text: SELECT, values: [stream] });
      const events = rows.map(({ data }: { data: Uint8Array }) => data);
      return { events, version: rows.at(-1)?.version };
    },
  };
  return await writeStreams(streams, job);
});
