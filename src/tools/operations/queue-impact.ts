import { counted } from '../../base/model/quantities.ts';
import type { QueueSettings } from '../../client/api/admin-queues.ts';
import { redriveTopicOf } from '../../core/metadata/queues.ts';
import type { Impact } from './impact.ts';

// What an operator loses by steering a queue.

/** @param ids as `listJobs` gives them */
export function impactsOfDrop(queue: string, ids: readonly string[]): Impact[] {
  const chosen = [...new Set(ids)];
  const redriven = chosen.filter((id) => id.startsWith(`${redriveTopicOf(queue)}/`)).length;
  const copies =
    redriven === 0
      ? 'Its record stays in the topic'
      : `Among them, ${counted(redriven, 'redriven job')} may have no other copy`;
  const text = `this drops ${counted(chosen.length, 'job')} of queue ${queue} for good. A dropped job never runs, and becomes no dead letter. ${copies}`;
  return [{ text, deletes: true }];
}

export const impactOfDeletingDeadLetters = ({ name, deadLetters }: QueueSettings): Impact => ({
  text: `${deadLetters} has the dead letters of queue ${name}, each of which may be the only copy of its job. Without the topic, jobs that fail for good stay unfinished`,
  deletes: true,
});

/** For a copy that begins in an existing store. A new queue may well want all its events. */
export const impactsOfFilling = (
  from: string,
  to: string,
  queues: readonly QueueSettings[],
): Impact[] =>
  queues
    .filter(({ topics }) => topics.includes(to) && !topics.includes(from))
    .map(({ name }) => ({
      text: `queue ${name} reads ${to} but not ${from}, so every copied event becomes a job, even if it has run before. To prevent that, run this before the copy: varve queue alter ${name} --add-topic ${from}`,
      deletes: false,
    }));

export function impactsOfDiscard(queue: string, count: number): Impact[] {
  if (count === 0) return [];
  const text = `this discards ${counted(count, 'dead letter')} of queue ${queue} for good. A letter may be the only copy of its job`;
  return [{ text, deletes: true }];
}
