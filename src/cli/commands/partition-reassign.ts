import type { TopicPartition } from '../../model/ids.ts';
import { moveHarms } from '../../operations/harm-survey.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { throwIfAnyFailed } from '../outcomes.ts';
import { awaiting, untilMoved } from '../until-moved.ts';
import { askingOf, type HarmOptions, warnOfHarm } from '../warn-of-harm.ts';

export interface PartitionReassignOptions extends ConnectionOptions, HarmOptions {
  readonly cancel?: boolean;
  readonly wait?: boolean;
  readonly json?: boolean;
}

export async function reassignPartition(
  { topic, partition }: TopicPartition,
  nodeIds: readonly number[] | undefined,
  {
    cancel = false,
    dryRun = false,
    wait = false,
    json,
    yes,
    ...connection
  }: PartitionReassignOptions,
  context: CommandContext,
): Promise<void> {
  if ((nodeIds === undefined) !== cancel) {
    const message = 'give the node ids where the replicas are to be, such as 1,2,3, or --cancel';
    throw new CommandError(ExitCode.usage, message);
  }
  const { output, errors, signal } = context;
  await withClient(context, connection, async (client) => {
    const moves = [{ topic, partition, replicaIds: nodeIds ?? [] }];
    const admin = client.admin();
    const move = async (validateOnly: boolean) => {
      const answer = await admin.reassignPartitions(
        { partitions: moves },
        { signal, validateOnly },
      );
      throwIfAnyFailed(answer, errors);
      return answer;
    };
    const planned = await move(true);
    const harms = await moveHarms(askingOf(admin, context), planned);
    const warned = await warnOfHarm(harms, { yes, dryRun }, context);
    const moved = dryRun ? planned : await move(false);
    const isWaited = wait && !dryRun;
    if (isWaited) {
      await untilMoved(
        admin,
        awaiting(moved),
        (_, progress) => `${topic}-${partition} still moves${progress}`,
        context,
      );
    }
    const { replicaIds } = moved[0]!;
    if (json) await output.writeJson({ topic, partition, replicaIds, ...warned });
    else {
      const verb = dryRun ? 'can move' : isWaited ? 'has moved' : 'moves';
      await output.write(`${topic}-${partition} ${verb} to ${replicaIds.join(', ')}\n`);
    }
  });
}
