/**
 * What a line of the log carries beside its message. An error goes under `err`. Never payloads or
 * keys.
 */
export type LogFields = Readonly<Record<string, unknown>>;

/**
 * A structured log. The message is constant text and everything variable is a field, so that lines
 * can be searched and counted.
 */
export interface Logger {
  /** Details for finding a fault. */
  debug(fields: LogFields, message: string): void;
  /** An event of normal operation. */
  info(fields: LogFields, message: string): void;
  /** Something that needs attention, while the work goes on. */
  warn(fields: LogFields, message: string): void;
  /** A failure. */
  error(fields: LogFields, message: string): void;
  /** A logger whose lines all carry `bindings`. */
  child(bindings: LogFields): Logger;
}

/** Writes nothing. The default of the client library and of tests. */
export const silentLogger: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  child: () => silentLogger,
};
