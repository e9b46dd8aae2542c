import { describeError } from './describe-error.ts';
import type { LogFields, Logger } from './logger.ts';

/**
 * `logger` without its exceptions: a line that cannot be logged must not end the process. A line
 * that fails is logged with errors as plain data, because pino, for one, writes to the errors that
 * it is given and fails on a frozen one. If that fails, too, the message is logged alone.
 */
export function unfailingLogger(logger: Logger): Logger {
  const line =
    (level: 'debug' | 'info' | 'warn' | 'error') =>
    (fields: LogFields, message: string): void => {
      for (const reduce of [asGiven, asPlainData, asNothing]) {
        try {
          logger[level](reduce(fields), message);
          return;
        } catch {
          // Falls through to the next, simpler form of the line.
        }
      }
    };
  return {
    debug: line('debug'),
    info: line('info'),
    warn: line('warn'),
    error: line('error'),
    // JavaScript applications pass `console`, which has no `child`.
    child: (bindings) => unfailingLogger(logger.child?.(bindings) ?? logger),
  };
}

const asGiven = (fields: LogFields): LogFields => fields;
const asPlainData = (fields: LogFields): LogFields =>
  Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, describeError(value)]));
const asNothing = (): LogFields => ({});
