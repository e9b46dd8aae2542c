import { partitionName } from '../../base/model/ids.ts';
import type { PartitionDescription } from '../../base/rpc/generated/varve/v1/admin.ts';
import { BRIEFLY, orNothing } from '../admin/briefly.ts';
import { topicPages } from '../admin/topic-pages.ts';
import type { Admin } from '../api/admin.ts';
import type { WaitingPartition } from '../api/admin-health.ts';
import type { TopicDescription } from '../api/admin-topics.ts';
import type { CallOptions } from '../api/calls.ts';

// The metadata do not show that an elected leader waits for a witness. Only that leader knows.

export interface Wait {
  /** The nodes for which the leader waits. Missing if it does not. */
  readonly awaitedIds?: readonly number[];
}

export type WaitOf = (topic: string, partition: number) => Wait;

export function indexWaits(waiting: readonly WaitingPartition[]): WaitOf {
  const waits = new Map(
    waiting.map((each) => [partitionName(each), { awaitedIds: each.awaitedIds }]),
  );
  return (topic, partition) => waits.get(partitionName({ topic, partition })) ?? {};
}

/** Asks the brokers only if a leader is alone in sync, as one is that has returned from a crash. */
export async function findWaits(
  admin: Admin,
  topics: readonly TopicDescription[],
  options: CallOptions = {},
): Promise<WaitOf> {
  return anyMayWait(topics) ? await askBrokers(admin, options) : NO_WAITS;
}

/** All topics, a page at a time. It asks the brokers once at most. */
export async function* topicPagesWithWaits(
  admin: Admin,
): AsyncGenerator<{ readonly topics: readonly TopicDescription[]; readonly waitOf: WaitOf }> {
  let known: WaitOf | undefined;
  for await (const topics of topicPages(admin)) {
    if (anyMayWait(topics)) known ??= await askBrokers(admin, {});
    yield { topics, waitOf: known ?? NO_WAITS };
  }
}

const NO_WAITS: WaitOf = () => ({});

async function askBrokers(admin: Admin, options: CallOptions): Promise<WaitOf> {
  const reports = await orNothing(admin.listBrokerProblems({ ...BRIEFLY, ...options }));
  return indexWaits(reports?.waiting ?? []);
}

const anyMayWait = (topics: readonly TopicDescription[]): boolean =>
  topics.some(({ partitions }) => partitions.some(mayWait));

const mayWait = ({ leaderId, isrIds, replicaIds }: PartitionDescription): boolean =>
  leaderId >= 0 && isrIds.length === 1 && replicaIds.length > 1;

/** `1`, `none` or `1(waiting)`: one word, as scripts split tables at spaces. */
export const leaderText = ({
  leaderId,
  awaitedIds,
}: Wait & { readonly leaderId: number }): string =>
  leaderId < 0 ? 'none' : `${leaderId}${awaitedIds ? '(waiting)' : ''}`;
