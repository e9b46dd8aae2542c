import { nextTurn } from '../../../base/env/abortable.ts';
import { Semaphore } from '../../../base/env/concurrency.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { offset } from '../../../base/model/ids.ts';
import { latestTimestampOf } from '../../../core/log/format/latest-timestamp.ts';
import { scan } from '../../../core/log/read/scan.ts';
import { BatchView } from '../../../core/records/batch-view.ts';
import { emptyBatch } from '../../../core/records/rebuild-batch.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import { CopyThrottle } from '../../../core/replication/copy-throttle.ts';
import type { Partition, ReadOptions } from '../../../core/replication/partition.ts';
import { ChunkWriter } from '../format/chunk.ts';
import { type ChunkEntry, endOf } from '../format/manifest.ts';
import type { ReadThrottle } from '../read-throttle.ts';
import type { TierDeps } from '../tier-deps.ts';
import type { Revision } from './revision.ts';

/** Small enough for one request, and for an erasure to rewrite. */
const CHUNK_BYTES = 8 * 1024 * 1024;
const CHUNKS_AT_A_TIME = 4;
/** A change of the leader wastes at most this many uploaded chunks. */
const CHUNKS_PER_COMMIT = 16;
/** Aborted batches become empty ones, so the bucket needs no list of aborts. */
const READ: ReadOptions = {
  purpose: 'sequential',
  maxBytes: 1024 * 1024,
  isolation: 'read_committed',
};

/** Writes the chunks of all partitions of a broker, within one limit of memory and rate. */
export class Uploader {
  /** Whoever has a chunk in memory runs here. */
  readonly semaphore: Semaphore = new Semaphore(CHUNKS_AT_A_TIME);
  readonly #throttle: CopyThrottle;
  readonly #reads: ReadThrottle;
  readonly #deps: TierDeps;

  constructor(reads: ReadThrottle, deps: TierDeps) {
    this.#reads = reads;
    this.#deps = deps;
    this.#throttle = new CopyThrottle(0, deps.clock, deps.timers);
  }

  setRate(bytesPerSecond: number): void {
    this.#throttle.setRate(bytesPerSecond);
  }

  /** Uploads the first records between the end of a revision and `to`. */
  async upload(partition: Partition, revision: Revision, to: number): Promise<ChunkEntry[]> {
    const puts: Promise<ChunkEntry>[] = [];
    let hasFailed = false;
    for (
      let from = endOf(revision.root);
      from < to && !hasFailed && puts.length < CHUNKS_PER_COMMIT;
    ) {
      // The next chunk is read while this one travels.
      const isRead = Promise.withResolvers<void>();
      const put = this.semaphore.run(async () => {
        const { writer, endOffset } = await this.#read(partition, from, to);
        from = endOffset;
        isRead.resolve();
        return await this.put(revision, writer);
      });
      puts.push(put);
      await Promise.race([
        isRead.promise,
        put.catch(() => {
          hasFailed = true;
        }),
      ]);
    }
    // What came before a failure counts, or a bucket that often fails would never take a backlog.
    const failedAt = (await Promise.allSettled(puts)).findIndex(
      ({ status }) => status === 'rejected',
    );
    return await Promise.all(failedAt > 0 ? puts.slice(0, failedAt) : puts);
  }

  async put(revision: Revision, writer: ChunkWriter): Promise<ChunkEntry> {
    if (this.#throttle.hasLimit) await this.#throttle.take(() => writer.bytes);
    this.#reads.uploaded(writer.bytes);
    return await revision.putChunk(writer, this.#deps.clock.wallMs());
  }

  async #read(
    partition: Partition,
    from: number,
    to: number,
  ): Promise<{ readonly writer: ChunkWriter; readonly endOffset: number }> {
    const { log, leader } = partition;
    const chunkBytes = Math.min(CHUNK_BYTES, log.config.segmentBytes);
    const writer = new ChunkWriter(chunkBytes, log.config.keyIndex === 'events');
    let at = offset(from);
    const wantsMore = (): boolean => at < to && writer.bytes < chunkBytes;
    const pause = () => nextTurn(this.#deps.timers);
    for await (const read of scan((next) => partition.read(next, READ), { from, to, pause })) {
      // The log of a follower may have other batches by now.
      if (leader === null || partition.leader !== leader)
        throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER);
      for (const batch of read.batches.flatMap(splitBatches)) {
        if (!wantsMore()) break;
        const latestMs = at < log.uncheckedBefore ? latestTimestampOf(batch) : batch.maxTimestamp;
        writer.add(
          batch.baseOffset < at && batch.recordCount === 0 ? emptyFrom(batch, at) : batch,
          latestMs,
        );
        at = batch.nextOffset;
      }
      if (!wantsMore()) break;
    }
    return { writer, endOffset: at };
  }
}

/** The cleaner joins removed batches into an empty one, of which the bucket may have a part. */
const emptyFrom = ({ lastOffset, leaderEpoch }: BatchView, from: number): BatchView =>
  new BatchView(emptyBatch({ baseOffset: offset(from), lastOffset, leaderEpoch }), 0);
