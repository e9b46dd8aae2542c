import type { PostgresConnection } from '../api/projection.ts';

/** How many idle time-outs a transaction waits for the lock before it fails. */
const MAX_WAITS = 4;
/** A shared advisory lock with this key marks a transaction as a projection's. It spells "varv". */
const MARK = 0x76_61_72_76;

/** It does not wait for the lock, so that its connection can look at the holder meanwhile. */
const UPDATE = `UPDATE varve_checkpoints SET checkpoint = $3
  WHERE name = (SELECT name FROM varve_checkpoints WHERE name = $1 AND checkpoint = $2 FOR UPDATE SKIP LOCKED)
  RETURNING pg_try_advisory_xact_lock_shared(${MARK})`;

/** `xmax` names the transaction that has changed the row. `now()` is when this one has begun. */
const HOLDER = `SELECT pid,
    now() + ${MAX_WAITS} * idle < clock_timestamp() AS overdue,
    state = 'active' AND wait_event IN ('ClientRead', 'ClientWrite')
      AND greatest(query_start, now()) + idle < clock_timestamp()
      AND pid IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND objid = ${MARK}) AS frozen
  FROM varve_checkpoints LEFT JOIN pg_stat_activity ON backend_xid = varve_checkpoints.xmax,
    CAST(current_setting('idle_in_transaction_session_timeout') AS interval) AS idle
  WHERE name = $1 AND checkpoint = $2`;

/** A transaction would otherwise keep its first view of `pg_stat_activity`. */
const PAUSE = 'SELECT pg_sleep(0.05), pg_stat_clear_snapshot()';

/**
 * The compare-and-set of `postgresStore`, which takes the lock of the checkpoint's row.
 *
 * PostgreSQL ends a transaction that is idle, but none whose client has frozen within a statement,
 * such as `COPY` or one with a large result. So the instance that waits for the lock ends it.
 */
export async function lockAndSet(
  tx: PostgresConnection,
  { name, expected, next }: { name: string; expected: string; next: string },
): Promise<boolean> {
  while ((await tx.query(UPDATE, [name, expected, next])).rowCount !== 1) {
    const [holder] = (await tx.query(HOLDER, [name, expected])).rows;
    if (holder === undefined) return false;
    if (holder.overdue) throw stillLocked(holder.pid);
    if (holder.frozen)
      await tx.query('SELECT pg_terminate_backend($1)', [holder.pid]).catch((cause: unknown) => {
        throw stillLocked(holder.pid, cause);
      });
    await tx.query(PAUSE);
  }
  return true;
}

const stillLocked = (pid: number | null, cause?: unknown): Error =>
  new Error(
    `another transaction keeps the lock of the checkpoint; if it hangs, end it with \`SELECT pg_terminate_backend(${pid ?? 'PID'})\`; instances that share a role do that for a frozen one`,
    { cause },
  );
