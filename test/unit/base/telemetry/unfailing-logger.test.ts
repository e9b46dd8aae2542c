import { pino } from 'pino';
import { expect, test } from 'vitest';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { type Logger, silentLogger } from '../../../../src/base/telemetry/logger.ts';
import { unfailingLogger } from '../../../../src/base/telemetry/unfailing-logger.ts';

test('a pino logger of a program logs an error with a frozen part', () => {
  const lines: string[] = [];
  const theirs = pino({ level: 'debug' }, { write: (line: string) => lines.push(line) });
  const err = new ApiError(Errors.REQUEST_TIMED_OUT, 'no majority');
  expect(() => theirs.warn({ err }, 'as it is')).toThrow(/not extensible/);
  unfailingLogger(theirs).child({ component: 'broker' }).warn({ err, attempt: 2 }, 'not answered');
  expect(lines.map((line) => JSON.parse(line))).toEqual([
    expect.objectContaining({
      component: 'broker',
      attempt: 2,
      msg: 'not answered',
      err: expect.objectContaining({
        message: 'no majority',
        error: expect.objectContaining({ name: 'REQUEST_TIMED_OUT' }),
      }),
    }),
  ]);
});

test('a line that fails in every form is given up', () => {
  const messages: string[] = [];
  const failing: Logger = {
    ...silentLogger,
    error: (_, message) => {
      messages.push(message);
      throw new Error('no space left');
    },
  };
  unfailingLogger(failing).error({ topic: 'a' }, 'lost');
  expect(new Set(messages)).toEqual(new Set(['lost']));
});

test('a logger without children logs their lines itself', () => {
  const messages = [];
  unfailingLogger({ warn: (_, message) => messages.push(message) })
    .child({})
    .warn({}, 'late');
  expect(messages).toEqual(['late']);
});
