import type { Admin } from '../client/admin/admin.ts';
import type { TopicDescription } from '../client/admin/admin-calls.ts';
import type { GroupDescription } from '../client/admin/group-admin.ts';
import { VarveError } from '../client/errors.ts';
import { partitionName } from '../model/ids.ts';
import type { PartitionReplicas } from '../rpc/generated/varve/v1/admin.ts';
import type { Lag, Usage } from './api.ts';
import { PAGE_PARTITIONS } from './topic-pages.ts';

/** A broker that hangs must not hold up what the others can tell. */
export const BRIEFLY: { readonly timeoutMs: number } = { timeoutMs: 3_000 };

export type LogExtent = Pick<
  PartitionReplicas,
  'logStartOffset' | 'logEndOffset' | 'sizeBytes' | 'replicas'
>;

/** The logs of topics by partition name, without those whose leaders do not answer. */
export async function measureLogs(
  admin: Admin,
  topics: readonly Pick<TopicDescription, 'name' | 'partitions'>[],
): Promise<Map<string, LogExtent>> {
  const led = topics
    .flatMap(({ name, partitions }) =>
      partitions.map(({ partition, leaderId }) => ({ topic: name, partition, leaderId })),
    )
    .filter(({ leaderId }) => leaderId >= 0);
  const byLeader = Map.groupBy(led, ({ leaderId }) => leaderId);
  const logs = new Map<string, LogExtent>();
  await Promise.all(
    Array.from(byLeader.values(), async (all) => {
      for (let at = 0; at < all.length; at += PAGE_PARTITIONS) {
        const some = all.slice(at, at + PAGE_PARTITIONS);
        const answer = await orNothing(admin.describeReplicas(some, BRIEFLY));
        if (answer === undefined) return;
        for (const log of answer) if (log.error === undefined) logs.set(partitionName(log), log);
      }
    }),
  );
  return logs;
}

/** Turns a failure of the cluster into `undefined`. A bug stays an exception. */
export async function orNothing<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (VarveError.is(error)) return undefined;
    throw error;
  }
}

export const usageOf = (log: LogExtent | undefined, rate: number | null): Usage => ({
  records: log === undefined ? null : log.logEndOffset - log.logStartOffset,
  bytes: log?.sizeBytes ?? null,
  rate,
  missing: log === undefined ? 1 : 0,
});

export const totalOf = (parts: readonly Usage[]): Usage => ({
  records: sumOf(parts.map(({ records }) => records)),
  bytes: sumOf(parts.map(({ bytes }) => bytes)),
  rate: sumOf(parts.map(({ rate }) => rate)),
  missing: parts.reduce((sum, { missing }) => sum + missing, 0),
});

export const lagOf = ({ partitions }: GroupDescription): Lag => ({
  lag: sumOf(partitions.map(({ lag }) => (lag < 0 ? null : lag))),
  missing: partitions.filter(({ offset, lag }) => offset >= 0 && lag < 0).length,
});

/** The sum of the known values; `null` if all are unknown. */
function sumOf(values: readonly (number | null)[]): number | null {
  const known = values.filter((value) => value !== null);
  return known.length === 0 && values.length > 0 ? null : known.reduce((a, b) => a + b, 0);
}
