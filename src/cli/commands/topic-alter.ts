import { moveHarms, topicSettingHarms } from '../../operations/harm-survey.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import type { KeyValues } from '../option-values.ts';
import { throwIfAnyFailed } from '../outcomes.ts';
import { askingOf, type HarmOptions, warnOfHarm } from '../warn-of-harm.ts';

export interface TopicAlterOptions extends ConnectionOptions, HarmOptions {
  readonly partitions?: number;
  readonly replicationFactor?: number;
  readonly config?: KeyValues;
  readonly unset?: readonly string[];
  readonly json?: boolean;
}

export async function alterTopic(
  name: string,
  {
    partitions,
    replicationFactor,
    config = {},
    unset = [],
    json,
    yes,
    dryRun,
    ...connection
  }: TopicAlterOptions,
  context: CommandContext,
): Promise<void> {
  const hasConfigs = Object.keys(config).length + unset.length > 0;
  if (partitions === undefined && replicationFactor === undefined && !hasConfigs) {
    throw new CommandError(
      ExitCode.usage,
      'there is nothing to change: give --partitions, --replication-factor, --config or --unset',
    );
  }
  const { output, errors, signal } = context;
  await withClient(context, connection, async (client) => {
    const admin = client.admin();
    const more = partitions === undefined ? [] : [{ name, totalCount: partitions }];
    // Checked first, so that what is refused changes nothing at all.
    await addPartitions(true);
    const planned = await changeReplicas(true);
    await changeSettings(true);
    const asking = askingOf(admin, context);
    const harms = [
      ...(await topicSettingHarms(asking, name, { set: config, unset })),
      ...(await moveHarms(asking, planned)),
    ];
    const warned = await warnOfHarm(harms, { yes, dryRun }, context);
    if (!dryRun) {
      await changeSettings(false);
      await addPartitions(false);
      await changeReplicas(false);
    }
    if (json) await output.writeJson({ name, ...warned });
    else await output.write(`${dryRun ? 'can alter' : 'altered'} topic ${name}\n`);

    async function changeSettings(validateOnly: boolean): Promise<void> {
      if (!hasConfigs) return;
      const changes = [{ name, set: config, unset }];
      throwIfAnyFailed(await admin.alterConfigs(changes, { signal, validateOnly }), errors);
    }

    async function addPartitions(validateOnly: boolean): Promise<void> {
      if (more.length === 0) return;
      throwIfAnyFailed(await admin.createPartitions(more, { signal, validateOnly }), errors);
    }

    async function changeReplicas(validateOnly: boolean) {
      if (replicationFactor === undefined) return [];
      const topics = [{ topic: name, replicationFactor }];
      const moves = await admin.reassignPartitions({ topics }, { signal, validateOnly });
      throwIfAnyFailed(moves, errors);
      return moves;
    }
  });
}
