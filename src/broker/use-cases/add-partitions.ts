import type { ChangedTopic, NewPartitions } from '../../controller/topics/change-topics.ts';
import { hasVersions } from '../../controller/topics/keyed-topics.ts';
import {
  activeStandby,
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
import { MAX_LISTED } from '../../rpc/api/schedule-service.ts';
import { hasRecords } from './kept-records.ts';
import { describeJobs, type JobCount } from './remaining-jobs.ts';
import { onGroup } from './rights.ts';
import { allowedItems, type Context } from './use-case.ts';

/** The search for a scheduled record with a key ends after so many pages. */
const MAX_PAGES = 10;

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
  const described = new Map<string, ReturnType<typeof describeJobs>>();
  const jobsOf: JobsOf = async (queue, topic) => {
    if (!described.has(queue)) described.set(queue, describeJobs(context, queue));
    return (await described.get(queue)!)([topic]);
  };
  for (const wanted of isChecked ? topics : []) {
    const topic = topicByName(metadata.image, wanted.name);
    if (topic === undefined || !mayGrow(topic, wanted)) continue;
    const guardsCompaction = confirmed !== 'compaction' && isCompacted(context, topic);
    const guardsKeys = confirmed === undefined || orderedQueuesOf(context, topic).length > 0;
    const losses = [
      // First, as a record that is delivered meanwhile then counts below.
      ...(guardsKeys ? await strandedSchedules(context, topic) : []),
      ...(await brokenOrders(context, topic, jobsOf)),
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

type JobsOf = (queue: string, topic: string) => Promise<JobCount>;

const orderedQueuesOf = ({ metadata }: Context, { name: topic }: TopicImage): string[] =>
  [...metadata.image.queues.values()]
    .filter(({ ordersKeys, topics }) => ordersKeys && topics.includes(topic))
    .map(({ name }) => name);

const isCompacted = ({ metadata, topicDefaults }: Context, { configs }: TopicImage): boolean =>
  logConfigOf(metadata.image, configs, topicDefaults).config.cleanupPolicy.includes('compact');

/** A record keeps its partition if its client has chosen that, or it is from below level 9. */
async function strandedSchedules(
  { metadata, schedules }: Context,
  { name: topic }: TopicImage,
): Promise<string[]> {
  if (activeStandby(metadata.image)) return [];
  let cursor = '';
  for (let pages = 0; pages < MAX_PAGES; pages++) {
    const page = await schedules
      .list({ topic, id: '', limit: MAX_LISTED, cursor })
      .catch((error) => {
        throw error instanceof ApiError ? unknown(`${topic} has scheduled records`) : error;
      });
    if (page.schedules.some(({ key, followsKey }) => key && !followsKey)) break;
    if (page.cursor === '') return [];
    ({ cursor } = page);
  }
  return [
    'scheduled records with these keys and a fixed partition would still arrive in the old ones; cancel them first, and schedule them again afterwards',
  ];
}

async function brokenOrders(
  context: Context,
  grown: TopicImage,
  jobsOf: JobsOf,
): Promise<string[]> {
  const { access, caller } = context;
  const { name: topic } = grown;
  const losses: string[] = [];
  for (const name of orderedQueuesOf(context, grown)) {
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

async function brokenCompaction(context: Context, { name }: TopicImage): Promise<string[]> {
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
