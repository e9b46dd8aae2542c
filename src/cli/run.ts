import { inspect } from 'node:util';
import { CommanderError } from 'commander';
import { printable } from '../base/model/printable.ts';
import { errorText } from '../client/error-text.ts';
import type { CommandContext } from './command-context.ts';
import { ExitCode, exitCodeOf, Interrupted } from './exit-code.ts';
import { OutputClosedError } from './output/output.ts';
import { buildProgram } from './program.ts';

/** Runs one command line (without node and script) and returns the exit code; never fails. */
export async function runCommandLine(
  args: readonly string[],
  context: CommandContext,
): Promise<number> {
  try {
    await buildProgram(context).parseAsync(args, { from: 'user' });
    return ExitCode.ok;
  } catch (error) {
    return reportError(error, context);
  }
}

function reportError(error: unknown, { errors, variables }: CommandContext): number {
  // Commander has printed its message already. Help and version are not errors.
  if (error instanceof CommanderError) return isResponse(error) ? ExitCode.ok : ExitCode.usage;
  if (error instanceof OutputClosedError) return ExitCode.ok;
  if (error instanceof Interrupted) return error.exitCode;
  errors.tell(`varve: ${oneLine(errorText(error))}\n`);
  if (variables['VARVE_DEBUG'] === '1') errors.tell(`${inspect(error)}\n`);
  return exitCodeOf(error);
}

/** `--help` and `--version`; help that is shown for want of a command is a mistake, and code 1. */
const isResponse = ({ exitCode }: CommanderError): boolean => exitCode === 0;

const oneLine = (text: string): string => printable(text.replace(/\s*\n\s*/g, ' ').trim());
