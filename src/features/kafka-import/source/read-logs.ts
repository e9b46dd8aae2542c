import { idBytes, idText } from '../../../api/kafka/topics.ts';
import { CorruptError } from '../../../base/codec/reader.ts';
import { delay } from '../../../base/env/abortable.ts';
import { forEachSettled } from '../../../base/env/concurrency.ts';
import { partitionName, type TopicId } from '../../../base/model/ids.ts';
import { BatchView, batchSizeAt, UnsupportedMagicError } from '../../../core/records/batch-view.ts';
import { isPassing, StaleError } from '../../backup/cluster.ts';
import { BackupError } from '../../backup/errors.ts';
import { gaps } from '../../backup/restore/history.ts';
import type { Transfer } from '../../backup/transfer.ts';
import type { Ask, FetchedPartition } from './calls.ts';
import { describeConfigs, isCompacted } from './configs.ts';
import { check, checkRead } from './errors.ts';
import type { Kafka, KafkaPartition } from './kafka.ts';

/** For the fetches of all leaders together, which bounds the memory. */
const ALL_BYTES = 32 * 1024 * 1024;
const FETCH_BYTES = 8 * 1024 * 1024;
const PARTITION_BYTES = 4 * 1024 * 1024;
const PARTITIONS_AT_A_TIME = 16;
const MAX_THROTTLE_MS = 30_000;
/**
 * A fetch that asks for no minimum of bytes waits only for the remote store. Kafka up to 3.7
 * interrupts that read when the wait ends, which can leave the partition's remote index unusable for
 * all readers. So the wait must outlast the read, even if this client has given up on it.
 */
const ANY_RECORDS = { minBytes: 0, maxWaitMs: 300_000 };
/** An empty response to this shows that the broker has looked, and found nothing. */
const NEXT_RECORDS = { minBytes: 1, maxWaitMs: 500 };
const [EARLIEST, LATEST] = [-2, -1];
const [READ_UNCOMMITTED, READ_COMMITTED] = [0, 1];

export interface Span {
  readonly start: number;
  /** The last stable offset. */
  readonly stable: number;
  /** The high watermark. */
  readonly end: number;
}

/** Whole batches with valid checksums, and the aborted transactions among them. */
export interface Fetched {
  readonly batches: readonly BatchView[];
  readonly aborted: NonNullable<FetchedPartition['abortedTransactions']>;
}

/** Takes the decided records of a partition, until its `offset` has reached `to`. */
export interface Reader {
  readonly place: KafkaPartition;
  readonly offset: number;
  readonly to: number;
  /** The leader epoch of the batch before `offset`, or -1. */
  readonly lastEpoch: number;
  take(fetched: Fetched): Promise<void>;
}

/** A failure that may pass waits for the other items, so that one partition holds up no other. */
export const forAll = <T>(
  items: Iterable<T>,
  limit: number,
  work: (item: T) => Promise<void>,
): Promise<void> => forEachSettled(items, limit, work, isPassing);

/** Runs `work` for the items of each leader. */
export const atLeaders = <T extends { readonly place: KafkaPartition }>(
  kafka: Kafka,
  items: readonly T[],
  work: (ask: Ask, led: T[]) => Promise<void>,
): Promise<void> =>
  forAll(
    Map.groupBy(items, ({ place }) => place.leaderId),
    kafka.brokerIds.length + 1,
    async ([leaderId, led]) => {
      if (leaderId < 0)
        throw new StaleError(`${partitionName(led[0]!.place)} has no leader in Kafka`);
      await work(kafka.at(leaderId), led);
    },
  );

/** Of partitions with one leader, in their order. */
export async function listSpans(ask: Ask, places: readonly KafkaPartition[]): Promise<Span[]> {
  const list = async (timestamp: number, isolationLevel: number): Promise<number[]> => {
    const topics = [...Map.groupBy(places, ({ topic }) => topic)].map(([name, some]) => ({
      name,
      partitions: some.map(({ partition: partitionIndex, leaderEpoch: currentLeaderEpoch }) => ({
        partitionIndex,
        currentLeaderEpoch,
        timestamp,
      })),
    }));
    const response = await ask('listOffsets', { replicaId: -1, isolationLevel, topics });
    const byName = new Map(
      response.topics.flatMap(({ name, partitions }) =>
        partitions.map((each) => [
          partitionName({ topic: name, partition: each.partitionIndex }),
          each,
        ]),
      ),
    );
    return places.map(partitionName).map((name) => {
      const found = byName.get(name);
      if (found !== undefined) check(found, `tell the offsets of ${name}`);
      if (found !== undefined && found.offset >= 0) return found.offset;
      throw new StaleError(`Kafka does not tell the offsets of ${name}`);
    });
  };
  // In this order, as each of them only rises.
  const starts = await list(EARLIEST, READ_UNCOMMITTED);
  const stables = await list(LATEST, READ_COMMITTED);
  const ends = await list(LATEST, READ_UNCOMMITTED);
  return starts.map((start, at) => ({ start, stable: stables[at]!, end: ends[at]! }));
}

/**
 * Feeds the readers of one leader, with one fetch at a time for all of them.
 *
 * @param forMs after so long it begins no other fetch
 */
export async function read(
  kafka: Kafka,
  ask: Ask,
  readers: readonly Reader[],
  transfer: Transfer,
  forMs: number = Infinity,
): Promise<void> {
  const { env, signal, brokerIds } = kafka;
  const endMs = env.clock.monotonicMs() + forMs;
  const maxBytes = Math.ceil(
    Math.min(FETCH_BYTES, Math.min(ALL_BYTES, transfer.bytesPerSecond) / brokerIds.length),
  );
  // Kafka fills a response in the order of the request, so a reader that was served goes last.
  const waiting = new Map(
    readers
      .filter(({ offset, to }) => offset < to)
      .sort((a, b) => a.to - a.offset - (b.to - b.offset))
      .map((each) => [keyOf(each.place.topicId, each.place.partition), each]),
  );
  while (waiting.size > 0 && env.clock.monotonicMs() < endMs) {
    const { results, throttleTimeMs } = await fetchFor(ask, [...waiting.values()], {
      ...ANY_RECORDS,
      maxBytes,
    });
    let [bytes, hasMoved] = [0, false];
    await forAll(results, PARTITIONS_AT_A_TIME, async ([key, result]) => {
      const reader = waiting.get(key);
      if (reader === undefined || !(await serve(reader, result))) return;
      [bytes, hasMoved] = [bytes + result.records![0]!.length, true];
      waiting.delete(key);
      if (reader.offset < reader.to) waiting.set(key, reader);
    });
    await transfer.moved(bytes, signal);
    if (throttleTimeMs > 0)
      await delay(Math.min(throttleTimeMs, MAX_THROTTLE_MS), env.timers, signal);
    else if (!hasMoved) {
      await skipLastGaps(kafka, ask, [...waiting.values()]);
      const stuck = waiting.values().find(({ offset, to }) => offset < to);
      if (stuck === undefined) return;
      throw new StaleError(
        `Kafka sends no records of ${partitionName(stuck.place)} at offset ${stuck.offset}`,
      );
    }
  }
}

const keyOf = (topicId: string, partition: number): string => `${topicId} ${partition}`;

async function fetchFor(ask: Ask, readers: readonly Reader[], limits: object) {
  const response = await ask('fetch', {
    ...limits,
    isolationLevel: READ_COMMITTED,
    topics: readers.map(positionOf),
  });
  check(response, 'send records');
  const results = response.responses.flatMap(({ topicId, partitions }) =>
    partitions.map((each) => [keyOf(idText(topicId), each.partitionIndex), each] as const),
  );
  return { results: new Map(results), throttleTimeMs: response.throttleTimeMs };
}

/**
 * Up to Kafka 3.9, compaction can remove the last batches of a log, and a fetch in that gap gets
 * nothing. It also gets nothing if the response is full or throttled, or the remote store is late.
 * So only a wholly empty response for compacted topics, which are never tiered, proves a gap.
 */
async function skipLastGaps(kafka: Kafka, ask: Ask, readers: readonly Reader[]): Promise<void> {
  const topics = new Set(readers.map(({ place }) => place.topic));
  const configs = await describeConfigs(kafka, [...topics]);
  const compacted = readers.filter(({ place }) => isCompacted(configs.get(place.topic)!));
  if (compacted.length === 0) return;
  const { results, throttleTimeMs } = await fetchFor(ask, compacted, {
    ...NEXT_RECORDS,
    maxBytes: 1,
  });
  if (throttleTimeMs > 0 || results.values().some(({ records }) => records?.[0]?.length)) return;
  await forAll(compacted, PARTITIONS_AT_A_TIME, async (reader) => {
    const result = results.get(keyOf(reader.place.topicId, reader.place.partition));
    if (result === undefined) return;
    // It throws the error or the divergence that the result may have instead of records.
    await serve(reader, result);
    const batches = gaps(reader.offset, Math.min(reader.to, result.lastStableOffset));
    if (batches.length > 0) await reader.take({ batches, aborted: [] });
  });
}

const positionOf = ({ place, offset, lastEpoch }: Reader): object => ({
  topicId: idBytes(place.topicId as TopicId),
  partitions: [
    {
      partition: place.partition,
      currentLeaderEpoch: place.leaderEpoch,
      fetchOffset: offset,
      lastFetchedEpoch: lastEpoch,
      partitionMaxBytes: PARTITION_BYTES,
    },
  ],
});

/** False if the result has nothing new. */
async function serve(reader: Reader, result: FetchedPartition): Promise<boolean> {
  const { place, offset } = reader;
  const name = partitionName(place);
  checkRead(result, name);
  if (result.divergingEpoch !== null)
    throw copyAnew(
      place.topic,
      `after an unclean election, Kafka has other records in ${name} from offset ${result.divergingEpoch.endOffset} on`,
    );
  try {
    const batches = wholeBatches(result.records?.[0]).filter((each) => each.nextOffset > offset);
    if (batches.length > 0)
      await reader.take({ batches, aborted: result.abortedTransactions ?? [] });
    return batches.length > 0;
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    throw new BackupError(
      error instanceof UnsupportedMagicError
        ? `${name} has records in the format from before Kafka 0.11, at or after offset ${offset}; delete them in Kafka, or move this topic with MirrorMaker`
        : `${name} is damaged in Kafka at or after offset ${offset}: ${error.message}; let another replica lead it`,
    );
  }
}

/** Kafka cuts the last batch where the response is full. */
function wholeBatches(bytes: Uint8Array = new Uint8Array(0)): BatchView[] {
  const batches: BatchView[] = [];
  for (let at = 0; ; at += batches.at(-1)!.sizeInBytes) {
    const size = batchSizeAt(bytes, at);
    if (size < 0 || at + size > bytes.length) return batches;
    const batch = new BatchView(bytes, at);
    if (!batch.isCrcValid()) throw new CorruptError('a batch has a wrong checksum');
    if (batch.baseOffset < (batches.at(-1)?.nextOffset ?? 0))
      throw new CorruptError('the offsets of two batches overlap');
    if (batch.timestampType === 'append') batch.dropUnsafeCreateTime();
    batches.push(batch);
  }
}

/** For a copy that no further fetch can make right. */
export const copyAnew = (topic: string, cause: string): BackupError =>
  new BackupError(
    `${cause}, so no topic is opened. Run "varve kafka import ${topic} --abandon", and then this command again`,
  );
