import type { TopicPartition } from '../../../base/model/ids.ts';
import { MAX_HEADERS } from '../../../base/rpc/api/message-limits.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';
import type { RecordCursor } from '../../../core/records/record-cursor.ts';
import { type JobMatcher, jobMatcherOf } from '../rules/job-filter.ts';
import type { JobRecords } from './job-records.ts';
import type { PartitionOwner } from './queue-deps.ts';

/** Applies the queue's filters to the records of one partition. */
export class JobSelector {
  readonly #records: JobRecords;
  readonly #owner: PartitionOwner;
  readonly #place: TopicPartition;
  #queue: QueueImage | undefined;
  #matcher: JobMatcher | undefined;

  constructor(records: JobRecords, owner: PartitionOwner, place: TopicPartition) {
    this.#records = records;
    this.#owner = owner;
    this.#place = place;
  }

  isJob(cursor: RecordCursor): boolean {
    const { queue } = this.#owner;
    if (queue !== this.#queue)
      [this.#queue, this.#matcher] = [queue, jobMatcherOf(queue, this.#place)];
    if (this.#matcher === undefined || this.#records.isRedrive) return true;
    // The record has too many headers to decode. It becomes a dead letter, which loses less than
    // passing it.
    if (cursor.headerCount > MAX_HEADERS && readsHeaders(queue)) return true;
    return this.#matcher(cursor, cursor.offset, this.#records.isMarker(cursor));
  }
}

const readsHeaders = (queue: QueueImage): boolean =>
  [queue, ...(queue.formerFilters ?? [])].some(({ filter }) => filter.headers.length > 0);
