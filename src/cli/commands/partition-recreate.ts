import { partitionName, type TopicPartition } from '../../model/ids.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';

export interface PartitionRecreateOptions extends ConnectionOptions {
  readonly yes?: boolean;
  readonly json?: boolean;
}

/** `varve partition recreate`: without `--yes` it only tells what would be lost, and fails. */
export async function recreatePartition(
  partition: TopicPartition,
  { yes = false, json, ...connection }: PartitionRecreateOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  const name = partitionName(partition);
  await withClient(context, connection, async (client) => {
    // The client takes an unknown partition for one that is new, and would keep asking.
    const { partitions } = await client.admin().describeTopic(partition.topic, { signal });
    if (partition.partition >= partitions.length) {
      const detail = `topic ${partition.topic} has partitions 0 to ${partitions.length - 1}, not ${partition.partition}`;
      throw new CommandError(ExitCode.notFound, detail);
    }
    const options = { signal, validateOnly: !yes };
    const { replicaIds, lostIds } = await client.admin().recreatePartition(partition, options);
    const lost = `all records of ${name}, which only broker ${lostIds.join(', ')} had`;
    if (!yes) {
      const detail = `this gives up ${lost}, also if that comes back; add --yes to do it`;
      throw new CommandError(ExitCode.refused, detail);
    }
    if (json) await output.writeJson({ ...partition, replicaIds, lostIds });
    else {
      await output.write(
        `${name} was recreated on broker ${replicaIds.join(', ')}; given up: ${lost}\n`,
      );
    }
  });
}
