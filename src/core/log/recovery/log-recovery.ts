import { CorruptError } from '../../../base/codec/reader.ts';
import type { File, FileSystem } from '../../../base/env/ports.ts';
import { type Offset, offset } from '../../../base/model/ids.ts';
import { type Arrivals, NO_ARRIVALS, withArrival } from '../arrivals.ts';
import {
  type DerivedStates,
  newestSnapshots,
  type Replay,
  SNAPSHOT_SUFFIXES,
} from '../derived/derived-states.ts';
import { saveSnapshot } from '../derived/snapshot-files.ts';
import { LogCorruptError } from '../disk/disk-health.ts';
import { type DurablePoint, type LogCheckpoint, localStartOf } from '../format/checkpoints.ts';
import { decodeEvictedPart, EVICTED_FILE } from '../format/evicted-part.ts';
import { offsetFile, offsetsOf, parseOffsetFile } from '../format/file-names.ts';
import { decodeGap, GAP_FILE, type HarmlessGap } from '../format/harmless-gap.ts';
import type { JournalWrite } from '../format/journal-format.ts';
import { type EpochStart, LeaderEpochs } from '../format/leader-epochs.ts';
import { SegmentIndexes } from '../format/segment-indexes.ts';
import type { LogReports } from '../log-reports.ts';
import { readIndexFiles, saveIndexes } from '../segment/index-files.ts';
import { SEGMENT_SUFFIXES, Segment } from '../segment/segment.ts';
import { recoverSwaps } from '../segment/segment-swap.ts';
import { firstTimestampIn } from '../segment/time-proof.ts';
import { type JournaledEnd, replayJournal } from './journal-replay.ts';
import { RecoveryWalk } from './recovery-walk.ts';

/** A log as recovery found or repaired it. */
export interface RecoveredLog {
  /** In order of offsets; the last one is active. Empty if nothing was ever appended. */
  readonly segments: Segment[];
  readonly logStartOffset: Offset;
  /** See `LogCheckpoint`; 0 if the log has evicted nothing. */
  readonly evictedTo: Offset;
  readonly epochs: LeaderEpochs;
  /** See `Log.markEpoch`. */
  readonly marker?: EpochStart | undefined;
  readonly gap?: HarmlessGap | undefined;
  readonly arrivals?: Arrivals;
  readonly derived: DerivedStates;
  /** `null` if there are no segments. */
  readonly durable: DurablePoint | null;
  /** See `LogCheckpoint`. */
  readonly uncheckedBefore: Offset;
  readonly highWatermark: Offset;
  /** See `LogCheckpoint`. */
  readonly firstDirtyOffset: Offset;
  /** See `LogCheckpoint`. */
  readonly tombstonesFrom: Offset;
  /** The files are as a clean stop left them. Without a change there is nothing to save. */
  readonly isSaved: boolean;
}

/** The message that is logged when recovery truncates a file. */
export const TORN_TAIL = 'cut a torn tail: bytes that are not known to have been durable';

export interface RecoverySettings {
  readonly folder: string;
  readonly indexIntervalBytes: number;
  /** Empty. Recovery fills them. */
  readonly derived: DerivedStates;
  /** The writes of this log in the commit journal. */
  readonly journaled: readonly JournalWrite[];
  /** Counts as the last append of producers found in the log, and as the latest arrival. */
  readonly nowMs: number;
}

export interface RecoveryPorts {
  readonly files: FileSystem;
  readonly reporter: LogReports;
  /** Called with the number of bytes checked since the last call. */
  readonly onScanned: (bytes: number) => void;
}

/**
 * Opens the folder of a log, after writing its journaled bytes back to its files. After a clean
 * stop it reads only what is needed. Otherwise it checks every batch above the checkpoint:
 *
 * - A bad batch in the last segment, above both the checkpoint and the journaled bytes, is a torn
 *   tail and is truncated. It may also be damage in acknowledged records, so the truncation is
 *   noted first.
 * - A bad or missing batch anywhere else is corruption. Recovery throws `LogCorruptError` and
 *   truncates nothing.
 * - Sound batches above the checkpoint are written again and fsynced before they count. They may
 *   have been only in the page cache, and a failed fsync before the crash may have marked those
 *   pages as clean.
 * - Indexes and derived state that are not known to be good are rebuilt from the batches.
 *
 * A segment that is followed by another one must be complete, whatever the checkpoint says: its
 * successor is made only after it is fsynced. A crash during recovery does no harm, as the
 * checkpoint stays.
 */
export function recoverLog(
  checkpoint: LogCheckpoint | undefined,
  settings: RecoverySettings,
  ports: RecoveryPorts,
): Promise<RecoveredLog> {
  return new Recovery(checkpoint, settings, ports).run().catch(async (error: unknown) => {
    await settings.derived.stop();
    throw error;
  });
}

class Recovery {
  readonly #checkpoint: LogCheckpoint | undefined;
  readonly #settings: RecoverySettings;
  readonly #files: FileSystem;
  readonly #reporter: LogReports;
  readonly #onScanned: (bytes: number) => void;
  readonly #epochs: LeaderEpochs;
  #segments: Segment[] = [];
  #logStartOffset: Offset = offset(0);
  #evictedTo: Offset = offset(0);
  /** Set when the snapshots of the derived states are loaded. */
  #replay!: Replay;
  #journaledEnd: JournaledEnd | null = null;
  #isSaved = false;
  #gap: HarmlessGap | undefined;
  /** From the batches above the checkpoint; see `LogCheckpoint`. */
  #tombstonesFrom = 0;
  /** The offsets of the snapshots that this recovery has written. */
  readonly #savedSnapshots = new Set<Offset>();

  constructor(
    checkpoint: LogCheckpoint | undefined,
    settings: RecoverySettings,
    ports: RecoveryPorts,
  ) {
    this.#checkpoint = checkpoint;
    this.#settings = settings;
    this.#files = ports.files;
    this.#reporter = ports.reporter;
    this.#onScanned = ports.onScanned;
    this.#epochs = new LeaderEpochs(checkpoint?.epochs);
  }

  async run(): Promise<RecoveredLog> {
    const checkpoint = this.#checkpoint;
    const { folder, journaled, indexIntervalBytes } = this.#settings;
    await recoverSwaps(this.#files, folder, indexIntervalBytes);
    this.#journaledEnd = await replayJournal(this.#files, folder, {
      writes: journaled,
      checkpoint,
    });
    const names = await this.#files.list(folder);
    await this.#findSegments(names);
    if (names.includes(GAP_FILE))
      this.#gap = decodeGap(await this.#files.readFile(`${folder}/${GAP_FILE}`));
    const first = this.#segments[0];
    const last = this.#segments.at(-1);
    if (first === undefined || last === undefined) return this.#recovered(null);

    const isClean = checkpoint !== undefined && this.#matchesCheckpoint(checkpoint);
    // A snapshot above the checkpoint may contain batches that are lost.
    const range = { from: first.baseOffset, to: checkpoint?.endOffset ?? first.baseOffset };
    this.#replay = await this.#settings.derived.load(range);
    const isIndexed = await this.#adoptIndexes(last);
    if (isClean && isIndexed && this.#replay.from === checkpoint.endOffset) {
      this.#isSaved = this.#replay.isWhole;
      last.endOffset = checkpoint.endOffset;
      last.firstTimestampMs = await this.#firstTimestamp(last);
    } else {
      if (isClean && !isIndexed) {
        const problem = '.index or .timeindex is not what the marks know';
        this.#reporter.rebuilt('index', last.path('.index'), problem);
      }
      await this.#walkAll();
      await this.#syncNames();
    }
    await this.#removeSuperfluous();
    return this.#recovered({
      endOffset: last.endOffset,
      segmentBase: last.baseOffset,
      position: last.sizeInBytes,
    });
  }

  /** Lists the segments and checks that those named by the checkpoint exist. */
  async #findSegments(names: readonly string[]): Promise<void> {
    const checkpoint = this.#checkpoint;
    const { folder } = this.#settings;
    const bases = offsetsOf(names, '.log');
    this.#logStartOffset = checkpoint?.logStartOffset ?? bases[0] ?? offset(0);
    this.#evictedTo = checkpoint?.evictedTo ?? offset(0);
    if (checkpoint === undefined && names.includes(EVICTED_FILE)) await this.#readEvicted(bases);
    const localStart = Math.max(this.#logStartOffset, this.#evictedTo);
    // Segments wholly before the log start were being deleted when the process died. A segment that
    // is not finished stays, as its derived state is saved nowhere else.
    const isLeftOver = (base: Offset, next: Offset): boolean =>
      next <= localStart &&
      base !== checkpoint?.segmentBase &&
      base < (checkpoint?.finishedBefore ?? offset(0));
    while (bases.length > 1 && isLeftOver(bases[0]!, bases[1]!)) bases.shift();
    // The log was being emptied to begin at a new offset, and the other segments were about to go.
    if (
      checkpoint !== undefined &&
      isEmpty(checkpoint) &&
      !bases.includes(checkpoint.segmentBase)
    ) {
      await this.#replaceSegments(bases, checkpoint.segmentBase);
      bases.splice(0, bases.length, checkpoint.segmentBase);
    }
    if (checkpoint !== undefined && !bases.includes(checkpoint.segmentBase)) {
      throw new LogCorruptError(
        `${folder}: segment ${offsetFile(checkpoint.segmentBase, '.log')} is missing, it was durable up to offset ${checkpoint.endOffset}`,
      );
    }
    if (bases.length > 0 && bases[0]! > localStart) {
      throw new LogCorruptError(
        `${folder}: the log starts at offset ${localStart}, but the first segment at ${bases[0]}`,
      );
    }
    for (const base of bases) await this.#addSegment(base, bases.at(-1)!);
  }

  /** Stands in for a lost checkpoint, and takes the evicted segments out of `bases`. */
  async #readEvicted(bases: Offset[]): Promise<void> {
    const path = `${this.#settings.folder}/${EVICTED_FILE}`;
    try {
      const part = decodeEvictedPart(await this.#files.readFile(path));
      // Retention has passed the evicted records, or a replica snapshot was not finished.
      if (!bases.includes(part.evictedTo)) return;
      bases.splice(0, bases.indexOf(part.evictedTo));
      this.#logStartOffset = part.logStartOffset;
      this.#evictedTo = part.evictedTo;
      for (const { epoch, startOffset } of part.epochs) this.#epochs.learn(epoch, startOffset);
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      throw new LogCorruptError(`${path}: ${error.message}`);
    }
  }

  /** The old ones go first. After another crash they would seem to follow the empty one. */
  async #replaceSegments(old: readonly Offset[], base: Offset): Promise<void> {
    const { folder } = this.#settings;
    for (const each of old) await this.#files.removeFile(new Segment(folder, each).path('.log'));
    await this.#syncNames();
    const file = await this.#files.open(new Segment(folder, base).path('.log'), 'create');
    await file.close();
    await this.#syncNames();
  }

  async #addSegment(base: Offset, lastBase: Offset): Promise<void> {
    const checkpoint = this.#checkpoint;
    const segment = new Segment(this.#settings.folder, base);
    const stat = await this.#files.stat(segment.path('.log'));
    const size = stat?.size ?? 0;
    if (base === checkpoint?.segmentBase && size < checkpoint.position) {
      throw new LogCorruptError(
        `${segment.path('.log')} has ${size} bytes, ${checkpoint.position} were durable`,
      );
    }
    if (size === 0 && base !== lastBase) {
      throw new LogCorruptError(`${segment.path('.log')} is empty, but another segment follows`);
    }
    segment.sizeInBytes = size;
    segment.writtenBytes = size;
    segment.syncedBytes = size;
    segment.isNamed = true;
    const claimed = checkpoint === undefined ? [] : checkpoint.claimedTimes;
    segment.hasClaimedTimes = claimed === null || claimed.includes(base);
    const previous = this.#segments.at(-1);
    if (previous !== undefined) previous.endOffset = base;
    // The last segment is active. That holds even if it was closed but its successor has no file
    // yet.
    if (checkpoint !== undefined && base < checkpoint.finishedBefore && base !== lastBase) {
      segment.indexes = null;
      segment.isFinished = true;
    }
    this.#segments.push(segment);
  }

  /** Whether the log was closed cleanly and its files still have the sizes in the checkpoint. */
  #matchesCheckpoint(checkpoint: LogCheckpoint): boolean {
    let totalBytes = 0;
    for (const segment of this.#segments) totalBytes += segment.sizeInBytes;
    const last = this.#segments.at(-1)!;
    return (
      checkpoint.isClean &&
      checkpoint.segmentCount === this.#segments.length &&
      checkpoint.totalBytes === totalBytes &&
      checkpoint.segmentBase === last.baseOffset &&
      checkpoint.position === last.sizeInBytes
    );
  }

  /**
   * Loads the index entries that the checkpoint vouches for. Returns false if the files do not have
   * them or the checkpoint belongs to another segment. The indexes then begin empty.
   */
  async #adoptIndexes(segment: Segment): Promise<boolean> {
    const checkpoint = this.#checkpoint;
    if (checkpoint === undefined || segment.baseOffset !== checkpoint.segmentBase) return false;
    const content = await readIndexFiles(this.#files, segment);
    const { offsetEntries, offsetCrc, timeEntries, timeCrc } = checkpoint.index;
    const hasEntries =
      content !== undefined &&
      content.offsets.length >= offsetEntries * 8 &&
      content.times.length >= timeEntries * 12;
    if (!hasEntries) return offsetEntries === 0 && timeEntries === 0;
    const indexes = new SegmentIndexes(segment.baseOffset, {
      offsets: content.offsets.slice(0, offsetEntries * 8),
      times: content.times.slice(0, timeEntries * 12),
    });
    const isSound =
      indexes.offsets.table.crc() === offsetCrc && indexes.times.table.crc() === timeCrc;
    if (!isSound) return false;
    // Entries may point beyond the checkpoint, where batches are still to be checked.
    indexes.truncateTo(checkpoint.position, checkpoint.endOffset);
    segment.indexes = indexes;
    segment.savedOffsetEntries = indexes.offsets.count;
    segment.savedTimeEntries = indexes.times.count;
    segment.indexCheckpoint = checkpoint.index;
    return true;
  }

  /** Checks all segments that need it, in order, and repairs what it can. */
  async #walkAll(): Promise<void> {
    const { folder } = this.#settings;
    this.#reporter.info({ folder, mark: this.#checkpoint?.endOffset ?? -1 }, 'recovering a log');
    const last = this.#segments.at(-1)!;
    for (const segment of this.#segments) {
      // The indexes of the last segment were tried before. A closed one may have been active when
      // the checkpoint was made.
      if (segment !== last && !segment.isFinished) await this.#adoptIndexes(segment);
      const from = this.#walkFrom(segment);
      if (from === null) continue;
      const file = await this.#files.open(segment.path('.log'), 'write');
      try {
        await this.#walk(segment, from, file);
      } finally {
        await file.close();
      }
      if (segment !== last && !segment.isFinished) await this.#finish(segment);
    }
    last.firstTimestampMs = await this.#firstTimestamp(last);
    // Removes entries of lost batches. The next checkpoint holds the checksum of the rest.
    if (last.indexes !== null) {
      await saveIndexes(this.#files, last, last.indexes, { sync: false });
    }
  }

  /** The position from which a segment must be checked; `null` if it need not be. */
  #walkFrom(segment: Segment): number | null {
    const mustReplay = segment === this.#segments.at(-1) || this.#replay.from < segment.endOffset;
    if (segment.indexes === null) return mustReplay ? 0 : null;
    // Index entries end below the checkpoint, so this also checks everything above the checkpoint.
    const { lastIndexedPosition } = segment.indexes;
    if (!mustReplay) return lastIndexedPosition;
    return Math.min(lastIndexedPosition, segment.indexes.floorPosition(this.#replay.from));
  }

  async #walk(segment: Segment, from: number, file: File): Promise<void> {
    const checkpoint = this.#checkpoint;
    const isLast = segment === this.#segments.at(-1);
    const walk = new RecoveryWalk(segment, file, {
      checkpoint,
      intervalBytes: this.#settings.indexIntervalBytes,
      nowMs: this.#settings.nowMs,
      logStartOffset: this.#logStartOffset,
      epochs: this.#epochs,
      derived: this.#replay,
      onScanned: this.#onScanned,
    });
    const isUnindexed = from === 0 && segment.indexes?.isEmpty === true;
    await walk.run(from);
    if (isUnindexed) segment.hasClaimedTimes = false;
    this.#tombstonesFrom = Math.max(this.#tombstonesFrom, walk.tombstonesFrom);
    const where = `${segment.path('.log')} at byte ${walk.position}`;
    const journaledEnd =
      this.#journaledEnd?.segmentBase === segment.baseOffset ? this.#journaledEnd.position : 0;
    const durableEnd = Math.max(walk.rewriteFrom, journaledEnd);
    if (walk.problem !== null && !(isLast && walk.position >= durableEnd)) {
      throw new LogCorruptError(`${where}: ${walk.problem}`);
    }
    if (!isLast && walk.nextOffset !== segment.endOffset) {
      throw new LogCorruptError(
        `${where}: the segment ends before offset ${walk.nextOffset}, the next begins at ${segment.endOffset}`,
      );
    }
    if (walk.problem !== null) {
      const lost = segment.sizeInBytes - walk.position;
      this.#reporter.warn({ where, bytes: lost, problem: walk.problem }, TORN_TAIL);
      await file.truncate(walk.position);
    }
    if (isLast) {
      segment.endOffset = walk.nextOffset;
      segment.sizeInBytes = walk.position;
      segment.writtenBytes = walk.position;
      segment.syncedBytes = walk.position;
    }
    // Needed even if nothing was written: the file may have been truncated shortly before the
    // crash.
    if (Number.isFinite(walk.rewriteFrom)) await file.sync();
  }

  /** Finishes a closed segment whose indexes and snapshot were not saved before the crash. */
  async #finish(segment: Segment): Promise<void> {
    const { indexes } = segment;
    if (indexes === null) return;
    indexes.finish();
    await saveIndexes(this.#files, segment, indexes, { sync: true });
    if (this.#replay.from <= segment.endOffset) {
      const snapshot = this.#replay.snapshot(segment.endOffset);
      await saveSnapshot(this.#files, segment.folder, segment.endOffset, snapshot);
      this.#savedSnapshots.add(segment.endOffset);
    }
    segment.indexes = null;
    segment.isFinished = true;
  }

  async #firstTimestamp(segment: Segment): Promise<number> {
    if (segment.isEmpty) return -1;
    const file = await this.#files.open(segment.path('.log'), 'read');
    try {
      return await firstTimestampIn(file, segment.sizeInBytes);
    } finally {
      await file.close();
    }
  }

  /**
   * Makes the names of files in the folder durable, both those made before the crash and those that
   * recovery made. The data directory syncs the name of the folder itself.
   */
  #syncNames(): Promise<void> {
    return this.#files.syncDirectory(this.#settings.folder);
  }

  /**
   * Removes files that belong to no segment, and snapshots above the checkpoint. Such snapshots
   * may be torn. They must be gone durably before the log grows past their offsets again.
   */
  async #removeSuperfluous(): Promise<void> {
    const names = await this.#files.list(this.#settings.folder);
    const bases = new Set(this.#segments.map((segment) => segment.baseOffset));
    const trustedEnd = this.#checkpoint?.endOffset ?? this.#evictedTo;
    const newest = newestSnapshots(names, trustedEnd);
    let hasRemoved = false;
    for (const name of names) {
      const parsed = parseOffsetFile(name);
      const isLeftOver = name.endsWith('.tmp') || this.#settings.derived.isLeftOver(name);
      if (parsed === undefined && !isLeftOver) continue;
      if (parsed !== undefined) {
        const { at, suffix } = parsed;
        if (!SEGMENT_SUFFIXES.includes(suffix)) continue;
        const isSnapshot = SNAPSHOT_SUFFIXES.includes(suffix);
        const isTrusted = at <= trustedEnd && (bases.has(at) || newest.includes(at));
        if (isSnapshot ? isTrusted || this.#savedSnapshots.has(at) : bases.has(at)) continue;
      }
      await this.#files.removeFile(`${this.#settings.folder}/${name}`);
      hasRemoved = true;
    }
    if (hasRemoved) await this.#syncNames();
  }

  #recovered(durable: DurablePoint | null): RecoveredLog {
    const checkpoint = this.#checkpoint;
    const endOffset = durable?.endOffset ?? this.#logStartOffset;
    // The checkpoint that raises the log start still has the epochs before it.
    this.#epochs.truncateFromStart(this.#logStartOffset);
    // No file tells when the records above the checkpoint arrived.
    const { endOffset: fromOffset = 0, arrivals = NO_ARRIVALS } = checkpoint ?? {};
    return {
      segments: this.#segments,
      evictedTo: this.#evictedTo,
      logStartOffset: this.#logStartOffset,
      epochs: this.#epochs,
      // A shorter log could reach the marker again with other records.
      marker: checkpoint?.marker?.startOffset === endOffset ? checkpoint.marker : undefined,
      gap: this.#gap,
      arrivals:
        endOffset > fromOffset
          ? withArrival(arrivals, { fromOffset, timeMs: this.#settings.nowMs })
          : arrivals,
      derived: this.#settings.derived,
      durable,
      uncheckedBefore:
        checkpoint === undefined ? offset(0) : (checkpoint.uncheckedBefore ?? endOffset),
      highWatermark: offset(Math.min(checkpoint?.highWatermark ?? 0, endOffset)),
      firstDirtyOffset: offset(Math.min(checkpoint?.firstDirtyOffset ?? 0, endOffset)),
      // The offset must not be higher than needed. Followers that end before this offset empty
      // their logs, which only followers outside the ISR may do.
      tombstonesFrom: offset(
        Math.min(Math.max(checkpoint?.tombstonesFrom ?? 0, this.#tombstonesFrom), endOffset),
      ),
      isSaved: this.#isSaved,
    };
  }
}

/**
 * Whether the log had no records when its checkpoint was made. Then only its start offset matters.
 */
const isEmpty = ({ endOffset, segmentBase, position, ...start }: LogCheckpoint): boolean =>
  endOffset === localStartOf(start) && endOffset === segmentBase && position === 0;
