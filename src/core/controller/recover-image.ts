import { leaderEpoch, type NodeId, producerId } from '../../base/model/ids.ts';
import type { MetadataImage } from '../metadata/image.ts';
import type { MetadataRecord } from '../metadata/metadata-records.ts';
import { EPOCH_GAP, PRODUCER_ID_GAP } from '../metadata/recovery-gaps.ts';
import { cancelOwedVotes } from '../metadata/repair.ts';
import { fenceBrokers } from './brokers/fence-brokers.ts';
import { ChangePlan, type ControllerFeatures } from './change-plan.ts';
import { renewPartition, resignLeaderships } from './partitions/partition-changes.ts';
import { raise } from './raise.ts';
import { repairSettings } from './repair/repair-config.ts';

/**
 * The metadata with which one node continues after the majority of the voters was lost. All other
 * brokers are fenced. A partition that the survivor does not have in full waits for one that does.
 */
export function recoverImage(
  features: ControllerFeatures,
  image: MetadataImage,
  survivor: NodeId,
  position: number,
): MetadataImage {
  const others = [...image.brokers.values()]
    .map(({ nodeId }) => nodeId)
    .filter((id) => id !== survivor);
  const plan = new ChangePlan(image, position);
  // The lost metadata may have said that another broker lacks records, so none stays eligible
  // where the survivor can lead.
  plan.addWithoutLimit(resignLeaderships(image, new Set(others), () => true));
  plan.addWithoutLimit(fenceBrokers(plan.image, others).records);
  plan.addWithoutLimit([...skipNumbers(plan.image)]);
  raise(plan, features);
  // The recovered metadata may be old, and most nodes look gone.
  plan.addWithoutLimit([
    { type: 'broker-config', nodeId: null, key: repairSettings.repairMode.key, value: 'off' },
    ...cancelOwedVotes(image),
  ]);
  return plan.image;
}

function* skipNumbers({ topics, nextProducerId }: MetadataImage): Generator<MetadataRecord> {
  yield { type: 'producer-ids', nextProducerId: producerId(nextProducerId + PRODUCER_ID_GAP) };
  for (const { topicId, partitions } of topics.values()) {
    for (const [index, before] of partitions.entries()) {
      yield {
        ...renewPartition(topicId, index, before),
        leaderEpoch: leaderEpoch(before.leaderEpoch + EPOCH_GAP),
        partitionEpoch: before.partitionEpoch + EPOCH_GAP,
      };
    }
  }
}
