import type { ChangedTopic, NewPartitions } from '../../controller/topics/change-topics.ts';
import { hasVersions } from '../../controller/topics/keyed-topics.ts';
import {
  COORDINATOR_TOPICS,
  metadataLevel,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';
import { unconfirmed } from '../../model/confirmation.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../model/features.ts';
import { counted } from '../../model/quantities.ts';
import type { Refusal } from '../../model/refusal.ts';
import { logConfigOf } from '../../replication/dynamic-settings.ts';
import { hasRecords } from './kept-records.ts';
import { describeJobs, type JobCount } from './remaining-jobs.ts';
import { onGroup } from './rights.ts';
import { allowedItems, type Context } from './use-case.ts';

/** What the caller lets the moving keys break. */
export type Confirmed = 'all' | 'compaction';

/**
 * Adds partitions, unless the keys that move would break compaction or the key order of a queue.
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
  const described = new Map<string, ReturnType<typeof describeJobs>>();
  const jobsOf: JobsOf = async (queue, topic) => {
    if (!described.has(queue)) described.set(queue, describeJobs(context, queue));
    return (await described.get(queue)!)([topic]);
  };
  for (const wanted of isChecked ? topics : []) {
    const topic = topicByName(metadata.image, wanted.name);
    if (topic === undefined || !mayGrow(topic, wanted)) continue;
    const losses = [
      ...(await brokenOrders(context, topic, jobsOf)),
      ...(confirmed === 'compaction' ? [] : await brokenCompaction(context, topic)),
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

type JobsOf = (queue: string, topic: string) => Promise<JobCount>;

async function brokenOrders(
  context: Context,
  { name: topic }: TopicImage,
  jobsOf: JobsOf,
): Promise<string[]> {
  const { metadata, access, caller } = context;
  const losses: string[] = [];
  for (const { name, ordersKeys, topics } of metadata.image.queues.values()) {
    if (!ordersKeys || !topics.includes(topic)) continue;
    const queue = access.shows(caller, onGroup('Describe', name)) ? `queue ${name}` : 'a queue';
    const { count, isComplete } = await jobsOf(name, topic);
    if (count > 0)
      losses.push(
        `${queue} could run their new jobs before its ${counted(count, 'unfinished job')}; stop the producers, and let it finish first`,
      );
    else if (!isComplete) throw unknown(`${queue} has unfinished jobs in ${topic}`);
  }
  return losses;
}

async function brokenCompaction(
  context: Context,
  { name, configs }: TopicImage,
): Promise<string[]> {
  const { metadata, topicDefaults } = context;
  const { cleanupPolicy } = logConfigOf(metadata.image, configs, topicDefaults).config;
  if (!cleanupPolicy.includes('compact')) return [];
  const has = await hasRecords(context, name);
  if (has === undefined) throw unknown(`${name} has records`);
  return has
    ? ['their old values would outlast compaction and tombstones; copy it to a new topic instead']
    : [];
}

const unknown = (what: string): ApiError =>
  new ApiError(
    Errors.LEADER_NOT_AVAILABLE,
    unconfirmed(`no leader has told whether ${what}`).detail,
  );
