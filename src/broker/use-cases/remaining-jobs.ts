import { topicByName } from '../../metadata/image.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import { counted } from '../../model/quantities.ts';
import type { Context } from './use-case.ts';

/**
 * Asks the leaders whether a queue may stop reading these topics.
 *
 * @throws ApiError POLICY_VIOLATION if one has unfinished jobs, and a retriable one if that is not
 *   known
 */
export async function checkNoJobsIn(
  context: Context,
  name: string,
  topics: readonly string[],
): Promise<void> {
  const advice = 'to give them up, pass dropJobs (--drop-jobs)';
  for (const { topic, loaded, isComplete } of await describeJobs(context, name, topics)) {
    const count = loaded.reduce(
      (sum, { waiting, running, retrying, dying }) => sum + waiting + running + retrying + dying,
      0,
    );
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

/** What the leaders know of the jobs in each of these topics that the queue reads. */
async function describeJobs(
  { metadata: { image }, queues }: Context,
  name: string,
  topics: readonly string[],
) {
  const read = (image.queues.get(name)?.topics ?? [])
    .filter((topic) => topics.includes(topic))
    .flatMap((topic) => topicByName(image, topic) ?? []);
  const leaders = read.flatMap(({ partitions }) => partitions.flatMap((each) => each.leader ?? []));
  const responses = await Promise.all(
    Array.from(new Set(leaders), (id) => queues.peerAt(id).describeLedQueue({ name })),
  );
  const described = responses.flatMap(({ partitions }) => partitions);
  return read.map(({ name: topic, partitions }) => {
    const loaded = described.filter((each) => each.topic === topic && each.startOffset >= 0);
    const isComplete = new Set(loaded.map(({ partition }) => partition)).size >= partitions.length;
    return { topic, loaded, isComplete };
  });
}
