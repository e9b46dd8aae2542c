import { spawnSync } from 'node:child_process';
import { closeSync, existsSync, openSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { type LogLevel, pinoLogger } from '../../../../src/base/telemetry/pino-logger.ts';

const record = (level: LogLevel) => {
  const lines: string[] = [];
  const logger = pinoLogger({ level, destination: { write: (line) => lines.push(line) } });
  return { logger, lines, parsed: () => lines.map((line) => JSON.parse(line)) };
};

test('a line is one JSON object with level by name, ISO time, fields and message', () => {
  const { logger, lines, parsed } = record('info');
  logger.info({ topic: 'a', partition: 3 }, 'leader changed');
  expect(lines).toHaveLength(1);
  expect(lines[0]).toMatch(/^\{.*\}\n$/);
  expect(parsed()[0]).toEqual({
    level: 'info',
    time: expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/),
    topic: 'a',
    partition: 3,
    msg: 'leader changed',
  });
});

test('lines below the level are not written', () => {
  const { logger, parsed } = record('warn');
  logger.debug({}, 'a');
  logger.info({}, 'b');
  logger.warn({}, 'c');
  logger.error({}, 'd');
  expect(parsed().map(({ level, msg }) => [level, msg])).toEqual([
    ['warn', 'c'],
    ['error', 'd'],
  ]);
});

test('silent writes nothing', () => {
  const { logger, lines } = record('silent');
  logger.error({}, 'a');
  expect(lines).toEqual([]);
});

test('an error carries its type, its own fields and its causes', () => {
  const { logger, parsed } = record('info');
  const cause = Object.assign(new Error('disk gone'), { code: 'EIO' });
  logger.error({ err: new TypeError('cannot flush', { cause }) }, 'flush failed');
  const { err } = parsed()[0];
  expect(err).toMatchObject({ type: 'TypeError', message: 'cannot flush' });
  expect(err.stack).toContain('pino-logger.test.ts');
  expect(err.cause).toMatchObject({ type: 'Error', message: 'disk gone', code: 'EIO' });
});

test('a child carries its bindings on every line, its own children too', () => {
  const { logger, parsed } = record('debug');
  logger.child({ component: 'log' }).child({ topic: 'a' }).debug({ offset: 1 }, 'rolled');
  expect(parsed()[0]).toMatchObject({ component: 'log', topic: 'a', offset: 1, msg: 'rolled' });
});

test('an error with a frozen part is logged whole, and left as it is', () => {
  const { logger, parsed } = record('info');
  const err = new ApiError(Errors.NOT_CONTROLLER, 'node 2 does not lead');
  logger.warn({ err }, 'a heartbeat was not answered');
  logger.warn({ err: Errors.NOT_CONTROLLER }, 'refused');
  expect(parsed()).toMatchObject([
    { err: { type: 'ApiError', message: 'node 2 does not lead', error: { code: 41 } } },
    { err: { code: 41, name: 'NOT_CONTROLLER' } },
  ]);
  expect(Object.keys(err)).toEqual(['name', 'error']);
});

test('errors that contain themselves or others end', () => {
  const { logger, parsed } = record('info');
  const own = new Error('own cause');
  own.cause = own;
  logger.error({ err: new AggregateError([own, 'text'], 'both') }, 'failed');
  expect(parsed()[0].err.errors).toEqual([
    expect.objectContaining({ message: 'own cause', cause: 'own cause' }),
    'text',
  ]);
});

test('a line whose fields cannot be read keeps its message', () => {
  const { logger, parsed } = record('info');
  const err = Object.defineProperty(new Error('a'), 'code', {
    enumerable: true,
    get: () => {
      throw new Error('no code');
    },
  });
  logger.error({ err }, 'disk failed');
  expect(parsed()).toMatchObject([{ level: 'error', msg: 'disk failed' }]);
});

test('a destination that throws ends nobody', () => {
  const write = () => {
    throw new Error('ENOSPC');
  };
  const logger = pinoLogger({ level: 'info', destination: { write } });
  expect(() => logger.error({}, 'a')).not.toThrow();
});

test.runIf(existsSync('/dev/full'))('a full disk under standard error ends no process', () => {
  const module = new URL('../../../../src/base/telemetry/pino-logger.ts', import.meta.url);
  const program = `
    const { pinoLogger } = await import(${JSON.stringify(module)});
    const logger = pinoLogger({ level: 'info', destination: 'stderr' });
    for (let i = 0; i < 3; i++) logger.error({}, 'disk failed');
    setImmediate(() => console.log('goes on'));`;
  const full = openSync('/dev/full', 'w');
  const args = ['--input-type=module', '-e', program];
  const { stdout } = spawnSync(process.execPath, args, { stdio: ['ignore', 'pipe', full] });
  closeSync(full);
  expect(stdout.toString()).toBe('goes on\n');
});
