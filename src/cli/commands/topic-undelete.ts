import { errorText } from '../../client/error-text.ts';
import { VarveError } from '../../client/main.ts';
import { harmsOfUndeleting } from '../../operations/harm.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { isMeant } from '../kept-topics.ts';
import type { KeyValues } from '../option-values.ts';
import { type HarmOptions, warnOfHarm } from '../warn-of-harm.ts';

export interface TopicUndeleteOptions extends ConnectionOptions, HarmOptions {
  readonly config?: KeyValues;
  readonly as?: string;
  readonly id?: string;
  readonly json?: boolean;
}

export async function undeleteTopic(
  name: string,
  {
    as: newName,
    id: topicId,
    config: configs = {},
    json,
    yes,
    ...connection
  }: TopicUndeleteOptions,
  context: CommandContext,
): Promise<void> {
  const { output, env, signal } = context;
  await withClient(context, connection, async (client) => {
    const admin = client.admin();
    const deleted = (await admin.listDeletedTopics({ signal })).findLast(isMeant(name, topicId));
    const isAtRisk = deleted !== undefined && configs['retention.ms'] === undefined;
    const harms = isAtRisk ? harmsOfUndeleting(deleted, env.clock.wallMs()) : [];
    const warned = await warnOfHarm(harms, { yes }, context);
    const topic = await admin
      .undeleteTopic(name, {
        signal,
        configs,
        ...(newName && { newName }),
        ...(topicId && { topicId }),
      })
      .catch((error: unknown) => {
        if (!VarveError.is(error) || error.code !== 'TOPIC_ALREADY_EXISTS') throw error;
        throw new CommandError(ExitCode.refused, `${errorText(error)}, with --as NAME`);
      });
    const along = topic.snapshots === undefined ? '' : `, with ${topic.snapshots}`;
    if (json) await output.writeJson({ ...topic, ...warned });
    else
      await output.write(
        `undeleted ${name}${topic.name === name ? '' : ` as ${topic.name}`}${along}\n`,
      );
  });
}
