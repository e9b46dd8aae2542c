import { counted } from '../../../base/model/quantities.ts';
import { notToldByLeader } from '../../../core/broker/use-cases/add-partitions.ts';
import { onGroup } from '../../../core/broker/use-cases/rights.ts';
import type { TopicImage } from '../../../core/metadata/image.ts';
import type { FeatureContext } from '../../feature-services.ts';
import { describeJobs, type JobCount } from './remaining-jobs.ts';

export type JobsOf = (queue: string, topic: string) => Promise<JobCount>;

export const orderedQueuesOf = (
  { metadata }: FeatureContext,
  { name: topic }: TopicImage,
): string[] =>
  [...metadata.image.queues.values()]
    .filter(({ ordersKeys, topics }) => ordersKeys && topics.includes(topic))
    .map(({ name }) => name);

/** Describes each queue only once. */
export function jobCounter(context: FeatureContext): JobsOf {
  const described = new Map<string, ReturnType<typeof describeJobs>>();
  return async (queue, topic) => {
    if (!described.has(queue)) described.set(queue, describeJobs(context, queue));
    return (await described.get(queue)!)([topic]);
  };
}

/** The queues that could run the jobs of a key out of order if the topic got more partitions. */
export async function brokenOrders(
  context: FeatureContext,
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
    else if (!isComplete) throw notToldByLeader(`${queue} has unfinished jobs in ${topic}`);
  }
  return losses;
}
