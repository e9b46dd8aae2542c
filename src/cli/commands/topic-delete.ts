import { GROUPS_TOPIC } from '../../metadata/image.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { successes, throwIfAnyFailed } from '../outcomes.ts';

export interface TopicDeleteOptions extends ConnectionOptions {
  readonly json?: boolean;
  readonly yes?: boolean;
}

export async function deleteTopics(
  names: readonly string[],
  options: TopicDeleteOptions,
  context: CommandContext,
): Promise<void> {
  const { output, errors, signal } = context;
  // Scripts that delete every topic of a test cluster keep working.
  if (names.includes(GROUPS_TOPIC) && errors.isTerminal && !options.yes) {
    const detail = `${GROUPS_TOPIC} holds the offsets of all consumer groups; add --yes to delete them`;
    throw new CommandError(ExitCode.refused, detail);
  }
  await withClient(context, options, async (client) => {
    const topics = await client.admin().deleteTopics(names, { signal });
    const deleted = successes(topics).map(({ name }) => name);
    if (options.json) await output.writeJson(deleted.map((name) => ({ name })));
    else if (deleted.length > 0) await output.write(`deleted ${deleted.join(', ')}\n`);
    throwIfAnyFailed(topics, errors);
  });
}
