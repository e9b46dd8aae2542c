import type { ByteReader } from '../../../base/codec/reader.ts';
import type { ByteWriter } from '../../../base/codec/writer.ts';
import { assert } from '../../../base/model/assert.ts';
import { firstIndex } from '../../../base/model/first-index.ts';
import {
  type LeaderEpoch,
  leaderEpoch,
  NO_LEADER_EPOCH,
  type Offset,
  offset,
} from '../../../base/model/ids.ts';

/** Records from `startOffset` up to the next entry were appended under `epoch`. */
export interface EpochStart {
  readonly epoch: LeaderEpoch;
  readonly startOffset: Offset;
}

/**
 * The leader epoch of each offset of a log (Kafka's leader epoch cache, KIP-101). There are few
 * entries; epochs and start offsets both rise strictly. Only the last epoch may have no records.
 */
export class LeaderEpochs {
  #entries: EpochStart[];

  constructor(entries: readonly EpochStart[] = []) {
    this.#entries = [...entries];
  }

  get entries(): readonly EpochStart[] {
    return this.#entries;
  }

  /** -1 if the log has no epoch yet. */
  get latestEpoch(): LeaderEpoch {
    return this.#entries.at(-1)?.epoch ?? NO_LEADER_EPOCH;
  }

  /** Starts `epoch` at `startOffset`, unless it is the latest epoch already. */
  assign(epoch: LeaderEpoch, startOffset: Offset): void {
    if (epoch === this.latestEpoch) return;
    assert(epoch > this.latestEpoch, 'leader epochs of a log never fall');
    // Epochs without records are replaced by the new one.
    while (this.#entries.length > 0 && this.#entries.at(-1)!.startOffset >= startOffset) {
      this.#entries.pop();
    }
    this.#entries.push({ epoch, startOffset });
  }

  /** Starts the epoch of a batch at `startOffset`, unless the log has that epoch or a later one. */
  learn(epoch: LeaderEpoch, startOffset: Offset): void {
    if (epoch > this.latestEpoch) this.assign(epoch, startOffset);
  }

  /** The epoch of the record at `offset`, or of the next one to be written; -1 if unknown. */
  epochAt(offset: Offset): LeaderEpoch {
    // Each batch that is read asks, and a log that is kept for ever has seen many elections.
    const entries = this.#entries;
    const next = firstIndex(entries.length, (at) => entries[at]!.startOffset > offset);
    return entries[next - 1]?.epoch ?? NO_LEADER_EPOCH;
  }

  /**
   * Returns the largest epoch that is not above `epoch`, and where it ends in a log that ends at
   * `logEndOffset`. This is Kafka's response to OffsetForLeaderEpoch. `undefined` if `epoch` is
   * unknown or newer than all.
   */
  endOffsetFor(
    epoch: LeaderEpoch,
    logEndOffset: Offset,
  ): { readonly epoch: LeaderEpoch; readonly endOffset: Offset } | undefined {
    if (epoch > this.latestEpoch || epoch < 0) return undefined;
    const next = this.#entries.findIndex((entry) => entry.epoch > epoch);
    if (next < 0) return { epoch: this.latestEpoch, endOffset: logEndOffset };
    const found = next === 0 ? epoch : this.#entries[next - 1]!.epoch;
    return { epoch: found, endOffset: this.#entries[next]!.startOffset };
  }

  /** The epochs of the records before `endOffset`. */
  before(endOffset: number): EpochStart[] {
    return this.#entries.filter(({ startOffset }) => startOffset < endOffset);
  }

  /** Removes epochs that begin at or after `endOffset`. */
  truncateFromEnd(endOffset: Offset): void {
    this.#entries = this.#entries.filter((entry) => entry.startOffset < endOffset);
  }

  /** Removes epochs that end at or before `startOffset`. */
  truncateFromStart(startOffset: Offset): void {
    const first = this.#entries.findLastIndex((entry) => entry.startOffset <= startOffset);
    if (first < 0) return;
    const { epoch } = this.#entries[first]!;
    this.#entries.splice(0, first + 1, { epoch, startOffset });
  }

  /**
   * The content of `leader-epoch-checkpoint`. The file is there for Kafka. Varve never reads it, as
   * it has no checksum.
   */
  format(): string {
    const lines = this.#entries.map((entry) => `${entry.epoch} ${entry.startOffset}\n`);
    return `0\n${lines.length}\n${lines.join('')}`;
  }
}

/** count i32 | of each: epoch i32, start offset i64 */
export function encodeEpochs(out: ByteWriter, epochs: readonly EpochStart[]): void {
  out.int32(epochs.length);
  for (const { epoch, startOffset } of epochs) {
    out.int32(epoch);
    out.int64(startOffset);
  }
}

export const decodeEpochs = (reader: ByteReader): EpochStart[] =>
  Array.from({ length: reader.count(reader.int32(), 12) }, () => decodeEpochStart(reader));

export const decodeEpochStart = (reader: ByteReader): EpochStart => ({
  epoch: leaderEpoch(reader.int32()),
  startOffset: offset(reader.int64()),
});
