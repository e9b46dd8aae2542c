import { type Logger, silentLogger } from '../../base/telemetry/logger.ts';

const MAX_WARNINGS = 10;

/** Collects what the client would warn a program of, for the caller's next response. */
export function loggerInto(warnings: string[]): Logger {
  const logger: Logger = {
    ...silentLogger,
    warn(fields, message) {
      const details = Object.entries(fields).map(([name, value]) =>
        value instanceof Error ? value.message : `${name}: ${String(value)}`,
      );
      if (warnings.length < MAX_WARNINGS) warnings.push(`${message} (${details.join(', ')})`);
    },
    child: () => logger,
  };
  return logger;
}
