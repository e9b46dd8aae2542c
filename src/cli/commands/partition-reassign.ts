import type { TopicPartition } from '../../model/ids.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { isMoving, untilMoved } from '../copying-replicas.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { throwIfAnyFailed } from '../outcomes.ts';

export interface PartitionReassignOptions extends ConnectionOptions {
  readonly cancel?: boolean;
  readonly dryRun?: boolean;
  readonly wait?: boolean;
  readonly json?: boolean;
}

export async function reassignPartition(
  { topic, partition }: TopicPartition,
  nodeIds: readonly number[] | undefined,
  { cancel = false, dryRun = false, wait = false, json, ...connection }: PartitionReassignOptions,
  context: CommandContext,
): Promise<void> {
  if ((nodeIds === undefined) !== cancel) {
    const message = 'give the node ids where the replicas are to be, such as 1,2,3, or --cancel';
    throw new CommandError(ExitCode.usage, message);
  }
  const { output, errors, signal } = context;
  await withClient(context, connection, async (client) => {
    const moves = [{ topic, partition, replicaIds: nodeIds ?? [] }];
    const options = { signal, validateOnly: dryRun };
    const admin = client.admin();
    const moved = await admin.reassignPartitions({ partitions: moves }, options);
    throwIfAnyFailed(moved, errors);
    const isWaited = wait && !dryRun;
    if (isWaited) {
      await untilMoved(
        admin,
        (each) => each.topic === topic && each.partition === partition && isMoving(each),
        (_, progress) => `${topic}-${partition} still moves${progress}`,
        context,
      );
    }
    const { replicaIds } = moved[0]!;
    if (json) await output.writeJson({ topic, partition, replicaIds });
    else {
      const verb = dryRun ? 'can move' : isWaited ? 'has moved' : 'moves';
      await output.write(`${topic}-${partition} ${verb} to ${replicaIds.join(', ')}\n`);
    }
  });
}
