import { crc32c } from '../../../base/codec/crc32c.ts';
import type { Entry, Position } from '../../raft/entry.ts';

/**
 * Raft assumes that entries with the same index and epoch are equal. That fails if copies of the
 * voters have elected their own leader, so nodes compare their newest entries on connecting.
 */
export interface EntryChecksum extends Pick<Position, 'index' | 'epoch'> {
  /** Of this entry alone, where that of a `Position` covers the whole log before it. */
  readonly checksum: number;
}

/** How many of its newest entries a node sends for comparison. */
export const COMPARED_ENTRIES = 32;
/**
 * Only the beginning of an entry is compared, as a node connects again and again to a dead peer.
 */
const COMPARED_BYTES = 4096;

/** A log as far as it is in memory. */
export interface EntrySource {
  readonly lastIndex: number;
  entryAt(index: number): Entry | undefined;
}

const checksumOf = (entry: Entry): number =>
  entry.kind === 'command' ? crc32c(entry.bytes.subarray(0, COMPARED_BYTES)) : 0;

export function newestChecksums(log: EntrySource): EntryChecksum[] {
  return Array.from({ length: COMPARED_ENTRIES }, (_, back) => log.entryAt(log.lastIndex - back))
    .filter((entry) => entry !== undefined)
    .map((entry) => ({ index: entry.index, epoch: entry.epoch, checksum: checksumOf(entry) }));
}

/** Whether the log has a different entry at the position of one of these. */
export const hasOtherEntries = (log: EntrySource, theirs: readonly EntryChecksum[]): boolean =>
  theirs.slice(0, COMPARED_ENTRIES).some(({ index, epoch, checksum }) => {
    const own = log.entryAt(index);
    return own?.epoch === epoch && checksumOf(own) !== checksum;
  });
