import { CorruptError } from '../../../base/codec/reader.ts';
import type { File, FileSystem } from '../../../base/env/ports.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { SNAPSHOT_SUFFIXES, verifySnapshot } from '../derived/derived-states.ts';
import { BatchScanner } from '../format/batch-scanner.ts';
import { offsetFile, offsetsOf, parseOffsetFile, swapName } from '../format/file-names.ts';
import type { JournalWrite } from '../format/journal-format.ts';
import { latestTimestampOf } from '../format/latest-timestamp.ts';
import { OffsetIndex } from '../format/offset-index.ts';
import { TimeIndex } from '../format/time-index.ts';
import { readIfThere } from '../segment/index-files.ts';
import { swapsIn } from '../segment/segment-swap.ts';
import { AbortCheck } from './abort-check.ts';
import { replayed } from './inspect-journal.ts';

/** A batch in a segment file. The view is valid until the next one is read. */
export interface InspectedBatch {
  readonly file: string;
  readonly position: number;
  readonly batch: BatchView;
}

/** A problem in a file. */
export interface Finding {
  readonly file: string;
  /** The byte position; -1 if the problem concerns the whole file. */
  readonly position: number;
  readonly problem: string;
}

/**
 * Reads the batches of a partition folder, Varve's or Kafka's, in order. For tools that run without
 * a broker. After the first unsound batch of a segment it yields a `Finding` and skips the rest of
 * that segment.
 */
export async function* readBatches(
  files: FileSystem,
  folder: string,
  journaled: readonly JournalWrite[] = [],
): AsyncGenerator<InspectedBatch | Finding> {
  for (const { file } of segmentFiles(await files.list(folder))) {
    yield* readSegmentBatches(files, folder, file, journaled);
  }
}

/** The file of a segment. A `.swap` file has no valid indexes yet. */
interface SegmentFile {
  readonly base: Offset;
  readonly file: string;
  readonly isIndexed: boolean;
}

/**
 * The segments of a folder in order. If a broker died during a swap of compaction, the new segment
 * is listed instead of the old ones.
 */
function segmentFiles(names: readonly string[]): SegmentFile[] {
  const swaps = swapsIn(names).current;
  const isReplaced = (base: Offset): boolean =>
    swaps.some(({ from, to }) => base >= from && base < to);
  const others = offsetsOf(names, '.log').filter((base) => !isReplaced(base));
  return [
    ...swaps.map((range) => ({ base: range.from, file: swapName(range), isIndexed: false })),
    ...others.map((base) => ({ base, file: offsetFile(base, '.log'), isIndexed: true })),
  ].sort((a, b) => a.base - b.base);
}

/**
 * Finds problems in a partition folder. For tools that run without a broker. It checks every batch,
 * every index entry against its batch, the checksums of snapshots, and their aborted transactions.
 * Gaps between offsets are fine, because Kafka's compaction leaves them.
 */
export async function* verifyFolder(
  files: FileSystem,
  folder: string,
  journaled: readonly JournalWrite[] = [],
): AsyncGenerator<Finding> {
  const names = await files.list(folder);
  const aborts = new AbortCheck();
  let nextOffset = 0;
  for (const { base, file: segment, isIndexed } of segmentFiles(names)) {
    if (base < nextOffset) {
      const problem = `begins at offset ${base}, the segment before goes on to ${nextOffset - 1}`;
      yield { file: segment, position: -1, problem };
    }
    const check = isIndexed ? await IndexCheck.load(files, folder, base) : undefined;
    nextOffset = base;
    for await (const found of readSegmentBatches(files, folder, segment, journaled)) {
      if ('problem' in found) {
        yield found;
        continue;
      }
      const { batch, file, position } = found;
      if (batch.baseOffset < nextOffset) {
        const problem = `begins at offset ${batch.baseOffset} where ${nextOffset} is next`;
        yield { file, position, problem };
      }
      nextOffset = batch.nextOffset;
      const badMarker = aborts.take(batch);
      if (badMarker !== undefined) yield { file, position, problem: badMarker };
      if (check !== undefined) yield* check.take(found);
    }
    if (check !== undefined) yield* check.finish();
  }
  yield* verifySnapshots(files, folder, names);
  for await (const found of aborts.finish(files, folder, names)) yield { ...found, position: -1 };
}

async function* readSegmentBatches(
  files: FileSystem,
  folder: string,
  file: string,
  journaled: readonly JournalWrite[],
): AsyncGenerator<InspectedBatch | Finding> {
  const handle: File = await files.open(`${folder}/${file}`, 'read');
  try {
    const writes = journaled.filter(({ segmentBase }) => offsetFile(segmentBase, '.log') === file);
    const content = replayed(handle, writes);
    const scanner = new BatchScanner(content, { from: 0, to: await content.size() });
    while (await scanner.fill()) {
      let position = scanner.position;
      for (let batch = scanner.next(); batch !== null; batch = scanner.next()) {
        yield { file, position, batch };
        position = scanner.position;
      }
    }
    if (scanner.problem !== null) {
      yield { file, position: scanner.position, problem: scanner.problem };
    }
  } finally {
    await handle.close();
  }
}

/** Compares both indexes of a segment with its batches. */
class IndexCheck {
  readonly #base: Offset;
  readonly #offsets: OffsetIndex;
  readonly #times: TimeIndex;
  #nextOffsetEntry = 0;
  #nextTimeEntry = 0;

  private constructor(base: Offset, offsets: Uint8Array, times: Uint8Array) {
    this.#base = base;
    this.#offsets = new OffsetIndex(base, offsets);
    this.#times = new TimeIndex(base, times);
  }

  static async load(files: FileSystem, folder: string, base: Offset): Promise<IndexCheck> {
    const read = async (suffix: '.index' | '.timeindex', entryBytes: number) => {
      const content = await readIfThere(files, `${folder}/${offsetFile(base, suffix)}`);
      return withoutPadding(content ?? new Uint8Array(0), entryBytes);
    };
    return new IndexCheck(base, await read('.index', 8), await read('.timeindex', 12));
  }

  *take({ batch, position }: InspectedBatch): Generator<Finding> {
    const offsets = this.#offsets;
    while (this.#nextOffsetEntry < offsets.count) {
      const entry = this.#nextOffsetEntry;
      if (offsets.positionAt(entry) > position) break;
      this.#nextOffsetEntry++;
      const isRight =
        offsets.positionAt(entry) === position && offsets.offsetAt(entry) === batch.lastOffset;
      if (!isRight) yield this.#wrong('.index', entry, offsets.offsetAt(entry));
    }
    const times = this.#times;
    while (this.#nextTimeEntry < times.count) {
      const entry = this.#nextTimeEntry;
      if (times.offsetAt(entry) > batch.lastOffset) break;
      this.#nextTimeEntry++;
      const timestampMs = times.timestampAt(entry);
      // An earlier version took these times from batch headers. That is not damage: the broker
      // rebuilds such an index before it uses it.
      const isRight =
        times.offsetAt(entry) === batch.lastOffset &&
        (timestampMs === batch.maxTimestamp || timestampMs === latestTimestampOf(batch));
      if (!isRight) yield this.#wrong('.timeindex', entry, times.offsetAt(entry));
    }
  }

  *finish(): Generator<Finding> {
    for (let entry = this.#nextOffsetEntry; entry < this.#offsets.count; entry++) {
      yield this.#wrong('.index', entry, this.#offsets.offsetAt(entry));
    }
    for (let entry = this.#nextTimeEntry; entry < this.#times.count; entry++) {
      yield this.#wrong('.timeindex', entry, this.#times.offsetAt(entry));
    }
  }

  #wrong(suffix: '.index' | '.timeindex', entry: number, target: Offset): Finding {
    const position = entry * (suffix === '.index' ? 8 : 12);
    const problem = `entry ${entry}, of offset ${target}, does not agree with the segment`;
    return { file: offsetFile(this.#base, suffix), position, problem };
  }
}

/**
 * Removes the zeros at the end of an index file. Kafka allocates the full size and trims the file
 * only when the segment is closed cleanly.
 */
function withoutPadding(content: Uint8Array, entryBytes: number): Uint8Array {
  let end = content.length - (content.length % entryBytes);
  while (end > 0 && content.subarray(end - entryBytes, end).every((byte) => byte === 0)) {
    end -= entryBytes;
  }
  return content.slice(0, end);
}

async function* verifySnapshots(
  files: FileSystem,
  folder: string,
  names: readonly string[],
): AsyncGenerator<Finding> {
  for (const file of names) {
    const suffix = parseOffsetFile(file)?.suffix;
    if (suffix === undefined || !SNAPSHOT_SUFFIXES.includes(suffix)) continue;
    const bytes = await files.readFile(`${folder}/${file}`);
    try {
      verifySnapshot(suffix, bytes);
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      yield { file, position: -1, problem: error.message };
    }
  }
}
