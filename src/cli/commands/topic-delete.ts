import { GROUPS_TOPIC, SCHEDULED_TOPIC, TRANSACTIONS_TOPIC } from '../../metadata/image.ts';
import { QUEUE_STATE_TOPIC, redriveTopicOf } from '../../metadata/queues.ts';
import { printable } from '../../model/printable.ts';
import { utcText } from '../../model/quantities.ts';
import { deletionHarms } from '../../operations/harm-survey.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { noteKept } from '../kept-topics.ts';
import { successes, throwIfAnyFailed } from '../outcomes.ts';
import { askingOf, warnOfHarm } from '../warn-of-harm.ts';

export interface TopicDeleteOptions extends ConnectionOptions {
  readonly json?: boolean;
  readonly yes?: boolean;
  readonly purge?: boolean;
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
    const { purge = false } = options;
    const harms = await deletionHarms(askingOf(client.admin(), context), names, purge);
    await warnOfHarm(harms, options, context);
    const topics = await client.admin().deleteTopics(names, { signal, purge });
    const deleted = successes(topics);
    const shown = [
      ...new Set(deleted.flatMap(({ name, snapshots }) => [name, snapshots ?? name])),
    ].join(', ');
    if (options.json) await output.writeJson(deleted);
    else if (deleted.length > 0) await output.write(`deleted ${shown}\n`);
    const kept = deleted.filter(({ purgeAtMs }) => purgeAtMs !== undefined);
    if (kept.length > 0 && errors.isTerminal) {
      const name = deleted.length === 1 ? deleted[0]!.name : 'NAME';
      errors.tell(
        `the records stay on disk until ${utcText(kept[0]!.purgeAtMs!)}: "varve topic undelete ${name}" brings them back, and "varve topic purge ${name}" removes them now\n`,
      );
    }
    const gone = deleted.filter(({ purgeAtMs }) => purgeAtMs === undefined).map(({ name }) => name);
    // An older broker cannot say so beforehand.
    if (!purge && gone.length > 0)
      errors.tell(`the cluster has kept nothing of ${gone.join(', ')}\n`);
    if (purge) await noteKept(client.admin(), names, context);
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
