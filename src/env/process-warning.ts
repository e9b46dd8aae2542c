/** Node prints it, unless the program runs with `--no-warnings`. `process.on('warning')` gets it. */
export const warnProcess = (message: string): void => process.emitWarning(message, 'VarveWarning');
