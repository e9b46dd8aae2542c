import type { DatabaseStore, PostgresConnection, PostgresPool } from '../api/projection.ts';
import { argumentError } from '../errors.ts';
import { CheckpointLocks } from './checkpoint-lock.ts';
import { Unreachable } from './fenced-store.ts';
import { lend } from './lent-connection.ts';

const TABLE = 'varve_checkpoints';
const CREATE = `CREATE TABLE IF NOT EXISTS ${TABLE} (name text PRIMARY KEY, checkpoint text NOT NULL)`;
const SELECT = `SELECT checkpoint FROM ${TABLE} WHERE name = $1`;
const INSERT = `INSERT INTO ${TABLE} VALUES ($1, '') ON CONFLICT DO NOTHING`;

const UNDEFINED_TABLE = '42P01';
/** What `CREATE TABLE IF NOT EXISTS` fails with when another instance creates the table meanwhile. */
const CREATED_MEANWHILE: readonly unknown[] = ['23505', '42P07', '42710'];
/** A missing right, column or schema. Unlike an outage, it does not pass. */
const MISTAKES: readonly unknown[] = ['42501', '42703', '3F000'];

function explain(error: unknown): never {
  if (!MISTAKES.includes(Object(error).code)) throw error;
  throw argumentError(
    `${Object(error).message}; the role needs SELECT, INSERT and UPDATE on the table of \`${CREATE}\``,
  );
}

/**
 * Keeps the checkpoints of named projections in the table `varve_checkpoints`, which it creates if
 * it is missing. `write` and `clear` get the connection of the transaction.
 *
 * @param pool a `Pool` of the package `pg`
 */
export function postgresStore<Connection extends PostgresConnection = PostgresConnection>(
  pool: PostgresPool<Connection>,
): DatabaseStore<Connection> {
  // A `Client` of `pg` has these methods, too, but would mix other queries into the transaction.
  if (typeof pool?.connect !== 'function' || typeof pool.totalCount !== 'number')
    throw argumentError('`postgresStore` takes a `Pool` of the package `pg`');
  const locks = new CheckpointLocks();

  async function select(name: string): Promise<string | undefined> {
    try {
      return (await pool.query(SELECT, [name])).rows[0]?.checkpoint;
    } catch (error) {
      if (Object(error).code !== UNDEFINED_TABLE) throw error;
    }
    await pool.query(CREATE).catch((error: unknown) => {
      if (!CREATED_MEANWHILE.includes(Object(error).code)) throw error;
    });
    return undefined;
  }

  return {
    async load(name) {
      for (;;) {
        const text = await select(name).catch(explain);
        if (text !== undefined) return text;
        if ((await pool.query(INSERT, [name]).catch(explain)).rowCount === 1) return '';
      }
    },

    async transaction(work, { idleTimeoutMs }) {
      const connection = await pool.connect();
      // Without a listener, the process would crash when PostgreSQL ends the transaction.
      let lost: unknown;
      const onError = (error: unknown): void => {
        lost ??= error;
      };
      connection.on('error', onError);
      let hasFailed = false;
      try {
        // An instance that freezes here holds the lock of the checkpoint only for this long.
        await connection.query(
          `BEGIN; SET LOCAL idle_in_transaction_session_timeout = ${Number(idleTimeoutMs)}`,
        );
        await lend(connection, work);
        // PostgreSQL answers so, without an error, if a statement of the transaction has failed.
        if ((await connection.query('COMMIT')).command === 'ROLLBACK') {
          throw argumentError(
            'PostgreSQL has rolled the transaction back, as one of its statements has failed; `write` must await each query, and throw its error',
          );
        }
      } catch (error) {
        hasFailed = true;
        const cause = lost ?? error;
        await connection.query('ROLLBACK').catch(() => {
          throw new Unreachable(cause);
        });
        throw cause;
      } finally {
        // After a failover this connection may only read, and each retry would get it again.
        connection.release(hasFailed);
        connection.off('error', onError);
      }
    },

    compareAndSet: (connection, change) => locks.lockAndSet(connection, change).catch(explain),

    async lock(connection, name) {
      const { rows } = await connection.query(`${SELECT} FOR UPDATE`, [name]).catch(explain);
      return rows[0]?.checkpoint ?? '';
    },
  };
}
