import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'varve/client';

/** A pool or a connection of `pg`. */
export interface Sql {
  query<Row extends object>(text: string, values?: unknown[]): Promise<{ rows: Row[] }>;
}

interface Row {
  position: string;
  id: string;
  topic: string;
  key: string;
  value: string;
}

const POLL_MS = 100;
/** A partition without a leader holds up the other keys for this long. */
const SEND_MS = 5_000;

/** Put these statements into a migration. */
export const OUTBOX_TABLES: string[] = [
  // The position cannot be the id, as a restored database uses positions again.
  `CREATE TABLE IF NOT EXISTS outbox (
    position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    id uuid NOT NULL DEFAULT gen_random_uuid(),
    topic text NOT NULL, key text NOT NULL, value text NOT NULL,
    added_at timestamptz NOT NULL DEFAULT now(), retry_at timestamptz, error text)`,
  'CREATE INDEX IF NOT EXISTS outbox_failed ON outbox (retry_at) WHERE retry_at IS NOT NULL',
  `CREATE TABLE IF NOT EXISTS outbox_lease (id int PRIMARY KEY, holder uuid, until timestamptz)`,
  'INSERT INTO outbox_lease VALUES (1, NULL, now()) ON CONFLICT DO NOTHING',
];

/** The record is sent if, and only if, the transaction commits. */
export async function addToOutbox(
  tx: Sql,
  { topic, key, value }: { topic: string; key: string; value: unknown },
): Promise<void> {
  // The insert takes this lock anyway. Unlike the insert, it fails outside a transaction.
  await tx.query('LOCK outbox IN ROW EXCLUSIVE MODE');
  const insert = 'INSERT INTO outbox (topic, key, value) VALUES ($1, $2, $3)';
  await tx.query(insert, [topic, key, JSON.stringify(value)]);
}

/** The lease only saves work. The ids make it harmless if two relays run at once. */
const TAKE_LEASE = `UPDATE outbox_lease SET holder = $1, until = now() + interval '3 s'
  WHERE (holder = $1 OR until <= now()) AND EXISTS (SELECT FROM outbox) RETURNING id`;

/** There is no cursor, which would skip a row that commits after a later one. */
const OLDEST_ROWS = `SELECT position, id, topic, key, value FROM outbox
  WHERE (topic, key) NOT IN (SELECT topic, key FROM outbox WHERE retry_at > now())
  ORDER BY position LIMIT 500`;

const NOTE_FAILURE = `UPDATE outbox SET retry_at = now() + interval '5 s', error = $3
  WHERE position = $1 AND id = $2`;

/** Sends and deletes the rows until the signal aborts. Run it in every instance. */
export async function relayOutbox(
  pool: Sql,
  client: Client,
  signal: AbortSignal,
  onError: (error: unknown) => void = console.error,
): Promise<void> {
  const holder = crypto.randomUUID();
  const producer = client.producer({ key: 'string', value: 'string' });

  /** Returns the rows that are stored. It stops at a failure, which no later row may overtake. */
  async function sendInOrder(rows: Row[]): Promise<Row[]> {
    for (const [at, { position, id, ...record }] of rows.entries()) {
      try {
        const call = { signal: AbortSignal.timeout(SEND_MS) };
        await producer.send({ ...record, deduplicationId: id }, call);
      } catch (cause) {
        onError(new Error(`outbox row ${position} is not sent, and its key waits`, { cause }));
        await pool.query(NOTE_FAILURE, [position, id, `${cause}`]).catch(onError);
        return rows.slice(0, at);
      }
    }
    return rows;
  }

  /** Returns how long to wait before the next page. */
  async function relayPage(): Promise<number> {
    if ((await pool.query(TAKE_LEASE, [holder])).rows.length === 0) return POLL_MS;
    const { rows } = await pool.query<Row>(OLDEST_ROWS);
    const byKey = Map.groupBy(rows, ({ topic, key }) => `${topic}/${key}`);
    const sent = (await Promise.all([...byKey.values()].map(sendInOrder))).flat();
    if (sent.length === 0) return POLL_MS;
    await pool.query('DELETE FROM outbox WHERE position = ANY($1) AND id = ANY($2)', [
      sent.map(({ position }) => position),
      sent.map(({ id }) => id),
    ]);
    return 0;
  }

  while (!signal.aborted) {
    try {
      await sleep(await relayPage());
    } catch (error) {
      onError(error);
      await sleep(10 * POLL_MS);
    }
  }
  await producer.close();
}
