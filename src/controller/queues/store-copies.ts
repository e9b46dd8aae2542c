import { type MetadataImage, type TopicImage, topicByName } from '../../metadata/image.ts';
import { type QueueImage, withCopies } from '../../metadata/queues.ts';
import { hasDeploysLevel, lineageOf, linkOf } from '../../metadata/store-copies.ts';
import { COPY_CUTOVER, COPY_INCOMPLETE, COPY_SOURCE } from '../../model/cutover.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import type { TopicId, TopicPartition } from '../../model/ids.ts';
import type { ChangePlan } from '../change-plan.ts';

// A queue that reads an event store must not get its events again from a copy of that store.

/** A nightly copy under a new name must not grow the record of a queue for ever. */
const MAX_PURGED_COPIES = 16;

type Reader = Pick<QueueImage, 'topics' | 'copies'>;

function readsSourceOf(image: MetadataImage, queue: Reader, copy: TopicImage | undefined): boolean {
  const names = [...queue.topics, ...(queue.copies ?? [])];
  const source = linkOf(image, copy, ({ name }) => names.includes(name))?.source;
  return source !== undefined && names.includes(source.name);
}

/**
 * Notes a copy that begins in the queues of its source. They may read the empty copy already, or add
 * it only when the source is long gone. The note follows a copy that is undeleted under a new name.
 */
export function noteNewCopies(plan: ChangePlan, before: MetadataImage): void {
  if (!hasDeploysLevel(plan.image)) return;
  // An upgrade finds the copies that run.
  const begun = hasDeploysLevel(before) ? [] : [...plan.image.topics.keys()];
  for (const record of [...plan.records]) {
    if (record.type === 'topic-config' && record.key === COPY_INCOMPLETE)
      begun.push(record.topicId);
    if (record.type !== 'rename-topic' || record.deletion) continue;
    const { deletion, configs } = before.topics.get(record.topicId) ?? {};
    if (deletion && configs?.has(COPY_SOURCE))
      note(plan, record.name, ({ copies = [] }) => copies.includes(deletion.name));
  }
  for (const topicId of begun) {
    const { image } = plan;
    const copy = image.topics.get(topicId);
    if (copy?.configs.get(COPY_INCOMPLETE) !== 'true' || copy.restore?.isRunning) continue;
    // It is left from an earlier run, or a released command has inherited it from the source.
    if (copy.configs.has(COPY_CUTOVER))
      plan.addWithoutLimit([{ type: 'topic-config', topicId, key: COPY_CUTOVER, value: null }]);
    note(plan, copy.name, (queue) => readsSourceOf(image, queue, copy));
  }
}

function note(plan: ChangePlan, copy: string, isReader: (queue: Reader) => boolean): void {
  const { topics, queues } = plan.image;
  // A deleted copy may come back.
  const names = new Set(Array.from(topics.values(), (topic) => (topic.deletion ?? topic).name));
  for (const queue of queues.values()) {
    const { copies = [] } = queue;
    if (isReader(queue) === copies.includes(copy)) continue;
    // A queue that has fallen behind must still be warned of the purged copies that it missed.
    const isBehind = !queue.topics.includes(copies.at(-1) ?? '');
    const warned = isBehind ? copies.slice(-MAX_PURGED_COPIES) : [];
    const others = copies.filter(
      (name) => name !== copy && (warned.includes(name) || names.has(name)),
    );
    const changed = withCopies(queue, isReader(queue) ? [...others, copy] : others);
    plan.addWithoutLimit([{ type: 'queue', ...changed }]);
  }
}

/**
 * The `copies` of a queue that is to read these topics.
 *
 * @param placed the topics for which the caller has said where the queue begins
 */
export function copiesAfter(
  image: MetadataImage,
  known: Reader = { topics: [] },
  topics: readonly string[],
  placed: ReadonlySet<string>,
): string[] {
  const reader = { ...known, topics: [...known.topics, ...topics] };
  const copies = new Set(known.copies);
  for (const name of topics.filter((each) => !known.topics.includes(each))) {
    if (placed.has(name)) copies.delete(name);
    else if (readsSourceOf(image, reader, topicByName(image, name))) copies.add(name);
  }
  return [...copies];
}

/** A reset goes back among the copied events, unless it takes them from the whole source. */
export function copiesAfterReset(
  image: MetadataImage,
  { copies = [] }: Reader,
  starts: readonly TopicPartition[],
): string[] {
  const reset = Map.groupBy(starts, ({ topic }) => topic);
  const topics = [...reset.keys()].filter(
    (name) => reset.get(name)!.length >= topicByName(image, name)!.partitions.length,
  );
  return [
    ...copies.filter((name) => !reset.has(name)),
    ...topics.filter((name) => readsSourceOf(image, { topics }, topicByName(image, name))),
  ];
}

/** @throws ApiError if a reset leaves out the middle of a chain, as it would repeat or skip events */
export function checkResetChain(image: MetadataImage, starts: readonly TopicPartition[]): void {
  const reset = new Set(starts.map(({ topic }) => topic));
  for (const name of reset) {
    const sources = lineageOf(image, topicByName(image, name)).flatMap(
      ({ source }) => source?.name ?? [],
    );
    const earlier = sources.find((source) => reset.has(source));
    if (earlier === undefined || earlier === sources[0]) continue;
    const detail = `${name} has the events of ${earlier} by way of ${sources[0]}, which this reset leaves out, so they could run twice; reset only one of ${earlier} and ${name}, or ${sources[0]} too`;
    throw new ApiError(Errors.POLICY_VIOLATION, detail);
  }
}

/** Warns where a queue that gets a copy as a new topic repeats events or leaves some out. */
export function* warningsOfCopies(
  image: MetadataImage,
  before: QueueImage,
  { name, topics, copies = [] }: QueueImage,
): Generator<string> {
  for (const topic of topics.filter((each) => !before.topics.includes(each))) {
    const copy = topicByName(image, topic);
    const source = image.topics.get((copy?.configs.get(COPY_SOURCE) ?? '') as TopicId);
    if (source === undefined || source.deletion) {
      const missed = copies.find(
        (each) => !before.topics.includes(each) && !topicByName(image, each),
      );
      if (missed && copies.includes(topic))
        yield `${topic} is a copy of a deleted store, and queue ${name} does not read the deleted copy ${missed}, so it may miss the events that were appended there; "varve queue reset" can go back to them in ${topic}`;
      continue;
    }
    const subject = `${topic} is a copy of ${source.name}`;
    if (!topics.includes(source.name)) {
      if (copies.includes(topic))
        yield `${subject}, which queue ${name} does not read; to handle the events that were appended there, run: varve queue alter ${name} --add-topic ${source.name}`;
    } else if (linkOf(image, copy) === undefined)
      yield `${subject} that lacks ${COPY_CUTOVER}, so queue ${name} gets the copied events as jobs again, unless \`from\` or "varve queue reset" places it after them`;
    else if (!copies.includes(topic))
      yield `${subject}, but queue ${name} begins where \`from\` says, so it may repeat or miss events; without \`from\` a queue continues after the copied events`;
  }
}
