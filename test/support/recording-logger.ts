import type { LogFields, Logger } from '../../src/base/telemetry/logger.ts';
import { realLogger } from './real-logger.ts';

/** What was logged. */
export interface LogLine {
  readonly level: string;
  readonly fields: LogFields;
  readonly message: string;
}

/** A logger that keeps what the real one was given in `lines`; its children do, too. */
export function recordingLogger(lines: LogLine[], told?: (line: LogLine) => void): Logger {
  const line =
    (level: 'debug' | 'info' | 'warn' | 'error') =>
    (fields: LogFields, message: string): void => {
      realLogger[level](fields, message);
      lines.push({ level, fields, message });
      told?.(lines.at(-1)!);
    };
  const logger: Logger = {
    debug: line('debug'),
    info: line('info'),
    warn: line('warn'),
    error: line('error'),
    child: () => logger,
  };
  return logger;
}
