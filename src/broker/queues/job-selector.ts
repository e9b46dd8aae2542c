import type { QueueFilter } from '../../model/queue-filter.ts';
import { type Matcher, matcherOf } from '../../queue/job-filter.ts';
import type { RecordCursor } from '../../records/record-cursor.ts';
import { MAX_HEADERS } from '../../rpc/api/plain-record-codec.ts';
import type { JobRecords } from './job-records.ts';
import type { PartitionOwner } from './queue-deps.ts';

/** Applies the queue's current filter to the records of one partition. */
export class JobSelector {
  readonly #records: JobRecords;
  readonly #owner: PartitionOwner;
  #filter: QueueFilter | undefined;
  #matcher: Matcher | undefined;

  constructor(records: JobRecords, owner: PartitionOwner) {
    this.#records = records;
    this.#owner = owner;
  }

  isJob(cursor: RecordCursor): boolean {
    const { filter } = this.#owner.queue;
    if (filter !== this.#filter) [this.#filter, this.#matcher] = [filter, matcherOf(filter)];
    if (this.#matcher === undefined || this.#records.isRedrive) return true;
    // The record has too many headers to decode. It becomes a dead letter, which loses less than
    // passing it.
    if (filter.headers.length > 0 && cursor.headerCount > MAX_HEADERS) return true;
    return this.#matcher(cursor, this.#records.isMarker(cursor));
  }
}
