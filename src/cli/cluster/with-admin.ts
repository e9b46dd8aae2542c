import type { Admin, Outcome } from '../../client/main.ts';
import type { CommandContext } from '../command-context.ts';
import { throwIfAnyFailed } from '../output/outcomes.ts';
import { type ConnectionOptions, withClient } from './connection.ts';

export interface AdminOptions extends ConnectionOptions {
  readonly json?: boolean;
}

export interface CommandResult {
  readonly json: unknown;
  readonly text: string;
  /** If one of these has failed, the command fails after it has printed the result. */
  readonly outcomes?: readonly Outcome<unknown>[];
}

export async function printResult(
  { output, errors }: CommandContext,
  options: { readonly json?: boolean },
  { json, text, outcomes = [] }: CommandResult,
): Promise<void> {
  if (options.json) await output.writeJson(json);
  else if (text !== '') await output.write(text);
  throwIfAnyFailed(outcomes, errors);
}

/** Runs a command that prints one result, as JSON or as text. */
export const withAdmin = (
  context: CommandContext,
  options: AdminOptions,
  work: (admin: Admin, call: { readonly signal: AbortSignal }) => Promise<CommandResult>,
): Promise<void> =>
  withClient(context, options, async (client) => {
    await printResult(context, options, await work(client.admin(), { signal: context.signal }));
  });
