import { type LogFields, type Logger, silentLogger } from '../base/telemetry/logger.ts';

/**
 * Turns warnings and errors into warnings of the process. A test should not be noisy, but what went
 * wrong in a broker must not be silent.
 *
 * @param expectsWarnings true once the test has caused trouble on purpose
 */
export function testLogger(expectsWarnings: () => boolean = () => false): Logger {
  const logger: Logger = {
    ...silentLogger,
    warn: (fields, message) => {
      if (!expectsWarnings()) emitWarning(fields, message);
    },
    error: emitWarning,
    child: () => logger,
  };
  return logger;
}

function emitWarning(fields: LogFields, message: string): void {
  const { err, ...rest } = fields;
  const cause = err instanceof Error ? `: ${err.stack}` : '';
  process.emitWarning(`${message} ${JSON.stringify(rest)}${cause}`, 'VarveWarning');
}
