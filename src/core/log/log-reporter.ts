/** Receives the messages of the logs. A telemetry `Logger` fits. */
export interface LogReporter {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}
