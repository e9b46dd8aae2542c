import { partitionName } from '../../base/model/ids.ts';
import type { PartitionOffset } from '../api/admin-records.ts';
import type { RewoundPartition } from '../api/projection.ts';
import type { Checkpoint } from '../api/replay.ts';
import { VarveError } from '../errors.ts';
import { checkpointsOf } from './checkpoints.ts';

/** Where a rewind is to go in one topic, and what the log still has. The lists go by partition. */
export interface RewindTarget {
  readonly topic: string;
  /** The id in the checkpoint for which this was looked up. */
  readonly topicId: string;
  readonly isStore: boolean;
  readonly offsets: readonly number[];
  readonly firsts: readonly Pick<PartitionOffset, 'offset' | 'tombstonesFrom' | 'compactedTo'>[];
  /** Where the former partitions ended each time that the topic got more. -1 is not known yet. */
  readonly growths: readonly { readonly ends: readonly number[] }[];
}

export interface RewindPlan {
  readonly checkpoint: Checkpoint;
  readonly positions: RewoundPartition[];
}

/**
 * Moves a checkpoint back to the targets, and never forward, so a repeat skips nothing. Undefined
 * if the checkpoint has a topic or partition that the targets lack. Pure.
 *
 * @throws VarveError INCOMPLETE_REPLAY if the log could not give the undone records again
 */
export function planRewind(
  stored: Checkpoint,
  targets: readonly RewindTarget[],
): RewindPlan | undefined {
  const moved: Checkpoint[] = [];
  const positions: RewoundPartition[] = [];
  for (const { tombstonesSeenTo, others: _, ...one } of checkpointsOf(stored)) {
    const { topic, topicId, offsets: previous } = one;
    const target = targets.find((each) => each.topic === topic && each.topicId === topicId);
    if (target === undefined || target.offsets.length < previous.length) return undefined;
    const offsets = inKeyOrder(
      previous.map((offset, at) => Math.min(offset, target.offsets[at]!)),
      target,
    );
    const seen = offsets.map((offset, partition) => {
      const previousOffset = previous[partition]!;
      positions.push({ topic, partition, offset, previousOffset });
      if (offset === previousOffset) return tombstonesSeenTo?.[partition] ?? offset;
      checkKept(target, partition, offset);
      return offset;
    });
    const isSame = seen.every((offset, at) => offset === offsets[at]);
    moved.push({ ...one, offsets, ...(!isSame && { tombstonesSeenTo: seen }) });
  }
  const [first, ...others] = moved;
  return { checkpoint: others.length === 0 ? first! : { ...first!, others }, positions };
}

/**
 * A key may have moved when its topic got more partitions. If a record from before is applied
 * again, all from after it must follow, or the key would end with an old value.
 */
function inKeyOrder(offsets: readonly number[], { growths }: RewindTarget): readonly number[] {
  const first = growths.find(({ ends }) => ends.some((end, at) => offsets[at]! < end));
  if (first === undefined) return offsets;
  return offsets.map((offset, at) => {
    const end = first.ends[at] ?? 0;
    return end < 0 ? offset : Math.min(offset, end);
  });
}

function checkKept(
  { topic, isStore, firsts }: RewindTarget,
  partition: number,
  from: number,
): void {
  const { offset: first, tombstonesFrom, compactedTo } = firsts[partition]!;
  // A store loses only erased events. Their markers matter if older events stay applied.
  const compacted = isStore ? (from > 0 ? tombstonesFrom : 0) : compactedTo;
  const keptFrom = Math.max(first, compacted);
  if (from >= keptFrom) return;
  const lost = from < first ? 'are deleted' : 'are compacted';
  throw cannotRewind(
    `the records of ${partitionName({ topic, partition })} before offset ${keptFrom} ${lost}, and the rewind needs them from ${from} on`,
  );
}

export const cannotRewind = (why: string): VarveError =>
  new VarveError(
    'INCOMPLETE_REPLAY',
    `${why}; nothing was changed. Choose a later place, or change \`version\` to rebuild from what is left`,
  );
