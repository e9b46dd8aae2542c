import { partitionName } from '../../base/model/ids.ts';
import { backupMethods } from '../../base/rpc/api/services.ts';
import { VarveError } from '../../client/errors.ts';
import type { BatchView } from '../../core/records/batch-view.ts';
import { splitBatches } from '../../core/records/validate-batch.ts';
import { type Cluster, StaleError } from '../backup/cluster.ts';
import { callLeader } from '../backup/restore/fill-partition.ts';
import { Comparison, type Difference } from './compare.ts';
import type { PartitionCopy } from './partition-copy.ts';
import type { KafkaPartition } from './source/kafka.ts';
import { copyAnew, type Fetched, type Reader } from './source/read-logs.ts';

/**
 * The verification of one copy. It reads both sides again, in rounds, each up to where the copy
 * ended when the round began.
 */
export class PartitionCheck implements Reader {
  readonly copy: PartitionCopy;
  readonly lastEpoch = -1;
  to = 0;
  readonly #cluster: Cluster;
  readonly #pieceBytes: number;
  #comparison = new Comparison();
  #generation = 0;
  /** How many rounds the comparison has begun. */
  #rounds = 0;
  /** The doubt for which the verification was begun anew. */
  #suspect = -1;
  /** Where this round began, and how far it has come. */
  #from = 0;
  #at = 0;

  constructor(cluster: Cluster, copy: PartitionCopy, pieceBytes: number) {
    this.#cluster = cluster;
    this.copy = copy;
    this.#pieceBytes = pieceBytes;
  }

  get place(): KafkaPartition {
    return this.copy.place;
  }

  get offset(): number {
    return Math.max(this.#at, this.copy.span.start);
  }

  /** The copy must have caught up since the last round ended. */
  beginRound(): void {
    const { generation, safeEnd } = this.copy;
    if (generation !== this.#generation || safeEnd < this.to) this.#beginAnew();
    this.#generation = generation;
    this.#rounds++;
    [this.#from, this.#at, this.to] = [this.to, this.to, safeEnd];
    this.#comparison.beginRound(this.#from);
  }

  /** Goes back to the start of the round if some keys were put off. False once it is complete. */
  hasMore(): boolean {
    if (this.offset < this.to) return true;
    if (!this.#comparison.nextShare()) return false;
    this.#at = this.#from;
    return true;
  }

  /** False if the doubts of all that the first round has read are still open. */
  endRound(): boolean {
    const doubt = this.#comparison.unexplained(this.copy.span.start);
    if (doubt?.offset === this.#suspect) this.#fail(doubt);
    // Both sides may have dropped the tombstone that explains it, and then the record is gone, too.
    else if (doubt !== undefined) {
      this.#suspect = doubt.offset;
      this.#beginAnew();
    }
    return this.#rounds > 1;
  }

  #beginAnew(): void {
    [this.#comparison, this.#rounds, this.to] = [new Comparison(), 0, 0];
  }

  async take(kafka: Fetched): Promise<void> {
    const [from, to] = [this.offset, Math.min(this.to, kafka.batches.at(-1)!.nextOffset)];
    const isCompacted = this.copy.target.tombstoneMs !== undefined;
    // Where Kafka has compacted, the copy may have far more bytes than one fetch.
    for (let at = from; at < to; at = this.#at) {
      const { varve, tombstonesFrom } = await this.#readCopy(at, to);
      const end = Math.min(to, varve.at(-1)!.nextOffset);
      const stretch = { from: at, to: end, kafka, varve, tombstonesFrom, isCompacted };
      this.#fail(this.#comparison.compare(stretch));
      this.#at = end;
    }
  }

  async #readCopy(
    fromOffset: number,
    endOffset: number,
  ): Promise<{ varve: BatchView[]; tombstonesFrom: number }> {
    const request = { fromOffset, endOffset, maxBytes: this.#pieceBytes };
    const { target, place } = this.copy;
    try {
      const { batches, tombstonesFrom } = await callLeader(
        this.#cluster,
        target,
        place.partition,
        backupMethods.readBatches,
        request,
      );
      return { varve: splitBatches(batches), tombstonesFrom };
    } catch (error) {
      // The log start has moved meanwhile, or a new leader has yet to raise its high watermark.
      if (!VarveError.is(error) || error.code !== 'OFFSET_OUT_OF_RANGE') throw error;
      await this.copy.findStart();
      throw new StaleError(error.message);
    }
  }

  #fail(difference: Difference | undefined): void {
    if (difference === undefined) return;
    const { offset, problem } = difference;
    throw copyAnew(
      this.place.topic,
      `the verification of ${partitionName(this.place)} fails at offset ${offset}: ${problem}`,
    );
  }
}
