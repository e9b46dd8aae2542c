import type { Warning } from '../../../base/model/client-warnings.ts';
import {
  COPY_CUTOVER,
  COPY_INCOMPLETE,
  COPY_SOURCE,
  unmovedText,
} from '../../../base/model/cutover.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { TopicId, TopicPartition } from '../../../base/model/ids.ts';
import type { ChangePlan } from '../../../core/controller/change-plan.ts';
import { type MetadataImage, type TopicImage, topicByName } from '../../../core/metadata/image.ts';
import type { QueueStart } from '../../../core/metadata/metadata-records.ts';
import { type QueueImage, startIn, withCopies } from '../../../core/metadata/queues.ts';
import { cutoverOf, linkOf } from '../../../core/metadata/store-copies.ts';

// A queue that reads an event store must not get its events again from a copy of that store.

type Reader = Pick<QueueImage, 'topics' | 'copies'>;

/** The source of a copy, if it is one of these topics. */
function sourceAmong(
  image: MetadataImage,
  topics: readonly string[],
  copy: string,
): string | undefined {
  const isRead = ({ name }: TopicImage): boolean => topics.includes(name);
  const source = linkOf(image, topicByName(image, copy), isRead)?.source;
  return source && isRead(source) ? source.name : undefined;
}

/**
 * Notes a copy that begins in the queues of its source. They may read the empty copy already, or add
 * it only when the source is long gone. The note follows a copy that is undeleted under a new name.
 *
 * @throws ApiError if the source is itself a copy, to which a queue has yet to move
 */
export function noteNewCopies(plan: ChangePlan, before: MetadataImage): void {
  const begun: TopicId[] = [];
  for (const record of [...plan.records]) {
    if (record.type === 'topic-config' && record.key === COPY_INCOMPLETE)
      begun.push(record.topicId);
    if (record.type !== 'rename-topic' || record.deletion) continue;
    const { deletion, configs } = before.topics.get(record.topicId) ?? {};
    if (deletion && configs?.has(COPY_SOURCE))
      note(plan, record.name, ({ copies = [] }) => copies.includes(deletion.name));
  }
  for (const topicId of begun) {
    const copy = plan.image.topics.get(topicId);
    if (copy === undefined || !isBeingCopiedTo(copy)) continue;
    const source = linkOf(plan.image, copy)?.source;
    if (source) checkQueuesHaveMoved(plan.image, source);
    noteCopy(plan, copy);
  }
}

export const isBeingCopiedTo = ({ configs, restore }: TopicImage): boolean =>
  configs.get(COPY_INCOMPLETE) === 'true' && !restore?.isRunning;

export function noteCopy(plan: ChangePlan, { topicId, name, configs }: TopicImage): void {
  const { image } = plan;
  // It is left from an earlier run.
  if (configs.has(COPY_CUTOVER))
    plan.addWithoutLimit([{ type: 'topic-config', topicId, key: COPY_CUTOVER, value: null }]);
  note(plan, name, ({ topics }) => sourceAmong(image, topics, name) !== undefined);
}

/** A queue follows one copy at a time, so no other rule needs to know of chains. */
function checkQueuesHaveMoved(image: MetadataImage, store: TopicImage): void {
  const link = linkOf(image, store);
  if (link === undefined) return;
  const old = (link.source ?? image.topics.get(link.sourceId)?.deletion)?.name;
  for (const { name, topics, copies = [] } of image.queues.values()) {
    const readsOld = old !== store.name && topics.some((topic) => topic === old);
    const mustAdd = (readsOld || copies.includes(store.name)) && !topics.includes(store.name);
    if (!readsOld && !mustAdd) continue;
    const change = mustAdd ? `--add-topic ${store.name}` : `--remove-topic ${old}`;
    const detail = unmovedText(
      `queue ${name}`,
      store.name,
      `run "varve queue alter ${name} ${change}"`,
    );
    throw new ApiError(Errors.POLICY_VIOLATION, detail);
  }
}

function note(plan: ChangePlan, copy: string, isReader: (queue: Reader) => boolean): void {
  const { topics, queues } = plan.image;
  // A deleted copy may come back.
  const names = new Set(Array.from(topics.values(), (topic) => (topic.deletion ?? topic).name));
  for (const queue of queues.values()) {
    const { copies = [] } = queue;
    if (isReader(queue) === copies.includes(copy)) continue;
    const others = copies.filter((name) => name !== copy && names.has(name));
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
  const all = [...known.topics, ...topics];
  // The stored state of a finished copy that the queue leaves is past the copied events.
  const isLeft = (name: string): boolean =>
    known.topics.includes(name) &&
    !topics.includes(name) &&
    typeof cutoverOf(topicByName(image, name)) === 'object';
  const copies = new Set(known.copies?.filter((name) => !isLeft(name)));
  for (const name of topics.filter((each) => !known.topics.includes(each))) {
    if (placed.has(name)) copies.delete(name);
    else if (sourceAmong(image, all, name)) copies.add(name);
  }
  return [...copies];
}

/** Whether a queue continues after the copied events when it gets this topic. */
export const followsCopy = (
  image: MetadataImage,
  { topics, copies }: Reader,
  name: string,
): boolean =>
  cutoverOf(topicByName(image, name)) !== undefined &&
  (copies?.includes(name) || sourceAmong(image, topics, name) !== undefined);

/**
 * Where a queue that reads a finished copy begins in its source, if that is new among these topics.
 * The epoch does not rise, so any stored progress wins.
 */
export function startsInSources(
  image: MetadataImage,
  known: QueueImage,
  topics: readonly string[],
): QueueStart[] {
  const added = topics.filter((name) => !known.topics.includes(name));
  if (added.length === 0) return [];
  const isAdded = ({ name }: TopicImage): boolean => added.includes(name);
  return known.topics.flatMap((copy) => {
    const { source, cutover } = linkOf(image, topicByName(image, copy), isAdded) ?? {};
    if (!source || !cutover || !isAdded(source)) return [];
    const { topicId } = source;
    return cutover.sourceEnds.map((offset, partition) => {
      const epoch = startIn(known, topicId, partition)?.epoch ?? 0;
      return { topicId, partition, offset, epoch };
    });
  });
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
    ...topics.filter((name) => sourceAmong(image, topics, name)),
  ];
}

/** Warns where a queue that gets a copy or a source as a new topic repeats events or leaves some out. */
export function* warningsOfCopies(
  image: MetadataImage,
  before: QueueImage,
  { name, topics, copies = [] }: QueueImage,
): Generator<Warning> {
  for (const topic of topics.filter((each) => !before.topics.includes(each))) {
    if (startsInSources(image, before, [topic]).length > 0)
      yield `queue ${name} already reads a copy of ${topic}, so without \`from\` or earlier progress there it skips the copied events in ${topic}`;
    const copy = topicByName(image, topic);
    const source =
      linkOf(image, copy, (one) => topics.includes(one.name))?.source ??
      image.topics.get((copy?.configs.get(COPY_SOURCE) ?? '') as TopicId);
    if (source === undefined) continue;
    const subject = `${topic} is a copy of ${source.name}`;
    const earlier = sourceAmong(image, topics, source.name);
    if (earlier)
      yield `${subject}, which is a copy of ${earlier}; queue ${name} follows only one copy at a time, so it may repeat or reorder the events of ${earlier}`;
    if (!topics.includes(source.name)) continue;
    if (cutoverOf(copy) === undefined)
      yield `${subject} that lacks ${COPY_CUTOVER}, so queue ${name} gets the copied events as jobs again, unless \`from\` or "varve queue reset" places it after them`;
    else if (!copies.includes(topic))
      yield `${subject}, but queue ${name} begins where \`from\` says, so it may repeat or miss events; without \`from\` a queue continues after the copied events`;
  }
}
