import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import type { PartitionReplicas } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { Admin } from '../api/admin.ts';
import type { CallOptions } from '../api/calls.ts';
import { BRIEFLY, orNothing } from './briefly.ts';

/**
 * The console shares the event loop with its broker, so one call asks for about this many
 * partitions.
 */
export const PAGE_PARTITIONS = 500;

export type LogExtent = Pick<
  PartitionReplicas,
  'logStartOffset' | 'logEndOffset' | 'sizeBytes' | 'remoteBytes' | 'replicas'
>;

/**
 * The logs by partition name. Each leader is asked by itself, so one that hangs hides only its own
 * partitions.
 */
export async function measureLogs(
  admin: Admin,
  partitions: readonly (TopicPartition & { readonly leaderId: number })[],
  options: CallOptions = {},
): Promise<Map<string, LogExtent>> {
  const byLeader = Map.groupBy(
    partitions.filter(({ leaderId }) => leaderId >= 0),
    ({ leaderId }) => leaderId,
  );
  const logs = new Map<string, LogExtent>();
  await Promise.all(
    Array.from(byLeader.values(), async (led) => {
      for (let at = 0; at < led.length; at += PAGE_PARTITIONS) {
        const some = led
          .slice(at, at + PAGE_PARTITIONS)
          .map(({ topic, partition }) => ({ topic, partition }));
        const response = await orNothing(admin.describeReplicas(some, { ...BRIEFLY, ...options }));
        if (response === undefined) return;
        for (const log of response) if (log.error === undefined) logs.set(partitionName(log), log);
      }
    }),
  );
  return logs;
}
