import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import {
  isOutage,
  isTransientDatabaseError,
} from '../../../../src/client/replay/transient-errors.ts';
import { startBroker } from '../../../../src/testing/main.ts';
import { MemoryDatabase } from '../../../support/memory-database.ts';

/** The shapes are those that the conformance suite `database-errors` gets from the real libraries. */

const error = (message: string, fields = {}) => Object.assign(new Error(message), fields);
const ofServer = (code: string, severity = 'ERROR') => error('failed', { code, severity });
const ofSystem = (code: string, syscall: string) => error(`${syscall} ${code}`, { code, syscall });
const ofAdapter = (code: string, cause: object) =>
  error('Invalid invocation', { code, meta: { driverAdapterError: error('failed', { cause }) } });

const verdictOn = (failure: unknown): string => {
  if (isTransientDatabaseError(failure)) return 'transient';
  return isOutage(failure) ? 'outage' : 'permanent';
};

const WRAPPERS = {
  pg: (cause) => cause,
  Sequelize: (parent) =>
    error('failed', { name: 'SequelizeDatabaseError', parent, original: parent }),
  Drizzle: (cause) => new Error('Failed query', { cause }),
  TypeORM: (driverError) => error('failed', { driverError, ...driverError }),
  Prisma: (cause) =>
    cause.severity
      ? ofAdapter('P2039', { ...cause, originalCode: cause.code, kind: 'postgres' })
      : cause,
  'Promise.any': (cause) => new AggregateError([cause]),
  'a failed disposal': (cause) => new SuppressedError(error('cannot release'), cause),
  'another realm': (cause) =>
    error('failed', {
      inner: Object.assign(runInNewContext('new Error()'), cause, { message: cause.message }),
    }),
};

test.for(Object.entries(WRAPPERS))("the driver's error decides, through %s", ([, wrap]) => {
  for (const [failure, verdict] of [
    [ofServer('55P03'), 'transient'],
    [ofServer('57P01', 'FATAL'), 'transient'],
    [error('timeout expired'), 'transient'],
    [error('query_wait_timeout', { code: '08P01' }), 'transient'],
    [ofServer('08P01', 'FATAL'), 'outage'],
    [ofSystem('ENOENT', 'connect'), 'outage'],
    [ofSystem('ENOTFOUND', 'getaddrinfo'), 'outage'],
    [ofServer('08P01'), 'permanent'],
    [ofServer('23505'), 'permanent'],
    [ofServer('28P01', 'FATAL'), 'permanent'],
    [ofSystem('ENOENT', 'open'), 'permanent'],
  ] as const)
    expect(verdictOn(wrap(failure)), JSON.stringify(failure)).toBe(verdict);
});

const ofTransaction = (message: string) => error(message, { code: 'P2028' });

test.for([
  ['transient', error('Operation timeout', { name: 'SequelizeConnectionAcquireTimeoutError' })],
  ['transient', ofAdapter('P2010', { originalCode: '40001', kind: 'TransactionWriteConflict' })],
  ['transient', ofTransaction('Unable to start a transaction in the given time.')],
  ['transient', ofTransaction('A query cannot be executed on an expired transaction.')],
  ['permanent', ofTransaction('A query cannot be executed on a committed transaction.')],
  ['outage', error('write CONNECT_TIMEOUT', { code: 'CONNECT_TIMEOUT' })],
  ['outage', error('write CONNECTION_CLOSED', { code: 'CONNECTION_CLOSED' })],
  ['permanent', error('invalid status: connection_lost')],
  ['outage', ofAdapter('P1001', { kind: 'DatabaseNotReachable' })],
  ['outage', error('Query runner already released.', { name: 'QueryRunnerAlreadyReleasedError' })],
  [
    'outage',
    error('Database connection provided', { name: 'QueryRunnerProviderAlreadyReleasedError' }),
  ],
] as const)("a library's own error is %s: %s", ([verdict, failure]) => {
  expect(verdictOn(failure)).toBe(verdict);
});

test('data in an error decides nothing, and odd errors do no harm', () => {
  const row = { code: '40001', severity: 'FATAL' };
  const cycle = error('failed', { row, parameters: [row, null], bare: Object.create(null) });
  Object.assign(cycle, { cause: cycle });
  Object.defineProperty(cycle, 'trap', { get: () => expect.unreachable() });
  for (const failure of [cycle, undefined, null, 'text'])
    expect(verdictOn(failure)).toBe('permanent');
});

test('a projection outlasts an outage only after its database has worked', async () => {
  await using broker = await startBroker();
  await using client = await broker.connect();
  await client.admin().createEventStore('e', { partitionCount: 1 });
  await client.eventStore('e', { value: 'json' }).append('k', [1], { expected: 'any' });
  const failure = ofServer('08P01', 'FATAL');
  let failures = 3;
  const reach = async () => (failures-- > 0 ? Promise.reject(failure) : undefined);
  const { store } = new MemoryDatabase();
  const options = { name: 'n', store, clear() {}, write: reach };
  await using outlasting = client.databaseProjection('e', options);
  await outlasting.caughtUp;
  failures = 3;
  const unreached = { ...options, store: { ...store, load: reach } };
  await expect(client.databaseProjection('e', unreached).done).rejects.toBe(failure);
});
