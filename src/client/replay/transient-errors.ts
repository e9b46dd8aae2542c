import { withCauses } from './wrapped-errors.ts';

/**
 * PostgreSQL's SQLSTATEs after which the same transaction can succeed. Whole classes would be too
 * wide: 08P01 also reports a wrong number of parameters, and 40002 a violated constraint.
 */
const SQLSTATES: ReadonlySet<unknown> = new Set([
  ...['08000', '08001', '08003', '08004', '08006', '08007'], // connection failures
  '25006', // read-only, as after a failover
  '25P03', // idle_in_transaction_session_timeout
  ...['40000', '40001', '40003', '40P01'], // serialization failures and deadlocks
  ...['53000', '53100', '53200', '53300', '53400'], // out of disk, memory or connections
  ...['55006', '55P03'], // object in use, lock_timeout
  '57014', // statement_timeout, or cancelled
  ...['57P01', '57P02', '57P03', '57P05'], // shutdown, start-up, idle_session_timeout
  '58030', // I/O error
  '72000', // snapshot too old
]);

/** All timeouts and connection losses of `pg` and its pool. They have no code. */
const PG_MESSAGES: ReadonlySet<unknown> = new Set([
  'Query read timeout',
  'Connection terminated unexpectedly',
  'Client has encountered a connection error and is not queryable',
  'timeout exceeded when trying to connect',
  'Connection terminated due to connection timeout',
  'timeout expired',
]);

/** Sequelize and Prisma have pools and timeouts of their own, in which the driver has no part. */
const isLibraryTimeout = ({ name, code, message }: Record<string, unknown>): boolean =>
  name === 'SequelizeConnectionAcquireTimeoutError' ||
  // Its other uses report a mistake, such as a query after the commit.
  (code === 'P2028' && /in the given time|expired transaction/.test(String(message)));

/** PgBouncer has one code for all its errors. These say that it waits for the database. */
const isPoolerWait = ({ code, originalCode, message }: Record<string, unknown>): boolean =>
  (originalCode ?? code) === '08P01' && /_timeout\b|login has been failing/.test(String(message));

/** SQLite's primary result codes. An extended code has one in its low byte, or as its prefix. */
const SQLITE = { BUSY: 5, LOCKED: 6, NOMEM: 7, IOERR: 10, FULL: 13, PROTOCOL: 15 };

const NETWORK = /^E(CONNREFUSED|CONNRESET|PIPE|TIMEDOUT|HOSTUNREACH|NETUNREACH|AI_AGAIN)$/;

/**
 * How libraries name what they put in place of a socket's error, such as `CONNECT_TIMEOUT` of
 * postgres.js, `ConnectionClosed` of Prisma, or TypeORM's released `QueryRunner`. Messages do not
 * count, as they may quote an event.
 */
const LOST_CONNECTION =
  /(connect(ion)?|socket)_?(closed|lost|timed?_?out)|NotReachable|QueryRunner\w*Released/i;

/** The SQLSTATE classes for a wrong login, database or privilege. */
const REFUSED_LOGIN = /^(28|3D|42)/;

/** Whether PostgreSQL or SQLite reports a condition that passes by itself. */
export const isTransientDatabaseError = (error: unknown): boolean =>
  withCauses(error).some(
    ({ name, code, originalCode, message, routine, errcode }) =>
      SQLSTATES.has(code) ||
      SQLSTATES.has(originalCode) || // Prisma's name for it
      isLibraryTimeout({ name, code, message }) ||
      isPoolerWait({ code, originalCode, message }) ||
      PG_MESSAGES.has(message) ||
      // A migration has changed the result of a statement that this connection had prepared.
      (code === '0A000' && routine === 'RevalidateCachedQuery') ||
      Object.entries(SQLITE).some(([name, number]) =>
        code === 'ERR_SQLITE_ERROR'
          ? (Number(errcode) & 0xff) === number
          : String(code).startsWith(`SQLITE_${name}`),
      ),
  );

/** Whether a host refuses, drops or ignores the connection. */
const isNetworkError = (error: unknown): boolean =>
  withCauses(error).some(({ code }) => NETWORK.test(String(code)));

/**
 * Whether a connection cannot be made, or has ended. That is transient once the database has
 * worked. Before that, its address is more likely wrong.
 */
export const isOutage = (error: unknown): boolean =>
  isNetworkError(error) ||
  withCauses(error).some(
    ({ syscall, severity, code, originalCode, kind, name }) =>
      // A restart may also take away a socket's file, or a container's name.
      syscall === 'connect' ||
      syscall === 'getaddrinfo' ||
      // The server or a pooler has ended the session. Poolers have no codes of their own.
      (severity === 'FATAL' && !REFUSED_LOGIN.test(String(originalCode ?? code))) ||
      [code, kind, name].some((each) => typeof each === 'string' && LOST_CONNECTION.test(each)),
  );
