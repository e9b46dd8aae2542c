import { ApiError, Errors } from '../../../base/model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../../base/model/features.ts';
import { partitionName } from '../../../base/model/ids.ts';
import type { CreateQueueRequest, QueueStart } from '../../../base/rpc/generated/varve/v1/admin.ts';
import {
  activeStandby,
  GROUPS_TOPIC,
  metadataLevel,
  topicByName,
} from '../../../core/metadata/image.ts';
import type { FeatureContext } from '../../feature-services.ts';
import { UNEXPIRED } from '../broker/led-starts.ts';
import { findStarts } from '../broker/share/queue-leaders.ts';
import { checkQueueName } from '../controller/queue-settings.ts';
import { askLeaders } from './queue-filters.ts';

/** The most commands in a refusal. */
const MAX_NAMED = 4;

/**
 * Where a declared queue begins. A new one that is not placed goes on where the consumer group of
 * its name has stopped, or it would repeat the finished work.
 *
 * @throws ApiError POLICY_VIOLATION while that group runs, or if retention has passed it; a
 *   retriable one without its coordinator or a leader
 */
export async function startsOf(
  context: FeatureContext,
  { name, topics, starts, fromEarliest }: CreateQueueRequest,
): Promise<readonly QueueStart[]> {
  const { metadata, groups, queues } = context;
  const { image } = metadata;
  if (fromEarliest || starts.length > 0 || image.queues.has(name)) return starts;
  const mayHaveGroup = topicByName(image, GROUPS_TOPIC) && !activeStandby(image);
  // Nodes of 0.5.0 cannot be asked.
  if (!mayHaveGroup || metadataLevel(image) < KEPT_JOBS_LEVEL) return starts;
  checkQueueName(name);
  const coordinator = queues.peerAt(await groups.find(name));
  const progress = await coordinator.findGroupProgress({ groupId: name, topics });
  if (progress.starts.length === 0 || !progress.hasMembers) {
    await checkNotPassed(context, name, progress.starts);
    return progress.starts;
  }
  const detail = `queue ${name} would go on where group ${name} is, but that group still has members; stop them first, or place the queue with \`from\` (--from)`;
  throw new ApiError(Errors.POLICY_VIOLATION, detail);
}

/**
 * A group that is still where the queue of its name took over would repeat what that has finished.
 * It is not moved, as a queue with a filter, or one that was placed there, passes other records too.
 *
 * @throws ApiError POLICY_VIOLATION; a retriable one unless this broker coordinates the group
 */
export async function checkNotTakenOver(context: FeatureContext, name: string): Promise<void> {
  const { image } = context.metadata;
  const { starts = [], topics = [] } = image.queues.get(name) ?? {};
  if (starts.length === 0 || metadataLevel(image) < KEPT_JOBS_LEVEL) return;
  const firsts = new Map(
    starts.map(({ topicId, partition, offset }) => [
      partitionName({ topic: image.topics.get(topicId)?.name ?? '', partition }),
      offset,
    ]),
  );
  const offsets = (await context.groups.offsets(name)).filter(({ partition }) =>
    topics.includes(partition.topic),
  );
  const shared = offsets.filter(({ partition }) => firsts.has(partitionName(partition)));
  const hasMoved = shared.some(
    ({ partition, offset }) => firsts.get(partitionName(partition)) !== offset,
  );
  if (shared.length === 0 || hasMoved) return;
  const read = new Set(shared.map(({ partition }) => partition.topic));
  const answers = await askLeaders(context, name);
  const resets = answers
    .flatMap(({ partitions }) => partitions)
    .filter(
      (each) => read.has(each.topic) && each.startOffset > (firsts.get(partitionName(each)) ?? 0),
    )
    .map(
      ({ topic, partition, startOffset }) =>
        `"varve group reset ${name} --topic ${topic}:${partition} --to ${startOffset}"`,
    );
  const overtaken = answers.flatMap((each) => each.overtaken).find(({ topic }) => read.has(topic));
  if (resets.length === 0 && overtaken === undefined) return;
  const more =
    resets.length > MAX_NAMED
      ? `, and likewise for each START-OFFSET of "varve queue describe ${name}"`
      : '';
  const run = resets.length > 0 ? `run ${resets.slice(0, MAX_NAMED).join(', ')}${more}, ` : '';
  const repeats = overtaken
    ? `. In ${partitionName(overtaken)} the group then still repeats what is finished after the unfinished job at offset ${overtaken.offset}; to avoid that, let the workers finish or reject such jobs first`
    : '';
  const detail = `queue ${name} has taken over from group ${name}, which would repeat its finished jobs; to go back to the group, stop the workers, ${run}and delete the queue${repeats}`;
  throw new ApiError(Errors.POLICY_VIOLATION, detail);
}

async function checkNotPassed(
  { metadata: { image }, queues }: FeatureContext,
  name: string,
  starts: readonly QueueStart[],
): Promise<void> {
  const choices: string[] = [];
  for (const [topic, ofGroup] of Map.groupBy(starts, ({ topic }) => topic)) {
    // The controller refuses a topic that does not exist.
    if (topicByName(image, topic) === undefined) continue;
    const kept = await findStarts(image, topic, UNEXPIRED, queues);
    if (kept === undefined)
      throw new ApiError(Errors.LEADER_NOT_AVAILABLE, `a partition of ${topic} has no leader`);
    const firsts = new Map(kept.map(({ partition, offset }) => [partition, offset]));
    const passed = ofGroup.filter(({ partition, offset }) => offset < (firsts.get(partition) ?? 0));
    if (passed.length > 0)
      choices.push(`--topic ${topic}:${passed.map(({ partition }) => partition).join()}`);
  }
  if (choices.length === 0) return;
  const detail = `queue ${name} would go on where group ${name} is, but retention has deleted records that the group has not read; to go on without them, run "varve group reset ${name} ${choices.join(' ')} --to earliest"`;
  throw new ApiError(Errors.POLICY_VIOLATION, detail);
}
