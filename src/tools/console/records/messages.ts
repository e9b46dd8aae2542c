import { recordFields } from '../../../base/codec/record-text.ts';
import { nextTurn } from '../../../base/env/abortable.ts';
import { forEachLimited } from '../../../base/env/concurrency.ts';
import type { Clock } from '../../../base/env/ports.ts';
import { partitionName } from '../../../base/model/ids.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { printable } from '../../../base/model/printable.ts';
import type { PartitionDescription } from '../../../base/rpc/generated/varve/v1/admin.ts';
import { BRIEFLY } from '../../../client/admin/briefly.ts';
import type { Admin } from '../../../client/api/admin.ts';
import type { OffsetSpec } from '../../../client/api/admin-records.ts';
import type { Client } from '../../../client/api/client.ts';
import type { Consumer } from '../../../client/api/consumer.ts';
import type { ConsumerRecord } from '../../../client/api/records.ts';
import type { ClientEnv } from '../../../client/client-env.ts';
import { UNTIL_READABLE_END } from '../../../client/consumer/consumer-options.ts';
import { errorText } from '../../../client/error-text.ts';
import { VarveError } from '../../../client/errors.ts';
import type { Input, Message, MessagePage, MessageQuery, Place } from '../api.ts';
import { partitionsOf } from '../inputs.ts';
import { isDenial, Refusal } from '../refusal.ts';
import { PartitionScan, type ScanDeps } from './partition-scan.ts';
import { matcherOf, messageOf, WHOLE } from './record-view.ts';

const PAGE_SIZE = 50;
/** The offsets that the first reads of a search cover together. */
const SEARCH_WINDOW = 20_000;
/** The time for a first read of each partition, without which the order is not known. */
const FIRST_READS_MS = 10_000;
/** The time for further reads. Then the page says how far it has come. */
const BUDGET_MS = 2_000;
const READS_AT_A_TIME = 16;
const WARNINGS_MAX = 5;
/** A response of an export ends when it has this many characters. */
const EXPORT_LENGTH = 4 * 1024 * 1024;

export interface Reading {
  readonly client: Client;
  readonly env: ClientEnv;
  readonly signal: AbortSignal;
}

/** What a page looks for, and how hard. */
interface Search extends Pick<ScanDeps, 'limit' | 'matches'> {
  readonly budgetMs: number;
}

/** One page of messages. Each partition keeps its order, and partitions are merged by time. */
export async function readMessages(
  query: MessageQuery,
  reading: Reading,
  search: Search = { limit: PAGE_SIZE, matches: matcherOf(query), budgetMs: BUDGET_MS },
): Promise<MessagePage> {
  const { topic, cursor, since } = query;
  const { clock, timers } = reading.env;
  const warnings = new Set<string>();
  const ranges = await findRanges(query, reading.client.admin(), warnings);
  const window =
    (query.key ?? query.text ?? query.field) === undefined ? 2 * PAGE_SIZE : SEARCH_WINDOW;
  const deps: ScanDeps = {
    isBackward: query.order === 'newest',
    limit: search.limit,
    firstWindow: Math.max(4, Math.ceil(window / ranges.length)),
    matches: search.matches,
    open: (partition, offset) => consumerAt({ topic, partition, offset }, reading),
    find: await finderOf(query, reading),
    pause: () => nextTurn(timers),
  };
  const scans = ranges.map(({ partition, start, end }) => {
    const low = Math.max(start, since?.[partition] ?? 0);
    const at = cursor?.[partition];
    return deps.isBackward
      ? new PartitionScan(partition, low, Math.min(end, at ?? end), deps)
      : new PartitionScan(partition, Math.max(low, at ?? low), end, deps);
  });
  const remaining = (): number => scans.reduce((sum, scan) => sum + scan.remaining, 0);
  const total = remaining();
  const messages = await merge(scans, search, clock, warnings);
  return {
    messages,
    covered: total - remaining(),
    remaining: remaining(),
    // A partition that is unavailable for this page keeps its cursor.
    cursor: {
      ...cursor,
      ...Object.fromEntries(scans.map((scan) => [scan.partition, scan.cursor])),
    },
    ends: { ...since, ...Object.fromEntries(ranges.map(({ partition, end }) => [partition, end])) },
    warnings: [...warnings].slice(0, WARNINGS_MAX),
  };
}

/** Finds a key by the topic's index. That of a table is no use here: it lacks the older values. */
async function finderOf(
  { topic, key, order }: MessageQuery,
  { client, signal }: Reading,
): Promise<ScanDeps['find']> {
  if (key === undefined) return undefined;
  const { keyIndex: kind } = await client.admin().describeTopic(topic, BRIEFLY);
  if (kind !== 'events' && kind !== 'lookup') return undefined;
  return (partition, low, high) =>
    client.findByKey(topic, Buffer.from(key), {
      ...BRIEFLY,
      signal,
      key: 'bytes',
      order,
      partition,
      limit: PAGE_SIZE,
      after: low === 0 ? undefined : low - 1,
      before: high,
    });
}

/** One message with its headers. */
export async function readMessage(place: Input<'message'>, reading: Reading): Promise<Message> {
  const record = await recordAt(place, reading);
  if (record !== undefined) return messageOf(record, WHOLE);
  throw new Refusal(404, `${partitionName(place)} has no message at offset ${place.offset}`);
}

/** Whole messages, which `varve produce --format json` can store again. */
export async function exportMessages(
  topic: string,
  places: readonly Place[],
  reading: Reading,
): Promise<(string | null)[]> {
  const { clock } = reading.env;
  const deadlineMs = clock.monotonicMs() + BUDGET_MS;
  const lines: (string | null)[] = [];
  let length = 0;
  for (const { partition, offset } of places) {
    const record = await recordAt({ topic, partition, offset }, reading);
    const line =
      record === undefined
        ? null
        : printable(JSON.stringify({ partition, ...recordFields(record) }));
    lines.push(line);
    length += line?.length ?? 0;
    if (length >= EXPORT_LENGTH || clock.monotonicMs() >= deadlineMs) break;
  }
  return lines;
}

async function recordAt(
  place: Input<'message'>,
  reading: Reading,
): Promise<ConsumerRecord | undefined> {
  const consumer = consumerAt(place, reading);
  try {
    const { value: record } = await consumer[Symbol.asyncIterator]().next();
    return record?.offset === place.offset ? record : undefined;
  } finally {
    await consumer.close();
  }
}

async function merge(
  scans: readonly PartitionScan[],
  { limit, budgetMs }: Search,
  clock: Clock,
  warnings: Set<string>,
): Promise<Message[]> {
  const failed = new Set<PartitionScan>();
  let deadlineMs = clock.monotonicMs() + FIRST_READS_MS;
  const canRead = (scan: PartitionScan): boolean =>
    scan.remaining > 0 && !failed.has(scan) && clock.monotonicMs() < deadlineMs;
  const read = (scan: PartitionScan): Promise<void> =>
    scan.read().catch((error: unknown) => {
      warnings.add(missingText([scan.partition], errorText(failureOf(error))));
      failed.add(scan);
    });
  await forEachLimited(scans, READS_AT_A_TIME, async (scan) => {
    if (canRead(scan)) await read(scan);
    else if (scan.remaining > 0)
      warnings.add('This page had no time for all partitions. Choose one to see its messages.');
  });
  deadlineMs = clock.monotonicMs() + budgetMs;
  const messages: Message[] = [];
  while (messages.length < limit) {
    const open = scans.filter((scan) => scan.found.length > 0 || canRead(scan));
    if (open.length === 0) break;
    const next = open.reduce((best, scan) => (scan.rank < best.rank ? scan : best));
    if (next.found.length === 0) await read(next);
    else messages.push(next.found.shift()!);
  }
  return messages;
}

interface Range {
  readonly partition: number;
  readonly start: number;
  readonly end: number;
}

/** The offsets that a query covers, in the partitions whose leaders answer. */
async function findRanges(
  { topic, partition: only, from = { offset: 0 } }: MessageQuery,
  admin: Admin,
  warnings: Set<string>,
): Promise<Range[]> {
  const chosen = partitionsOf(await admin.describeTopic(topic), only);
  const ranges: Range[] = [];
  /** Returns the errors by partition. */
  async function askLeader(led: readonly PartitionDescription[]): Promise<Map<number, unknown>> {
    const failures = new Map<number, unknown>();
    const ask = (at: OffsetSpec) =>
      admin.listOffsets(
        led.map(({ partition }) => ({ topic, partition, at })),
        // As far as the consumers read.
        { ...BRIEFLY, isolation: 'read_committed' },
      );
    const [starts, ends] = await Promise.all([
      ask('offset' in from ? 'earliest' : from),
      ask('latest'),
    ]);
    for (const [at, { partition, offset, error }] of starts.entries()) {
      const { offset: end, error: failure = error } = ends[at]!;
      // -1 says that no record is as late as the time.
      const start = Math.max(offset < 0 ? end : offset, 'offset' in from ? from.offset : 0);
      if (failure === undefined) ranges.push({ partition, start, end });
      else failures.set(partition, failure);
    }
    return failures;
  }
  const byLeader = Map.groupBy(chosen, ({ leaderId }) => leaderId);
  await Promise.all(
    Array.from(byLeader, async ([leaderId, led]) => {
      const all = led.map(({ partition }) => partition);
      if (leaderId < 0) {
        warnings.add(missingText(all, 'there is no leader'));
        return;
      }
      const failures = await askLeader(led).catch(
        (error: unknown) => new Map(all.map((partition) => [partition, error])),
      );
      const reasonOf = (partition: number): string => {
        const error = failureOf(failures.get(partition));
        // The last error of many attempts may come from a broker that was asked in its place.
        return error.retriable
          ? `the leader, broker ${leaderId}, does not answer`
          : errorText(error);
      };
      for (const [reason, partitions] of Map.groupBy(failures.keys(), reasonOf))
        warnings.add(missingText(partitions, reason));
    }),
  );
  return ranges.sort((a, b) => a.partition - b.partition);
}

const missingText = (partitions: readonly number[], reason: string): string =>
  `The messages of ${partitions.length === 1 ? 'partition' : 'partitions'} ${nameList(partitions.map(String))} are missing: ${reason}`;

/**
 * A failure of the cluster costs a page only the partitions that it concerns. All else is thrown.
 */
function failureOf(error: unknown): VarveError {
  if (!VarveError.is(error) || isDenial(error)) throw error;
  return error;
}

const consumerAt = (
  { topic, partition, offset }: Input<'message'>,
  { client, signal }: Reading,
): Consumer =>
  client.consumer({
    topics: [{ topic, partition }],
    from: { offset },
    ...UNTIL_READABLE_END,
    // Retention may delete records while a page is read.
    onOutOfRange: 'earliest',
    prefetchBytes: 512 * 1024,
    maxDecompressedBytes: 16 * 1024 * 1024,
    requestTimeoutMs: BRIEFLY.timeoutMs,
    signal,
  });
