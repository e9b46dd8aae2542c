import type { TopicId } from '../../../base/model/ids.ts';
import { counted } from '../../../base/model/quantities.ts';
import { topicByName } from '../../../core/metadata/image.ts';
import { jobTopicsOf, type QueueImage, startIn } from '../../../core/metadata/queues.ts';
import { type Chunk, decodeJobs, encodeJobs, type Job } from '../../queues/rules/job-chunks.ts';
import type { QueueStates } from '../../queues/rules/state-shard.ts';
import type { Facts, Warn } from './inspect-target.ts';
import { mayHaveHadCopies, type Relative, relativesOf } from './live-topics.ts';
import { hasState, keepsName } from './options.ts';
import { offsetsBetween, recordsOf, type SelectedTopic } from './selection.ts';

/** How far a queue is in a partition. */
export interface Jobs {
  readonly nextOffset: number;
  /** The unfinished jobs before it. */
  readonly chunks: readonly Chunk[];
}

export interface QueuePlan {
  readonly queue: string;
  readonly topic: string;
  /** Where its progress comes from. At the `start` all records are jobs, and at the `end` none. */
  readonly progress: 'backup' | 'cluster' | 'start' | 'end';
  /** The unfinished jobs, and the offsets that it has not looked at. */
  readonly jobs: number;
}

export interface QueueStep extends QueuePlan {
  readonly partitions: readonly Jobs[];
  /** The queue no longer reads the topic, so the plan does not show this. */
  readonly isFormer: boolean;
}

type Choice = Omit<QueueStep, 'queue' | 'topic' | 'isFormer'>;

export const queuePlansOf = (steps: readonly QueueStep[]): QueuePlan[] =>
  steps.flatMap(({ partitions: _, isFormer, ...plan }) => (isFormer ? [] : plan));

export function planQueues(facts: Facts, warn: Warn): QueueStep[] {
  const { options, metadata, cluster, selection } = facts;
  const originals = new Map<string, QueueImage>(
    metadata.filter((each) => each.type === 'queue').map((queue) => [queue.name, queue]),
  );
  const topics = new Map(selection.topics.map((topic) => [topic.name, topic]));
  const queues = options.topic === undefined ? originals : cluster.image.queues;
  for (const original of keepsName(options) ? originals.values() : [])
    if (!queues.has(original.name) && original.topics.some((name) => topics.has(name)))
      warn(
        `queue ${original.name} is not in the cluster, so its progress is left out; if it is created again, it begins anew`,
      );
  const [savedIds, liveIds] = [topicIdsOf(facts.saved?.queues), topicIdsOf(facts.live.queues)];
  const names = new Map<string, string>();
  for (const topic of hasState(options) ? selection.topics : []) {
    const relatives = options.topic === undefined ? [] : relativesOf(cluster.image, topic);
    const deleted = relatives.filter((each) => each.topic.deletion?.name === topic.name);
    for (const { topicId } of [topic.backup, ...deleted.map((each) => each.topic)])
      names.set(topicId, topic.name);
  }
  // A rollback may add a removed topic again, and the queue then goes on where it was.
  const withFormer = (queue: QueueImage, ids: readonly string[]): QueueImage => ({
    ...queue,
    topics: [...queue.topics, ...ids.flatMap((id) => names.get(id) ?? [])],
  });
  return [...queues.values()].flatMap((current) => {
    const saved = originals.get(current.name);
    const inBackup = saved?.queueId === current.queueId ? savedIds(saved) : [];
    const original = saved && withFormer(saved, inBackup);
    const inCluster = current === saved ? [] : liveIds(current);
    const queue = withFormer(current, [...inBackup, ...inCluster]);
    return [...new Set(jobTopicsOf(queue))]
      .flatMap((name) => topics.get(name) ?? [])
      .map((topic) => {
        const isFormer = !jobTopicsOf(current).includes(topic.name);
        const choice = (isFormer ? chooseFormer : choose)(facts, queue, original, topic, warn);
        const partitions = choice.partitions.map((jobs, at) =>
          replacing(facts, queue.name, topic.name, at, jobs),
        );
        return { queue: queue.name, topic: topic.name, ...choice, partitions, isFormer };
      });
  });
}

/** Looks up the topics in which a queue has progress. */
function topicIdsOf(states: QueueStates | undefined): (queue: QueueImage) => string[] {
  const places = Array.from(states?.keys() ?? [], (place) => place.split('/'));
  const byQueue = Map.groupBy(places, ([queueId]) => Number(queueId));
  return ({ queueId, starts }) => [
    ...(byQueue.get(queueId) ?? []).map(([, topicId]) => topicId!),
    ...starts.map(({ topicId }) => topicId),
  ];
}

/** The plan does not list a queue that has left the topic, so nobody expects it to be rewound. */
const chooseFormer: typeof choose = (facts, queue, original, topic, warn): Choice => {
  const options = { ...facts.options, keepsProgress: true };
  return choose({ ...facts, options }, queue, original, topic, (text) =>
    warn(`only if you add ${topic.name} to queue ${queue.name} again: ${text}`),
  );
};

function choose(
  facts: Facts,
  queue: QueueImage,
  original: QueueImage | undefined,
  topic: SelectedTopic,
  warn: Warn,
): Choice {
  const { options } = facts;
  const ends = topic.limits.map(({ end }) => end);
  const hasSaved =
    original !== undefined &&
    jobTopicsOf(original).includes(topic.backup.name) &&
    (options.topic !== undefined || hasState(options));
  const saved =
    hasSaved && facts.saved
      ? choiceOf('backup', topic, jobsIn(facts.saved.queues, original, topic.backup.topicId, ends))
      : undefined;
  const relatives = options.topic === undefined ? [] : relativesIn(facts, queue, topic);
  // A queue that was created again has no progress in the deleted topic, but the backup may have.
  const isKnown = relatives.some((each) => hasProgress(facts.live.queues, queue, each));
  const isLost = !isKnown && saved?.partitions.some(({ nextOffset }) => nextOffset > 0);
  const live = isLost ? undefined : liveChoice(facts, queue, topic, relatives, saved);
  const subject = `queue ${queue.name}`;
  const isKept = saved === undefined || options.keepsProgress || !hasState(options);
  const chosen = (isKept ? live : undefined) ?? saved;
  if (chosen !== undefined && !facts.isIntact && mayHaveMissed(topic, chosen, saved))
    warn(
      `if records of ${topic.name} were deleted before ${subject} had finished them, they come back, but not as jobs; "varve queue reset" hands them out`,
    );
  if (chosen !== undefined) {
    const jobs = (count: number, of: Choice): string =>
      `${counted(count, 'job')} of ${topic.name}${hasWaiting(of) ? ' (and later ones with the same key)' : ''}`;
    const warnOfChange = (verb: string, one: Choice, other: Choice): void => {
      const count = jobsOnlyIn(topic, one.partitions, other.partitions);
      if (count > 0)
        warn(
          `${subject} ${verb} about ${jobs(count, one)}; --keep-progress keeps it where it is now`,
        );
    };
    if (live !== undefined && !isKept) {
      warnOfChange('repeats', chosen, live);
      warnOfChange('drops', live, chosen);
    }
    // Only the operator knows if a queue was created again in order to do its jobs once more.
    if (saved !== undefined && original?.queueId !== queue.queueId) {
      const earlier = 'that an earlier queue of that name had finished';
      const own =
        liveChoice(facts, queue, topic, relatives, undefined) ??
        choiceOf(
          'start',
          topic,
          ends.map(() => finishedTo(0)),
        );
      const skipped = jobsOnlyIn(topic, own.partitions, chosen.partitions);
      const repeated = jobsOnlyIn(topic, chosen.partitions, saved.partitions);
      if (skipped > 0)
        warn(
          `${subject} skips the ${jobs(skipped, own)} ${earlier}; "varve queue reset" hands them out`,
        );
      if (repeated > 0) warn(`${subject} repeats about ${jobs(repeated, chosen)} ${earlier}`);
    }
    // Progress proves that jobs were finished, but never that they were not in another copy.
    const gets = `${subject} gets up to ${jobs(chosen.jobs, chosen)} that it may have finished`;
    if (chosen.jobs > 0 && (!isKnown || mayHaveHadCopies(facts.cluster.image)))
      warn(
        isKnown
          ? `if ${topic.backup.name} was restored before, ${gets} in another copy`
          : `${gets} after the backup`,
      );
    const other = relatives.find((each) => !each.topic.deletion)?.topic.name;
    if (other !== undefined && chosen.jobs > 0)
      warn(`${subject} also reads ${other}, so it gets up to ${jobs(chosen.jobs, chosen)} twice`);
    return chosen;
  }
  const records = recordsOf(topic);
  const isSkipped = options.topic !== undefined && keepsName(options);
  if (records > 0)
    warn(
      isSkipped
        ? `neither the backup nor the cluster knows which jobs ${subject} has finished, so it skips the ${counted(records, 'record')} of ${topic.name}; "varve queue reset ${queue.name} --topic ${topic.name} --to earliest" hands them out`
        : `${subject} gets all ${counted(records, 'record')} of ${topic.name} as jobs, also those that were finished`,
    );
  const partitions = ends.map((end) => finishedTo(isSkipped ? end : 0));
  return choiceOf(isSkipped ? 'end' : 'start', topic, partitions);
}

/** Jobs that wait for an earlier one of their key are not stored, so no count has them. */
const hasWaiting = ({ partitions }: Choice): boolean =>
  partitions.some(({ chunks }) =>
    chunks.some((chunk) => decodeJobs(chunk).some(({ blocksOthers }) => blocksOthers)),
  );

const hasProgress = (states: QueueStates, queue: QueueImage, { topic }: Relative): boolean =>
  topic.partitions.some(
    (_, at) =>
      states.has(`${queue.queueId}/${topic.topicId}/${at}`) ||
      startIn(queue, topic.topicId, at) !== undefined,
  );

const relativesIn = ({ cluster }: Facts, queue: QueueImage, topic: SelectedTopic): Relative[] =>
  relativesOf(cluster.image, topic).filter(({ topic: { name, deletion } }) =>
    jobTopicsOf(queue).includes(deletion?.name ?? name),
  );

/**
 * The progress in the topic of the cluster in which the queue has finished most of these records.
 */
function liveChoice(
  { live }: Facts,
  queue: QueueImage,
  topic: SelectedTopic,
  relatives: readonly Relative[],
  saved: Choice | undefined,
): Choice | undefined {
  return relatives
    .map(({ topic: { topicId }, ends }) =>
      jobsIn(live.queues, queue, topicId, ends).map((jobs, at) =>
        continued(jobs, ends[at]!, saved?.partitions[at]),
      ),
    )
    .map((partitions) => choiceOf('cluster', topic, partitions))
    .sort((a, b) => a.jobs - b.jobs)[0];
}

/** An earlier restore may have had fewer records. Behind its end, the backup's progress counts. */
function continued(live: Jobs, end: number, saved: Jobs | undefined): Jobs {
  if (saved === undefined || live.nextOffset < end || saved.nextOffset <= end) return live;
  // A job with a key hash stands for the later records of its key, so its progress cannot be split.
  const unfinished = [...live.chunks, ...saved.chunks].flatMap((chunk) => decodeJobs(chunk));
  if (unfinished.some(({ offset, keyHash }) => offset < end && keyHash !== undefined)) return live;
  const byIndex = new Map(live.chunks.map((chunk) => [chunk.index, decodeJobs(chunk)]));
  for (const chunk of saved.chunks) {
    const behind = decodeJobs(chunk).filter(({ offset }) => offset >= end);
    byIndex.set(chunk.index, [...(byIndex.get(chunk.index) ?? []), ...behind]);
  }
  const chunks = Array.from(byIndex, ([index, jobs]) => ({ index, jobs: encodeRestored(jobs) }));
  return { nextOffset: saved.nextOffset, chunks };
}

function choiceOf(
  progress: Choice['progress'],
  topic: SelectedTopic,
  partitions: readonly Jobs[],
): Choice {
  const none = topic.limits.map(({ end }) => finishedTo(end));
  return { progress, jobs: jobsOnlyIn(topic, partitions, none), partitions };
}

/** No job runs in the restored cluster, and an error may quote an event that was erased since. */
const encodeRestored = (jobs: readonly Job[]): Uint8Array =>
  encodeJobs(
    jobs.map((job) => ({ ...job, waitMs: 0, lockId: 0, startedKeyHash: undefined })),
    { hasErrors: false, drops: [] },
  );

const finishedTo = (nextOffset: number): Jobs => ({ nextOffset, chunks: [] });

/** Counts the restored offsets that are unfinished in one progress, and finished in the other. */
function jobsOnlyIn(
  { histories }: SelectedTopic,
  one: readonly Jobs[],
  other: readonly Jobs[],
): number {
  const offsetsOf = ({ chunks }: Jobs) =>
    chunks.flatMap((chunk) => decodeJobs(chunk).map(({ offset }) => offset));
  let count = 0;
  for (const [at, history] of histories.entries()) {
    const [from, to] = [one[at]!.nextOffset, other[at]!.nextOffset];
    const unfinished = new Set(offsetsOf(other[at]!));
    count += offsetsBetween(history, from, to);
    for (const offset of unfinished)
      if (offset >= from) count -= offsetsBetween(history, offset, offset + 1);
    for (const offset of offsetsOf(one[at]!))
      if (offset < to && !unfinished.has(offset))
        count += offsetsBetween(history, offset, offset + 1);
  }
  return count;
}

/**
 * A queue passes over deleted records, and its progress then shows them as finished. Only the
 * progress in a backup that has a record rules that out.
 */
function mayHaveMissed(topic: SelectedTopic, chosen: Choice, saved: Choice | undefined): boolean {
  const { histories, backup } = topic;
  const certain = histories.map(({ start }, at) =>
    saved === undefined || start < backup.partitions[at]!.start
      ? finishedTo(0)
      : saved.partitions[at]!,
  );
  return jobsOnlyIn(topic, certain, chosen.partitions) > 0;
}

const jobsIn = (
  states: QueueStates,
  queue: QueueImage,
  topicId: TopicId,
  ends: readonly number[],
): Jobs[] =>
  ends.map((end, partition) => {
    const { head, chunks = [] } = states.get(`${queue.queueId}/${topicId}/${partition}`) ?? {};
    const start = startIn(queue, topicId, partition);
    // No leader had carried out the last reset yet.
    if (start !== undefined && start.epoch > (head?.startEpoch ?? -1))
      return { nextOffset: Math.min(start.offset, end), chunks: [] };
    return {
      nextOffset: Math.min(head?.nextOffset ?? 0, end),
      chunks: Array.from(chunks, ([index, jobs]) => ({
        index,
        jobs: encodeRestored(decodeJobs({ index, jobs }).filter(({ offset }) => offset < end)),
      })),
    };
  });

/** Adds empty chunks for the jobs that an earlier run with other options has stored. */
function replacing(
  { cluster: { image }, live }: Facts,
  queue: string,
  topic: string,
  partition: number,
  jobs: Jobs,
): Jobs {
  const place = [image.queues.get(queue)?.queueId, topicByName(image, topic)?.topicId, partition];
  const stale = new Set(live.queues.get(place.join('/'))?.chunks.keys());
  for (const { index } of jobs.chunks) stale.delete(index);
  const emptied = Array.from(stale, (index) => ({ index, jobs: encodeRestored([]) }));
  return { ...jobs, chunks: [...jobs.chunks, ...emptied] };
}
