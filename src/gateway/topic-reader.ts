import type { TopicMetadata } from '../client/cluster/cluster-metadata.ts';
import { consumerSettings } from '../client/consumer/consumer-options.ts';
import type { FetchedBatch } from '../client/consumer/fetch-buffer.ts';
import { Fetcher } from '../client/consumer/fetcher.ts';
import { PartitionReader, ReaderTable } from '../client/consumer/partition-reader.ts';
import { ApiError, Errors } from '../model/errors.ts';
import type { TopicPartition } from '../model/ids.ts';
import type { Record } from '../rpc/generated/varve/records/v1/records.ts';
import { type Call, type ReadCall, TIMEOUT_MS } from './call.ts';
import { SMALL_ANSWER_BYTES, type Turn } from './large-answers.ts';
import { LongPolls } from './long-polls.ts';
import { ANSWER_BYTES, FetchedRecords, PREFETCH_BYTES } from './records.ts';
import type { Session } from './sessions.ts';
import { loggerInto } from './warnings.ts';

/** What a reader takes for each partition, at both ends of its streams. */
const PARTITION_BYTES = 320;

export interface ReadStart {
  readonly topic: TopicMetadata;
  /** The partition of the first offset. */
  readonly first: number;
  readonly offsets: readonly number[];
  readonly skipDeleted: boolean;
}

/** The call must first get a turn for records of this size. */
export interface NeedsTurn {
  readonly neededBytes: number;
}

/** Where readers at these offsets have no more to read. Behind an open transaction, that is there. */
export async function endsFor(
  { client }: Call,
  places: readonly TopicPartition[],
  offsets: readonly number[],
  signal: AbortSignal,
): Promise<readonly number[]> {
  const limits = { timeoutMs: TIMEOUT_MS / 2, signal };
  const find = (readCommitted: boolean): Promise<readonly number[]> =>
    client.parts.offsets.find(places, 'latest', { ...limits, readCommitted });
  const stable = await find(true);
  if (offsets.every((offset, at) => offset <= stable[at]!)) return stable;
  const ends = await find(false);
  return offsets.map((offset, at) =>
    offset > stable[at]! && offset <= ends[at]! ? offset : stable[at]!,
  );
}

/** Fetches ahead from the offsets of a cursor. It serves one call at a time. */
export class TopicReader implements Session {
  readonly principal: string;
  readonly hasUnfinished = false;
  readonly warnings: string[] = [];
  readonly #partitions: readonly PartitionReader[];
  readonly #fetcher: Fetcher;
  readonly #records: FetchedRecords;
  readonly #polls: LongPolls;
  readonly #cleanups: readonly (() => void)[];
  /** Of the call that takes records. */
  #turn: Turn | undefined;
  /** The next batch, while it waits for a turn. */
  #next: FetchedBatch | undefined;
  /** Of announced records that are on their way or in the buffer. */
  #dueBytes = 0;
  #ended: { readonly reason: unknown } | undefined;

  constructor(
    { node, caller, client }: Call,
    { topic, first, offsets, skipDeleted }: ReadStart,
    onEnd: () => void,
  ) {
    const { env } = node;
    this.principal = caller.principal;
    this.#partitions = offsets.map(
      (position, at) =>
        new PartitionReader({ topic: topic.name, partition: first + at }, topic.topicId, {
          position,
          endOffset: Number.POSITIVE_INFINITY,
        }),
    );
    const table = new ReaderTable();
    // A caller that gets a new reader each time must not always be served the same partition first.
    const turn = env.random.uint32();
    for (const at of offsets.keys()) table.add(this.#partitions[(at + turn) % offsets.length]!);
    const settings = consumerSettings(
      {
        topics: [topic.name],
        prefetchBytes: PREFETCH_BYTES,
        onOutOfRange: skipDeleted ? 'earliest' : 'error',
      },
      client.parts,
    );
    this.#fetcher = new Fetcher(
      settings,
      env,
      {
        ...client.parts,
        logger: loggerInto(this.warnings),
        announceAboveBytes: SMALL_ANSWER_BYTES,
      },
      table,
    );
    const { buffer } = this.#fetcher;
    const wait = () => buffer.whenArrived().then(() => true);
    this.#records = new FetchedRecords({
      take: () => this.#takeBatch(),
      advance: (reader, offset) => buffer.advance(reader, offset),
      wait,
      end() {},
    });
    this.#polls = new LongPolls(env.timers, wait);
    this.#cleanups = [onEnd, () => this.#fetcher.close(), client.retain()];
  }

  get heldBytes(): number {
    const fetchedBytes = this.#fetcher.buffer.bytes + (this.#next?.batch.sizeInBytes ?? 0);
    const partitionBytes = PARTITION_BYTES * this.#partitions.length;
    return Math.max(fetchedBytes, this.#dueBytes) + this.#records.heldBytes + partitionBytes;
  }

  get offsets(): number[] {
    return this.#partitions.map(({ position }) => position);
  }

  /** Returns no records only if the leaders have confirmed that there are none. */
  async read(call: ReadCall, limit: number, waitMs: number): Promise<Record[] | NeedsTurn> {
    const waited = await this.#poll(call, limit, waitMs);
    if (waited !== undefined) return waited;
    const starts = this.offsets;
    const over = new AbortController();
    let isAtEnd = (): boolean => false;
    void endsFor(call, this.#partitions, starts, over.signal).then(
      (ends) => {
        // Only the fetch can tell whether an offset beyond the end is out of range.
        isAtEnd = () =>
          this.#partitions.every(
            ({ position }, at) =>
              position === ends[at] || (position > ends[at]! && position !== starts[at]),
          );
        this.#polls.wake();
      },
      (error: unknown) => over.signal.aborted || this.end(error),
    );
    const records = await this.#poll(call, limit, TIMEOUT_MS, () => isAtEnd()).finally(() =>
      over.abort(),
    );
    if (records !== undefined) return records;
    throw new ApiError(
      Errors.REQUEST_TIMED_OUT,
      'the next records have not come in time; a leader is out of reach, or the caller is over its quota',
    );
  }

  end(reason?: unknown): void {
    if (this.#ended !== undefined) return;
    this.#ended = { reason };
    for (const cleanup of this.#cleanups) cleanup();
  }

  /** For the records that wait for a turn. A leader sends as much as its credit allows. */
  get #neededBytes(): number {
    const { announcedBytes } = this.#fetcher;
    if (announcedBytes > 0) return Math.max(announcedBytes, PREFETCH_BYTES);
    return this.#next === undefined ? 0 : answerBytesOf(this.#next);
  }

  #takeBatch(): FetchedBatch | undefined {
    const next = this.#next ?? this.#fetcher.buffer.take();
    this.#next = next;
    if (next === undefined || !this.#turn!.tryTake(answerBytesOf(next))) return undefined;
    this.#next = undefined;
    this.#dueBytes = Math.max(0, this.#dueBytes - next.batch.sizeInBytes);
    return next;
  }

  /** Undefined when the time is up. */
  async #poll(
    { node, caller, turn }: ReadCall,
    limit: number,
    ms: number,
    isAtEnd?: () => boolean,
  ): Promise<Record[] | NeedsTurn | undefined> {
    const { clock } = node.env;
    for (const untilMs = clock.monotonicMs() + ms; ; ) {
      caller.signal.throwIfAborted();
      if (this.#ended !== undefined) throw this.#ended.reason;
      const neededBytes = this.#neededBytes;
      if (!turn.tryTake(neededBytes)) return { neededBytes };
      this.#dueBytes += this.#fetcher.announcedBytes;
      this.#fetcher.sendAnnounced();
      this.#turn = turn;
      const records = this.#records.take(limit);
      this.#turn = undefined;
      if (records.length > 0 || isAtEnd?.()) return records;
      if (this.#next !== undefined) continue;
      const leftMs = untilMs - clock.monotonicMs();
      if (leftMs <= 0) return undefined;
      await this.#polls.wait(Math.ceil(leftMs), caller.signal);
    }
  }
}

/** Nothing tells how large a compressed batch will be. */
const answerBytesOf = ({ batch }: FetchedBatch): number =>
  batch.compression === 0 ? batch.sizeInBytes : ANSWER_BYTES;
