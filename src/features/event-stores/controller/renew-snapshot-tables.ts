import { INHERITED_SETTINGS, snapshotTableOf } from '../../../base/model/snapshot-table.ts';
import type { ChangePlan, DecisionContext } from '../../../core/controller/change-plan.ts';
import { createTopics } from '../../../core/controller/topics/create-topics.ts';
import { rememberedTable } from '../../../core/controller/topics/snapshot-tables.ts';
import { isEventStore, type MetadataImage, ownConfigsOf } from '../../../core/metadata/image.ts';
import { targetOf } from '../../../core/metadata/partition-health.ts';
import { topicEvents } from '../../../core/metadata/topic-events.ts';

/**
 * Gives a store that is created again or restored an empty table of snapshots, if the deletion of
 * the store before it has taken one along. Its entities would fail without one.
 */
export function renewSnapshotTables(
  plan: ChangePlan,
  before: MetadataImage,
  context: DecisionContext,
): void {
  if (before.snapshotTables.length === 0) return;
  for (const { kind, topic } of topicEvents(before, plan.image)) {
    // A restore may bring the table, too, so only its end counts.
    if (kind !== (topic.restore === undefined ? 'created' : 'restored') || !isEventStore(topic))
      continue;
    const known = rememberedTable(plan.image, { name: snapshotTableOf(topic.name) });
    if (!known?.isExpected) continue;
    const inherited = [...ownConfigsOf(topic)].filter(([key]) => INHERITED_SETTINGS.includes(key));
    const table = {
      name: known.name,
      partitionCount: topic.partitions.length,
      replicationFactor: targetOf(topic.partitions[0]!).length,
      configs: { 'key.index': 'table', ...Object.fromEntries(inherited) },
    };
    // The creation is refused if the same request has made the table, which is as good.
    createTopics(plan, [table], context);
    plan.addWithoutLimit([{ ...known, isExpected: false }]);
  }
}
