import { CorruptError } from '../../../base/codec/reader.ts';
import { FileError } from '../../../base/env/ports.ts';
import { Errors } from '../../../base/model/errors.ts';
import { type Offset, offset, partitionName } from '../../../base/model/ids.ts';
import type { Refused } from '../../../base/model/refusal.ts';
import { BadSectorError } from '../disk/bad-sectors.ts';
import { LogCorruptError } from '../disk/disk-health.ts';
import type { BatchRange } from '../format/batch-slice.ts';
import { DamagedError } from '../format/segment-inspection.ts';
import type { TimedOffset } from '../format/time-lookup.ts';
import type { LogShared } from '../log-shared.ts';
import type { LogState } from '../log-state.ts';
import type { LogName } from '../remote-logs.ts';
import {
  chunkBytes,
  type LentSegmentRead,
  readSegment,
  type SegmentRead,
} from '../segment/segment-read.ts';
import type { LentBuffer } from './read-buffers.ts';
import { EVICTED, type LogReadOutcome, type ReadPurpose } from './read-types.ts';
import { TimeSearch } from './time-search.ts';

/** Reads a log: recent batches from memory, others from the segments or the bucket. */
export class LogReader {
  readonly #name: LogName;
  readonly #shared: LogShared;
  readonly #state: LogState;
  readonly #times: TimeSearch;

  constructor(name: LogName, shared: LogShared, state: LogState) {
    this.#name = name;
    this.#shared = shared;
    this.#state = state;
    this.#times = new TimeSearch(shared, state, (range, intervalBytes) =>
      this.read(range, intervalBytes, 'sequential'),
    );
  }

  // Hot path: recent batches are returned without waiting.
  read(
    range: BatchRange,
    intervalBytes: number,
    purpose: ReadPurpose,
    isAdmitted = false,
  ): LogReadOutcome | Promise<LogReadOutcome> {
    const { logStartOffset, logEndOffset, tail } = this.#state;
    const { from, maxBytes } = range;
    if (from < logStartOffset || from > logEndOffset) {
      const name = partitionName(this.#name.topicPartition);
      const detail = `${name} has offsets ${logStartOffset} to ${logEndOffset}, not ${from}`;
      return { ok: false, error: Errors.OFFSET_OUT_OF_RANGE, detail };
    }
    const endOffset = offset(Math.min(range.endOffset, logEndOffset));
    if (from >= endOffset) return { ok: true, batches: [], bytes: 0, nextOffset: from };
    const isEvicted = from < this.#state.evictedTo;
    const recent = isEvicted ? null : tail.read(from, maxBytes, endOffset);
    if (recent !== null) {
      const { batches, bytes, nextOffset } = recent;
      return { ok: true, batches, bytes, nextOffset };
    }
    const rest = { from, maxBytes, endOffset };
    if (!isAdmitted && (purpose === 'point' || purpose === 'nearby'))
      return this.#shared.lookUps[isEvicted ? 'bucket' : 'disk'].run(
        async () => await this.read(rest, intervalBytes, purpose, true),
      );
    if (!isEvicted) return this.#readFromDisk(rest, intervalBytes, purpose);
    return purpose === 'local' ? EVICTED : this.#shared.remote.read(this.#name, rest, purpose);
  }

  /** See `Log.offsetForTime`. */
  async offsetForTime(
    time: number | 'largest',
    endOffset: Offset,
    intervalBytes: number,
  ): Promise<TimedOffset | undefined> {
    const { evictedTo } = this.#state;
    // The disk comes first: an eviction is unlikely during that short search, and harmless later.
    const onDisk = this.#shared.timeSearches.run(() =>
      time === 'largest'
        ? this.#times.largest(endOffset, intervalBytes)
        : this.#times.firstFrom(time, endOffset, intervalBytes),
    );
    await Promise.allSettled([onDisk]);
    if (evictedTo !== this.#state.evictedTo)
      return await this.offsetForTime(time, endOffset, intervalBytes);
    const local = await onDisk;
    const range = { from: this.#state.logStartOffset, to: offset(Math.min(evictedTo, endOffset)) };
    if (range.from >= range.to) return local;
    const remote = await this.#shared.remote.offsetForTime(this.#name, time, range);
    if (remote === undefined || local === undefined) return remote ?? local;
    return time === 'largest' && local.timestampMs > remote.timestampMs ? local : remote;
  }

  async #readFromDisk(
    range: BatchRange,
    intervalBytes: number,
    purpose: ReadPurpose,
  ): Promise<LogReadOutcome> {
    const { generation } = this.#state;
    const again = () => this.read(range, intervalBytes, purpose, true);
    try {
      const ahead = await this.#shared.readAhead.take(this.#state, range);
      // The log was truncated. Reading on could report damage in bytes that are just being removed.
      if (generation !== this.#state.generation) return await again();
      const read = ahead ?? (await this.#readSegment(range, intervalBytes));
      // A truncation during the read may have replaced those bytes.
      if (generation !== this.#state.generation) return await again();
      if (read.isContinued) this.#readNextAhead(range, read, intervalBytes);
      return { ok: true, ...read };
    } catch (error) {
      if (generation !== this.#state.generation || range.from < this.#state.localStartOffset) {
        return await again();
      }
      return this.#refuse(error);
    }
  }

  async #readSegment(range: BatchRange, intervalBytes: number): Promise<LentSegmentRead> {
    const { readers, readBuffers } = this.#shared;
    const segment = this.#state.segmentOf(range.from);
    if (this.#state.isReleased) throw new FileError('EBADF', segment.path('.log'), 'read');
    const { epochs } = this.#state;
    const lent = readBuffers.lend(chunkBytes(range));
    try {
      const read = await readers.use(segment, intervalBytes, (open) =>
        readSegment(open, segment, range, epochs, lent?.bytes),
      );
      return released(read, lent);
    } catch (error) {
      const isMissing = error instanceof FileError && error.code === 'ENOENT';
      // Meanwhile the log itself may have removed the segment.
      if (!isMissing || this.#state.isReleased || !this.#state.segments.includes(segment))
        throw error;
      throw new LogCorruptError(`${segment.path('.log')} is missing`);
    }
  }

  /**
   * Reads the next range in advance for a reader that reads large ranges in order. If that fails,
   * the reader's own request will report it.
   */
  #readNextAhead(
    range: BatchRange,
    { nextOffset, release }: LentSegmentRead,
    intervalBytes: number,
  ): void {
    const isMuch = release !== undefined;
    const { isReleased, tail } = this.#state;
    if (!isMuch || isReleased || nextOffset >= range.endOffset || tail.holds(nextOffset)) return;
    const next = { ...range, from: nextOffset };
    this.#shared.readAhead.begin(this.#state, next, async () => {
      const read = await this.#readSegment(next, intervalBytes).catch(() => null);
      return read === null || read.bytes === 0 ? null : read;
    });
  }

  #refuse(error: unknown): Refused {
    const isCorrupt = error instanceof CorruptError || error instanceof LogCorruptError;
    if (!isCorrupt && !(error instanceof FileError)) throw error;
    const partition = partitionName(this.#name.topicPartition);
    const { reporter } = this.#shared;
    if (error instanceof DamagedError) reporter.damaged(error.path, error.damage, 'read');
    else reporter.error({ partition, err: error }, 'cannot read a log');
    if (isCorrupt || error instanceof BadSectorError) this.#state.isDamaged = true;
    const told = isCorrupt ? Errors.CORRUPT_MESSAGE : Errors.KAFKA_STORAGE_ERROR;
    // Clients may see this text, so it names no path.
    const what = error instanceof DamagedError ? `is damaged: ${error.lost}` : 'cannot be read';
    const detail = `${partition} ${what}; the log of the broker says why`;
    return { ok: false, error: told, detail };
  }
}

/**
 * Copies a small result out of its buffer. Otherwise batches that wait for a slow client would hold
 * more memory than is accounted for.
 */
function released(read: SegmentRead, lent: LentBuffer | undefined): LentSegmentRead {
  if (lent === undefined) return read;
  const [batches] = read.batches;
  if (batches?.buffer !== lent.bytes.buffer) {
    lent.giveBack();
    return read;
  }
  if (batches.length * 2 >= lent.bytes.length) return { ...read, release: () => lent.giveBack() };
  const copied = { ...read, batches: [batches.slice()] };
  lent.giveBack();
  return copied;
}
