/** Node prints the warning unless it runs with `--no-warnings`, and emits a `warning` event. */
export const warnProcess = (message: string, detail?: string): void =>
  process.emitWarning(message, { type: 'VarveWarning', ...(detail && { detail }) });
