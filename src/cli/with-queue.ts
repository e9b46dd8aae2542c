import { type Admin, VarveError } from '../client/main.ts';
import type { CommandContext } from './command-context.ts';
import { type ConnectionOptions, withClient } from './connection.ts';
import { CommandError, ExitCode } from './exit-code.ts';

/**
 * `withClient` for work on one queue. If that is missing, the client's error would advise a call in
 * TypeScript.
 */
export async function withQueue(
  name: string,
  context: CommandContext,
  options: ConnectionOptions,
  work: (admin: Admin) => Promise<void>,
): Promise<void> {
  try {
    await withClient(context, options, (client) => work(client.admin()));
  } catch (cause) {
    if (!VarveError.is(cause) || cause.code !== 'UNKNOWN_QUEUE') throw cause;
    const detail = `there is no queue ${JSON.stringify(name)} (see: varve queue list)`;
    throw new CommandError(ExitCode.notFound, detail, { cause });
  }
}
