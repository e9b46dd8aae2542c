import { ApiError, Errors } from '../../base/model/errors.ts';
import type { TopicPartition } from '../../base/model/ids.ts';
import type { Record } from '../../base/rpc/generated/varve/records/v1/records.ts';
import type { TopicMetadata } from '../../client/cluster/cluster-metadata.ts';
import { consumerSettings } from '../../client/consumer/consumer-options.ts';
import { Fetcher } from '../../client/consumer/fetcher.ts';
import {
  PartitionReader,
  ReaderTable,
  type TimeRange,
} from '../../client/consumer/partition-reader.ts';
import { type Call, type ReadCall, TIMEOUT_MS } from './call.ts';
import { CREDIT_BYTES } from './fetch-queue.ts';
import { LongPolls } from './long-polls.ts';
import { RecordCache } from './records.ts';
import type { NeedsPermit } from './response-permit.ts';
import type { Session } from './sessions.ts';
import { loggerInto } from './warnings.ts';

/** What a reader takes for each partition, at both ends of its streams. */
const PARTITION_BYTES = 320;
/** Many readers make only one call, so its fetch should fill the response. */
const FIRST_RECORD_BYTES = 2048;

export interface ReadStart {
  readonly topic: TopicMetadata;
  /** The partition of the first offset. */
  readonly first: number;
  readonly offsets: readonly number[];
  /** Where the partitions end, if the caller has said so. */
  readonly ends: readonly number[] | undefined;
  readonly times: TimeRange | undefined;
  readonly skipDeleted: boolean;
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
    client.deps.offsets.find(places, 'latest', { ...limits, readCommitted });
  const stable = await find(true);
  if (offsets.every((offset, at) => offset <= stable[at]!)) return stable;
  const ends = await find(false);
  return offsets.map((offset, at) =>
    offset > stable[at]! && offset <= ends[at]! ? offset : stable[at]!,
  );
}

/** The session of `Read`: streams to the leaders, at the offsets of a cursor. It serves one call at a time. */
export class TopicReader implements Session {
  readonly principal: string;
  readonly hasUnfinished = false;
  readonly partitionBytes: number;
  readonly warnings: string[] = [];
  readonly #partitions: readonly PartitionReader[];
  readonly #records: RecordCache;
  readonly #polls: LongPolls;
  readonly #cleanups: readonly (() => void)[];
  readonly #onResize: () => void;
  #ended: { readonly reason: unknown } | undefined;

  constructor(
    { node, caller, client }: Call,
    { topic, first, offsets, ends, times, skipDeleted }: ReadStart,
    limit: number,
    { onResize, onEnd }: { readonly onResize: () => void; readonly onEnd: () => void },
  ) {
    const { env } = node;
    this.principal = caller.principal;
    this.partitionBytes = PARTITION_BYTES * offsets.length;
    this.#partitions = offsets.map(
      (position, at) =>
        new PartitionReader({ topic: topic.name, partition: first + at }, topic.topicId, {
          position,
          endOffset: ends?.[at] ?? Number.POSITIVE_INFINITY,
        }),
    );
    for (const reader of this.#partitions) reader.times = times;
    const table = new ReaderTable();
    // A caller that gets a new reader each time must not always be served the same partition first.
    const rotation = env.random.uint32();
    for (const at of offsets.keys()) table.add(this.#partitions[(at + rotation) % offsets.length]!);
    const settings = consumerSettings(
      {
        topics: [topic.name],
        prefetchBytes: CREDIT_BYTES,
        onOutOfRange: skipDeleted ? 'earliest' : 'error',
      },
      client.deps,
    );
    this.#onResize = onResize;
    this.#records = new RecordCache(env.timers, onResize, {
      limit,
      recordBytes: FIRST_RECORD_BYTES,
    });
    const fetcher = new Fetcher(
      settings,
      env,
      {
        ...client.deps,
        logger: loggerInto(this.warnings),
        control: this.#records.queue,
      },
      table,
    );
    const { buffer } = fetcher;
    this.#records.attach(fetcher, {
      take: () => buffer.take(),
      advance: (reader, offset) => buffer.advance(reader, offset),
      wait: () => buffer.whenArrived().then(() => true),
      end() {},
    });
    // Nor must the nearest leader always answer first.
    const leaderOf = ({ partition }: PartitionReader) => topic.partitions[partition]!.leaderId;
    const open = table.all.filter(({ isFinished }) => !isFinished);
    const firstId = open.map(leaderOf).find((leaderId) => leaderId >= 0);
    if (firstId !== undefined) {
      this.#records.queue.suspend(open.filter((each) => leaderOf(each) !== firstId));
      this.#records.queue.waitFor(open.filter((each) => leaderOf(each) === firstId));
    }
    this.#polls = new LongPolls(env.timers, () => this.#records.changed());
    this.#cleanups = [
      onEnd,
      () => this.#records.drop(),
      () => this.#records.queue.stopWaiting(),
      () => fetcher.close(),
      client.retain(),
    ];
  }

  get recordBytes(): number {
    return this.#records.heldBytes;
  }

  get offsets(): number[] {
    return this.#partitions.map(({ position }) => position);
  }

  /** Returns no records only if the leaders have confirmed that there are none. */
  async read(call: ReadCall, limit: number, waitMs: number): Promise<Record[] | NeedsPermit> {
    const waited = await this.#poll(call, limit, waitMs, () =>
      this.#partitions.every(({ isFinished }) => isFinished),
    );
    if (waited !== undefined) return waited;
    const starts = this.offsets;
    const over = new AbortController();
    let isAtEnd = (): boolean => false;
    void endsFor(call, this.#partitions, starts, over.signal).then(
      (ends) => {
        // Only the fetch can tell whether an offset beyond the end is out of range.
        isAtEnd = () =>
          this.#partitions.every(
            ({ position, isFinished }, at) =>
              isFinished ||
              position === ends[at] ||
              (position > ends[at]! && position !== starts[at]),
          );
        this.#polls.wake();
      },
      (error: unknown) => over.signal.aborted || this.end(error),
    );
    try {
      // Passing over records of other times is progress, too, and a repeat would begin anew.
      for (let before = ''; before !== this.offsets.join();) {
        before = this.offsets.join();
        const records = await this.#poll(call, limit, TIMEOUT_MS, () => isAtEnd());
        if (records !== undefined) return records;
      }
    } finally {
      over.abort();
    }
    throw new ApiError(
      Errors.REQUEST_TIMED_OUT,
      'the next records have not come in time; a leader or the bucket of old records is out of reach, or the caller is over its quota',
    );
  }

  end(reason?: unknown): void {
    if (this.#ended !== undefined) return;
    this.#ended = { reason };
    for (const cleanup of this.#cleanups) cleanup();
  }

  /** Undefined when the time is up. */
  async #poll(
    { node, caller, permit }: ReadCall,
    limit: number,
    ms: number,
    isAtEnd: () => boolean,
  ): Promise<Record[] | NeedsPermit | undefined> {
    const { clock } = node.env;
    for (const untilMs = clock.monotonicMs() + ms; ;) {
      caller.signal.throwIfAborted();
      if (this.#ended !== undefined) throw this.#ended.reason;
      const taken = this.#records.take(limit, permit);
      if ('neededBytes' in taken || taken.length > 0 || isAtEnd()) return taken;
      this.#onResize();
      const leftMs =
        this.#records.queue.response !== undefined ? TIMEOUT_MS : untilMs - clock.monotonicMs();
      if (leftMs <= 0) return undefined;
      await this.#polls.wait(Math.ceil(leftMs), caller.signal);
    }
  }
}
