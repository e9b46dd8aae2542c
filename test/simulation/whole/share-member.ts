import { ShareConsumer, type SharedJob } from '../queues/share-wire.ts';
import type { Running } from './caller-members.ts';
import { type Company, passwordOf } from './company.ts';
import type { QueueProgress } from './model.ts';

/**
 * One of Kafka's share consumers takes a few jobs of one partition, beside the other workers.
 *
 * @param onAsk comes before each fetch. Its result gives the `ShareOutcome` of a job.
 */
export function startShareConsumer(
  company: Company,
  { name, team, topics }: QueueProgress,
  onAsk: () => (job: SharedJob) => number,
): Running {
  const { model, image, callers, world } = company;
  const work = async (): Promise<void> => {
    const topicId = model.live(callers.pick(topics))?.id;
    const partitions = topicId && image.topics.get(topicId)?.partitions;
    if (!partitions) return;
    const partition = callers.below(partitions.length);
    const leaderId = partitions[partition]!.leader;
    if (leaderId === null) return;
    const authorization = `Basic ${btoa(`${team}:${passwordOf(team)}`)}`;
    const memberId = `member ${callers.uint32()}`;
    const consumer = new ShareConsumer(
      { groupId: name, memberId, topicId, partition, leaderId, authorization },
      world.scene.transport,
      world.scene.env.timers,
    );
    for (let left = 3; left > 0; left--) {
      const outcomeOf = onAsk();
      const jobs = await consumer.fetch(callers.pick([1, 10]), 100);
      if (jobs.length === 0) break;
      company.count('jobs of share consumers');
      await consumer.acknowledge(new Map(jobs.map((job) => [job.offset, outcomeOf(job)])));
    }
    await consumer.close();
  };
  const done = work();
  return { done, close: () => done };
}
