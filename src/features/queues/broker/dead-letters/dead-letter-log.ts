import { Compression } from '../../../../base/codec/compression.ts';
import { ApiError, Errors } from '../../../../base/model/errors.ts';
import type { Offset } from '../../../../base/model/ids.ts';
import type {
  CountLettersResponse,
  FindLettersRequest,
  FindLettersResponse,
  ListLettersRequest,
  ListLettersResponse,
} from '../../../../base/rpc/generated/varve/internal/v1/dead_letters.ts';
import type { DeadLetter } from '../../../../base/rpc/generated/varve/v1/admin.ts';
import { countRecords } from '../../../../core/broker/offsets/count-records.ts';
import type { TopicImage } from '../../../../core/metadata/image.ts';
import type { LetterRange } from '../../../../core/metadata/metadata-records.ts';
import type { QueueImage } from '../../../../core/metadata/queues.ts';
import {
  firstOutside,
  type OffsetRange,
  offsetsIn,
} from '../../../../core/metadata/settled-dead-letters.ts';
import { BatchBuilder } from '../../../../core/records/batch-builder.ts';
import {
  DeadLetterHeader,
  FENCE_HEADER,
  isDeadLetterHeader,
  STACK_HEADER,
} from '../../../../core/records/dead-letter-headers.ts';
import { isEraseMarker } from '../../../../core/records/erase-marker.ts';
import type { RecordCursor } from '../../../../core/records/record-cursor.ts';
import type { Partition } from '../../../../core/replication/partition.ts';
import {
  deadLetterHeaderOf,
  deadLetterIdOf,
  placeOfDeadLetter,
} from '../../rules/dead-letter-ids.ts';
import { jobTimestampOf } from '../../rules/dead-letters.ts';
import { jobPlaceOf, textOf } from '../../rules/origin.ts';
import { JobRecords } from '../job-records.ts';
import { deadLetterHeadersAt, type RecordWalk } from '../record-walk.ts';

/** A page or a batch of jobs ends before it has more, unless it is empty. */
export const PAGE_BYTES: number = 1024 * 1024;
/** A response ends after so much of the log. */
const MAX_SCANNED_BYTES = 8 * 1024 * 1024;

/** The reads of one call in a led partition of dead letters. Its methods reject with `ApiError`. */
export class DeadLetterLog {
  readonly #queue: QueueImage;
  readonly #topic: TopicImage;
  readonly #partition: Partition;
  readonly #leaderEpoch: number;
  readonly #records: JobRecords;
  readonly #end: number;
  #read: { readonly walk: RecordWalk; offset: number } | undefined;
  #scannedBytes = 0;

  constructor(queue: QueueImage, topic: TopicImage, partition: Partition) {
    this.#queue = queue;
    this.#topic = topic;
    this.#partition = partition;
    this.#leaderEpoch = partition.leaderEpoch;
    this.#records = new JobRecords(queue.name, partition);
    this.#end = partition.readableEnd('read_committed');
  }

  async list({ from, to, limit, onlyIds }: ListLettersRequest): Promise<ListLettersResponse> {
    const settled = this.#settled();
    const deadLetters: DeadLetter[] = [];
    let [next, bytes, foreign] = [from, 0, 0];
    while (deadLetters.length < limit && !this.#hasReadEnough) {
      const cursor = await this.#unsettledFrom(next, settled);
      if (cursor === undefined || cursor.offset >= to) {
        next = to;
        break;
      }
      const deadLetter = this.#deadLetterAt(cursor);
      bytes += deadLetter === undefined ? 0 : deadLetterBytes(deadLetter);
      if (bytes > PAGE_BYTES && deadLetters.length > 0) break;
      if (deadLetter === undefined) foreign++;
      else deadLetters.push(onlyIds ? { ...NO_DEAD_LETTER, id: deadLetter.id } : deadLetter);
      next = cursor.offset + 1;
    }
    return { letters: deadLetters, next: firstOutside(settled, next), end: this.#end, foreign };
  }

  async count(): Promise<CountLettersResponse> {
    const start = this.#partition.log.logStartOffset;
    const all = await countRecords(this.#partition, start);
    let settled = 0;
    for (const { from, to } of this.#settled()) {
      let at = Math.max(from, start);
      // An erasure may have removed settled dead letters.
      while (all < this.#end - start && at < to && !this.#hasReadEnough) {
        at = (await this.#recordFrom(at))?.offset ?? to;
        if (at++ < to) settled++;
      }
      settled += Math.max(0, to - at);
    }
    return { count: Math.max(0, all - settled), settled };
  }

  async find({ ids, fence }: FindLettersRequest, nowMs: number): Promise<FindLettersResponse> {
    const settled = this.#settled();
    const builder = new BatchBuilder({ compression: Compression.none });
    const ranges: LetterRange[] = [];
    let [decided, bytes, eraseMarkers] = [0, 0, 0];
    for (; decided < ids.length && !this.#hasReadEnough; decided++) {
      const { offset } = placeOfDeadLetter(ids[decided]!);
      const cursor = await this.#unsettledFrom(offset, settled);
      const deadLetter = cursor && this.#deadLetterAt(cursor);
      if (cursor === undefined || deadLetter === undefined || deadLetter.id !== ids[decided])
        continue;
      const range = this.#rangeAt(offset);
      if (fence !== undefined) {
        bytes += deadLetterBytes(deadLetter);
        if (bytes > PAGE_BYTES && ranges.length > 0) break;
        const headers = [
          ...cursor.headers.filter(({ key }) => key !== STACK_HEADER),
          deadLetterHeaderOf(this.#topic.name, range),
          { key: FENCE_HEADER, value: Buffer.from(fence) },
        ];
        builder.append({ key: cursor.key, value: cursor.value, headers, timestampMs: nowMs });
      }
      ranges.push(range);
      if (isEraseMarker(cursor)) eraseMarkers++;
    }
    const jobs = fence === undefined || ranges.length === 0 ? new Uint8Array(0) : builder.build();
    return { ranges, jobs, decided, eraseMarkers, start: await this.startWithout(ranges) };
  }

  /** The offset of the first record that is neither settled nor one of these. */
  async startWithout(ranges: readonly LetterRange[]): Promise<number> {
    const start = this.#partition.log.logStartOffset;
    return (await this.#unsettledFrom(start, this.#settled(ranges)))?.offset ?? this.#end;
  }

  get #hasReadEnough(): boolean {
    return this.#scannedBytes >= MAX_SCANNED_BYTES;
  }

  #settled(more: readonly LetterRange[] = []): OffsetRange[] {
    const { topicPartition, log } = this.#partition;
    const ranges = [...(this.#queue.settled?.ranges ?? []), ...more];
    return offsetsIn(ranges, this.#topic, topicPartition.partition, log.leaderEpochs.entries);
  }

  async #unsettledFrom(
    from: number,
    settled: readonly OffsetRange[],
  ): Promise<RecordCursor | undefined> {
    for (let at = from; ;) {
      const cursor = await this.#recordFrom(firstOutside(settled, at));
      if (cursor === undefined || firstOutside(settled, cursor.offset) === cursor.offset)
        return cursor;
      at = cursor.offset;
    }
  }

  /** The cursor holds until the next call. */
  async #recordFrom(from: number): Promise<RecordCursor | undefined> {
    for (let at = from; at < this.#end; at = this.#read.walk.nextOffset) {
      if (this.#read === undefined || at < this.#read.offset || at >= this.#read.walk.nextOffset) {
        this.#read = { walk: await this.#records.walkCommitted(at), offset: at };
        this.#scannedBytes += this.#read.walk.bytes;
      }
      // Under another leader these offsets may have got other records.
      if (this.#partition.leaderEpoch !== this.#leaderEpoch)
        throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER, 'the dead letters have a new leader');
      this.#read.offset = at;
      const cursor = this.#read.walk.seek(at);
      if (cursor !== undefined) return cursor.offset < this.#end ? cursor : undefined;
    }
    return undefined;
  }

  #rangeAt(offset: number): LetterRange {
    const { topicId, topicPartition, log } = this.#partition;
    const leaderEpoch = log.leaderEpochs.epochAt(offset as Offset);
    return {
      topicId,
      partition: topicPartition.partition,
      leaderEpoch,
      from: offset,
      to: offset + 1,
    };
  }

  /** Undefined for a record that somebody else has put into the topic. */
  #deadLetterAt(cursor: RecordCursor): DeadLetter | undefined {
    const headers = deadLetterHeadersAt(cursor);
    const place = jobPlaceOf(headers);
    if (place === undefined || textOf(headers, DeadLetterHeader.queue) !== this.#queue.name)
      return undefined;
    const attempts = textOf(headers, DeadLetterHeader.attempts);
    return {
      id: deadLetterIdOf(this.#rangeAt(cursor.offset)),
      topic: place.topic,
      partition: place.partition,
      offset: place.offset,
      attempts: /^\d{1,9}$/.test(attempts) ? Number(attempts) : 0,
      error: textOf(headers, DeadLetterHeader.error),
      stack: textOf(headers, STACK_HEADER) || undefined,
      diedAtMs: cursor.timestamp,
      timestampMs: jobTimestampOf(headers),
      key: cursor.key ?? undefined,
      value: cursor.value ?? undefined,
      headers: headers
        .filter(({ key }) => !isDeadLetterHeader(key))
        .map(({ key, value }) => ({ key, value: value ?? undefined })),
    };
  }
}

const NO_DEAD_LETTER = {
  topic: '',
  partition: 0,
  offset: 0,
  attempts: 0,
  error: '',
  diedAtMs: 0,
  headers: [],
};

/** About the size of a dead letter in a message. */
export const deadLetterBytes = ({ key, value, headers, error, stack = '' }: DeadLetter): number =>
  headers.reduce(
    (sum, header) => sum + 8 + header.key.length + (header.value?.length ?? 0),
    256 + error.length + Buffer.byteLength(stack) + (key?.length ?? 0) + (value?.length ?? 0),
  );
