import pg from 'pg';
import { OUTBOX_TABLES, type Sql } from './outbox.ts';

export interface Database extends Sql {
  transaction(work: (tx: Sql) => Promise<void>): Promise<void>;
  close(): Promise<void>;
}

const TABLES = [
  `CREATE TABLE tenants (
    id text PRIMARY KEY, url text NOT NULL, secret text NOT NULL, events int NOT NULL DEFAULT 0)`,
  `CREATE TABLE invoices (
    tenant text REFERENCES tenants, id text, state text NOT NULL, PRIMARY KEY (tenant, id))`,
  ...OUTBOX_TABLES,
];

/** Without a URL it is PGlite, a PostgreSQL in this process that keeps nothing. */
export async function openDatabase(url?: string): Promise<Database> {
  const database: Database = url
    ? pooled(url)
    : new (await import('@electric-sql/pglite')).PGlite();
  await database.transaction(async (tx) => {
    // Several instances may start at once.
    await tx.query("SELECT pg_advisory_xact_lock(hashtext('migration'))");
    const { rows } = await tx.query("SELECT 1 WHERE to_regclass('tenants') IS NULL");
    if (rows.length > 0) for (const statement of TABLES) await tx.query(statement);
  });
  return database;
}

function pooled(connectionString: string): Database {
  const pool = new pg.Pool({
    connectionString,
    // An instance that freezes keeps the lock of a tenant only for this long.
    idle_in_transaction_session_timeout: 5_000,
    connectionTimeoutMillis: 30_000,
    query_timeout: 30_000,
  });
  // Without listeners a lost connection would end the process. Its next query reports the loss.
  pool.on('error', () => {}).on('connect', (connection) => connection.on('error', () => {}));
  return {
    query: (text, values) => pool.query(text, values),
    close: () => pool.end(),
    async transaction(work) {
      const tx = await pool.connect();
      try {
        await tx.query('BEGIN');
        await work(tx);
        await tx.query('COMMIT');
        tx.release();
      } catch (error) {
        // Closing the connection rolls the transaction back.
        tx.release(true);
        throw error;
      }
    },
  };
}
