import { backupMethods } from '../../base/rpc/api/services.ts';
import type {
  PartitionEnd,
  ReadBatchesResponse,
} from '../../base/rpc/generated/varve/v1/backup.ts';
import { VarveError } from '../../client/errors.ts';
import type { BatchView } from '../../core/records/batch-view.ts';
import { emptyBatch } from '../../core/records/rebuild-batch.ts';
import { splitBatches } from '../../core/records/validate-batch.ts';
import { type Cluster, StaleError } from './cluster.ts';
import { type CutPartition, excludeHint } from './cut.ts';
import { hasErasure } from './erasures.ts';
import {
  bytesOf,
  CHUNK_BYTES,
  type Chunk,
  type ChunkFacts,
  isPage,
  type PartitionBackup,
  type PartitionCopy,
} from './manifest.ts';
import type { Transfer } from './transfer.ts';

/**
 * A last chunk below this size is read again with what follows it. Frequent backups would otherwise
 * pile up files.
 */
const SMALL_BYTES = 256 * 1024;

export const endOf = (copy: PartitionCopy | undefined): number => copy?.chunks.at(-1)?.to ?? 0;

/** Why the chunks of a partition cannot be continued. */
export type Break = 'diverged' | 'tombstones' | 'outgrown';

export interface Resumption {
  readonly copy: PartitionCopy;
  /** Set if chunks were given up whose records the log may still have. */
  readonly broken?: Break;
}

/**
 * Decides which chunks of an earlier copy still are the beginning of the log.
 *
 * @param isMerged says that a continuous backup looks after small chunks
 */
export function resume(
  known: PartitionCopy | undefined,
  log: PartitionEnd,
  leaderEpoch: number,
  isMerged = false,
): Resumption {
  const { startOffset, stableOffset, tombstonesFrom, uncheckedBefore } = log;
  const copiedTo = endOf(known);
  // A tombstone in the compacted part deletes nothing that is still there.
  const tombstonesSeenTo = Math.max(tombstonesFrom, log.compactedTo);
  const fresh = {
    chunks: [],
    leaderEpoch,
    tombstonesSeenTo,
    tombstonesFrom,
    compactedTo: 0,
    uncheckedBefore,
  };
  if (known === undefined || copiedTo <= startOffset) return { copy: fresh };
  const chunks = known.chunks.filter(({ to }) => to > startOffset);
  const last = chunks.at(-1)!;
  const isPrefix = last.lastEpoch === log.copiedEpoch && copiedTo <= stableOffset;
  if (!isPrefix || chunks[0]!.from > startOffset) return { copy: fresh, broken: 'diverged' };
  // Each replica compacts for itself, so another leader may have records that the last one had
  // removed.
  const seenTo = known.leaderEpoch === leaderEpoch ? known.tombstonesSeenTo : 0;
  if (tombstonesFrom > Math.max(copiedTo, seenTo)) return { copy: fresh, broken: 'tombstones' };
  if (log.compacted && bytesOf(chunks) > 2 * log.sizeBytes + CHUNK_BYTES)
    return { copy: fresh, broken: 'outgrown' };
  const isReadAgain =
    !isMerged &&
    !isPage(last) &&
    last.bytes < SMALL_BYTES &&
    copiedTo < stableOffset &&
    last.from >= Math.max(startOffset, tombstonesFrom);
  return {
    copy: {
      leaderEpoch,
      tombstonesSeenTo: seenTo,
      tombstonesFrom: known.tombstonesFrom,
      compactedTo: known.compactedTo,
      chunks: isReadAgain ? chunks.slice(0, -1) : chunks,
      uncheckedBefore: Math.max(uncheckedBefore, known.uncheckedBefore),
    },
  };
}

export interface CopyDeps {
  readonly cluster: Cluster;
  readonly transfer: Transfer;
  write(facts: ChunkFacts, batches: Uint8Array): Promise<Chunk>;
  /** Called after each chunk that a later attempt can build on. Returns the copy to go on with. */
  onCopied(copy: PartitionCopy): Promise<PartitionCopy>;
}

/**
 * Continues a copy up to the cut.
 *
 * @throws an error that `isPassing` if the log is no longer as it was at the cut
 */
export async function copyPartition(
  log: CutPartition,
  begun: PartitionCopy,
  deps: CopyDeps,
): Promise<PartitionBackup> {
  const { startOffset: start, stableOffset: stable, endOffset: end, arrivals } = log;
  const tail: Chunk[] = [];
  let copy = begun;
  let compactingTo = 0;
  const copyRange = async (
    first: number,
    last: number,
    add: (chunk: Chunk) => Promise<unknown>,
  ) => {
    let from = first;
    for await (const read of readRange(log, first, last, deps)) {
      if (read.tombstonesFrom > Math.max(from, copy.tombstonesSeenTo))
        throw new StaleError(`${log.name} drops tombstones faster than they are copied`);
      compactingTo = read.compactingTo;
      const compactedTo = Math.max(log.compactedTo, compactingTo);
      if (compactedTo > from) copy = { ...copy, compactedTo };
      // A log that is no longer compacted does not tell which tombstones it has dropped.
      const tombstonesFrom = log.compacted ? read.tombstonesFrom : compactedTo;
      if (copy.tombstonesFrom !== undefined && tombstonesFrom > Math.max(from, copy.tombstonesFrom))
        copy = { ...copy, tombstonesFrom };
      const chunk = await store(log, read, deps);
      await add(chunk);
      from = chunk.to;
      await deps.transfer.moved(chunk.bytes, deps.cluster.signal);
    }
  };
  await copyRange(copy.chunks.at(-1)?.to ?? start, stable, async (chunk) => {
    copy = await deps.onCopied({ ...copy, chunks: copy.chunks.concat(chunk) });
  });
  await copyRange(stable, end, async (chunk) => tail.push(chunk));
  // A key whose record was removed in favour of one after the cut would have no value at all.
  if (compactingTo > stable)
    throw new StaleError(`${log.name} is compacted faster than it is copied`);
  return { ...copy, start, stable, end, tail, ...(arrivals.length > 0 && { arrivals }) };
}

type Read = Omit<ReadBatchesResponse, 'batches'> & {
  readonly bytes: Uint8Array;
  readonly batches: readonly BatchView[];
};

/** Reads one chunk ahead. */
async function* readRange(
  { leader, led, name, topic }: CutPartition,
  first: number,
  endOffset: number,
  { cluster, transfer }: CopyDeps,
): AsyncIterable<Read> {
  const maxBytes = Math.min(CHUNK_BYTES, Math.max(SMALL_BYTES, transfer.bytesPerSecond));
  const read = (fromOffset: number) => {
    if (fromOffset >= endOffset) return undefined;
    const request = { place: led, fromOffset, endOffset, maxBytes };
    const reading = cluster.call(leader, backupMethods.readBatches, request);
    reading.catch(() => {});
    return reading;
  };
  for (let next = read(first); next !== undefined;) {
    const response = await next.catch((error: unknown) => {
      if (!VarveError.is(error)) throw error;
      if (error.code !== 'OFFSET_OUT_OF_RANGE') {
        error.message = `${name} cannot be read: ${error.message}${excludeHint(topic)}`;
        throw error;
      }
      throw new StaleError(`${name} deletes records faster than they are copied`);
    });
    const batches = splitBatches(response.batches);
    next = read(batches.at(-1)!.nextOffset);
    yield { ...response, bytes: response.batches, batches };
  }
}

function store(log: CutPartition, { bytes, batches }: Read, deps: CopyDeps): Promise<Chunk> {
  const last = batches.at(-1)!;
  const opened = new Map(log.open.map((each) => [each.producerId, each.firstOffset]));
  const isOpen = ({ producerId, baseOffset }: BatchView): boolean =>
    baseOffset >= (opened.get(producerId) ?? Number.POSITIVE_INFINITY);
  const facts = {
    from: batches[0]!.baseOffset,
    to: last.nextOffset,
    lastEpoch: last.leaderEpoch,
    latestMs: batches.reduce((latest, { maxTimestamp }) => Math.max(latest, maxTimestamp), -1),
    ...(log.topic.configs.get('key.index') === 'events' &&
      batches.some(hasErasure) && { erases: true as const }),
  };
  // The transaction may commit later, but its batches in other partitions may lie after the cut.
  const kept =
    opened.size > 0 && batches.some(isOpen)
      ? Buffer.concat(batches.map((batch) => (isOpen(batch) ? emptyBatch(batch) : batch.bytes)))
      : bytes;
  return deps.write(facts, kept);
}
