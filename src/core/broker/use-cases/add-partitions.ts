import { unconfirmed } from '../../../base/model/confirmation.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../../base/model/features.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import type { ChangedTopic, NewPartitions } from '../../controller/topics/change-topics.ts';
import { hasVersions } from '../../controller/topics/keyed-topics.ts';
import {
  COORDINATOR_TOPICS,
  metadataLevel,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';
import { logConfigOf } from '../../replication/dynamic-settings.ts';
import type { Context } from '../broker-services.ts';
import { hasRecords } from './kept-records.ts';
import { allowedItems } from './use-case.ts';

/** What the caller lets the moving keys break. */
export type Confirmed = 'all' | 'compaction';

/**
 * Adds partitions, unless the keys that move would break compaction or the key order of a queue, or
 * have scheduled records that would stay behind.
 *
 * @throws ApiError a retriable one if that is not known
 */
export async function addPartitions(
  context: Context,
  topics: readonly NewPartitions[],
  validateOnly: boolean,
  confirmed: Confirmed | undefined,
): Promise<ChangedTopic[]> {
  const { controller, caller, metadata } = context;
  const refusals = new Map<NewPartitions, Refusal>();
  const isChecked = confirmed !== 'all' && metadataLevel(metadata.image) >= KEPT_JOBS_LEVEL;
  const featureLosses = context.features.growthCheck(context);
  for (const wanted of isChecked ? topics : []) {
    const topic = topicByName(metadata.image, wanted.name);
    if (topic === undefined || !mayGrow(topic, wanted)) continue;
    const guardsCompaction = confirmed !== 'compaction' && isCompacted(context, topic);
    const losses = [
      ...(await featureLosses(topic, confirmed === 'compaction')),
      ...(guardsCompaction ? await brokenCompaction(context, topic) : []),
    ];
    if (losses.length > 0)
      refusals.set(
        wanted,
        unconfirmed(
          `keys of ${topic.name} would move to other partitions, so ${losses.join('. Also, ')}`,
        ),
      );
  }
  return await allowedItems(
    topics,
    (wanted) => refusals.get(wanted),
    (error, { name }): ChangedTopic => ({ name, error }),
    (allowed) => controller.createPartitions(allowed, validateOnly, caller),
  );
}

/** No confirmation helps the others, so the controller's refusal says more. */
const mayGrow = (topic: TopicImage, { totalCount }: NewPartitions): boolean =>
  totalCount > topic.partitions.length &&
  !hasVersions(topic.configs) &&
  !COORDINATOR_TOPICS.has(topic.name);

const isCompacted = ({ metadata, topicDefaults }: Context, { configs }: TopicImage): boolean =>
  logConfigOf(metadata.image, configs, topicDefaults).config.cleanupPolicy.includes('compact');

async function brokenCompaction(context: Context, { name }: TopicImage): Promise<string[]> {
  const has = await hasRecords(context, name);
  if (has === undefined) throw notToldByLeader(`${name} has records`);
  return has
    ? ['their old values would outlast compaction and tombstones; copy it to a new topic instead']
    : [];
}

export const notToldByLeader = (what: string): ApiError =>
  new ApiError(
    Errors.LEADER_NOT_AVAILABLE,
    unconfirmed(`no leader has told whether ${what}`).detail,
  );
