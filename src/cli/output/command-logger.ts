import { styleText } from 'node:util';
import { printable } from '../../base/model/printable.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { type LogLevel, pinoLogger } from '../../base/telemetry/pino-logger.ts';
import type { CommandContext } from '../command-context.ts';

const COLORS = { debug: 'gray', info: 'green', warn: 'yellow', error: 'red' } as const;

interface LogLine {
  readonly time: string;
  readonly level: keyof typeof COLORS;
  readonly msg: string;
  readonly err?: LoggedError;
}

interface LoggedError {
  readonly message?: string;
  readonly stack?: string;
  readonly cause?: LoggedError;
}

/** Logs to standard error: as text on a terminal, and as JSON lines elsewhere or with `--json`. */
export function commandLogger(
  { errors, variables }: Pick<CommandContext, 'errors' | 'variables'>,
  level: LogLevel,
  json = false,
): Logger {
  const isText = errors.isTerminal && !json;
  const hasColors = !variables['NO_COLOR'] && variables['TERM'] !== 'dumb';
  const write = (line: string): void =>
    errors.tell(isText ? asText(JSON.parse(line), hasColors) : line);
  return pinoLogger({ level, destination: { write } });
}

function asText({ time, level, msg, err, ...fields }: LogLine, hasColors: boolean): string {
  const name = level.toUpperCase().padEnd(5);
  const label = hasColors ? styleText(COLORS[level], name, { validateStream: false }) : name;
  const pairs = Object.entries(fields).map(([key, value]) => ` ${key}=${JSON.stringify(value)}`);
  let text = `${time} ${label} ${printable(msg + pairs.join(''))}\n`;
  for (let error = err; error; error = error.cause) {
    // Warnings report expected failures, whose stacks would only hide the other lines.
    const lines = (level === 'error' && error.stack) || error.message || JSON.stringify(error);
    for (const line of lines.split('\n')) text += `    ${printable(line)}\n`;
  }
  return text;
}
