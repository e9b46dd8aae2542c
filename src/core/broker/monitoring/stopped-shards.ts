import type { TopicPartition } from '../../../base/model/ids.ts';
import type { Advice } from '../../../base/model/problems.ts';
import type { BrokerServices } from '../broker-services.ts';

export type Coordinators = Pick<BrokerServices, 'groups' | 'transactions' | 'features'>;

/** Why the shard of a partition is out of service here. */
export const whyShardStopped = (
  { groups, transactions, features }: Coordinators,
  partition: TopicPartition,
): Advice<string> | undefined =>
  groups.whyStopped(partition) ??
  transactions.whyStopped(partition) ??
  features.whyStopped(partition);
