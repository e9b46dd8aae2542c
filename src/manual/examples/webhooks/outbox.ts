import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, json } from 'varve/client';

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
const SEND_MS = 5_000;
const KEYS_PER_PAGE = 200;
const ROWS_PER_PAGE = 1_000;
const ROWS_PER_KEY = 50;
const MAX_SENDING_KEYS = 1_000;

/** Put these statements into a migration. */
export const OUTBOX_TABLES: string[] = [
  // The position cannot be the id, as a restored database uses positions again.
  `CREATE TABLE IF NOT EXISTS outbox (
    position bigint GENERATED ALWAYS AS IDENTITY,
    id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    topic text NOT NULL CHECK (topic <> ''), key text NOT NULL, value text NOT NULL,
    added_at timestamptz NOT NULL DEFAULT now(), retry_at timestamptz, error text)`,
  'CREATE INDEX IF NOT EXISTS outbox_keys ON outbox (topic, key, position)',
  `CREATE TABLE IF NOT EXISTS outbox_lease (id int PRIMARY KEY, holder uuid, until timestamptz)`,
  'INSERT INTO outbox_lease VALUES (1, NULL, now()) ON CONFLICT DO NOTHING',
];

/** The record is sent if, and only if, the transaction commits. */
export async function addToOutbox(
  tx: Sql,
  { topic, key, value, ...rest }: { topic: string; key: string; value: unknown },
): Promise<void> {
  // Readers would take `null` for a deletion.
  if (value === null || Object.keys(rest).length > 0)
    throw new TypeError('the outbox takes only a topic, a key, and a value that is not null');
  // The insert takes this lock anyway. Unlike the insert, it fails outside a transaction.
  await tx.query('LOCK outbox IN ROW EXCLUSIVE MODE');
  const insert = 'INSERT INTO outbox (topic, key, value) VALUES ($1, $2, $3)';
  // Unlike `JSON.stringify`, this refuses what would not read back, such as a Map or NaN.
  await tx.query(insert, [topic, key, new TextDecoder().decode(json().serialize(value))]);
}

/** The lease only saves work. The ids make it harmless if two relays run at once. */
const TAKE_LEASE = `UPDATE outbox_lease SET holder = $1, until = now() + $2::interval
  WHERE (holder = $1 OR until <= now()) AND EXISTS (SELECT FROM outbox) RETURNING id`;

/**
 * The oldest rows of the keys after a given one. It steps through the index from key to key, so a
 * backlog does not slow it down. A cursor over positions would skip a row that commits late.
 */
const NEXT_PAGE = `WITH RECURSIVE heads (topic, key, is_due) AS (
    SELECT $1::text, $2::text, false
    UNION ALL
    SELECT head.* FROM heads, LATERAL (
      SELECT topic, key, retry_at IS NULL OR retry_at <= now() FROM outbox
      WHERE (topic, key) > (heads.topic, heads.key) ORDER BY topic, key, position LIMIT 1) head),
  due AS (
    SELECT * FROM heads WHERE is_due AND topic || '/' || key <> ALL($3) LIMIT ${KEYS_PER_PAGE})
  SELECT oldest.* FROM due, LATERAL (
    SELECT position, id, topic, key, value FROM outbox
    WHERE (topic, key) = (due.topic, due.key) ORDER BY position LIMIT ${ROWS_PER_KEY}) oldest
  ORDER BY topic, key, position LIMIT ${ROWS_PER_PAGE}`;

const BEFORE_ALL_KEYS = { topic: '', key: '' };

const NOTE_FAILURE = `UPDATE outbox SET retry_at = now() + interval '5 s', error = $2 WHERE id = $1`;

/** Sends and deletes the rows until the signal aborts. Run it in every instance. */
export async function relayOutbox(
  pool: Sql,
  client: Client,
  signal: AbortSignal,
  onError: (error: unknown) => void = console.error,
): Promise<void> {
  const holder = crypto.randomUUID();
  const producer = client.producer({ key: 'string', value: 'string', deliveryTimeoutMs: SEND_MS });
  let hasLastSendFailed = false;
  let after = BEFORE_ALL_KEYS;
  const sending = new Map<string, Promise<unknown>>();
  /** The ids of the rows that are sent, and not yet deleted. */
  const stored = new Set<string>();

  /** It stops at a failure, which no later row may overtake. */
  async function sendInOrder(rows: Row[]): Promise<void> {
    for (const { position, id, ...record } of rows) {
      if (stored.has(id)) continue;
      try {
        await producer.send({ ...record, deduplicationId: id });
        stored.add(id);
        hasLastSendFailed = false;
      } catch (cause) {
        hasLastSendFailed = true;
        onError(new Error(`outbox row ${position} is not sent, and its key waits`, { cause }));
        await pool.query(NOTE_FAILURE, [id, `${cause}`]).catch(onError);
        return;
      }
    }
  }

  /** Starts to send the rows of the next keys. Returns a promise for each key. */
  async function startPage(): Promise<Promise<unknown>[]> {
    // Perhaps only this instance cannot reach the brokers, so it must not keep the others out.
    const duration = hasLastSendFailed ? '0 s' : '3 s';
    const hasLease = (await pool.query(TAKE_LEASE, [holder, duration])).rows.length > 0;
    if (!hasLease || sending.size >= MAX_SENDING_KEYS) return [];
    const values = [after.topic, after.key, [...sending.keys()]];
    const { rows } = await pool.query<Row>(NEXT_PAGE, values);
    const byKey = Map.groupBy(rows, ({ topic, key }) => `${topic}/${key}`);
    // Keys take turns, so neither a backlog nor many failing keys can starve the others.
    const isFull = byKey.size === KEYS_PER_PAGE || rows.length === ROWS_PER_PAGE;
    after = isFull ? rows.at(-1)! : BEFORE_ALL_KEYS;
    return [...byKey].map(([name, ofKey]) => {
      const sent = sendInOrder(ofKey).finally(() => sending.delete(name));
      sending.set(name, sent);
      return sent;
    });
  }

  async function deleteStored(): Promise<void> {
    if (stored.size === 0) return;
    const ids = [...stored];
    await pool.query('DELETE FROM outbox WHERE id = ANY($1)', [ids]);
    for (const id of ids) stored.delete(id);
  }

  while (!signal.aborted) {
    try {
      await deleteStored();
      const page = await startPage();
      const awaited = page.length > 0 ? [Promise.all(page)] : sending.values();
      // A slow key, as of a partition without a leader, goes on beside the next pages.
      await Promise.race([...awaited, sleep(POLL_MS)]);
    } catch (error) {
      onError(error);
      await sleep(10 * POLL_MS);
    }
  }
  await Promise.all(sending.values());
  await deleteStored().catch(onError);
  await producer.close();
}
