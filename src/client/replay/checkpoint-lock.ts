import type { PostgresConnection } from '../api/projection.ts';

/** A wait for the lock fails when it has taken this many times its patience. */
const MAX_WAITS = 4;
/** A shared advisory lock with this key marks a transaction as a projection's. It spells "varv". */
const MARK = 0x76_61_72_76;

/**
 * Saves a checkpoint. The statement does not wait for the lock, so that its connection can look at
 * the holder meanwhile.
 */
const UPDATE = `UPDATE varve_checkpoints SET checkpoint = $3
  WHERE name = (SELECT name FROM varve_checkpoints WHERE name = $1 AND checkpoint = $2 FOR UPDATE SKIP LOCKED)
  RETURNING pg_try_advisory_xact_lock_shared(${MARK})`;

/** `$1` idle timeouts. */
const PATIENCE = "$1::float8 * current_setting('idle_in_transaction_session_timeout')::interval";

/**
 * `xmax` names the transaction that has changed the row. `now()` is when this one has begun.
 * A session belongs to the user that has logged in, so a role that was set later may lack rights on it.
 */
const HOLDER = `SELECT pid, backend_xid::text AS xid,
    now() + ${PATIENCE} < clock_timestamp() AS late,
    now() + ${MAX_WAITS} * ${PATIENCE} < clock_timestamp() AS overdue,
    current_setting('role') AS role,
    state IS NULL OR usename = session_user AS needs_login
  FROM varve_checkpoints LEFT JOIN pg_stat_activity ON backend_xid = varve_checkpoints.xmax
  WHERE name = $2 AND checkpoint = $3`;

/** One statement, as the holder may commit between two, and its connection then serves others. */
const END_IF_FROZEN = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
  WHERE backend_xid::text = $2 AND state = 'active' AND wait_event IN ('ClientRead', 'ClientWrite')
    AND greatest(query_start, now()) + ${PATIENCE} < clock_timestamp()
    AND pid IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND objid = ${MARK})`;

/** A transaction would otherwise keep its first view of `pg_stat_activity`. */
const LOOK_ANEW = 'SELECT pg_stat_clear_snapshot()';
const LOOK_ANEW_AS = `${LOOK_ANEW}, set_config('role', $1, true)`;
const PAUSE = `${LOOK_ANEW}, pg_sleep(0.05)`;

/**
 * The compare-and-set of `postgresStore`, which takes the lock of the checkpoint's row.
 *
 * PostgreSQL ends a transaction that is idle, but none whose client has frozen within a statement,
 * such as `COPY` or one with a large result. So the instance that waits for the lock ends it.
 *
 * A slow `COPY` looks the same, and two instances would end each other's for ever. So the patience
 * doubles with each holder that was ended, until the checkpoint moves.
 */
export class CheckpointLocks {
  /** By name: how many idle timeouts the next holder of this checkpoint gets. */
  readonly #raised = new Map<string, { expected: string; patience: number }>();

  async lockAndSet(
    tx: PostgresConnection,
    { name, expected, next }: { name: string; expected: string; next: string },
  ): Promise<boolean> {
    while ((await tx.query(UPDATE, [name, expected, next])).rowCount !== 1) {
      const raised = this.#raised.get(name);
      const patience = raised?.expected === expected ? raised.patience : 1;
      const [holder] = (await tx.query(HOLDER, [patience, name, expected])).rows;
      if (holder === undefined) return false;
      if (holder.overdue) throw stillLocked(holder.pid);
      if (holder.late) {
        await tx.query(LOOK_ANEW_AS, [holder.needs_login ? 'none' : holder.role]);
        const ended = await tx.query(END_IF_FROZEN, [patience, holder.xid]).catch((cause) => {
          throw stillLocked(holder.pid, cause);
        });
        if (ended.rowCount === 1) this.#raised.set(name, { expected, patience: 2 * patience });
        await tx.query(LOOK_ANEW_AS, [holder.role]);
      }
      await tx.query(PAUSE);
    }
    return true;
  }
}

const stillLocked = (pid: number | null, cause?: unknown): Error =>
  new Error(
    `another transaction keeps the lock of the checkpoint; if it hangs, end it with \`SELECT pg_terminate_backend(${pid ?? 'PID'})\`; instances that log in as the same user do that for a frozen one`,
    { cause },
  );
