import type { QueueNote, Warning } from '../../../base/model/client-warnings.ts';
import { KEPT_JOBS_LEVEL } from '../../../base/model/features.ts';
import { covers, type QueueFilter } from '../../../base/model/queue-filter.ts';
import { type MetadataImage, metadataLevel } from '../../../core/metadata/image.ts';
import { controlsOf, type QueueImage } from '../../../core/metadata/queues.ts';
import { ALL_RECORDS } from './filter-history.ts';
import { warningsOfCopies } from './store-copies.ts';

/** What a `createQueue` has asked for, and has not got. */
export interface Declaration {
  readonly filter: QueueFilter | undefined;
  /** The request omits the filter, which counts as the queue's earlier state without one. */
  readonly isFilterImplied: boolean;
  /** The topics that the queue keeps, although the request does not name them. */
  readonly left: readonly string[];
  /** The settings that keep the value of an `alterQueue`. */
  readonly overruled: readonly string[];
  /** Empty if the request names none. */
  readonly deadLetters: string;
}

/** What the caller of `createQueue` may not expect of a queue that existed before. */
export function* warningsOfDeclaration(
  image: MetadataImage,
  before: QueueImage,
  { filter, isFilterImplied, left, overruled, deadLetters }: Declaration,
): Generator<Warning | QueueNote> {
  const { name } = before;
  const after = image.queues.get(name)!;
  for (const topic of left)
    yield `queue ${name} goes on reading topic ${topic}, which this call does not name; to take it away, run: varve queue alter ${name} --remove-topic ${topic}`;
  for (const setting of overruled)
    yield `queue ${name} keeps the value of ${setting} that alterQueue has set; to let createQueue set it again, run: varve queue alter ${name} --unset ${setting}`;
  if (deadLetters && deadLetters !== after.deadLetters)
    yield `queue ${name} keeps its dead letters in ${after.deadLetters}; to change that, run: varve queue alter ${name} --dead-letters ${deadLetters.slice(0, 300)}`;
  if (!filter && !after.altered?.includes('filter') && !covers(after.filter, ALL_RECORDS))
    yield `queue ${name} keeps its filter, which this call omits; to remove it, pass \`filter: {}\`, or run: varve queue alter ${name} --unset filter`;
  if (isFilterImplied && !covers(before.filter, ALL_RECORDS) && covers(after.filter, ALL_RECORDS))
    yield `queue ${name} loses its filter, which this call omits: it once had none, so this counts as a rollback, and it takes all records; if that is wrong, declare the filter again`;
  if (filter && !after.altered?.includes('filter') && !covers(filter, after.filter))
    yield `this call declares an earlier filter of queue ${name}, as an old instance does during a deploy, so the queue keeps the jobs of its other filter; once all instances have this filter, pass \`force: true\` (--force)`;
  if (metadataLevel(image) < KEPT_JOBS_LEVEL) yield* lossesBeforeUpgrade(before, after, filter);
  yield* warningsOfCopies(image, before, after);
}

function* lossesBeforeUpgrade(
  before: QueueImage,
  after: QueueImage,
  declared = after.filter,
): Generator<Warning> {
  const remaining = limitsOf(after);
  const losses = limitsOf(before)
    .filter((each) => !remaining.includes(each))
    .map((limit) => `its \`${limit}\``);
  if (![before.filter, declared].every((each) => covers(after.filter, each)))
    losses.push('any waiting jobs that its filter leaves out');
  if (losses.length > 0)
    yield `queue ${after.name} loses ${losses.join(' and ')}; createQueue keeps such jobs, and the settings that it omits, only after "varve cluster upgrade"`;
}

function limitsOf(queue: QueueImage): string[] {
  const { rateJobs: rate, concurrency, perKey } = controlsOf(queue);
  const limits = { rate, concurrency, perKey, order: queue.ordersKeys };
  return Object.entries(limits).flatMap(([name, value]) => (value ? name : []));
}
