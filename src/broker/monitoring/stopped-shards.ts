import type { TopicPartition } from '../../model/ids.ts';
import type { Advice } from '../../model/problems.ts';
import type { BrokerServices } from '../broker-services.ts';

export type Coordinators = Pick<BrokerServices, 'groups' | 'transactions' | 'queues' | 'schedules'>;

/** Why the shard of a partition is out of service here. */
export const whyShardStopped = (
  { groups, transactions, queues, schedules }: Coordinators,
  partition: TopicPartition,
): Advice<string> | undefined =>
  groups.whyStopped(partition) ??
  transactions.whyStopped(partition) ??
  queues.coordinator.whyStopped(partition) ??
  schedules.whyStopped(partition);
