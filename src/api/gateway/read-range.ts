import { secondsMistake } from '../../base/codec/schedule-input.ts';
import { WATCHED_CURSORS_LEVEL } from '../../base/model/features.ts';
import type { ReadRequest } from '../../base/rpc/generated/varve/records/v1/records.ts';
import type { TimeRange } from '../../client/consumer/partition-reader.ts';
import { type Call, notNegative } from './call.ts';
import { invalid } from './statuses.ts';
import { hashOf, MAX_CURSOR_MS, readTopicCursor, type TopicCursor } from './tokens.ts';

export function timeOf(field: string, timestampMs: number): number {
  const mistake = secondsMistake(field, timestampMs);
  if (mistake !== undefined) throw invalid(mistake);
  return Math.min(notNegative(field, timestampMs), MAX_CURSOR_MS);
}

/** The times of the records that a `Read` gives. Undefined for all. */
export function timesOf(
  { node }: Call,
  { fromTimestampMs, untilTimestampMs, untilCursor }: ReadRequest,
  cursor: TopicCursor | undefined,
): TimeRange | undefined {
  if (node.metadataLevel() < WATCHED_CURSORS_LEVEL && cursor?.seenTo === undefined) {
    // Nodes of 0.5.0 would ignore these fields, and could not read the cursor.
    if (untilTimestampMs === undefined && untilCursor === '') return undefined;
    throw invalid('until_timestamp_ms and until_cursor work only after "varve cluster upgrade"');
  }
  const kept = cursor?.times ?? { fromMs: -1, untilMs: MAX_CURSOR_MS };
  const fromMs =
    cursor === undefined && fromTimestampMs !== undefined
      ? timeOf('from_timestamp_ms', fromTimestampMs)
      : kept.fromMs;
  const untilMs =
    untilTimestampMs === undefined ? kept.untilMs : timeOf('until_timestamp_ms', untilTimestampMs);
  if (untilMs > kept.untilMs)
    throw invalid(
      `the cursor has passed over the records from ${kept.untilMs} on; begin the next range with that from_timestamp_ms, and without a cursor`,
    );
  if (untilMs < fromMs) throw invalid('until_timestamp_ms is before from_timestamp_ms');
  return fromMs < 0 && untilMs === MAX_CURSOR_MS ? undefined : { fromMs, untilMs };
}

/** The offsets of `until_cursor`, for this many partitions. One that it lacks was added after it. */
export function endsOf(request: ReadRequest, topicId: string, count: number): number[] | undefined {
  if (request.untilCursor === '') return undefined;
  const { topic, partition, offsets } = readTopicCursor(request.untilCursor);
  if (topic !== hashOf(topicId) || partition !== (request.partition ?? -1))
    throw invalid('until_cursor must come from a Read of the same topic and partition');
  return Array.from({ length: count }, (_, at) => offsets[at] ?? 0);
}
