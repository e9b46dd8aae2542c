import { checkQueueName } from '../../controller/queues/queue-settings.ts';
import { activeStandby, GROUPS_TOPIC, metadataLevel, topicByName } from '../../metadata/image.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../model/features.ts';
import type { CreateQueueRequest, QueueStart } from '../../rpc/generated/varve/v1/admin.ts';
import type { Context } from './use-case.ts';

/**
 * Where a declared queue begins. A new one that is not placed goes on where the consumer group of
 * its name has stopped, or it would repeat the finished work.
 *
 * @throws ApiError POLICY_VIOLATION while that group runs, and a retriable one without a coordinator
 */
export async function startsOf(
  { metadata: { image }, groups, queues }: Context,
  { name, topics, starts, fromEarliest }: CreateQueueRequest,
): Promise<readonly QueueStart[]> {
  if (fromEarliest || starts.length > 0 || image.queues.has(name)) return starts;
  const mayHaveGroup = topicByName(image, GROUPS_TOPIC) && !activeStandby(image);
  // Nodes of 0.5.0 cannot be asked.
  if (!mayHaveGroup || metadataLevel(image) < KEPT_JOBS_LEVEL) return starts;
  checkQueueName(name);
  const coordinator = queues.peerAt(await groups.find(name));
  const progress = await coordinator.findGroupProgress({ groupId: name, topics });
  if (progress.starts.length === 0 || !progress.hasMembers) return progress.starts;
  const detail = `queue ${name} would go on where group ${name} is, but that group still has members; stop them first, or place the queue with \`from\` (--from)`;
  throw new ApiError(Errors.POLICY_VIOLATION, detail);
}
