import { NO_LEADER_EPOCH, offset } from '../../../base/model/ids.ts';
import { BatchView } from '../../../core/records/batch-view.ts';
import { emptyBatch } from '../../../core/records/rebuild-batch.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import type { Archive } from '../archive.ts';
import {
  type Chunk,
  chunksOf,
  type Entry,
  folderOf,
  isPage,
  type PartitionBackup,
  type TopicBackup,
} from '../manifest.ts';

/** An empty batch covers fewer than 2^31 offsets. */
const GAP_OFFSETS = 2 ** 30;

/** A partition as one backup has it, or as several have it together. Then chunks may overlap. */
export interface History extends PartitionBackup {
  readonly folder: string;
  /** Offsets that were written and deleted between two backups. */
  readonly hole?: { readonly from: number; readonly to: number };
  /** The tails of older backups. They have records that were deleted or compacted since. */
  readonly olderTails?: readonly (readonly Chunk[])[];
}

export function historyOf(topic: TopicBackup | undefined, index: number): History | undefined {
  const partition = topic?.partitions[index];
  return partition && { ...partition, folder: folderOf(topic!.topicId, index) };
}

export const historiesOf = (topic: TopicBackup | undefined): History[] =>
  topic?.partitions.map((_, index) => historyOf(topic, index)!) ?? [];

/** With the older tails, by first offset. */
export const allChunksOf = (history: History): Entry[] =>
  [chunksOf(history), ...(history.olderTails ?? [])].flat().sort((a, b) => a.from - b.from);

/** The same history, in which no page has chunks on both sides of an offset. */
export async function splitAt(archive: Archive, history: History, at: number): Promise<History> {
  let { chunks } = history;
  for (;;) {
    const page = chunks.filter(isPage).find(({ from, to }) => from < at && at < to);
    if (page === undefined) return { ...history, chunks };
    const entries = await archive.readPage(history.folder, page);
    chunks = chunks.flatMap((entry) => (entry === page ? entries : entry));
  }
}

/** The records of an older backup, followed by those of a newer one. */
export async function join(archive: Archive, older: History, newer: History): Promise<History> {
  const { chunks } = await splitAt(archive, newer, older.stable);
  const to = allChunksOf(newer)[0]?.from ?? newer.end;
  return {
    ...newer,
    start: older.start,
    // The older tail lacks the transactions that were open, so the newer chunks overlap it.
    chunks: [...older.chunks, ...chunks.filter((chunk) => chunk.to > older.stable)],
    olderTails: [older.tail, ...(newer.olderTails ?? [])],
    uncheckedBefore: Math.max(older.uncheckedBefore, newer.uncheckedBefore),
    ...(to > older.end && { hole: { from: older.end, to } }),
  };
}

/** Whether the log has lost records of the older backup, and has given their offsets to others. */
export async function hasDiverged(
  archive: Archive,
  older: History,
  newer: History,
): Promise<boolean> {
  const last = chunksOf(older).at(-1);
  if (newer.stable < older.stable || newer.end < older.end) return true;
  if (last === undefined) return false;
  return (await epochBefore(archive, newer, last.to, last.lastEpoch)) !== last.lastEpoch;
}

/**
 * The leader epoch of the record before an offset. It is the `expected` one if no chunk has that
 * record, or if the log goes on in that epoch: its leader had only one log.
 */
export async function epochBefore(
  archive: Archive,
  history: History,
  end: number,
  expected: number,
): Promise<number> {
  const entries = chunksWithin(history, end - 1, end);
  if (entries[0]?.lastEpoch === expected) return expected;
  const { value: chunk } = await archive
    .chunks(history.folder, entries, within(end - 1, end))
    .next();
  if (chunk === undefined || chunk.lastEpoch === expected) return expected;
  const batches = splitBatches(await archive.readChunk(history.folder, chunk));
  return batches.find(({ nextOffset }) => nextOffset >= end)!.leaderEpoch;
}

/** An empty batch for the offsets from `from` to before `to`. */
export const gap = (from: number, to: number): Uint8Array =>
  emptyBatch({
    baseOffset: offset(from),
    lastOffset: offset(to - 1),
    leaderEpoch: NO_LEADER_EPOCH,
  });

export function gaps(from: number, to: number): BatchView[] {
  const batches: BatchView[] = [];
  for (let at = from; at < to; at += GAP_OFFSETS)
    batches.push(new BatchView(gap(at, Math.min(to, at + GAP_OFFSETS)), 0));
  return batches;
}

/** A page that reaches beyond the range counts whole. `splitAt` avoids that. */
export const chunksWithin = (history: History, from: number, end: number): Entry[] =>
  allChunksOf(history).filter(within(from, end));

const within =
  (from: number, end: number) =>
  (entry: Entry): boolean =>
    entry.to > from && entry.from < end;

type Batches = AsyncIterable<readonly BatchView[]>;

/** Tails overlap if a transaction was open at several backups, so each needs its own merge. */
function storedBatches(archive: Archive, history: History, from: number, end: number): Batches {
  const { folder, olderTails = [] } = history;
  async function* read(chunks: readonly Entry[]): Batches {
    for await (const bytes of archive.readChunks(folder, chunks, within(from, end)))
      yield splitBatches(bytes);
  }
  return olderTails.reduceRight((newer, tail) => merge(read(tail), newer), read(chunksOf(history)));
}

/** Of two batches for an offset, the one of the tail comes first. */
async function* merge(tail: Batches, newer: Batches): Batches {
  const rest = batchesWithRecords(tail);
  try {
    let older = await rest.next();
    for await (const stored of newer) {
      const batches: BatchView[] = [];
      for (const batch of stored) {
        for (; !older.done && older.value.baseOffset < batch.nextOffset; older = await rest.next())
          yield [...batches.splice(0), older.value];
        batches.push(batch);
      }
      yield batches;
    }
    for (; !older.done; older = await rest.next()) yield [older.value];
  } finally {
    await rest.return();
  }
}

async function* batchesWithRecords(stored: Batches): AsyncGenerator<BatchView, void> {
  for await (const batches of stored) yield* batches.filter(({ recordCount }) => recordCount > 0);
}

/**
 * The batches from `from` to `end`, a chunk at a time, with empty ones for the offsets that no
 * chunk has. The first and the last may reach beyond.
 */
export async function* batchesOf(
  archive: Archive,
  history: History,
  from = 0,
  end: number = history.end,
): AsyncIterable<BatchView[]> {
  let to = from;
  for await (const stored of storedBatches(archive, history, from, end)) {
    const batches: BatchView[] = [];
    for (const batch of stored) {
      const { baseOffset, nextOffset } = batch;
      if (nextOffset <= to || Math.max(baseOffset, to) >= end) continue;
      if (baseOffset > to) batches.push(...gaps(to, baseOffset));
      // Compaction joins empty batches, also across the end of an older backup.
      if (baseOffset < to && batch.recordCount === 0) batches.push(...gaps(to, nextOffset));
      else batches.push(batch);
      to = nextOffset;
    }
    yield batches;
  }
  yield gaps(to, end);
}
