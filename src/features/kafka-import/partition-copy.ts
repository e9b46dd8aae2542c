import { partitionName } from '../../base/model/ids.ts';
import { VarveError } from '../../client/errors.ts';
import type { Cluster } from '../backup/cluster.ts';
import { BackupError } from '../backup/errors.ts';
import { appendPaced, type ClosedTopic, joined, spanOf } from '../backup/restore/fill-partition.ts';
import { type Converted, convert, emptyBatches, hasHoles, TimestampError } from './convert.ts';
import type { KafkaPartition } from './source/kafka.ts';
import { copyAnew, type Fetched, type Reader, type Span } from './source/read-logs.ts';

/** A closed topic in Varve. */
export interface Target extends ClosedTopic {
  /** Kafka's `delete.retention.ms`; undefined if the topic is not compacted there. */
  tombstoneMs: number | undefined;
}

/** The copy of one partition. Its only stored progress is the end of its log in Varve. */
export class PartitionCopy implements Reader {
  readonly target: Target;
  place: KafkaPartition;
  /** As Kafka has last told it. */
  span: Span = { start: 0, stable: 0, end: 0 };
  /** Where the log ends in Varve. */
  end = 0;
  /** All before this offset is on every in-sync replica. */
  safeEnd = 0;
  lastEpoch = -1;
  /** Rises whenever the copy may have missed a tombstone, which voids its verification. */
  generation = 0;
  readonly #cluster: Cluster;
  readonly #pieceBytes: number;
  /** The log start that Varve has, as far as this run knows. */
  #start = 0;
  /** When Kafka told the span, and when it told the last one that was copied whole. */
  #spanMs = 0;
  #caughtUpMs = 0;

  constructor(cluster: Cluster, target: Target, place: KafkaPartition, pieceBytes: number) {
    this.#cluster = cluster;
    this.target = target;
    this.place = place;
    this.#pieceBytes = pieceBytes;
  }

  get offset(): number {
    return Math.max(this.end, this.span.start);
  }

  get to(): number {
    return this.span.stable;
  }

  /** @param askedMs when Kafka was asked, by the wall clock, which also counts a suspended machine */
  learn(span: Span, askedMs: number): void {
    const name = partitionName(this.place);
    if (span.end < this.end)
      throw copyAnew(
        this.target.name,
        `${name} ends at offset ${span.end} in Kafka, and its copy at ${this.end}, as after an unclean election`,
      );
    if (span.start > this.end) this.lastEpoch = -1;
    if (span.start > this.end && this.end > 0)
      this.#cluster.warnOnce(
        `Kafka has deleted records of ${this.target.name} before they were copied; the copy begins where Kafka's log begins`,
      );
    // Kafka stores its log starts only once a minute, so a crash can move them back.
    if (span.start < this.#start)
      this.#cluster.warnOnce(
        `Kafka has deleted records of ${this.target.name}, and has them again; they stay deleted in the copy`,
      );
    this.span = { ...span, start: Math.max(span.start, this.#start) };
    this.#spanMs = askedMs;
  }

  async take(fetched: Fetched): Promise<void> {
    const { batches } = fetched;
    const { baseOffset, recordCount, isControl } = batches[0]!;
    if (baseOffset < this.end && recordCount > 0 && !isControl)
      throw copyAnew(
        this.target.name,
        `the copy of ${partitionName(this.place)} ends at offset ${this.end}, inside a batch of Kafka`,
      );
    if (hasHoles(batches, this.offset)) this.#noteUnseen();
    const { leaderEpoch } = batches.at(-1)!;
    this.lastEpoch = -1;
    if (await this.#append(this.#convert(fetched))) this.lastEpoch = leaderEpoch;
  }

  /** Ends a pass: the copy gets Kafka's log start, and is safe. */
  async settle(): Promise<void> {
    const { start, stable } = this.span;
    // Otherwise the start may lie inside a batch that is still to come.
    if (start >= stable) await this.#append(emptyBatches(this.end, start));
    if (this.safeEnd < this.end || this.#start < start) await this.refresh();
    if (this.end >= stable) this.#caughtUpMs = this.#spanMs;
  }

  /** Asks Varve where the log ends. A failover may have lost its tail, or another run added to it. */
  async refresh(): Promise<void> {
    await this.#send([], this.end);
    this.safeEnd = this.end;
  }

  /** Asks Varve where the log starts, as an earlier run may have moved that. */
  async findStart(): Promise<void> {
    const [{ target }, { partition }] = [this, this.place];
    const { startOffset } = await spanOf(this.#cluster, target, partition);
    this.#start = Math.max(this.#start, startOffset);
  }

  #convert(fetched: Fetched): Converted[] {
    try {
      return convert(fetched, this.end);
    } catch (error) {
      if (!(error instanceof TimestampError)) throw error;
      const { baseOffset, nextOffset } = error.batch;
      throw new BackupError(
        `the batch at offset ${baseOffset} of ${partitionName(this.place)} has a timestamp beyond 2^53 ms, which Varve cannot store; its producer may write nanoseconds. Fix that producer. Then delete the records before offset ${nextOffset} in Kafka, or rewrite the topic with valid timestamps, or leave it out`,
      );
    }
  }

  /** The copy has passed offsets whose records this run has not seen. */
  #noteUnseen(): void {
    const behindMs = this.#cluster.env.clock.wallMs() - this.#caughtUpMs;
    if (behindMs >= (this.target.tombstoneMs ?? Infinity)) this.generation++;
  }

  /** False if the log did not end where this run thought. */
  async #append(batches: readonly Converted[]): Promise<boolean> {
    let piece: Uint8Array[] = [];
    let size = 0;
    for (const [at, { bytes, to }] of batches.entries()) {
      piece.push(bytes);
      size += bytes.length;
      if (size + (batches[at + 1]?.bytes.length ?? Infinity) <= this.#pieceBytes) continue;
      if (!(await this.#send(piece, to))) return false;
      [piece, size] = [[], 0];
    }
    return true;
  }

  async #send(piece: readonly Uint8Array[], to: number): Promise<boolean> {
    const { start } = this.span;
    const startOffset = start > this.#start && start <= this.end ? start : 0;
    this.end = await appendPaced({ cluster: this.#cluster }, this.target, this.place.partition, {
      batches: piece.length > 0 ? joined(piece) : new Uint8Array(0),
      unchecked: false,
      startOffset,
    }).catch((error: unknown) => {
      if (!VarveError.is(error) || error.code !== 'REQUEST_TOO_LARGE') throw error;
      throw new BackupError(
        `the batch at offset ${this.end} of ${partitionName(this.place)} is too large for Varve: ${error.message}; raise grpc.message.max.bytes on all nodes, and run the command again`,
      );
    });
    this.safeEnd = Math.min(this.safeEnd, this.end);
    if (this.end > to) this.#noteUnseen();
    if (this.end === to) this.#start = Math.max(this.#start, startOffset);
    else this.lastEpoch = -1;
    return this.end === to;
  }
}
