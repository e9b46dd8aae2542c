import type {
  NewRecord,
  Position,
  SendRequest,
} from '../../base/rpc/generated/varve/records/v1/records.ts';
import type { TopicMetadata } from '../../client/cluster/cluster-metadata.ts';
import type { Deadline } from '../../client/deadline.ts';
import { VarveError } from '../../client/errors.ts';
import { AppendList } from '../../client/keys/append-list.ts';
import {
  DeduplicatedRecord,
  NO_PARTITION,
  NO_TIMESTAMP,
} from '../../client/producer/deduplicated-record.ts';
import { type Call, writeLimits } from './call.ts';
import { checkRecordCount } from './send-plan.ts';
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
  const byKey = Map.groupBy(records, ({ keyName }) => keyName);
  const lists: AppendList[] = [];
  const positions = new Map<DeduplicatedRecord, Position>();
  // A key stops at its first error, so a repeat of the request keeps its order.
  const storeKey = (ofKey: readonly DeduplicatedRecord[], deadline: Deadline): Promise<void> =>
    new Promise((resolve, reject) => {
      const partition = ofKey[0]!.partitionIn(topic);
      lists[partition] ??= new AppendList({ ...keys.deps, router: keys.router });
      const list = lists[partition];
      const stop = (error: unknown): void => {
        for (const each of listed) list.withdraw(each);
        reject(error);
      };
      let left = ofKey.length;
      const listed = ofKey.map((record) =>
        list.add(
          record.appendable(() => topic),
          (outcome) => {
            if (outcome instanceof VarveError) return stop(record.errorOf(outcome, false, topic));
            const { endOffset, duplicate } = outcome;
            positions.set(record, { partition, offset: endOffset - 1, duplicate });
            if (--left === 0) resolve();
          },
        ),
      );
      deadline.waitsFor = list;
      deadline.watch(stop);
    });
  const outcomes = await keys.run(
    'write',
    `a send to ${topic.name}`,
    writeLimits(call),
    (deadline) => Promise.allSettled(byKey.values().map((ofKey) => storeKey(ofKey, deadline))),
  );
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  return records.map((record) => positions.get(record)!);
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
