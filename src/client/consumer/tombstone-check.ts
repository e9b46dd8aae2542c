import { partitionName } from '../../base/model/ids.ts';
import type { FetchedPartition } from '../../base/rpc/generated/varve/v1/log.codec.ts';
import { VarveError } from '../errors.ts';
import type { PartitionReader } from './partition-reader.ts';

/** Fails a consumer without a group when compaction has dropped tombstones ahead of it. Pure. */
export class TombstoneCheck {
  /** A reader needs no tombstone below it: the records that those delete were gone when it began. */
  readonly #seenTo = new WeakMap<PartitionReader, number>();

  /** @param isResumed the program has given the offset, so it may have the records before that */
  moved(reader: PartitionReader, isResumed: boolean): void {
    if (isResumed && reader.position > 0) this.#seenTo.set(reader, 0);
    else this.#seenTo.delete(reader);
  }

  /** Sees a response before its records count as fetched. */
  check(reader: PartitionReader, { tombstonesFrom, compactedTo = 0 }: FetchedPartition): void {
    if (tombstonesFrom === undefined) return;
    if (!this.#seenTo.has(reader)) this.#seenTo.set(reader, Math.max(tombstonesFrom, compactedTo));
    if (tombstonesFrom <= Math.max(this.#seenTo.get(reader)!, reader.fetchOffset)) return;
    throw new VarveError(
      'OFFSET_OUT_OF_RANGE',
      `compaction has dropped tombstones of ${partitionName(reader)} after offset ${reader.fetchOffset}, so deleted keys would stay; read from earliest into an empty state, or pass \`onOutOfRange: 'earliest'\` if deletions do not matter`,
    );
  }
}
