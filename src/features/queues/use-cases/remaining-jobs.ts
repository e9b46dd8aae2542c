import {
  demandConfirmation,
  lossOfHolding,
  unconfirmed,
} from '../../../base/model/confirmation.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../../base/model/features.ts';
import { partitionName } from '../../../base/model/ids.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { counted } from '../../../base/model/quantities.ts';
import { covers } from '../../../base/model/queue-filter.ts';
import { errorOf } from '../../../base/model/refusal.ts';
import type {
  AlterQueueRequest,
  ResetQueueRequest,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import { isConfirmed } from '../../../core/broker/use-cases/kept-records.ts';
import { metadataLevel, topicByName } from '../../../core/metadata/image.ts';
import { jobTopicsOf, redriveTopicOf } from '../../../core/metadata/queues.ts';
import type { FeatureContext } from '../../feature-services.ts';
import { describeAtLeaders } from '../broker/share/queue-leaders.ts';

/**
 * Asks the leaders whether a queue may stop reading these topics.
 *
 * @throws ApiError here and below: POLICY_VIOLATION if there are unfinished jobs, and a retriable
 *   one if that is not known
 */
export async function checkNoJobsIn(
  context: FeatureContext,
  name: string,
  topics: readonly string[],
): Promise<void> {
  const advice = 'to give them up, pass dropJobs (--drop-jobs)';
  const described = await describeJobs(context, name);
  for (const topic of topics) {
    const { count, isComplete } = described([topic]);
    if (count > 0) {
      const detail = `queue ${name} has ${counted(count, 'unfinished job')} in topic ${topic}; let its workers finish them first, or, ${advice}`;
      throw new ApiError(Errors.POLICY_VIOLATION, detail);
    }
    if (!isComplete) {
      const detail = `queue ${name} may have unfinished jobs in topic ${topic}, as no leader has loaded some of its partitions; ${advice}`;
      throw new ApiError(Errors.LEADER_NOT_AVAILABLE, detail);
    }
  }
}

/** The end of a hold on retention needs a confirmation, and so does a filter that drops jobs. */
export async function checkKeptJobs(
  context: FeatureContext,
  { name, holdRetention, filter, deadLetters, force }: AlterQueueRequest,
): Promise<void> {
  const { image } = context.metadata;
  const queue = image.queues.get(name);
  if (queue === undefined || isConfirmed(context, force)) return;
  const losses = queue.holdRetention && holdRetention === false ? [lossOfHolding(name)] : [];
  // From that level on, the former filter goes on for the jobs that wait.
  if (filter && metadataLevel(image) < KEPT_JOBS_LEVEL && !covers(filter, queue.filter)) {
    const { count, isComplete } = (await describeJobs(context, name))(queue.topics);
    if (count > 0 || !isComplete)
      losses.push(
        `queue ${name} drops the waiting jobs that the new filter leaves out; it keeps them after "varve cluster upgrade"`,
      );
  }
  if (deadLetters && deadLetters !== queue.deadLetters && topicByName(image, queue.deadLetters)) {
    const { count } = await context.deadLetters.calls.count(name);
    if (count > 0)
      losses.push(
        `queue ${name} forgets ${counted(count, 'dead letter')} in ${queue.deadLetters}; redrive or discard them first`,
      );
  }
  demandConfirmation(losses);
}

/** Asks the leaders whether a queue may be deleted. */
export async function checkNoJobs(context: FeatureContext, name: string): Promise<void> {
  const { controller, metadata, queues } = context;
  if (metadataLevel(metadata.image) < KEPT_JOBS_LEVEL) return;
  // This broker may not have heard of the queue yet, or of a topic that it has got.
  await queues.service.reachMetadata({ position: await controller.currentPosition() });
  const queue = metadata.image.queues.get(name);
  if (queue === undefined) return;
  const described = await describeJobs(context, name);
  const { count, isComplete } = described(jobTopicsOf(queue));
  if (count > 0) {
    const redriven = described([redriveTopicOf(name)]).count;
    const copies =
      redriven > 0 ? `, of which ${redriven} are redriven and may have no other copy` : '';
    const loss = `queue ${name} has ${counted(count, 'unfinished job')}${copies}; let its workers finish them first`;
    throw errorOf(unconfirmed(loss));
  }
  if (isComplete) return;
  const loss = `queue ${name} may have unfinished jobs, as no leader has loaded some of its partitions`;
  throw new ApiError(Errors.LEADER_NOT_AVAILABLE, unconfirmed(loss).detail);
}

/** A reset that shall run jobs again must not give up older ones as a side effect. */
export async function checkNoSkippedJobs(
  { metadata: { image }, queues }: FeatureContext,
  { name, starts }: ResetQueueRequest,
): Promise<void> {
  const queue = image.queues.get(name);
  if (queue === undefined) return;
  const wanted = new Map(starts.map((start) => [partitionName(start), start.offset]));
  const skipped = (await describeAtLeaders(image, queue, queues)).partitions
    .filter((each) => each.waiting + each.running + each.retrying + each.dying > 0)
    .filter((each) => each.startOffset < (wanted.get(partitionName(each)) ?? -1))
    .map((each) => `${partitionName(each)} from offset ${each.startOffset}`);
  if (skipped.length === 0) return;
  const loss = `queue ${name} gives up unfinished jobs before the new position: in ${nameList(skipped)}; let its workers finish them first`;
  throw errorOf(unconfirmed(loss));
}

export interface JobCount {
  readonly count: number;
  /** False if no leader has told of some partition. */
  readonly isComplete: boolean;
}

/** Asks the leaders, and gives a function that counts the unfinished jobs in some topics. */
export async function describeJobs(
  { metadata: { image }, queues }: FeatureContext,
  name: string,
): Promise<(topics: readonly string[]) => JobCount> {
  const queue = image.queues.get(name);
  if (queue === undefined) return () => ({ count: 0, isComplete: true });
  const { partitions } = await describeAtLeaders(image, queue, queues);
  return (topics) => {
    const read = jobTopicsOf(queue).filter((topic) => topics.includes(topic));
    const loaded = partitions.filter((each) => read.includes(each.topic) && each.startOffset >= 0);
    const all = read.flatMap((topic) => topicByName(image, topic)?.partitions ?? []);
    return {
      count: loaded.reduce(
        (sum, each) => sum + each.waiting + each.running + each.retrying + each.dying,
        0,
      ),
      isComplete: new Set(loaded.map(partitionName)).size >= all.length,
    };
  };
}
