import type { Admin } from '../client/admin.ts';
import type { OffsetSpec } from '../client/admin-calls.ts';
import type { Client } from '../client/client.ts';
import type { ClientEnv } from '../client/client-env.ts';
import type { Consumer } from '../client/consumer.ts';
import { VarveError } from '../client/errors.ts';
import { mapLimited } from '../log/serial-lane.ts';
import { partitionName } from '../model/ids.ts';
import type { Input, Message, MessagePage, MessageQuery } from './api.ts';
import { PartitionScan, type ScanParts } from './partition-scan.ts';
import { matcherOf, messageOf, WHOLE } from './record-view.ts';
import { Refusal } from './refusal.ts';
import { BRIEFLY } from './usage.ts';

const PAGE_SIZE = 50;
/** After this time a page begins no further read, and says how far it has come. */
const BUDGET_MS = 2_000;
const READS_AT_A_TIME = 8;
const WARNINGS_MAX = 5;

export interface Reading {
  readonly client: Client;
  readonly env: ClientEnv;
  readonly signal: AbortSignal;
}

/** One page of messages. Each partition keeps its order, and partitions are merged by time. */
export async function readMessages(query: MessageQuery, reading: Reading): Promise<MessagePage> {
  const { topic, cursor, since } = query;
  const { clock, timers } = reading.env;
  const { ranges, warnings } = await findRanges(query, reading.client.admin());
  const parts: ScanParts = {
    isBackward: query.order === 'newest',
    limit: PAGE_SIZE,
    firstWindow: Math.ceil((2 * PAGE_SIZE) / (ranges.length + 1)),
    matches: matcherOf(query),
    open: (partition, offset) => consumerAt({ topic, partition, offset }, reading),
    pause: () => new Promise((resolve) => timers.nextTurn(resolve)),
  };
  const scans = ranges.map(({ partition, start, end }) => {
    const low = Math.max(start, since?.[partition] ?? 0);
    const at = cursor?.[partition];
    return parts.isBackward
      ? new PartitionScan(partition, low, Math.min(end, at ?? end), parts)
      : new PartitionScan(partition, Math.max(low, at ?? low), end, parts);
  });
  const remaining = (): number => scans.reduce((sum, scan) => sum + scan.remaining, 0);
  const total = remaining();
  const deadlineMs = clock.monotonicMs() + BUDGET_MS;
  const messages = await merge(scans, () => clock.monotonicMs() < deadlineMs, warnings);
  return {
    messages,
    covered: total - remaining(),
    remaining: remaining(),
    // A partition that is away for this page keeps its place.
    cursor: {
      ...cursor,
      ...Object.fromEntries(scans.map((scan) => [scan.partition, scan.cursor])),
    },
    ends: { ...since, ...Object.fromEntries(ranges.map(({ partition, end }) => [partition, end])) },
    warnings: warnings.slice(0, WARNINGS_MAX),
  };
}

/** One message with its headers. */
export async function readMessage(place: Input<'message'>, reading: Reading): Promise<Message> {
  const consumer = consumerAt(place, reading);
  try {
    const { value: record } = await consumer[Symbol.asyncIterator]().next();
    if (record?.offset === place.offset) return messageOf(record, WHOLE);
  } finally {
    await consumer.close();
  }
  throw new Refusal(404, `${partitionName(place)} has no message at offset ${place.offset}`);
}

async function merge(
  scans: readonly PartitionScan[],
  hasTime: () => boolean,
  warnings: string[],
): Promise<Message[]> {
  const failed = new Set<PartitionScan>();
  const canRead = (scan: PartitionScan): boolean =>
    scan.remaining > 0 && !failed.has(scan) && hasTime();
  const read = (scan: PartitionScan): Promise<void> =>
    scan.read().catch((error: unknown) => {
      if (!VarveError.is(error)) throw error;
      failed.add(scan);
      warnings.push(error.message);
    });
  await mapLimited(scans, READS_AT_A_TIME, async (scan) => canRead(scan) && (await read(scan)));
  const messages: Message[] = [];
  while (messages.length < PAGE_SIZE) {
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
): Promise<{ ranges: Range[]; warnings: string[] }> {
  const { partitions } = await admin.describeTopic(topic);
  const chosen = partitions.filter(({ partition }) => partition === (only ?? partition));
  if (chosen.length === 0) {
    throw new Refusal(
      404,
      `topic ${topic} has partitions 0 to ${partitions.length - 1}, not ${only}`,
    );
  }
  const { led = [], offline = [] } = Object.groupBy(chosen, ({ leaderId }) =>
    leaderId < 0 ? 'offline' : 'led',
  );
  const warnings = offline.map(({ partition }) => `Partition ${partition} has no leader.`);
  const ask = (at: OffsetSpec) =>
    admin.listOffsets(
      led.map(({ partition }) => ({ topic, partition, at })),
      BRIEFLY,
    );
  const [starts, ends] = await Promise.all([
    ask('offset' in from ? 'earliest' : from),
    ask('latest'),
  ]);
  const ranges = starts.flatMap(({ partition, offset, error }, at) => {
    const { offset: end, error: failure = error } = ends[at]!;
    if (failure !== undefined) {
      warnings.push(failure.message);
      return [];
    }
    // -1 says that no record is as late as the time.
    const first = offset < 0 ? end : offset;
    return { partition, start: Math.max(first, 'offset' in from ? from.offset : 0), end };
  });
  return { ranges, warnings };
}

const consumerAt = (
  { topic, partition, offset }: Input<'message'>,
  { client, signal }: Reading,
): Consumer =>
  client.consumer({
    topics: [{ topic, partition }],
    from: { offset },
    until: 'end',
    // Retention may delete records while a page is read.
    onOutOfRange: 'earliest',
    prefetchBytes: 512 * 1024,
    maxDecompressedBytes: 16 * 1024 * 1024,
    requestTimeoutMs: BRIEFLY.timeoutMs,
    signal,
  });
