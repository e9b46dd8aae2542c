import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import type { ChangePlan } from '../change-plan.ts';
import { type ChangeScope, changeEach } from '../partitions/partition-changes.ts';

/** Writes values that the cluster takes from the settings of its nodes, if they are new. */
export function keepTopicDefaults(plan: ChangePlan, defaults: ReadonlyMap<string, string>): void {
  const { image } = plan;
  const changed = [...defaults]
    .filter(([key, value]) => image.topicDefaults.get(key) !== value)
    .map(([key, value]): MetadataRecord => ({ type: 'topic-default', key, value }));
  plan.add(changed);
  followMinimum(plan);
}

/**
 * Updates partitions after the required number of in-sync replicas has changed. If it fell, records
 * may become safe that eligible replicas lack. Those replicas lose their eligibility in the same
 * log entry. Moves that waited for more in-sync replicas may end.
 */
export function followMinimum(plan: ChangePlan, scope?: ChangeScope): void {
  plan.addWithoutLimit(
    changeEach(
      plan.image,
      (_, { isr, eligible, leader, adding, removing }) =>
        eligible.length + adding.length + removing.length === 0 ? undefined : { isr, leader },
      scope,
    ),
  );
}
