import type { Admin, CallOptions } from '../client/main.ts';
import type { CommandContext } from './command-context.ts';
import { type ConnectionOptions, withClient } from './connection.ts';

export interface AdminOptions extends ConnectionOptions {
  readonly json?: boolean;
}

export interface CommandResult {
  readonly json: unknown;
  readonly text: string;
}

export const printResult = (
  { output }: CommandContext,
  options: { readonly json?: boolean },
  { json, text }: CommandResult,
): Promise<void> => (options.json ? output.writeJson(json) : output.write(text));

/** Runs a command that prints one result, as JSON or as text. */
export const withAdmin = (
  context: CommandContext,
  options: AdminOptions,
  work: (admin: Admin, call: CallOptions) => Promise<CommandResult>,
): Promise<void> =>
  withClient(context, options, async (client) => {
    await printResult(context, options, await work(client.admin(), { signal: context.signal }));
  });
