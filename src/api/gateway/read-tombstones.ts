import { partitionName } from '../../base/model/ids.ts';
import type { Record } from '../../base/rpc/generated/varve/records/v1/records.ts';
import { VarveError } from '../../client/errors.ts';
import { type Call, TIMEOUT_MS } from './call.ts';
import type { ReadStart } from './topic-reader.ts';

/**
 * For each partition, the offset below which the reader has seen all tombstones that it needs.
 * Undefined until it has read from the partition. It may be ahead of the reader, who does not need
 * those of the part that was compacted when it began: the records that they delete were gone.
 */
export type SeenTo = readonly (number | undefined)[];

/** What one call has read. */
interface Page {
  readonly records: readonly Record[];
  readonly ends: readonly number[];
  readonly warnings: string[];
}

/**
 * Moves `seenTo` over a page. It asks the leaders only at a reader's start, and after a gap.
 *
 * @throws VarveError OFFSET_OUT_OF_RANGE if compaction has dropped a tombstone that the reader needs
 */
export async function seenAfter(
  { client, caller }: Call,
  { topic, first, offsets, skipDeleted }: ReadStart,
  seenTo: SeenTo,
  { records, ends, warnings }: Page,
): Promise<SeenTo> {
  const counts = offsets.map(() => 0);
  for (const { partition } of records) counts[partition - first]!++;
  const doubted = [...offsets.keys()].filter((at) => {
    const [start, end, seen] = [offsets[at]!, ends[at]!, seenTo[at]];
    return seen === undefined ? end > start : end > seen && end - start > counts[at]!;
  });
  if (doubted.length === 0) return seenTo;
  const places = doubted.map((at) => ({ topic: topic.name, partition: first + at }));
  const limits = { readCommitted: true, timeoutMs: TIMEOUT_MS, signal: caller.signal };
  const answers = await client.deps.offsets.findCompaction(places, limits);
  const after = [...seenTo];
  for (const [index, { tombstonesFrom, compactedTo }] of answers.entries()) {
    const at = doubted[index]!;
    const seen = seenTo[at] ?? Math.max(tombstonesFrom, compactedTo);
    after[at] = Math.max(seen, tombstonesFrom);
    if (tombstonesFrom <= seen) continue;
    const text = `compaction has dropped tombstones of ${partitionName(places[index]!)} before they were read; discard what you have built from it and begin without a cursor`;
    if (!skipDeleted) throw new VarveError('OFFSET_OUT_OF_RANGE', text);
    warnings.push(text);
  }
  return after;
}
