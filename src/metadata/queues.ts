import type { ByteReader } from '../codec/reader.ts';
import type { ByteWriter } from '../codec/writer.ts';
import type { TopicId } from '../model/ids.ts';
import type { QueueRecord, QueueStart } from './metadata-records.ts';
import {
  readCount,
  readFlag,
  readList,
  readLong,
  readText,
  readTopicId,
  writeText,
} from './record-fields.ts';

export type QueueImage = Omit<QueueRecord, 'type'>;

/** The topic in which the coordinators of queues store which jobs are unfinished. */
export const QUEUE_STATE_TOPIC = '__queue_state';

interface NamedTopic {
  readonly name: string;
  readonly configs: ReadonlyMap<string, string>;
}

const REDRIVE = '__redrive.';

/** The topic through which dead letters return to their queue alone. */
export const redriveTopicOf = (queue: string): string => REDRIVE + queue;

export const queueOfRedriveTopic = (topic: string): string | undefined =>
  topic.startsWith(REDRIVE) ? topic.slice(REDRIVE.length) : undefined;

/** Kafka's setting for topics of dead letters. It outlives their queue, and a backup keeps it. */
export const DEAD_LETTERS_SETTING = 'errors.deadletterqueue.group.enable';

/** Whether a topic has dead letters, or redriven ones. None has before metadata.version 6. */
export const hasDeadLetters = (topic: NamedTopic): boolean =>
  topic.configs.get(DEAD_LETTERS_SETTING) === 'true';

/** All topics whose records are jobs of a queue. */
export const jobTopicsOf = ({ name, topics }: QueueImage): string[] => [
  ...topics,
  redriveTopicOf(name),
];

/** Whether retention in one of its topics stops at the oldest unfinished job of a queue. */
export function holdsRetentionOf(queue: QueueImage, { name, configs }: NamedTopic): boolean {
  // Redriven jobs are the only copy of their work.
  if (name === redriveTopicOf(queue.name)) return true;
  const ignored = configs.get('retention.ignored.queues')?.split(',') ?? [];
  const isIgnored = ignored.includes('*') || ignored.includes(queue.name);
  return queue.holdRetention && !isIgnored && !queue.holds?.ended.includes(name);
}

/** The topics whose holds have ended with a change of the queue. */
export const newlyEnded = (before: QueueImage, after: QueueImage): string[] =>
  after.holds?.ended.filter((topic) => !before.holds?.ended.includes(topic)) ?? [];

/** Each change of the metadata looks up the start of each partition of each queue. */
const startIndexes = new WeakMap<readonly QueueStart[], Map<string, QueueStart>>();

export function startIn(
  { starts }: QueueImage,
  topicId: TopicId,
  partition: number,
): QueueStart | undefined {
  if (starts.length === 0) return undefined;
  if (!startIndexes.has(starts))
    startIndexes.set(
      starts,
      new Map(starts.map((each) => [`${each.topicId}/${each.partition}`, each])),
    );
  return startIndexes.get(starts)!.get(`${topicId}/${partition}`);
}

export function writeQueue(out: ByteWriter, queue: QueueRecord): void {
  writeText(out, queue.name);
  out.int64(queue.queueId);
  writeTexts(out, queue.topics);
  out.int32(queue.attempts);
  for (const ms of [queue.firstBackoffMs, queue.maxBackoffMs, queue.lockMs]) out.int64(ms);
  writeText(out, queue.deadLetters);
  out.int8(Number(queue.holdRetention));
  out.int8(Number(queue.ordersKeys));
  out.int8(Number(queue.hasFixedTopics));
  writeTexts(out, queue.filter.keys);
  out.int32(queue.filter.headers.length);
  for (const { name, values } of queue.filter.headers) {
    writeText(out, name);
    writeTexts(out, values);
  }
  out.int32(queue.starts.length);
  for (const { topicId, partition, offset, epoch } of queue.starts) {
    out.utf8(topicId);
    out.int32(partition);
    out.int64(offset);
    out.int64(epoch);
  }
  if (queue.holds === undefined) return;
  const { byAdmin, ended, deletedReaders } = queue.holds;
  for (const texts of [byAdmin, ended, deletedReaders]) writeTexts(out, texts);
}

function writeTexts(out: ByteWriter, texts: readonly string[]): void {
  out.int32(texts.length);
  for (const text of texts) writeText(out, text);
}

export const readQueue = (reader: ByteReader, version: number): QueueRecord => ({
  type: 'queue',
  name: readText(reader),
  queueId: readLong(reader),
  topics: readTexts(reader),
  attempts: readCount(reader),
  firstBackoffMs: readLong(reader),
  maxBackoffMs: readLong(reader),
  lockMs: readLong(reader),
  deadLetters: readText(reader),
  holdRetention: readFlag(reader),
  ordersKeys: readFlag(reader),
  hasFixedTopics: readFlag(reader),
  filter: {
    keys: readTexts(reader),
    headers: readList(reader, 8, () => ({ name: readText(reader), values: readTexts(reader) })),
  },
  starts: readList(reader, 42, () => ({
    topicId: readTopicId(reader),
    partition: readCount(reader),
    offset: readLong(reader),
    epoch: readLong(reader),
  })),
  ...(version > 1 && {
    holds: {
      byAdmin: readTexts(reader),
      ended: readTexts(reader),
      deletedReaders: readTexts(reader),
    },
  }),
});

const readTexts = (reader: ByteReader): string[] => readList(reader, 4, () => readText(reader));
