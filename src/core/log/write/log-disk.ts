import { totalLength } from '../../../base/codec/pieces.ts';
import { type File, FileError, type FileSystem } from '../../../base/env/ports.ts';
import { replaceFile } from '../../../base/env/replace-file.ts';
import { assert } from '../../../base/model/assert.ts';
import type { Offset } from '../../../base/model/ids.ts';
import { SNAPSHOT_SUFFIXES } from '../derived/derived-states.ts';
import { type Snapshot, saveSnapshot } from '../derived/snapshot-files.ts';
import type { DurablePoint } from '../format/checkpoints.ts';
import {
  EPOCHS_FILE,
  formatTopicId,
  type OffsetFileSuffix,
  offsetFile,
  offsetsOf,
  TOPIC_ID_FILE,
} from '../format/file-names.ts';
import type { LogIdentity } from '../log-identity.ts';
import type { LogShared } from '../log-shared.ts';
import { saveIndexes } from '../segment/index-files.ts';
import { SEGMENT_SUFFIXES, type Segment } from '../segment/segment.ts';
import type { HandleHolder, WriteHandles } from './write-handles.ts';

/** The batches that were queued for a segment when a cycle began. */
interface SegmentWrite {
  readonly segment: Segment;
  readonly chunks: readonly Uint8Array[];
  readonly bytes: number;
  /** How many of the bytes are in the journal already. */
  readonly journaledBytes: number;
  readonly endOffset: Offset;
  readonly isClosed: boolean;
}

/**
 * The files of one log. Its methods run one after another, in the serial queue of the log. An error
 * takes the data directory out of service.
 *
 * The order of steps makes crashes safe. The folder and its topic id are durable before the first
 * segment file is made. A segment file is made only after all segments before it are fsynced. Its
 * name is durable before anything in it counts as flushed.
 */
export class LogDisk {
  readonly #place: LogIdentity;
  readonly #files: FileSystem;
  readonly #writers: WriteHandles;
  readonly #holder: HandleHolder;
  #hasFolder: boolean;
  /** The file of `#openSegment`, open for writing. */
  #file: File | null = null;
  #openSegment: Segment | null = null;

  /** @param holder asked to close the file when too many are open */
  constructor(
    place: LogIdentity,
    shared: Pick<LogShared, 'files' | 'writers'>,
    holder: HandleHolder,
    hasFolder: boolean,
  ) {
    this.#place = place;
    this.#files = shared.files;
    this.#writers = shared.writers;
    this.#holder = holder;
    this.#hasFolder = hasFolder;
  }

  get hasFolder(): boolean {
    return this.#hasFolder;
  }

  /**
   * Writes the queued batches. It fsyncs closed segments always, and the active one if `durable`.
   * Returns the new durable point if it changed, and how many written bytes the journal does not
   * have.
   */
  async writeQueued(
    segments: readonly Segment[],
    durable: boolean,
  ): Promise<{ readonly point: DurablePoint | null; readonly bytes: number }> {
    // Taken before the first wait. What is appended or closed later is for the next cycle.
    const writes = takeQueued(segments);
    let point: DurablePoint | null = null;
    let bytes = 0;
    for (const write of writes) {
      const { segment, endOffset } = write;
      await this.#write(write);
      bytes += write.bytes - write.journaledBytes;
      if (!durable && !write.isClosed) continue;
      await this.#sync(segment);
      point = { endOffset, segmentBase: segment.baseOffset, position: segment.syncedBytes };
    }
    return { point, bytes };
  }

  /**
   * Writes the queued batches that the journal has, and returns their size. With `durable` it then
   * fsyncs all that is written.
   */
  async writeJournaled(segment: Segment, durable: boolean): Promise<number> {
    const chunks = segment.queue.splice(0, segment.journaledChunks);
    const bytes = segment.journaledBytes;
    segment.journaledChunks = 0;
    segment.journaledBytes = 0;
    await this.#write({ segment, chunks, bytes });
    if (durable) await this.#sync(segment);
    return bytes;
  }

  /** Makes the indexes and the snapshot of a closed segment durable. */
  async finish(segment: Segment, epochs: string): Promise<void> {
    const { indexes, snapshotAtEnd } = segment;
    assert(indexes !== null, 'a segment that is not finished has indexes in memory');
    indexes.finish();
    await saveIndexes(this.#files, segment, indexes, { sync: true });
    if (snapshotAtEnd !== null) {
      await saveSnapshot(this.#files, segment.folder, segment.endOffset, snapshotAtEnd);
    }
    // This also makes the names of all these files durable.
    await this.saveEpochs(epochs);
    // The older snapshots go only after the new ones are durable.
    await this.#removeOldSnapshots(segment.endOffset);
    segment.snapshotAtEnd = null;
    segment.indexes = null;
    segment.isFinished = true;
  }

  /** Writes new index entries of the active segment, without an fsync. */
  async saveIndexes(segment: Segment): Promise<void> {
    const { indexes, savedOffsetEntries, savedTimeEntries } = segment;
    if (indexes === null || !segment.isNamed) return;
    const { offsets, times } = indexes;
    if (offsets.count === savedOffsetEntries && times.count === savedTimeEntries) return;
    await saveIndexes(this.#files, segment, indexes, { sync: false });
  }

  /** Saves a snapshot inside a segment too, so that less is replayed after a crash. */
  async saveSnapshot(at: Offset, snapshot: Snapshot): Promise<void> {
    const { folder } = this.#place;
    await saveSnapshot(this.#files, folder, at, snapshot);
    await this.#files.syncDirectory(folder);
    await this.#removeOldSnapshots(at);
  }

  /**
   * Writes `leader-epoch-checkpoint` for Kafka. Varve reads the epochs from its own checkpoints.
   */
  saveEpochs(text: string): Promise<void> {
    const content = new TextEncoder().encode(text);
    return replaceFile(this.#files, this.#place.folder, EPOCHS_FILE, content);
  }

  /** Makes everything durable at a clean stop and closes the file. */
  async closeCleanly(active: Segment, epochs: string, snapshot: Snapshot): Promise<DurablePoint> {
    await this.#sync(active);
    assert(active.indexes !== null, 'the active segment has its indexes in memory');
    active.indexes.finish();
    await saveIndexes(this.#files, active, active.indexes, { sync: true });
    await saveSnapshot(this.#files, active.folder, active.endOffset, snapshot);
    // This also makes the names of these files durable. Only then are older snapshots removed.
    await this.saveEpochs(epochs);
    await this.#removeOldSnapshots(active.endOffset);
    await this.close();
    const { endOffset, baseOffset: segmentBase, syncedBytes: position } = active;
    return { endOffset, segmentBase, position };
  }

  /** Truncates a segment. The segments after it must have been removed before. */
  async truncate(segment: Segment, position: number, endOffset: Offset): Promise<void> {
    const file = await this.#openFor(segment);
    // Snapshots beyond the end would look valid once the log has grown past them again.
    await this.#removeSnapshotsAbove(endOffset);
    await this.#files.syncDirectory(this.#place.folder);
    await file.truncate(position);
    await file.sync();
    if (segment.indexes !== null) {
      await saveIndexes(this.#files, segment, segment.indexes, { sync: false });
    }
    segment.sizeInBytes = position;
    segment.writtenBytes = position;
    segment.syncedBytes = position;
    segment.endOffset = endOffset;
    segment.isFinished = false;
    segment.snapshotAtEnd = null;
  }

  /** Deletes a segment. With `sync` the deletion is durable when this resolves. */
  async remove(segment: Segment, options: { readonly sync: boolean }): Promise<void> {
    if (this.#openSegment === segment) await this.close();
    for (const suffix of SEGMENT_SUFFIXES) {
      await this.#removeIfThere(segment.baseOffset, suffix);
    }
    if (options.sync) await this.#files.syncDirectory(this.#place.folder);
  }

  /**
   * Closes the file until the next write. It fsyncs first: if the system later fails to write
   * cached bytes, only processes that have the file open learn of it.
   */
  async releaseHandle(): Promise<void> {
    if (this.#openSegment !== null) await this.#sync(this.#openSegment);
    await this.close();
  }

  async close(): Promise<void> {
    this.#writers.closed(this.#holder);
    const file = this.#file;
    this.#file = null;
    this.#openSegment = null;
    await file?.close();
  }

  async #write(write: Pick<SegmentWrite, 'segment' | 'chunks' | 'bytes'>): Promise<void> {
    const { segment, chunks, bytes } = write;
    if (!segment.isNamed) await this.#makeFile(segment);
    if (bytes === 0) return;
    const file = this.#fileOf(segment) ?? (await this.#openFor(segment));
    this.#writers.used(this.#holder);
    await file.write(segment.writtenBytes, chunks);
    segment.writtenBytes += bytes;
  }

  async #sync(segment: Segment): Promise<void> {
    if (segment.syncedBytes === segment.writtenBytes) return;
    const file = this.#fileOf(segment) ?? (await this.#openFor(segment));
    await file.sync();
    segment.syncedBytes = segment.writtenBytes;
  }

  async #makeFile(segment: Segment): Promise<void> {
    if (!this.#hasFolder) await this.#makeFolder();
    await this.#openFor(segment);
    await this.#files.syncDirectory(this.#place.folder);
    segment.isNamed = true;
  }

  /**
   * The topic id is durable before any segment exists. So a folder without one never held records.
   */
  async #makeFolder(): Promise<void> {
    const { root, folder, topicId } = this.#place;
    await this.#files.makeDirectory(folder);
    const content = new TextEncoder().encode(formatTopicId(topicId));
    await replaceFile(this.#files, folder, TOPIC_ID_FILE, content);
    await this.#files.syncDirectory(root);
    this.#hasFolder = true;
  }

  /** Returns the file of the segment if it is open. The caller then need not wait. */
  #fileOf(segment: Segment): File | null {
    return this.#openSegment === segment ? this.#file : null;
  }

  async #openFor(segment: Segment): Promise<File> {
    const open = this.#fileOf(segment);
    if (open !== null) return open;
    await this.close();
    await this.#writers.reserveHandle();
    const file = await this.#files.open(segment.path('.log'), 'create');
    this.#file = file;
    this.#openSegment = segment;
    this.#writers.used(this.#holder);
    return file;
  }

  /**
   * Removes old snapshots. It keeps those at the base offsets of segments, the newest, and
   * the one before it: the checkpoints may not have reached the newest yet, and a whole segment
   * would then be replayed after a crash.
   */
  async #removeOldSnapshots(newest: Offset): Promise<void> {
    const { folder } = this.#place;
    const names = await this.#files.list(folder);
    const bases = new Set(offsetsOf(names, '.log'));
    for (const suffix of SNAPSHOT_SUFFIXES) {
      const old = offsetsOf(names, suffix).filter((at) => at < newest && !bases.has(at));
      for (const at of old.slice(0, -1)) await this.#removeIfThere(at, suffix);
    }
  }

  async #removeSnapshotsAbove(endOffset: Offset): Promise<void> {
    const names = await this.#files.list(this.#place.folder);
    for (const suffix of SNAPSHOT_SUFFIXES) {
      for (const at of offsetsOf(names, suffix)) {
        if (at > endOffset) await this.#removeIfThere(at, suffix);
      }
    }
  }

  async #removeIfThere(at: Offset, suffix: OffsetFileSuffix): Promise<void> {
    try {
      await this.#files.removeFile(`${this.#place.folder}/${offsetFile(at, suffix)}`);
    } catch (error) {
      if (!(error instanceof FileError && error.code === 'ENOENT')) throw error;
    }
  }
}

function takeQueued(segments: readonly Segment[]): SegmentWrite[] {
  const active = segments.at(-1);
  const writes: SegmentWrite[] = [];
  for (const segment of segments) {
    if (segment.isFinished) continue;
    const chunks = segment.queue;
    const { journaledBytes } = segment;
    segment.queue = [];
    segment.journaledChunks = 0;
    segment.journaledBytes = 0;
    const { endOffset } = segment;
    writes.push({
      segment,
      chunks,
      journaledBytes,
      endOffset,
      bytes: totalLength(chunks),
      isClosed: segment !== active,
    });
  }
  return writes;
}
