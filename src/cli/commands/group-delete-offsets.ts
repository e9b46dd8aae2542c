import { partitionName } from '../../model/ids.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import type { PartitionChoice } from '../option-values.ts';
import { successes, throwIfAnyFailed } from '../outcomes.ts';

export interface GroupDeleteOffsetsOptions extends ConnectionOptions {
  readonly topic: readonly PartitionChoice[];
  readonly json?: boolean;
}

export async function deleteOffsets(
  groupId: string,
  options: GroupDeleteOffsetsOptions,
  context: CommandContext,
): Promise<void> {
  const { output, errors, signal } = context;
  await withClient(context, options, async (client) => {
    const outcomes = await client.admin().deleteGroupOffsets(groupId, options.topic, { signal });
    if (outcomes.length === 0) {
      const topics = options.topic.map(({ topic }) => topic).join(', ');
      const message = `group ${JSON.stringify(groupId)} has no offsets of ${topics}`;
      throw new CommandError(ExitCode.notFound, message);
    }
    const deleted = successes(outcomes);
    if (options.json) {
      await output.writeJson(deleted.map(({ topic, partition }) => ({ topic, partition })));
    } else if (deleted.length > 0) {
      await output.write(`deleted the offsets of ${deleted.map(partitionName).join(', ')}\n`);
    }
    throwIfAnyFailed(outcomes, errors);
  });
}
