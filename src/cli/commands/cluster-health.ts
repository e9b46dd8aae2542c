import { type Ailment, ailments, problemsOf } from '../../metadata/partition-health.ts';
import type { PartitionDescription } from '../../rpc/generated/varve/v1/admin.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { successes } from '../outcomes.ts';

export interface ClusterHealthOptions extends ConnectionOptions {
  readonly json?: boolean;
}

/** `varve cluster health`: lists unhealthy partitions. Fails if there are any, or no controller. */
export async function checkHealth(
  options: ClusterHealthOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  await withClient(context, options, async (client) => {
    const admin = client.admin();
    const { controllerId } = await admin.describeCluster({ signal });
    const topics = successes(await admin.describeTopics([], { signal }));
    const all = topics.flatMap(({ name, partitions }) =>
      partitions.map((each) => ({ topic: name, ...each, problems: problemsOf(each) })),
    );
    const ailing = all.filter(({ problems }) => problems.length > 0);
    const isHealthy = ailing.length === 0 && controllerId >= 0;
    const count = (ailment: Ailment): number =>
      ailing.filter(({ problems }) => problems.includes(ailment)).length;
    if (options.json) {
      await output.writeJson({
        ...{ healthy: isHealthy, controllerId, partitionCount: all.length },
        offlineCount: count('offline'),
        belowMinimumCount: count('below-minimum'),
        underReplicatedCount: count('under-replicated'),
        partitions: ailing,
      });
    } else if (isHealthy) {
      await output.write(`all is well with ${all.length} partitions\n`);
    } else if (ailing.length > 0) {
      await output.write(formatColumns(HEAD, ailing.map(row)));
    }
    if (isHealthy) return;
    const found = ailments.map((each) => `${count(each)} ${each}`).join(', ');
    const controller = controllerId < 0 ? 'there is no controller (varve quorum describe); ' : '';
    const detail = `${controller}of ${all.length} partitions are ${found}`;
    throw new CommandError(ExitCode.failure, detail);
  });
}

const HEAD = ['TOPIC', 'PARTITION', 'LEADER', 'REPLICAS', 'IN-SYNC', 'OFFLINE', 'PROBLEM'];

const row = (
  each: PartitionDescription & { readonly topic: string; readonly problems: readonly Ailment[] },
) => [
  ...[each.topic, each.partition, each.leaderId < 0 ? 'none' : String(each.leaderId)],
  ...[each.replicaIds, each.isrIds, each.offlineIds, each.problems].map((list) => list.join(',')),
];
