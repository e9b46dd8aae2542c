import type { MetadataImage } from '../../metadata/image.ts';
import { controlsOf, type QueueImage } from '../../metadata/queues.ts';
import { covers, type QueueFilter } from '../../model/queue-filter.ts';
import { warningsOfCopies } from './store-copies.ts';

/** What a `createQueue` has asked for, and has not got. */
export interface Declaration {
  readonly filter: QueueFilter;
  /** The topics that the queue keeps, although the request does not name them. */
  readonly left: readonly string[];
  /** The settings that keep the value of an `alterQueue`. */
  readonly overruled: readonly string[];
}

/** The controller does not know the jobs, so a broker takes this back if none wait. */
export const narrowingWarning = (queue: string): string =>
  `the filter of queue ${queue} is narrower now, so the waiting jobs that it leaves out are dropped; let a queue finish such jobs before you narrow its filter`;

/** What the caller of `createQueue` may not expect of a queue that existed before. */
export function* warningsOfDeclaration(
  image: MetadataImage,
  before: QueueImage,
  { filter, left, overruled }: Declaration,
): Generator<string> {
  const { name } = before;
  const after = image.queues.get(name)!;
  for (const topic of left)
    yield `queue ${name} goes on reading topic ${topic}, which this call does not name; to take it away, run: varve queue alter ${name} --remove-topic ${topic}`;
  for (const setting of overruled)
    yield `queue ${name} keeps the value of ${setting} that alterQueue has set; to let createQueue set it again, run: varve queue alter ${name} --unset ${setting}`;
  if (!covers(after.filter, before.filter)) yield narrowingWarning(name);
  if (!after.altered?.includes('filter') && !covers(filter, after.filter)) {
    const loss = covers(after.filter, filter) ? '' : ', and drops those that only this one takes';
    yield `this call declares an earlier filter of queue ${name}, as an old instance does during a deploy, so the queue keeps the jobs of its newer filter${loss}; to go back to this filter, pass \`force: true\` (--force)`;
  }
  const remaining = limitsOf(after);
  for (const limit of limitsOf(before).filter((each) => !remaining.includes(each)))
    yield `queue ${name} no longer has its \`${limit}\`, as createQueue replaces all settings; name it in every createQueue, or set it with alterQueue`;
  yield* warningsOfCopies(image, before, after);
}

function limitsOf(queue: QueueImage): string[] {
  const { rateJobs: rate, concurrency, perKey } = controlsOf(queue);
  const limits = { rate, concurrency, perKey, order: queue.ordersKeys };
  return Object.entries(limits).flatMap(([name, value]) => (value ? name : []));
}
