import type { ByteReader } from '../../base/codec/reader.ts';
import type { ByteWriter } from '../../base/codec/writer.ts';
import type { QueueFilter } from '../../base/model/queue-filter.ts';
import type {
  FormerFilter,
  QueueControls,
  QueueHolds,
  QueueRecord,
  SettledDeadLetters,
} from './metadata-records.ts';
import { controlsOf } from './queues.ts';
import {
  readCount,
  readFlag,
  readList,
  readLong,
  readText,
  readTopicId,
  writeText,
} from './record-fields.ts';

const hasKeyControls = ({ controls }: QueueRecord): boolean =>
  Boolean(controls?.burst || controls?.perKey || controls?.hadPerKey);

export function queueVersion(queue: QueueRecord): number {
  const { holds, controls, altered, settled, filterHistory, copies } = queue;
  if (queue.formerFilters) return 6;
  if (hasKeyControls(queue)) return 5;
  if (filterHistory || copies) return 4;
  if (controls || altered || settled) return 3;
  return holds ? 2 : 1;
}

/**
 * `[…]` is a count int32, and these fields for each.
 *
 *     name text | queue id int64 | topics [text] | attempts int32 | first back-off int64 |
 *     longest back-off int64 | lock int64 | dead letters text | holds retention int8 |
 *     orders keys int8 | has fixed topics int8 | key patterns [text] |
 *     headers [name text | values [text]] | starts [topic id | partition int32 | offset int64 | epoch int64]
 *     version 2: holds by an admin [text] | ended holds [text] | deleted readers [text]
 *     version 3: instead a flag int8 for each of these four parts, and then those that it has:
 *       the holds of version 2
 *       paused int8 | rate's jobs int32 | rate's ms int32 | concurrency int32 | [topic text | priority int32]
 *       altered settings [text]
 *       the checkpoint's topic id | leader epoch int32 | offset int64 |
 *         settled ranges [topic id | partition int32 | leader epoch int32 | from int64 | to int64]
 *     version 4: filter hashes [int64] | copies [text]
 *     version 5: burst int32 | had limits per key int8 | has them int8, and then rate's jobs,
 *       rate's ms, burst and concurrency, each int32
 *     version 6: a flag int8 before the fields of version 5, which it has only if that is set |
 *       former filters [key patterns | headers | has ends int8 | [topic text | partition int32 | offset int64]]
 */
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
  writeFilter(out, queue.filter);
  out.int32(queue.starts.length);
  for (const { topicId, partition, offset, epoch } of queue.starts) {
    out.utf8(topicId);
    out.int32(partition);
    out.int64(offset);
    out.int64(epoch);
  }
  if (queueVersion(queue) === 1) return;
  const { holds, controls, altered, settled } = queue;
  if (queueVersion(queue) > 2)
    for (const part of [holds, controls, altered, settled]) out.int8(Number(part !== undefined));
  if (holds)
    for (const texts of [holds.byAdmin, holds.ended, holds.deletedReaders]) writeTexts(out, texts);
  if (controls) writeControls(out, controls);
  if (altered) writeTexts(out, altered);
  if (settled) writeSettled(out, settled);
  if (queueVersion(queue) < 4) return;
  const { filterHistory = [], copies = [] } = queue;
  out.int32(filterHistory.length);
  for (const hash of filterHistory) out.int64(hash);
  writeTexts(out, copies);
  if (queue.formerFilters) out.int8(Number(hasKeyControls(queue)));
  if (hasKeyControls(queue)) writeKeyControls(out, controls!);
  if (queue.formerFilters) writeFormerFilters(out, queue.formerFilters);
}

function writeFilter(out: ByteWriter, { keys, headers }: QueueFilter): void {
  writeTexts(out, keys);
  out.int32(headers.length);
  for (const { name, values } of headers) {
    writeText(out, name);
    writeTexts(out, values);
  }
}

function writeFormerFilters(out: ByteWriter, filters: readonly FormerFilter[]): void {
  out.int32(filters.length);
  for (const { filter, ends } of filters) {
    writeFilter(out, filter);
    out.int8(Number(ends !== undefined));
    if (ends === undefined) continue;
    out.int32(ends.length);
    for (const { topic, partition, offset } of ends) {
      writeText(out, topic);
      out.int32(partition);
      out.int64(offset);
    }
  }
}

function writeKeyControls(out: ByteWriter, { burst = 1, perKey, hadPerKey }: QueueControls): void {
  out.int32(burst);
  for (const part of [hadPerKey, perKey]) out.int8(Number(part !== undefined));
  if (perKey === undefined) return;
  for (const count of [perKey.rateJobs, perKey.ratePerMs, perKey.burst, perKey.concurrency])
    out.int32(count);
}

function writeSettled(out: ByteWriter, { checkpoint, ranges }: SettledDeadLetters): void {
  out.utf8(checkpoint.topicId);
  out.int32(checkpoint.leaderEpoch);
  out.int64(checkpoint.offset);
  out.int32(ranges.length);
  for (const { topicId, partition, leaderEpoch, from, to } of ranges) {
    out.utf8(topicId);
    out.int32(partition);
    out.int32(leaderEpoch);
    out.int64(from);
    out.int64(to);
  }
}

function writeControls(out: ByteWriter, controls: QueueControls): void {
  out.int8(Number(controls.isPaused));
  for (const count of [controls.rateJobs, controls.ratePerMs, controls.concurrency])
    out.int32(count);
  out.int32(controls.priorities.length);
  for (const { topic, priority } of controls.priorities) {
    writeText(out, topic);
    out.int32(priority);
  }
}

function writeTexts(out: ByteWriter, texts: readonly string[]): void {
  out.int32(texts.length);
  for (const text of texts) writeText(out, text);
}

export function readQueue(reader: ByteReader, version: number): QueueRecord {
  const queue = readUpToVersion4(reader, version);
  if (version < 5) return queue;
  return {
    ...queue,
    ...((version === 5 || readFlag(reader)) && {
      controls: { ...controlsOf(queue), ...readKeyControls(reader) },
    }),
    ...(version > 5 && { formerFilters: readList(reader, 9, () => readFormerFilter(reader)) }),
  };
}

const readFilter = (reader: ByteReader): QueueFilter => ({
  keys: readTexts(reader),
  headers: readList(reader, 8, () => ({ name: readText(reader), values: readTexts(reader) })),
});

const readFormerFilter = (reader: ByteReader): FormerFilter => ({
  filter: readFilter(reader),
  ...(readFlag(reader) && {
    ends: readList(reader, 16, () => ({
      topic: readText(reader),
      partition: readCount(reader),
      offset: readLong(reader),
    })),
  }),
});

function readKeyControls(reader: ByteReader): Partial<QueueControls> {
  const burst = readCount(reader);
  return {
    ...(burst > 1 && { burst }),
    ...(readFlag(reader) && { hadPerKey: true }),
    ...(readFlag(reader) && {
      perKey: {
        rateJobs: readCount(reader),
        ratePerMs: readCount(reader),
        burst: readCount(reader),
        concurrency: readCount(reader),
      },
    }),
  };
}

const readUpToVersion4 = (reader: ByteReader, version: number): QueueRecord => ({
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
  filter: readFilter(reader),
  starts: readList(reader, 42, () => ({
    topicId: readTopicId(reader),
    partition: readCount(reader),
    offset: readLong(reader),
    epoch: readLong(reader),
  })),
  ...(version === 2 && { holds: readHolds(reader) }),
  ...(version > 2 && readOptionalFields(reader)),
  ...(version > 3 && readHistory(reader)),
});

function readHistory(reader: ByteReader): Partial<QueueRecord> {
  const filterHistory = readList(reader, 8, () => readLong(reader));
  const copies = readTexts(reader);
  return {
    ...(filterHistory.length > 0 && { filterHistory }),
    ...(copies.length > 0 && { copies }),
  };
}

function readOptionalFields(reader: ByteReader): Partial<QueueRecord> {
  const [holds, controls, altered, settled] = Array.from({ length: 4 }, () => readFlag(reader));
  return {
    ...(holds && { holds: readHolds(reader) }),
    ...(controls && { controls: readControls(reader) }),
    ...(altered && { altered: readTexts(reader) }),
    ...(settled && { settled: readSettled(reader) }),
  };
}

const readHolds = (reader: ByteReader): QueueHolds => ({
  byAdmin: readTexts(reader),
  ended: readTexts(reader),
  deletedReaders: readTexts(reader),
});

const readControls = (reader: ByteReader): QueueControls => ({
  isPaused: readFlag(reader),
  rateJobs: readCount(reader),
  ratePerMs: readCount(reader),
  concurrency: readCount(reader),
  priorities: readList(reader, 8, () => ({ topic: readText(reader), priority: readCount(reader) })),
});

const readSettled = (reader: ByteReader): SettledDeadLetters => ({
  checkpoint: {
    topicId: readTopicId(reader),
    leaderEpoch: readCount(reader),
    offset: readLong(reader),
  },
  ranges: readList(reader, 46, () => ({
    topicId: readTopicId(reader),
    partition: readCount(reader),
    leaderEpoch: readCount(reader),
    from: readLong(reader),
    to: readLong(reader),
  })),
});

const readTexts = (reader: ByteReader): string[] => readList(reader, 4, () => readText(reader));
