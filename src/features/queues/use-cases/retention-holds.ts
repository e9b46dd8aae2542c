import { demandConfirmation, lossOfHold } from '../../../base/model/confirmation.ts';
import type {
  AccessChange,
  ListRetentionHoldsRequest,
  RetentionHold,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import { isConfirmed } from '../../../core/broker/use-cases/kept-records.ts';
import { onCluster, onTopic } from '../../../core/broker/use-cases/rights.ts';
import { createAcls, deleteAcls } from '../../../core/controller/access/acls.ts';
import { alterUsers } from '../../../core/controller/access/users.ts';
import { ChangePlan } from '../../../core/controller/change-plan.ts';
import { expires } from '../../../core/log/topic-config.ts';
import { type MetadataImage, topicByName } from '../../../core/metadata/image.ts';
import { holdsRetentionOf, newlyEnded } from '../../../core/metadata/queues.ts';
import { logConfigOf } from '../../../core/replication/dynamic-settings.ts';
import type { FeatureContext } from '../../feature-services.ts';
import { followReaders } from '../controller/retention-holds.ts';

/** The owner of a topic sees the names of the queues that hold it, also those of other teams. */
export function listRetentionHolds(
  context: FeatureContext,
  { topics, endedBy }: ListRetentionHoldsRequest,
): RetentionHold[] {
  const { access, caller, metadata, topicDefaults } = context;
  const { image } = metadata;
  const after = endedBy && imageAfter(context, endedBy);
  const wanted = new Set(topics);
  const holds: RetentionHold[] = [];
  for (const name of [...image.queues.keys()].sort()) {
    const queue = image.queues.get(name)!;
    for (const topic of after ? newlyEnded(queue, after.queues.get(name)!) : queue.topics) {
      const known = wanted.size === 0 || wanted.has(topic) ? topicByName(image, topic) : undefined;
      if (known === undefined || !holdsRetentionOf(queue, known)) continue;
      if (!after && !access.shows(caller, onTopic('DescribeConfigs', topic))) continue;
      const { config } = logConfigOf(image, known.configs, topicDefaults);
      const isCompacted = config.cleanupPolicy.includes('compact') && config.keyIndex !== 'table';
      if (expires(config) || isCompacted) holds.push({ topic, queue: name });
    }
  }
  return holds;
}

/** @throws ApiError POLICY_VIOLATION if a change of rights ends a hold, until that is confirmed */
export function checkHolds(
  context: FeatureContext,
  change: Partial<AccessChange>,
  force: boolean | undefined,
): void {
  if (isConfirmed(context, force)) return;
  const endedBy = { createdAcls: [], deletedAcls: [], deletedUsers: [], ...change };
  demandConfirmation(listRetentionHolds(context, { topics: [], endedBy }).map(lossOfHold));
}

/** Decides as the controller would. */
function imageAfter(
  { access, accessConfig, caller, metadata: { image } }: FeatureContext,
  change: AccessChange,
): MetadataImage {
  const canEnd = access.mode === 'enforce' && image.queues.size > 0;
  if (!canEnd || !access.has(caller, onCluster('Alter'))) return image;
  const plan = new ChangePlan(image, image.position);
  createAcls(plan, change.createdAcls);
  deleteAcls(plan, change.deletedAcls);
  alterUsers(
    plan,
    change.deletedUsers.map((name) => ({
      name,
      passwords: [],
      removedMechanisms: [],
      removeAll: true,
    })),
  );
  followReaders(plan, image, accessConfig);
  return plan.image;
}
