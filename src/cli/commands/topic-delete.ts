import { GROUPS_TOPIC, SCHEDULED_TOPIC, TRANSACTIONS_TOPIC } from '../../metadata/image.ts';
import { QUEUE_STATE_TOPIC, redriveTopicOf } from '../../metadata/queues.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { successes, throwIfAnyFailed } from '../outcomes.ts';
import { printable } from '../printable.ts';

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
  const internal = names.find((name) => contentOf(name) !== undefined);
  // Scripts that delete every topic of a test cluster keep working.
  if (internal !== undefined && errors.isTerminal && !options.yes) {
    const detail = `${internal} holds ${contentOf(internal)}; add --yes to delete them`;
    throw new CommandError(ExitCode.refused, printable(detail));
  }
  await withClient(context, options, async (client) => {
    const topics = await client.admin().deleteTopics(names, { signal });
    const deleted = successes(topics).map(({ name }) => name);
    if (options.json) await output.writeJson(deleted.map((name) => ({ name })));
    else if (deleted.length > 0) await output.write(`deleted ${deleted.join(', ')}\n`);
    throwIfAnyFailed(topics, errors);
  });
}

/** What is lost with an internal topic. Undefined for any other. */
function contentOf(topic: string): string | undefined {
  if (topic === GROUPS_TOPIC) return 'the offsets of all consumer groups';
  if (topic === QUEUE_STATE_TOPIC) return 'the marks by which all queues know their finished jobs';
  if (topic === SCHEDULED_TOPIC) return 'all scheduled records that still wait';
  if (topic === TRANSACTIONS_TOPIC)
    return 'all transactional ids, whose open transactions would hang';
  const prefix = redriveTopicOf('');
  if (!topic.startsWith(prefix)) return undefined;
  return `the only copies of the redriven jobs of queue ${topic.slice(prefix.length)}`;
}
