import type { Admin, CallOptions } from '../client/main.ts';
import type { CommandContext } from './command-context.ts';
import { type ConnectionOptions, withClient } from './connection.ts';

export interface AdminOptions extends ConnectionOptions {
  readonly json?: boolean;
}

/** Runs a command that prints one result, as JSON or as text. */
export const withAdmin = (
  context: CommandContext,
  options: AdminOptions,
  work: (
    admin: Admin,
    call: CallOptions,
  ) => Promise<{ readonly json: unknown; readonly text: string }>,
): Promise<void> =>
  withClient(context, options, async (client) => {
    const { json, text } = await work(client.admin(), { signal: context.signal });
    await (options.json ? context.output.writeJson(json) : context.output.write(text));
  });
