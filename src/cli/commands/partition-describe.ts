import { isMoving } from '../../client/admin/partitions.ts';
import { partitionName, type TopicPartition } from '../../model/ids.ts';
import { type CopyingReplica, measureCopies } from '../../operations/copy-progress.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { type ConnectionOptions, withClient } from '../connection.ts';
import { successes, throwIfAnyFailed } from '../outcomes.ts';
import { formatCount } from '../progress.ts';
import { tellIfStale } from '../stale-notice.ts';
import { heldStableOffsets } from '../topic-offsets.ts';

export interface PartitionDescribeOptions extends ConnectionOptions {
  readonly moving?: boolean;
  readonly json?: boolean;
}

/** `varve partition describe`: a partition a line, with its move if there is one. */
export async function describePartitions(
  topics: readonly string[],
  options: PartitionDescribeOptions,
  context: CommandContext,
): Promise<void> {
  const { output, errors, signal } = context;
  await withClient(context, options, async (client) => {
    const admin = client.admin();
    const described = await admin.describeTopics(topics, { signal });
    await tellIfStale(admin, context);
    const partitions = successes(described).flatMap(({ name, partitions }) =>
      partitions.map((partition) => ({ topic: name, ...partition })),
    );
    const shown = partitions.filter((each) => !options.moving || isMoving(each));
    const { replicas: copying } = await measureCopies(admin, shown, { signal });
    const copyingOf = (each: TopicPartition) => copying.get(partitionName(each)) ?? [];
    const held = await heldStableOffsets(admin, signal);
    const stableOf = (each: TopicPartition) => held.get(partitionName(each));
    if (options.json) {
      await output.writeJson(
        shown.map((each) => ({ ...each, copying: copyingOf(each), stable: stableOf(each) })),
      );
    } else {
      const isHeld = shown.some((each) => stableOf(each) !== undefined);
      const rows = shown.map((each) => [
        each.topic,
        each.partition,
        each.leaderId < 0 ? 'none' : each.leaderId,
        each.replicaIds.join(','),
        each.isrIds.join(','),
        moveOf(each),
        copyingOf(each).map(formatCopying).join('; '),
        ...(isHeld ? [stableOf(each) ?? '-'] : []),
      ]);
      const head = ['TOPIC', 'PARTITION', 'LEADER', 'REPLICAS', 'IN-SYNC', 'MOVE', 'COPIED'];
      await output.write(formatColumns(isHeld ? [...head, 'STABLE'] : head, rows));
    }
    throwIfAnyFailed(described, errors);
  });
}

/** `4: 1,200 of 5,000 records, 24 %` */
function formatCopying({ nodeId, copiedRecords, totalRecords }: CopyingReplica): string {
  const percent = totalRecords === 0 ? 100 : Math.floor((copiedRecords * 100) / totalRecords);
  return `${nodeId}: ${formatCount(copiedRecords)} of ${formatCount(totalRecords)} records, ${percent} %`;
}

/** `+4 -1`: the replicas that a move adds and removes. */
const moveOf = ({
  addingIds,
  removingIds,
}: {
  readonly addingIds: readonly number[];
  readonly removingIds: readonly number[];
}): string => [...addingIds.map((id) => `+${id}`), ...removingIds.map((id) => `-${id}`)].join(' ');
