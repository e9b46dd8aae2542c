import { pino } from 'pino';
import { describeError } from './describe-error.ts';
import type { Logger } from './logger.ts';
import { unfailingLogger } from './unfailing-logger.ts';

/** Least severity that is written. */
export const logLevels = ['debug', 'info', 'warn', 'error', 'silent'] as const;
export type LogLevel = (typeof logLevels)[number];

/** A sink for log lines, which end with a line feed. */
export interface LineTaker {
  write(line: string): void;
}

export interface PinoLoggerOptions {
  readonly level: LogLevel;
  /** A standard stream of the process, or a custom sink. */
  readonly destination: 'stdout' | 'stderr' | LineTaker;
}

/**
 * One JSON object a line: `level` by name, `time` in ISO 8601, the fields, `msg`. Errors carry
 * type, message, stack, own fields and their chain of causes. Lines are written at once, so the
 * last one before a crash is there; a broker logs events, not requests, and can afford it. No call
 * throws: a line that the destination does not take is lost.
 */
export function pinoLogger({ level, destination }: PinoLoggerOptions): Logger {
  const options = {
    level,
    base: null,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
    serializers: { err: describeError },
  };
  const taker = typeof destination === 'string' ? standardStream(destination) : destination;
  return unfailingLogger(pino(options, taker));
}

/** A failed write, on a full disk for instance, loses its line. The next uses a new stream. */
function standardStream(name: 'stdout' | 'stderr'): LineTaker {
  const open = () =>
    pino.destination({ dest: name === 'stdout' ? 1 : 2, sync: true }).on('error', () => {
      // The failed stream would keep all lines in memory until one can be written.
      stream = open();
    });
  let stream = open();
  return { write: (line) => void stream.write(line) };
}
