import type { Warning } from '../base/model/client-warnings.ts';
import { printable, printableBlock } from '../base/model/printable.ts';
import { stackTraceOf } from '../base/model/stack-trace.ts';
import { type LogFields, type Logger, silentLogger } from '../base/telemetry/logger.ts';
import { VarveError } from './errors.ts';

/** The application's logger, as the client may use it: only for warnings that the manual lists. */
export interface ClientLogger extends Pick<Logger, 'debug' | 'info'> {
  warn(fields: LogFields, message: Warning): void;
  error(fields: LogFields, message: Warning): void;
  child(bindings: LogFields): ClientLogger;
}

/** A warning that a node has worded. One of a later release may not be listed. */
export const ofNode = (text: string): Warning => text as Warning;

export const LEADERLESS_WARNING = 'partitions without a leader are read as soon as they have one';

const MAX_REASON_LENGTH = 2_000;

/**
 * A logger that passes on each warning and error as one line of text, and drops the rest. `detail`
 * is the stack trace of an application's error. Both are safe for a terminal.
 */
export function warningLogger(write: (line: string, detail?: string) => void): Logger {
  const warn = ({ err, ...fields }: LogFields, message: string): void => {
    const reason = err === undefined ? '' : `: ${err instanceof Error ? err.message : err}`;
    const pairs = Object.entries(fields).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
    const line = `${message}${reason.slice(0, MAX_REASON_LENGTH)}${pairs.length === 0 ? '' : ` (${pairs.join(' ')})`}`;
    // An outage is no bug, and the client's own frames would only be noise.
    const stack = VarveError.is(err) && err.retriable ? '' : stackTraceOf(err);
    write(printable(line), stack && printableBlock(stack));
  };
  const logger: Logger = { ...silentLogger, warn, error: warn, child: () => logger };
  return logger;
}

/** An application may pass objects with ever new keys. */
const MAX_WARNINGS = 100;

/** Returns a function that says whether a text is new, and so worth a warning. */
export function firstTimes(): (text: string) => boolean {
  const seen = new Set<string>();
  return (text) => seen.size < MAX_WARNINGS && seen.size < seen.add(text).size;
}
