import type { TopicMetadata } from '../client/cluster/cluster-metadata.ts';
import type { Deadline } from '../client/deadline.ts';
import {
  DeduplicatedRecord,
  NO_PARTITION,
  NO_TIMESTAMP,
} from '../client/producer/deduplicated-record.ts';
import type {
  NewRecord,
  Position,
  SendRequest,
} from '../rpc/generated/varve/records/v1/records.ts';
import { type Call, writeLimits } from './call.ts';
import { checkRecordCount, MAX_BATCHES } from './send-plan.ts';
import { invalid } from './statuses.ts';

export const hasDeduplicationIds = ({ records }: SendRequest): boolean =>
  records.some(({ deduplicationId }) => deduplicationId !== undefined);

/** Stores the keys of a request in parallel, and the records of each key in order. */
export async function sendDeduplicated(
  call: Call,
  topic: TopicMetadata,
  request: SendRequest,
): Promise<Position[]> {
  const { keys } = call.client.deps;
  if (request.id !== '')
    throw invalid('deduplication ids already make a request safe to repeat; leave its id out');
  checkRecordCount(request.records);
  const records = request.records.map((each) => checked(each, keys.deps.limits.maxBatchBytes));
  const byKey = Map.groupBy(records.keys(), (at) =>
    Buffer.from(records[at]!.key).toString('latin1'),
  );
  if (byKey.values().some(({ length }) => length > MAX_BATCHES))
    throw invalid(
      `send at most ${MAX_BATCHES} records of one key with deduplication ids at a time`,
    );
  const positions = new Array<Position>(records.length);
  // A key stops at its first error, so a repeat of the request keeps its order.
  const storeKey = async (indexes: readonly number[], deadline: Deadline): Promise<void> => {
    for (const at of indexes) {
      const { partition, offset, duplicate } = await records[at]!.send(
        keys.router,
        topic,
        deadline,
      );
      positions[at] = { partition, offset, duplicate };
    }
  };
  const outcomes = await keys.run(
    'write',
    `a send to ${topic.name}`,
    writeLimits(call),
    (deadline) => Promise.allSettled(byKey.values().map((indexes) => storeKey(indexes, deadline))),
  );
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  return positions;
}

function checked(record: NewRecord, maxBytes: number): DeduplicatedRecord {
  const { deduplicationId, partition, timestampMs, delayMs, atMs, scheduleId } = record;
  if (deduplicationId === undefined)
    throw invalid('give a deduplication_id to all records of a request, or to none');
  if (delayMs !== 0 || atMs !== 0 || scheduleId !== '')
    throw invalid(
      'a delayed record takes no deduplication_id; with a schedule_id it replaces one that still waits',
    );
  if (partition !== undefined) throw invalid(`${NO_PARTITION}; leave partition out`);
  if (timestampMs !== 0) throw invalid(`${NO_TIMESTAMP}; leave timestamp_ms out`);
  return new DeduplicatedRecord(deduplicationId, record, maxBytes);
}
