import { type File, FileError, type FileSystem } from '../../../base/env/ports.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { BadSectorError } from '../disk/bad-sectors.ts';
import type { IndexCheckpoint } from '../format/checkpoints.ts';
import type { EntryTable } from '../format/entry-table.ts';
import { latestTimestampOf } from '../format/latest-timestamp.ts';
import { type IndexContent, SegmentIndexes } from '../format/segment-indexes.ts';
import { type Damage, SegmentInspection } from '../format/segment-inspection.ts';
import type { Segment } from './segment.ts';

/** The indexes of a closed segment, and how they were found. */
export interface LoadedIndexes {
  readonly indexes: SegmentIndexes;
  /** Why the indexes were rebuilt from the batches; `null` if the files were sound. */
  readonly problem: string | null;
  /** Damaged places in the segment itself. */
  readonly damages: readonly Damage[];
}

/**
 * Loads the indexes of a closed segment from its files and compares them with the batches. If they
 * do not match, it rebuilds them: indexes contain nothing that the batches do not.
 */
export async function loadIndexes(
  files: FileSystem,
  segment: Segment,
  log: File,
  intervalBytes: number,
): Promise<LoadedIndexes> {
  const content = await readIndexFiles(files, segment);
  const loaded = content === undefined ? 'a file is missing' : parseIndexes(segment, content);
  if (typeof loaded === 'string') {
    return { ...(await rebuildIndexes(segment, log, intervalBytes)), problem: loaded };
  }
  segment.savedOffsetEntries = loaded.offsets.count;
  segment.savedTimeEntries = loaded.times.count;
  const entries = loaded.offsets.count;
  const walk = await addBatches(loaded, log, endOf(segment), intervalBytes);
  const problem =
    walk.problem ??
    (loaded.offsets.count > entries
      ? '.index: it ends early, or index.interval.bytes was lowered since'
      : null);
  if (problem === null) return { indexes: loaded, problem, damages: walk.damages };
  return { ...(await rebuildIndexes(segment, log, intervalBytes)), problem };
}

/** Builds the indexes of a closed segment from its sound batches. */
export async function rebuildIndexes(
  segment: Segment,
  log: File,
  intervalBytes: number,
): Promise<{ readonly indexes: SegmentIndexes; readonly damages: readonly Damage[] }> {
  const indexes = new SegmentIndexes(segment.baseOffset);
  const { damages } = await addBatches(indexes, log, endOf(segment), intervalBytes);
  indexes.finish();
  segment.savedOffsetEntries = 0;
  segment.savedTimeEntries = 0;
  return { indexes, damages };
}

/** Reads both index files; `undefined` if one is missing or unreadable. */
export async function readIndexFiles(
  files: FileSystem,
  segment: Segment,
): Promise<IndexContent | undefined> {
  try {
    const offsets = await readIfThere(files, segment.path('.index'));
    const times = await readIfThere(files, segment.path('.timeindex'));
    return offsets === undefined || times === undefined ? undefined : { offsets, times };
  } catch (error) {
    if (error instanceof BadSectorError) return undefined;
    throw error;
  }
}

function parseIndexes(segment: Segment, content: IndexContent): SegmentIndexes | string {
  if (content.offsets.length % 8 !== 0) return '.index: it ends inside an entry';
  if (content.times.length % 12 !== 0) return '.timeindex: it ends inside an entry';
  const indexes = new SegmentIndexes(segment.baseOffset, content);
  return indexes.problem(segment.sizeInBytes, segment.endOffset) ?? indexes;
}

/**
 * Writes new entries to the index files and truncates entries that the indexes no longer have. With
 * `sync` the content is durable afterwards, but not the names of new files. The index files of the
 * active segment need no sync: the checkpoints keep their checksums, and files that fail them are
 * rebuilt.
 */
export async function saveIndexes(
  files: FileSystem,
  segment: Segment,
  indexes: SegmentIndexes,
  options: { readonly sync: boolean },
): Promise<void> {
  // Entries that are added during the writes are saved the next time.
  const offsets = indexes.offsets.count;
  const times = indexes.times.count;
  const checkpoint: IndexCheckpoint = {
    offsetEntries: offsets,
    offsetCrc: indexes.offsets.table.crc(),
    timeEntries: times,
    timeCrc: indexes.times.table.crc(),
  };
  const { sync } = options;
  const timeSave = { from: segment.savedTimeEntries, count: times, sync };
  await saveTable(files, segment.path('.timeindex'), indexes.times.table, timeSave);
  segment.savedTimeEntries = times;
  const offsetSave = { from: segment.savedOffsetEntries, count: offsets, sync };
  await saveTable(files, segment.path('.index'), indexes.offsets.table, offsetSave);
  segment.savedOffsetEntries = offsets;
  segment.indexCheckpoint = checkpoint;
}

interface TableSave {
  /** The number of entries that the file already holds. */
  readonly from: number;
  readonly count: number;
  readonly sync: boolean;
}

async function saveTable(
  files: FileSystem,
  path: string,
  table: EntryTable,
  save: TableSave,
): Promise<void> {
  const { entryBytes } = table;
  // Copied, as the table may grow during the write.
  const added = table.bytesFrom(save.from).slice(0, (save.count - save.from) * entryBytes);
  const size = save.count * entryBytes;
  const file = await files.open(path, 'create');
  try {
    if (added.length > 0) await file.write(save.from * entryBytes, [added]);
    if ((await file.size()) !== size) await file.truncate(size);
    if (save.sync) await file.sync();
  } finally {
    await file.close();
  }
}

const endOf = ({ sizeInBytes, endOffset }: Segment): { position: number; offset: Offset } => ({
  position: sizeInBytes,
  offset: endOffset,
});

/** The result of adding batches to indexes. */
interface BatchWalk {
  /** Why the last entry of the indexes is wrong; `null` if it is right. */
  readonly problem: string | null;
  readonly damages: readonly Damage[];
}

/**
 * Adds the batches from the last index entry up to `end`. This finds the largest timestamp, which
 * the entries alone do not tell. Unsound batches are skipped and reported.
 */
export async function addBatches(
  indexes: SegmentIndexes,
  log: File,
  end: { readonly position: number; readonly offset: Offset },
  intervalBytes: number,
): Promise<BatchWalk> {
  const { offsets } = indexes;
  const from = indexes.lastIndexedPosition;
  const lastOffset = offsets.count === 0 ? -1 : offsets.offsetAt(offsets.count - 1);
  const inspection = new SegmentInspection(log, {
    from,
    to: end.position,
    endOffset: end.offset,
    epochs: null,
    nextOffset: indexes.baseOffset,
    ...(lastOffset < 0 ? {} : { isFirst: (batch) => batch.lastOffset === lastOffset }),
  });
  while (await inspection.fill()) {
    for (let batch = inspection.next(); batch !== null; batch = inspection.next()) {
      const position = inspection.position - batch.sizeInBytes;
      indexes.add(position, batch.lastOffset, latestTimestampOf(batch), intervalBytes);
    }
  }
  const { damages } = inspection;
  const isMisled = lastOffset >= 0 && damages[0]?.position === from;
  return { problem: isMisled ? damages[0]!.problem : null, damages };
}

/** Reads a file; `undefined` if it does not exist. */
export async function readIfThere(
  files: FileSystem,
  path: string,
): Promise<Uint8Array | undefined> {
  try {
    return await files.readFile(path);
  } catch (error) {
    if (error instanceof FileError && error.code === 'ENOENT') return undefined;
    throw error;
  }
}
